/* Collects the state of this node's queue for metrics, status and flow. The routes are in operations/table.inc. */
#include "scheduler/api/log/log_parts.h"
#include "scheduler/shard/shard_quarantine.h"
#include "scheduler/api/api.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/daemon/daemon_bus.h"
#include "scheduler/storage/queue/queue_read.h"
#include "common/sys/clock.h"
#include "common/daemon/logfd.h"
#include "common/wire/version.h"
#include "scheduler/api/merge/merge.h"
#include "scheduler/api/objective/objective.h"
#include "scheduler/api/standing.h"
#include "scheduler/member/level.h"
#include "scheduler/state/metrics.h"

enum { SILENT_MS = 10000 };

struct totals {
    uint64_t kept_messages, kept_bytes, kept_dropped;
    uint64_t stored_bytes, dictionaries, dictionary_bytes;
    uint64_t oldest_due_ms;
    uint64_t messages, bytes, held, ready, inflight, scheduled, by_age[SM_AGES];
    uint64_t bytes_by[SM_STATE_NR], ready_age_ms, unthrottled_age_ms;
    bool ready_to_commit;
};

/* Estimates how much of the waiting mail (messages or bytes) is due, by the share of rows that are due. Most of this mail was
 * never read into memory. */
static uint64_t ready_of(const struct sched_shard_view *v, uint64_t waiting)
{
    uint64_t rows = v->sched.waiting, ready = rows - v->sched.later;
    return rows == 0 ? 0 : (uint64_t)((double)waiting * (double)ready / (double)rows + 0.999);
}

static void add_bytes(struct totals *t, const struct sched_shard_view *v)
{
    uint64_t left = v->counters.bytes;
    uint64_t held = PR_MIN(v->counters.held_bytes, left);
    uint64_t inflight = PR_MIN(v->sched.inflight_bytes, left - held);
    uint64_t ready = PR_MIN(ready_of(v, left - held - inflight), left - held - inflight);
    t->bytes += left;
    t->stored_bytes += fsm_stored_bytes(&v->counters);
    t->kept_messages += v->counters.kept.messages;
    t->kept_bytes += v->counters.kept.bytes;
    t->kept_dropped += v->counters.kept.dropped;
    t->dictionaries += v->counters.packing.dictionaries;
    t->dictionary_bytes += v->counters.packing.dictionary_bytes;
    t->bytes_by[SM_STATE_HELD] += held;
    t->bytes_by[SM_STATE_INFLIGHT] += inflight;
    t->bytes_by[SM_STATE_READY] += ready;
    t->bytes_by[SM_STATE_SCHEDULED] += left - held - inflight - ready;
}

/* A message with several groups may be in several states. It is counted in only one, so that the states add up to the
 * total. */
static void add_shard(struct totals *t, const struct sched_shard_view *v)
{
    uint64_t left = v->counters.messages;
    uint64_t held = PR_MIN(v->counters.held, left);
    uint64_t inflight = PR_MIN(v->counters.leases, left - held);
    uint64_t ready = PR_MIN(ready_of(v, left - held - inflight), left - held - inflight);
    t->messages += v->counters.messages;
    add_bytes(t, v);
    t->ready_age_ms = PR_MAX(t->ready_age_ms, v->ready_age_ms);
    t->unthrottled_age_ms = PR_MAX(t->unthrottled_age_ms, v->unthrottled_age_ms);
    for (size_t i = 0; i < MAIL_CLASS_NR; i++)
        t->oldest_due_ms = PR_MAX(t->oldest_due_ms, v->oldest_due_ms[i]);
    t->held += held;
    t->inflight += inflight;
    t->ready += ready;
    t->scheduled += left - held - inflight - ready;
    for (size_t i = 0; i < SM_AGES; i++)
        t->by_age[i] += v->by_age[i];
}

static struct totals add_up(struct node *n)
{
    struct totals t = {.ready_to_commit = n->replicas.end > 0};
    REPLICAS_EACH(i, &n->replicas) {
        struct sched_shard_view v;
        sched_shard_view(n->replicas.of[i], &v);
        if (sched_api_holds(n, i))
            add_shard(&t, &v);
        t.ready_to_commit = t.ready_to_commit && (n->join != NULL || v.leader);
    }
    struct pr_bits retired = sched_api_retired(n);
    for (uint32_t i = 0; n->join != NULL && i < n->replicas.end; i++)
        t.ready_to_commit = t.ready_to_commit && (pr_bits_has(&retired, i) || sched_api_leader_of(n, i) != 0);
    return t;
}

struct peer_lags {
    struct pr_metric_named items[RAFT_MEMBERS_MAX + WIRE_SHARDS_MAX * WIRE_REPLICAS_MAX];
    char shards[WIRE_SHARDS_MAX][4], peers[RAFT_MEMBERS_MAX + WIRE_SHARDS_MAX * WIRE_REPLICAS_MAX][WIRE_NODE_NAME_MAX + 1];
    size_t n;
};

/* How far each member lags behind the leader's log; followers do not know that. */
static void add_lags(const struct node *n, struct peer_lags *l, const struct sched_shard_view *v,
                     const struct cluster_map *map)
{
    (void)snprintf(l->shards[v->id], sizeof l->shards[0], "%u", v->id);
    for (size_t i = 0; v->leader && i < v->members.n && l->n < PR_ARRAY_LEN(l->items); i++) {
        const struct raft_member *m = &v->members.items[i];
        const struct wire_member *who = map == NULL ? NULL : sched_cluster_by_id(&map->c, pr_wire_member_of(m->node));
        char *peer = l->peers[l->n];
        if (m->is_self)
            (void)snprintf(peer, sizeof l->peers[0], "%s", n->node_id);
        else if (who != NULL)
            (void)snprintf(peer, sizeof l->peers[0], "%.*s", PR_SLICE_ARG(who->name));
        else
            (void)snprintf(peer, sizeof l->peers[0], "%llu", (unsigned long long)pr_wire_member_of(m->node));
        uint64_t lag = v->raft.last_index > m->match_index ? v->raft.last_index - m->match_index : 0;
        l->items[l->n++] = (struct pr_metric_named){{pr_slice_str(l->shards[v->id]), pr_slice_str(peer)}, (int64_t)lag};
    }
}

static void count_voters(struct node *n, const struct sched_shard_view *v)
{
    int64_t up = 0, down = 0;
    for (size_t i = 0; v->leader && i < v->members.n; i++) {
        const struct raft_member *m = &v->members.items[i];
        bool heard = m->is_self || m->contact_ms < SILENT_MS;
        up += m->role == RAFT_MEMBER_VOTER && heard;
        down += m->role == RAFT_MEMBER_VOTER && !heard;
    }
    pr_metric_set(n->metrics, SM_RAFT_VOTERS, v->id, 0, 0, up);
    pr_metric_set(n->metrics, SM_RAFT_VOTERS, v->id, 1, 0, down);
}

static void collect_raft(struct node *n)
{
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    struct peer_lags *lags = pr_new(struct peer_lags);
    struct pr_bits local = {0};
    if (n->join == NULL || map != NULL)
        pr_metric_set(n->metrics, SM_CLUSTER_LEVEL, 0, 0, 0, n->join == NULL ? n->lone_level : sched_api_cluster_level(n, map));
    REPLICAS_EACH(i, &n->replicas) {
        struct sched_shard_view v;
        sched_shard_view(n->replicas.of[i], &v);
        pr_metric_set(n->metrics, SM_RAFT_HAS_LEADER, i, 0, 0, v.leader || v.leader_id != 0);
        pr_metric_set(n->metrics, SM_RAFT_TERM, i, 0, 0, (int64_t)v.term);
        pr_metric_set(n->metrics, SM_RAFT_COMMIT, i, 0, 0, (int64_t)v.raft.commit_index);
        add_lags(n, lags, &v, map);
        count_voters(n, &v);
        pr_metric_set(n->metrics, SM_RAFT_LOG_BYTES, i, 0, 0, (int64_t)v.raft.log_bytes);
        pr_bits_add(&local, i);
    }
    sched_standing_metrics(n, map == NULL ? NULL : &map->c);
    pr_metrics_show_these(n->metrics, "shard", &local);
    pr_metric_add(n->metrics, SM_SERIES_DROPPED, SM_FOLDED_PEER, 0, 0, (int64_t)pr_metric_name(n->metrics, SM_RAFT_PEER_LAG, lags->items, lags->n));
    sched_cluster_map_unref(map);
    pr_free(lags);
    if (n->peers == NULL)
        return;
    struct pr_peers_counts c;
    pr_peers_count(sched_peer_lanes_peers(n->peers), &c);
    pr_metric_set(n->metrics, SM_PEER_FRAMES, 0, 0, 0, (int64_t)c.received);
    pr_metric_set(n->metrics, SM_PEER_FRAMES, 1, 0, 0, (int64_t)c.sent);
    pr_metric_set(n->metrics, SM_PEER_BYTES, 0, 0, 0, (int64_t)c.received_bytes);
    pr_metric_set(n->metrics, SM_PEER_BYTES, 1, 0, 0, (int64_t)c.sent_bytes);
    for (unsigned i = 0; i < PR_PEER_DROP_NR; i++)
        pr_metric_set(n->metrics, SM_PEER_DROPPED, i, 0, 0, (int64_t)c.dropped[i]);
}

static bool on_oldest(void *data, const struct qread_msg *m)
{
    *(uint64_t *)data = m->received_ms;
    return false;
}

/* The time when the oldest message of a shard was received; UINT64_MAX: the shard is empty. */
static uint64_t oldest_of(struct node *n, uint32_t shard)
{
    uint64_t cursor = 0, received = UINT64_MAX;
    bool more;
    if (pr_qread_messages(sched_shard_stage(n->replicas.of[shard]), &cursor, 1, on_oldest, &received, &more) != 0 ||
        received == UINT64_MAX)
        return UINT64_MAX;
    return received + (uint64_t)sched_shard_ahead_ms(n->replicas.of[shard]);
}

static uint64_t oldest_age_ms(struct node *n)
{
    uint64_t oldest = UINT64_MAX, now = pr_clock_now().wall.ms;
    for (uint32_t i = 0; i < n->replicas.end; i++)
        if (sched_api_holds(n, i))
            oldest = PR_MIN(oldest, oldest_of(n, i));
    return oldest < now ? now - oldest : 0;
}

/* Counts each suspension on one node only: that of a destination on the leader of its shard, others on the leader of
 * the first shard. */
static void count_suspensions(struct node *n, enum suspension_of of, int64_t *ret_counts)
{
    struct suspensions l = {.of = of, .now_ms = pr_clock_now().wall.ms};
    for (uint32_t i = 0; i < n->replicas.end; i++)
        if (sched_api_holds(n, i) && sched_api_suspensions_add(n, i, &l) != 0)
            break; /* the shard logs its errors itself */
    for (size_t i = 0; i < l.n; i++) {
        const struct suspension *x = l.items[i];
        if (sched_suspension_is_everywhere(x->scope, x->name) && !sched_api_holds(n, 0))
            continue;
        ret_counts[sched_suspension_is_all(x->scope, x->name) ? 0 : 1 + (unsigned)x->scope]++;
    }
    sched_suspensions_fini(&l);
}

static void collect_suspensions(struct node *n)
{
    int64_t mail[SUSPENSION_SCOPE_NR + 1] = {0}, limits[SUSPENSION_SCOPE_NR + 1] = {0};
    count_suspensions(n, SUSPENSION_OF_MAIL, mail);
    count_suspensions(n, SUSPENSION_OF_LIMITS, limits);
    for (unsigned i = 0; i < PR_ARRAY_LEN(mail); i++)
        pr_metric_set(n->metrics, SM_SUSPENSIONS, i, 0, 0, mail[i]);
    pr_metric_set(n->metrics, SM_OVERRIDES, 0, 0, 0, limits[1 + SUSPENSION_DESTINATION]);
    pr_metric_set(n->metrics, SM_OVERRIDES, 1, 0, 0, limits[1 + SUSPENSION_PROVIDER]);
    int64_t silences[MAIL_SILENCE_NR] = {0};
    sched_api_count_silences(n, silences);
    for (unsigned i = 0; i < MAIL_SILENCE_NR; i++)
        pr_metric_set(n->metrics, SM_SILENCES, i, 0, 0, silences[i]);
    struct pr_config *c = sched_node_config(n);
    pr_metric_set(n->metrics, SM_WARMUP_PAUSED, 0, 0, 0, sched_api_count_paused(n, c));
    pr_config_unref(c);
}

static size_t quarantined(const struct node *n)
{
    size_t sum = 0;
    for (uint32_t i = 0; i < n->replicas.end; i++)
        sum += sched_api_holds(n, i) ? sched_quarantine_count(sched_shard_stage(n->replicas.of[i])) : 0;
    return sum;
}

void sched_node_collect_queue(struct node *n)
{
    struct totals t = add_up(n);
    pr_metric_set(n->metrics, SM_QUEUE_MESSAGES, SM_STATE_READY, 0, 0, (int64_t)t.ready);
    pr_metric_set(n->metrics, SM_QUEUE_MESSAGES, SM_STATE_SCHEDULED, 0, 0, (int64_t)t.scheduled);
    pr_metric_set(n->metrics, SM_QUEUE_MESSAGES, SM_STATE_INFLIGHT, 0, 0, (int64_t)t.inflight);
    pr_metric_set(n->metrics, SM_QUEUE_MESSAGES, SM_STATE_HELD, 0, 0, (int64_t)t.held);
    for (unsigned i = 0; i < SM_STATE_NR; i++)
        pr_metric_set(n->metrics, SM_QUEUE_BYTES, i, 0, 0, (int64_t)t.bytes_by[i]);
    pr_metric_set(n->metrics, SM_QUEUE_STORED_BYTES, 0, 0, 0, (int64_t)t.stored_bytes);
    pr_metric_set(n->metrics, SM_DICTIONARIES, 0, 0, 0, (int64_t)t.dictionaries);
    pr_metric_set(n->metrics, SM_DICTIONARY_BYTES, 0, 0, 0, (int64_t)t.dictionary_bytes);
    for (unsigned i = 0; i < SM_AGES; i++)
        pr_metric_set(n->metrics, SM_QUEUE_BY_AGE, i, 0, 0, (int64_t)t.by_age[i]);
    pr_metric_set(n->metrics, SM_QUEUE_OLDEST_AGE, SM_OLDEST_ANY, 0, 0, (int64_t)oldest_age_ms(n));
    pr_metric_set(n->metrics, SM_QUEUE_OLDEST_AGE, SM_OLDEST_READY, 0, 0, (int64_t)t.ready_age_ms);
    pr_metric_set(n->metrics, SM_QUEUE_OLDEST_AGE, SM_OLDEST_UNTHROTTLED, 0, 0, (int64_t)t.unthrottled_age_ms);
    pr_metric_set(n->metrics, SM_LEASES, 0, 0, 0, (int64_t)t.inflight);
    pr_metric_set(n->metrics, SM_QUARANTINED, 0, 0, 0, (int64_t)quarantined(n));
    collect_raft(n);
    collect_suspensions(n);
}

void sched_node_collect_metrics(struct node *n)
{
    uint64_t lines[PR_LOG_LEVEL_NR], dropped;
    sched_node_collect_queue(n);
    sched_objective_metrics(n);
    pr_metric_set(n->metrics, SM_CONFIG_RELOADS, 0, 0, 0, (int64_t)pr_daemon_reloads(n->daemon));
    pr_metric_set(n->metrics, SM_CONFIG_RELOADS, 1, 0, 0, (int64_t)pr_daemon_reload_failures(n->daemon));
    pr_daemon_bus_metrics(n->bus_ctx, n->metrics, SM_BUS_REFUSED);
    pr_logfd_counts(n->log, lines, &dropped);
    for (unsigned i = 0; i < PR_LOG_LEVEL_NR; i++)
        pr_metric_set(n->metrics, SM_LOG_MESSAGES, i, 0, 0, (int64_t)lines[i]);
}

static void write_shards(struct node *n, struct pr_buf *b)
{
    pr_json(b, J_OPEN_ARRAY("shards"));
    REPLICAS_EACH(i, &n->replicas) {
        struct sched_shard_view v;
        sched_shard_view(n->replicas.of[i], &v);
        pr_json(b, J_OBJECT(NULL, J_UINT("shard", v.id), J_BOOL("leader", v.leader), J_UINT("term", v.term), J_UINT("applied", v.applied),
                            J_UINT("messages", v.counters.messages), J_UINT("bytes", v.counters.bytes), J_UINT("leases", v.counters.leases)));
    }
    pr_json(b, J_CLOSE_ARRAY);
}

static void write_copies(struct node *n, struct pr_buf *b)
{
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    unsigned all = map == NULL ? n->replicas.end : 0, lacking = 0;
    for (uint32_t i = 0; map != NULL && i < pr_wire_shards_end(&map->c); i++) {
        struct standing s;
        sched_standing_of(n, &map->c, i, &s);
        all += s.life != WIRE_SHARD_RETIRED;
        lacking += sched_api_holds(n, i) && sched_standing_is_short(&s);
    }
    pr_json(b, J_UINT("cluster_shards", all), J_UINT("short_of_copies", lacking));
    sched_cluster_map_unref(map);
}

static void write_peers(struct node *n, struct pr_buf *b)
{
    struct bus_lane_view *lanes = pr_calloc(API_LANES_MAX, sizeof *lanes);
    size_t count = sched_bus_server_lanes(n->bus, lanes, API_LANES_MAX);
    pr_json(b, J_OPEN_ARRAY("peers"));
    for (size_t i = 0; i < count; i++) {
        const struct lane_facts *f = &lanes[i].facts;
        pr_json(b, J_OBJECT(NULL, J_STR("role", f->role == WIRE_ROLE_INGRESS ? "ingress" : "deliverer"),
                            J_SLICE("node", pr_slice(f->node, f->node_len)), J_HEX("boot", f->boot_id), J_UINT("lane", f->lane),
                            J_UINT("last_seen_ms", lanes[i].last_seen_ms)));
    }
    pr_json(b, J_CLOSE_ARRAY);
    pr_free(lanes);
}

void sched_api_status(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct totals t = add_up(n);
    struct pr_buf *b = &out->body;
    (void)req;
    pr_json(b, J_OPEN_OBJECT(NULL), J_STR("version", POSTRIDER_VERSION), J_STR("role", "scheduler"), J_STR("node", n->node_id),
            J_BOOL("ready", t.ready_to_commit && n->admission < 4), J_UINT("admission", n->admission), J_UINT("free_bytes", n->free_bytes));
    write_shards(n, b);
    write_copies(n, b);
    pr_json(b,
            J_OBJECT("queue", J_UINT("ready", t.ready), J_UINT("scheduled", t.scheduled), J_UINT("inflight", t.inflight),
                     J_UINT("held", t.held), J_UINT("messages", t.messages), J_UINT("bytes", t.bytes), J_UINT("due_ms", t.oldest_due_ms),
                     J_UINT("stored_bytes", t.stored_bytes), J_UINT("dictionaries", t.dictionaries),
                     J_UINT("kept_messages", t.kept_messages), J_UINT("kept_bytes", t.kept_bytes), J_UINT("kept_dropped", t.kept_dropped)),
            J_UINT("commit_us", atomic_load(&n->commit_us)));
    sched_objective_write(n, b);
    write_peers(n, b);
    pr_json(b, J_KEY(PR_SLICE_LIT("problems")));
    sched_api_write_problems(n, b);
    struct pr_config *c = sched_node_config(n);
    bool inbox = c->admin.inbox.host != NULL || c->admin.inbox.unix_path != NULL;
    pr_config_unref(c);
    if (n->first_config->rollback_to != NULL)
        pr_json(b, J_OBJECT("rollback", J_STR("to", n->first_config->rollback_to),
                            J_BOOL("possible", !sched_node_may_use(n, sched_level_ceiling(n->first_config) + 1))));
    pr_json(b, J_BOOL("cluster", n->join != NULL), J_BOOL("inbox", inbox), J_UINT("quarantined", quarantined(n)), J_CLOSE_OBJECT, J_END_LINE);
}

json_t *sched_api_own_status(struct node *n)
{
    struct pr_http_response answer = {0};
    json_t *status = NULL;
    sched_api_status(n, NULL, &answer);
    sched_merge_add(&sched_merge_status, &status, n->node_id, pr_tree_parse(pr_buf_slice(&answer.body)));
    sched_merge_finish(&sched_merge_status, status);
    pr_buf_fini(&answer.body);
    return status;
}

void sched_node_sample_flow(struct node *n)
{
    struct traffic_reading readings[TRAFFIC_SHARDS_MAX] = {0};
    REPLICAS_EACH(i, &n->replicas) {
        struct sched_shard_view v;
        sched_shard_view(n->replicas.of[i], &v);
        readings[i] = (struct traffic_reading){
            .leads = sched_api_holds(n, i),
            .current = !sched_log_is_behind(n, i) && (sched_api_holds(n, i) || sched_api_can_read(n, i)),
            .sums = {v.counters.enqueued, v.counters.delivered, v.counters.deferred,
                     v.counters.failed + v.counters.expired},
            .messages = v.counters.messages,
        };
    }
    const struct pr_bits retired = sched_api_retired(n);
    for (uint32_t i = 0; i < n->replicas.end; i++)
        readings[i].exists = !pr_bits_has(&retired, i);
    if (++n->commit_age >= TRAFFIC_STEP_S) {
        n->commit_age = 0;
        atomic_store(&n->commit_us, pr_metric_quantile(n->metrics, SM_RAFT_COMMIT_DURATION, 0.99, n->commits_seen));
    }
    sched_traffic_add(n->traffic, pr_clock_now().wall.ms, readings, TRAFFIC_SHARDS_MAX);
}

void sched_api_flow(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    sched_traffic_write(n->traffic, pr_http_query(req, "fine") != NULL, &out->body);
}
