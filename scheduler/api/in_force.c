/* The questions follow the way of a change: from its home to shard 0, from there to all schedulers and their shards,
 * and then to the lanes, which from then on believe only schedulers that have it. */
#include "scheduler/api/in_force.h"

#include "common/base/json.h"
#include "common/http/workers.h"
#include "common/net/client/call.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/api/standing.h"
#include "scheduler/shard/customers_node.h"
#include "scheduler/shard/reports/confirmations.h"

enum { OVERDUE_MS = 60000, OVERDUE_WAIT_MS = 100, STEP_MIN_MS = 1000 };

int sched_api_wait_while_led(struct node *n, uint32_t shard, struct write *w, uint64_t election_ms, uint64_t *ret_index)
{
    const struct pr_wait wait = pr_wait_begin(API_TIMEOUT_MS);
    int rc;
    while ((rc = sched_write_poll(w, ret_index)) == PR_EAGAIN) {
        bool elected = pr_mono_since(pr_clock_now().mono, wait.began) >= election_ms;
        if (n->join != NULL && elected && sched_api_leader_of(n, shard) == 0)
            return PR_ENOTLEADER;
        if (!pr_wait_pause(&wait))
            return PR_ETIMEOUT;
    }
    return rc;
}

/* ---- questions ---- */

struct question {
    uint32_t shard;
    const struct wire_member *member; /* NULL: the shard's leader */
    _Atomic uint64_t *overdue_ms;
    struct write *write;
    pr_mono asked;
};

/* One that was late must not use up the time of those who are asked after it. */
static void begin_step(struct pr_wait *wait)
{
    wait->until.ms = PR_MAX(wait->until.ms, pr_clock_now().mono.ms + STEP_MIN_MS);
}

static struct question ask_shard(struct node *n, uint32_t shard, const struct pr_row *row)
{
    const struct write_wish wish = {.shard = shard, .row = row, .timeout_ms = API_TIMEOUT_MS};
    return (struct question){shard, NULL, &n->overdue->shards_ms[shard], sched_write_start(n->writes, &wish),
                             pr_clock_now().mono};
}

static struct question ask_member(struct node *n, const struct wire_cluster *c, size_t i, uint64_t revision)
{
    const struct write_wish wish = {.row = &(struct pr_row){.kind = ROW_CONFIRMED},
                                    .timeout_ms = API_TIMEOUT_MS,
                                    .member = c->members[i].id,
                                    .awaited = revision};
    return (struct question){0, &c->members[i], &n->overdue->members_ms[i], sched_write_start(n->writes, &wish),
                             pr_clock_now().mono};
}

/* A shard without a leader sends no mail, and a scheduler that is cut off admits no credential. */
static bool is_worth_waiting(struct node *n, const struct question *q)
{
    pr_mono now = pr_clock_now().mono;
    if (now.ms < *q->overdue_ms && pr_mono_since(now, q->asked) >= OVERDUE_WAIT_MS)
        return false;
    if (q->member != NULL)
        return !sched_standing_is_silent(n, q->member);
    return n->join == NULL || sched_api_leader_of(n, q->shard) != 0;
}

/* Ends the question. Returns the index that was answered, or 0. */
static uint64_t answer(struct node *n, struct question q, const struct pr_wait *wait)
{
    uint64_t index = 0;
    while (sched_write_poll(q.write, &index) == PR_EAGAIN && is_worth_waiting(n, &q)) {
        if (pr_wait_pause(wait))
            continue;
        *q.overdue_ms = pr_clock_now().mono.ms + OVERDUE_MS;
        break;
    }
    if (index != 0)
        *q.overdue_ms = 0;
    sched_write_free(q.write);
    return index;
}

/* ---- those who confirm ---- */

static bool await_shards(struct node *n, const struct pr_row *row, struct pr_wait *wait)
{
    const struct pr_bits retired = sched_api_retired(n);
    struct question asked[WIRE_SHARDS_MAX];
    size_t count = 0, before = wait->missing.len;
    begin_step(wait);
    for (uint32_t s = 0; s < n->replicas.end; s++)
        if (!pr_bits_has(&retired, s))
            asked[count++] = ask_shard(n, s, row);
    for (size_t i = 0; i < count; i++)
        if (answer(n, asked[i], wait) == 0)
            pr_wait_miss(wait, "shard %u", asked[i].shard);
    return wait->missing.len == before;
}

/* The first two answers say how far a node's replicas must have got. */
static bool await_limits(struct node *n, struct committed_change *c, struct pr_wait *wait)
{
    const struct pr_row publish = {ROW_IN_FORCE, .in_force = {.kind = c->published, .home = c->home}};
    struct pr_row row = publish;
    row.in_force.home_index = c->revision != 0 ? c->revision : answer(n, ask_shard(n, c->home, &publish), wait);
    if (row.in_force.home_index == 0) {
        pr_wait_miss(wait, "shard %u", c->home);
        return false;
    }
    c->revision = c->home == 0 ? row.in_force.home_index : answer(n, ask_shard(n, 0, &publish), wait);
    row.in_force.zero_index = c->revision;
    return await_shards(n, &row, wait) && c->revision != 0;
}

static bool await_leaders(struct node *n, uint64_t record, struct pr_wait *wait)
{
    struct pr_bits moving;
    do
        moving = sched_standing_leaders_moving(n, record);
    while (!pr_bits_empty(&moving) && !n->stopping && pr_wait_pause(wait));
    for (uint32_t s = 0; (s = pr_bits_next(&moving, s)) < WIRE_SHARDS_MAX; s++)
        pr_wait_miss(wait, "shard %u", s);
    return pr_bits_empty(&moving);
}

static void await_members(struct node *n, uint64_t revision, struct pr_wait *wait)
{
    struct cluster_map *map = n->join == NULL || revision == 0 ? NULL : sched_join_known(n->join);
    if (map == NULL)
        return;
    struct question asked[WIRE_MEMBERS_MAX];
    const size_t count = map->c.n;
    begin_step(wait);
    for (size_t i = 0; i < count; i++)
        asked[i] = ask_member(n, &map->c, i, revision);
    for (size_t i = 0; i < count; i++)
        if (answer(n, asked[i], wait) < revision)
            pr_wait_miss(wait, "scheduler %.*s", PR_SLICE_ARG(asked[i].member->name));
    sched_cluster_map_unref(map);
}

/* The replica publishes its index at the end of a turn, and a commit may return before that. */
static uint64_t own_revision(struct node *n, struct pr_wait *wait)
{
    if (sched_replicas_has(&n->replicas, 0))
        pr_worker_await(sched_shard_worker(n->replicas.of[0]), wait);
    return sched_customers_facts(n->customers).applied;
}

static void finish(const struct pr_http_request *req, struct pr_wait *wait)
{
    bool hidden = wait->missing.len > 0 && sched_api_tenant(req).len > 0; /* machines are no customer's concern */
    pr_http_add_items(req, PR_HTTP_UNCONFIRMED, hidden ? PR_SLICE_LIT("some") : pr_buf_slice(&wait->missing));
    pr_wait_fini(wait);
}

void sched_api_name_unconfirmed(const struct pr_http_request *req, uint32_t shard)
{
    struct pr_wait wait = pr_wait_begin(0);
    pr_wait_miss(&wait, "shard %u", shard);
    finish(req, &wait);
}

bool sched_api_wants_confirmation(const struct pr_http_request *req)
{
    return !pr_slice_ieq_str(pr_slice_str(pr_http_header(req, PR_HTTP_CONFIRM)), "no");
}

bool sched_api_await_in_force(struct node *n, const struct pr_http_request *req, struct committed_change c)
{
    if (n->writes == NULL || !sched_api_wants_confirmation(req))
        return false;
    struct pr_wait wait = pr_wait_begin(CONFIRM_MS);
    bool by_shards = true;
    pr_http_away(req, true);
    if ((c.kinds & CHANGE_LEADERS) != 0)
        by_shards &= await_leaders(n, c.record, &wait);
    begin_step(&wait);
    if ((c.kinds & CHANGE_LIMITS) != 0)
        by_shards &= await_limits(n, &c, &wait);
    else if (c.revision == 0)
        c.revision = own_revision(n, &wait);
    await_members(n, c.revision, &wait);
    if ((c.kinds & CHANGE_SUPPRESSIONS) != 0)
        by_shards &= await_shards(n, &(struct pr_row){ROW_CONFIRMED, .number = c.revision}, &wait);
    begin_step(&wait);
    if ((c.kinds & CHANGE_CUSTOMERS) != 0)
        sched_bus_server_await_lanes(n->bus, true, &wait);
    pr_http_away(req, false);
    finish(req, &wait);
    return by_shards;
}

/* ---- catching up ---- */

/* The leader answers with its index and commits nothing, so a wrong credential causes no write. */
int sched_api_catch_up(struct node *n)
{
    const struct pr_wait wait = pr_wait_begin(CONFIRM_MS);
    uint64_t index = 0;
    if (n->join == NULL)
        return 0;
    if (n->writes == NULL || sched_customers_facts(n->customers).state == FRESHNESS_UNLED)
        return PR_EAGAIN;
    struct write *w = sched_write_start(
        n->writes, &(struct write_wish){.row = &(struct pr_row){.kind = ROW_CONFIRMED}, .timeout_ms = CONFIRM_MS});
    int rc = sched_write_wait(w, &index);
    sched_write_free(w);
    while (rc == 0 && sched_customers_facts(n->customers).applied < index)
        rc = pr_wait_pause(&wait) ? 0 : PR_ETIMEOUT;
    return rc == 0 ? 0 : PR_EAGAIN;
}

void sched_api_revision(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    if (sched_api_catch_up(n) != 0) {
        pr_http_error(out, 503, "behind", "this scheduler cannot catch up with the cluster: try again, or ask another");
        return;
    }
    struct pr_wait wait = pr_wait_begin(CONFIRM_MS);
    struct committed_change all = {CHANGE_CUSTOMERS | CHANGE_SUPPRESSIONS, .revision = own_revision(n, &wait)};
    pr_wait_fini(&wait);
    (void)sched_api_await_in_force(n, req, all);
    pr_json(&out->body, J_OBJECT(NULL, J_UINT("revision", all.revision)), J_END_LINE);
}
