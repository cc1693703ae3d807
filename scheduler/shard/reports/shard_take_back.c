/* The leader only sends CANCEL, again and again while the lease lasts. The deliverer returns the job, aborts it, or has sent it already; only it
 * knows which, so the log stays true. A job that comes back is issued again, and then withheld.
 *
 * The search for such jobs begins in the turn that answers the unsubscribe, unless the last search was too recent for what it cost. To keep it
 * cheap, each address has a slot (suppress_news.h), a job is read once to learn its slots, and only jobs with a slot that has changed are checked. */
#include "scheduler/shard/reports/shard_take_back.h"

#include "common/base/alloc.h"
#include "scheduler/shard/reports/shard_suppress.h"
#include "scheduler/shard/shard_internal.h"

enum { REPEAT_MS = 100, REST_FACTOR = 4, REST_MAX_MS = 1000, LEASE_STEP = 256 };

struct held_job {
    pr_mono awaited_until;
    bool wanted_back;
    uint16_t n_slots;
    uint16_t slots[];
};

struct take_back {
    struct shard *shard;
    struct pr_map jobs, before; /* attempt id -> struct held_job; of this search and the last one */
    uint8_t changed[SUPPRESS_SLOTS / 8];
    bool news, awaits;
    size_t n_wanted;
    pr_mono searched, rests_until;
    struct pr_buf address;
};

struct take_back *sched_take_back_new(struct shard *s)
{
    struct take_back *t = pr_new(struct take_back);
    t->shard = s;
    pr_map_init(&t->jobs, pr_rng_next(&s->rng));
    memset(t->changed, 0xff, sizeof t->changed);
    t->news = true;
    return t;
}

static void forget(struct pr_map *jobs)
{
    pr_map_fini_all(jobs);
}

void sched_take_back_free(struct take_back *t)
{
    if (t == NULL)
        return;
    forget(&t->jobs);
    pr_buf_fini(&t->address);
    pr_free(t);
}

void sched_take_back_listed(struct take_back *t, const struct suppress_news *news, uint64_t *seen)
{
    t->news = pr_suppress_news_take(news, seen, t->changed) || t->news;
}

bool sched_take_back_searched(const struct take_back *t) { return !t->news; }
bool sched_take_back_awaits(const struct take_back *t) { return t->awaits; }

static struct held_job *job_new(struct take_back *t, const struct pr_qread_lease *l)
{
    struct suppress_group g;
    sched_shard_suppress_group(t->shard, l->msg_id, l->group, &g);
    struct held_job *j = pr_calloc(1, sizeof *j + g.group.n_rcpts * sizeof j->slots[0]);
    for (size_t i = 0; i < g.group.n_rcpts; i++)
        j->slots[j->n_slots++] = pr_suppress_slot(g.group.rcpts[i].address, &t->address);
    return j;
}

static bool is_listed(struct take_back *t, const struct pr_qread_lease *l, const struct held_job *j)
{
    struct suppress_group g;
    bool changed = false;
    for (size_t i = 0; i < j->n_slots; i++)
        changed = changed || (t->changed[j->slots[i] / 8] >> j->slots[i] % 8 & 1) != 0;
    if (!changed)
        return false;
    sched_shard_suppress_group(t->shard, l->msg_id, l->group, &g);
    return sched_shard_suppress_any(t->shard, &g);
}

static void cancel(struct shard *s, const struct pr_qread_lease *l)
{
    const struct sched_ref ref = {l->msg_id, l->group, l->attempt_id};
    size_t it = 0;
    for (const struct lane_facts *lane; (lane = pr_map_next(&s->lanes, &it, NULL)) != NULL;)
        if (lane->role == WIRE_ROLE_DELIVERER && lane->lane == l->lane && pr_slice_eq(pr_slice(lane->node, lane->node_len), l->node_id))
            sched_shard_cancel(s, lane->lane_id, &ref);
}

static bool on_lease(void *data, const struct pr_qread_lease *l)
{
    struct take_back *t = data;
    struct shard *s = t->shard;
    struct held_job *j = pr_map_del(&t->before, l->attempt_id);
    if (j == NULL)
        j = job_new(t, l);
    pr_free(pr_map_put(&t->jobs, l->attempt_id, j));
    bool fresh = !j->wanted_back && is_listed(t, l, j);
    j->wanted_back = j->wanted_back || fresh;
    if (!j->wanted_back)
        return true;
    t->n_wanted++;
    pr_mono now = pr_clock_now().mono;
    if (fresh)
        j->awaited_until = pr_mono_add(now, TAKE_BACK_WAIT_MS);
    enum sched_where where = sched_where(s->sched, l->msg_id, l->group);
    if (where != SCHED_INFLIGHT && where != SCHED_HELD)
        return true;
    cancel(s, l);
    t->awaits = t->awaits || now.ms < j->awaited_until.ms;
    pr_metric_add(s->o.metrics, SM_TAKEN_BACK, 0, 0, 0, fresh);
    return true;
}

pr_mono sched_take_back_deadline(const struct take_back *t)
{
    if (t->news)
        return t->rests_until;
    return t->n_wanted == 0 ? PR_MONO_NEVER : (pr_mono){PR_MAX(t->searched.ms + REPEAT_MS, t->rests_until.ms)};
}

void sched_take_back_turn(struct take_back *t)
{
    struct shard *s = t->shard;
    struct qread_lease_cursor cursor = {0};
    if (!t->news && t->n_wanted == 0)
        return;
    pr_mono began = pr_clock_now().mono;
    if (began.ms < sched_take_back_deadline(t).ms)
        return;
    t->before = t->jobs;
    pr_map_init(&t->jobs, t->before.seed);
    t->n_wanted = 0;
    t->awaits = false;
    for (bool more = true; more && !s->failed;)
        if (pr_qread_leases(s->stage, &cursor, LEASE_STEP, on_lease, t, &more) != 0)
            sched_shard_fatal(s, kv_error(s->kv));
    forget(&t->before);
    memset(t->changed, 0, sizeof t->changed);
    t->news = false;
    t->searched = pr_clock_now().mono;
    t->rests_until = pr_mono_add(t->searched, PR_MIN(pr_mono_since(t->searched, began) * REST_FACTOR, (uint64_t)REST_MAX_MS));
}
