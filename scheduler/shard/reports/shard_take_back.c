/* The leader only sends CANCEL, again and again while the lease lasts. The deliverer returns the job, aborts it, or has sent it already; only it
 * knows which, so the log stays true. A job that comes back waits, or is withheld when it is issued again.
 *
 * The search for such jobs begins in the turn that answers the unsubscribe, unless the last search was too recent for what it cost. To keep it
 * cheap, each address has a slot (suppress_news.h), a job is read once to learn its slots, and only jobs with a slot that has changed are checked. */
#include "scheduler/shard/reports/shard_take_back.h"

#include "common/base/alloc.h"
#include "scheduler/shard/admin/shard_actions.h"
#include "scheduler/shard/paths/shard_slow_paths.h"
#include "scheduler/shard/mail/shard_campaigns.h"
#include "scheduler/shard/reports/confirmations.h"
#include "scheduler/shard/reports/shard_suppress.h"
#include "scheduler/shard/reports/take_back_state.h"
#include "scheduler/shard/shard_parts.h"

enum { SEARCH_MS = 50, REPEAT_MS = 500, REST_FACTOR = 4, REST_MAX_MS = 1000, LEASE_STEP = 256 };

/* ---- which jobs ---- */

static bool checks_list(const struct shard *s)
{
    return s->take_back->news[TAKE_BACK_LISTED] && sched_shard_suppress_is_readable(s);
}

static struct held_job *with_slots(struct shard *s, const struct pr_qread_lease *l, struct held_job *j)
{
    struct suppress_group g;
    sched_shard_suppress_group(s, l->msg_id, l->group, &g);
    j = pr_realloc(j, sizeof *j + g.group.n_rcpts * sizeof j->slots[0]);
    j->has_slots = true;
    for (size_t i = 0; i < g.group.n_rcpts; i++)
        j->slots[j->n_slots++] = pr_suppress_slot(g.group.rcpts[i].address, &s->take_back->address);
    return j;
}

static bool is_listed(struct shard *s, const struct pr_qread_lease *l, const struct held_job *j)
{
    struct suppress_group g;
    bool changed = false;
    for (size_t i = 0; i < j->n_slots; i++)
        changed = changed || (s->take_back->changed[j->slots[i] / 8] >> j->slots[i] % 8 & 1) != 0;
    if (!changed)
        return false;
    sched_shard_suppress_group(s, l->msg_id, l->group, &g);
    return sched_shard_suppress_any(s, &g);
}

static bool is_held_or_deleted(struct shard *s, const struct pr_qread_lease *l)
{
    struct qread_msg m;
    struct pr_qread_group g;
    if (pr_fsm_counters(s->fsm)->held > 0 && pr_qread_message(s->stage, l->msg_id, &s->turn, &m) == 0 && m.held)
        return true;
    if (pr_qread_group(s->stage, l->msg_id, l->group, &s->turn, &g) != 0)
        return false;
    for (uint32_t i = 0; g.rcpts != NULL && i < g.n_rcpts; i++)
        if (g.rcpts[i].held || g.rcpts[i].deleted)
            return true;
    return false;
}

/* Only a new leader has to look for holds and deletions in the store. */
static bool is_stopped(struct shard *s, const struct pr_qread_lease *l)
{
    const struct sched_ref ref = {l->msg_id, l->group, l->attempt_id};
    bool suspended;
    uint32_t flow = sched_flow_at_lane(s->sched, &ref, &suspended);
    return suspended || sched_shard_campaign_restrains(s, flow, &ref) || sched_shard_action_stops(s, l->msg_id) ||
           (s->take_back->searched.ms == 0 && is_held_or_deleted(s, l));
}

static enum take_back_cause by_slow_path(struct shard *s, const struct pr_qread_lease *l, const struct held_job *j)
{
    if (j->cause == TAKE_BACK_STALLED || !s->take_back->news[TAKE_BACK_STOPPED])
        return j->cause;
    return sched_shard_slow_paths_recall(s, &(struct sched_ref){l->msg_id, l->group, l->attempt_id});
}

/* ---- asking ---- */

static struct wire_refs *recall_for(struct shard *s, const struct lane_facts *lane, bool unless_begun)
{
    struct shard_take_back *t = s->take_back;
    for (size_t i = t->recalls.n; i-- > 0;) {
        struct recall *r = &t->recalls.items[i];
        if (r->lane == lane && r->refs.unless_begun == unless_begun && r->refs.n < WIRE_BATCH_MAX)
            return &r->refs;
    }
    struct wire_attempt_ref *items = pr_arena_alloc(&s->turn, WIRE_BATCH_MAX * sizeof *items);
    struct recall *r = SHARD_APPEND(t->recalls);
    *r = (struct recall){lane, {s->o.id, s->term, items, .unless_begun = unless_begun}};
    return &r->refs;
}

static void cancel(struct shard *s, const struct pr_qread_lease *l, struct held_job *j, pr_mono now)
{
    size_t it = 0;
    for (const struct lane_facts *lane; (lane = sched_shard_next_deliverer(s, &it)) != NULL;) {
        if (lane->lane != l->lane || !pr_slice_eq(pr_slice(lane->node, lane->node_len), l->node_id))
            continue;
        struct wire_refs *refs = recall_for(s, lane, j->cause == TAKE_BACK_STOPPED);
        refs->items[refs->n++] = (struct wire_attempt_ref){l->msg_id, l->group, l->attempt_id};
        j->ask_at = pr_mono_add(now, j->cause == TAKE_BACK_STOPPED ? REPEAT_MS : 0);
        j->asked = true;
    }
}

static void want_back(struct shard *s, const struct pr_qread_lease *l, struct held_job *j, enum take_back_cause cause)
{
    struct shard_take_back *t = s->take_back;
    enum sched_where where = sched_where(s->sched, l->msg_id, l->group);
    pr_mono now = pr_clock_now().mono;
    bool fresh = cause != j->cause;
    if (fresh) {
        j->wanted_at = j->ask_at = now;
        j->cause = cause;
    }
    t->n_wanted++;
    if (where != SCHED_INFLIGHT && where != SCHED_HELD)
        return;
    if (now.ms >= j->ask_at.ms)
        cancel(s, l, j, now);
    /* A stop that a connected deliverer ignores is answered as not confirmed. */
    uint64_t wait_ms = TAKE_BACK_WAIT_MS + (cause == TAKE_BACK_STOPPED && j->asked ? CONFIRM_MS : 0);
    t->awaits[cause] |= pr_mono_since(now, j->wanted_at) < wait_ms;
    pr_metric_add(s->o.metrics, SM_TAKEN_BACK, 0, 0, 0, fresh && cause == TAKE_BACK_LISTED);
}

static bool on_lease(void *data, const struct pr_qread_lease *l)
{
    struct shard *s = data;
    struct shard_take_back *t = s->take_back;
    struct held_job *j = pr_map_del(&t->before, l->attempt_id);
    if (j == NULL)
        j = pr_new(struct held_job);
    if (checks_list(s) && !j->has_slots)
        j = with_slots(s, l, j);
    pr_free(pr_map_put(&t->jobs, l->attempt_id, j));
    enum take_back_cause slow = by_slow_path(s, l, j);
    if (j->cause == TAKE_BACK_LISTED || (checks_list(s) && is_listed(s, l, j)))
        want_back(s, l, j, TAKE_BACK_LISTED);
    else if (slow == TAKE_BACK_STALLED)
        want_back(s, l, j, TAKE_BACK_STALLED);
    else if (!j->begun && (j->cause == TAKE_BACK_STOPPED || slow == TAKE_BACK_STOPPED || (t->news[TAKE_BACK_STOPPED] && is_stopped(s, l))))
        want_back(s, l, j, TAKE_BACK_STOPPED);
    return true;
}

/* ---- the part ---- */

static pr_mono deadline(const struct shard *s)
{
    const struct shard_take_back *t = s->take_back;
    if (checks_list(s) || t->news[TAKE_BACK_STOPPED])
        return t->rests_until;
    uint64_t pause_ms = t->awaits[TAKE_BACK_STOPPED] || t->awaits[TAKE_BACK_LISTED] ? SEARCH_MS : REPEAT_MS;
    return t->n_wanted == 0 ? PR_MONO_NEVER : (pr_mono){PR_MAX(t->searched.ms + pause_ms, t->rests_until.ms)};
}

static void turn(struct shard *s)
{
    struct shard_take_back *t = s->take_back;
    struct qread_lease_cursor cursor = {0};
    pr_mono began = pr_clock_now().mono;
    if (began.ms < deadline(s).ms)
        return;
    t->before = t->jobs;
    pr_map_init(&t->jobs, t->before.seed);
    t->n_wanted = t->recalls.n = 0;
    memset(t->awaits, 0, sizeof t->awaits);
    for (bool more = true; more && !s->failed;)
        if (pr_qread_leases(s->stage, &cursor, LEASE_STEP, on_lease, s, &more) != 0)
            sched_shard_fatal(s, kv_error(s->kv));
    for (size_t i = 0; i < t->recalls.n; i++)
        sched_bus_post_add(sched_shard_out(s), &t->recalls.items[i].lane->control,
                           &(struct wire_msg){.type = WIRE_CANCEL, .refs = t->recalls.items[i].refs});
    pr_map_fini_all(&t->before);
    if (checks_list(s)) {
        memset(t->changed, 0, sizeof t->changed);
        t->news[TAKE_BACK_LISTED] = false;
    }
    t->news[TAKE_BACK_STOPPED] = false;
    t->searched = pr_clock_now().mono;
    t->rests_until = pr_mono_add(t->searched, PR_MIN(pr_mono_since(t->searched, began) * REST_FACTOR, (uint64_t)REST_MAX_MS));
}

static void forget(struct shard *s)
{
    pr_map_fini_all(&s->take_back->jobs);
    pr_buf_fini(&s->take_back->address);
    pr_free(s->take_back->recalls.items);
    memset(s->take_back, 0, sizeof *s->take_back);
}

const struct shard_part sched_shard_take_back_part = {
    SHARD_STATE(take_back), .fini = forget, .taken_over = sched_take_back_stopped,
    .step_down = forget,    .turn = turn,   .deadline = deadline,
};
