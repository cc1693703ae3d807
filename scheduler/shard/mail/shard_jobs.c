/* The core's actions. ISSUE records are added to the open entry. After the commit the jobs are collected. At the end of
 * the turn they are built from the store and sent, one message per lane; bodies are read directly into the payload.
 * A large body that is still in memory as the bus brought it is not copied: its job travels alone.
 *
 * When a queue for thousands of domains is flushed, all their jobs leave in one turn, long before a connection is ready. Reading their
 * bodies would stop the shard for seconds and take gigabytes. So beyond their share of memory jobs go bare, and the lane fetches the body. */
#include "scheduler/shard/mail/shard_jobs.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/plant.h"
#include "common/conf/delivery/policy.h"
#include "common/mail/routing_key.h"
#include "scheduler/shard/admin/shard_actions.h"
#include "scheduler/shard/limits/shard_pool_changes.h"
#include "scheduler/shard/limits/shard_sites.h"
#include "scheduler/shard/mail/shard_admission.h"
#include "scheduler/shard/mail/shard_campaigns.h"
#include "scheduler/shard/mail/shard_unread.h"
#include "scheduler/shard/mail/shard_untimely.h"
#include "scheduler/shard/reports/shard_history.h"
#include "scheduler/shard/reports/shard_suppress.h"
#include "scheduler/shard/reports/shard_take_back.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/shard_quarantine.h"
#include "scheduler/shard/shard_raft.h"
#include "scheduler/shard/shard_timing.h"

enum { JOBS_PER_MESSAGE = 64, PAYLOAD_SOFT_MAX = 1024 * 1024, BARE_MIN = 8 * 1024 };

/* What leaves at the end of the turn. */
struct shard_jobs {
    SHARD_ARRAY(struct sched_issue) list;
    struct pr_arena pools;
    size_t turn_bodies; /* octets that have left with jobs in this turn */
};

struct scan_rows {
    struct sched_row *rows;
    size_t n;
};

static bool on_scan_row(void *data, const struct fsm_row *row)
{
    struct scan_rows *out = data;
    out->rows[out->n++] = sched_shard_row(row);
    return true;
}

void sched_shard_scan(void *data, const struct sched_scan *scan, struct sched_row *rows, struct sched_scan_end *ret)
{
    struct shard *s = data;
    struct scan_rows out = {rows, 0};
    struct qread_sched_cursor cursor = {
        .due_ms = scan->from.due_ms, .msg_id = scan->from.msg_id, .group = (uint16_t)scan->from.group};
    uint64_t next_due = UINT64_MAX;
    sched_shard_keep_alive(s);
    if (pr_qread_sched(s->stage, scan->flow, &cursor, scan->until_due_ms, (uint32_t)scan->limit, on_scan_row, &out,
                       &next_due) != 0)
        sched_shard_read_failed(s);
    uint64_t now_ms = sched_shard_now(s).wall.ms;
    for (size_t i = 0; scan->until_due_ms == UINT64_MAX && i < out.n; i++)
        rows[i].untried = rows[i].attempt == 0 && rows[i].key.due_ms > now_ms &&
                          sched_shard_earliest(s, rows[i].key.msg_id) <= sched_shard_now(s).wall.ms;
    *ret = (struct sched_scan_end){out.n, next_due};
}

static void issue_applied(struct shard *s, void *ref, const struct fsm_effect *f)
{
    sched_issue_done(s->sched, sched_shard_now(s), ref, f->status == FSM_OK);
}

static void issue_failed(struct shard *s, void *ref, int error)
{
    (void)error;
    if (s->leading)
        sched_issue_done(s->sched, sched_shard_now(s), ref, false);
}

void sched_shard_issue(void *data, const struct sched_issue *issue)
{
    static const struct waiter_ops ops = {.size = sizeof issue->ref, .applied = issue_applied, .failed = issue_failed};
    struct shard *s = data;
    struct lane_facts *lane = pr_map_get(&s->lanes, issue->lane);
    pr_assert(lane != NULL);
    if (!sched_shard_can_issue(s, issue) || sched_shard_action_withholds(s, &issue->ref))
        return;
    struct cmd c = {.type = CMD_ISSUE,
                    .issue = {.msg_id = issue->ref.msg_id,
                              .group = (uint16_t)issue->ref.group,
                              .due_ms = issue->row.key.due_ms,
                              .attempt = issue->row.attempt + 1,
                              .attempt_id = issue->ref.attempt_id,
                              .node_id = pr_slice(lane->node, lane->node_len),
                              .boot_id = issue->boot_id,
                              .lane = lane->lane,
                              .issued_ms = issue->issued.ms}};
    if (sched_shard_propose(s, &c, &ops, &issue->ref) != 0)
        pr_unreachable();
}

void sched_shard_send_job(void *data, const struct sched_issue *issue)
{
    struct shard *s = data;
    uint64_t now = sched_shard_now(s).wall.ms;
    if (sched_shard_untimely_withholds(s, issue) || sched_shard_campaign_withholds(s, issue) ||
        sched_shard_suppress_withholds(s, issue) || sched_shard_pool_change_withholds(s, issue))
        return;
    if (sched_shard_action_stops(s, issue->ref.msg_id)) /* it began while the ISSUE was committed */
        sched_take_back_stopped(s);
    struct sched_issue *job = SHARD_APPEND(s->jobs->list);
    *job = *issue;
    job->pool = issue->pool.len == 0 ? PR_SLICE_LIT("") : pr_arena_dup(&s->jobs->pools, issue->pool);
    job->destination = issue->pool.len == 0 ? PR_SLICE_LIT("") : pr_arena_dup(&s->jobs->pools, issue->destination);
    sched_shard_note_sent(s, issue);
    pr_metric_inc1(s->o.metrics, SM_DISPATCHES, SM_DISPATCH_OK);
    uint64_t due = sched_row_sendable_ms(s->sched, &issue->row);
    pr_metric_observe(s->o.metrics, SM_LATENESS, 0, 0, 0, now > due ? (now - due) * 1000 : 0);
}

static bool goes_bare(const struct shard *s, const struct sched_issue *issue)
{
    return s->jobs->turn_bodies >= s->shares.bodies_bytes && issue->row.size_bytes >= BARE_MIN;
}

/* ret->inlined is also set for a body that could have come along, but is left out. */
static int read_job(struct shard *s, const struct sched_issue *issue, bool bare, struct pr_buf *payload, struct pr_qread_job *ret)
{
    PR_TRY(pr_qread_job(s->stage, issue->ref.msg_id, (uint16_t)issue->ref.group, WIRE_INLINE_BODY_MAX, &s->turn, bare ? NULL : payload, ret));
    /* A report by HTTPS waits for no connection. */
    if (bare && (pr_conf_is_tls_post(pr_mail_key_domain(ret->group.domain)) || ret->msg.stored_bytes < BARE_MIN))
        return read_job(s, issue, false, payload, ret);
    if (bare)
        ret->inlined = ret->msg.n_chunks == 1 && ret->msg.size_bytes <= WIRE_INLINE_BODY_MAX;
    return 0;
}

/* Fills *job. Its body is in `payload`, at the offset *ret_at, because the buffer may still move; or in *ret_shared, a reference. */
static int build_job(struct shard *s, const struct sched_issue *issue, bool bare, struct pr_buf *payload, struct wire_job *job,
                     size_t *ret_at, struct pr_shared **ret_shared)
{
    struct pr_qread_job q;
    struct pr_buf recipients = {0};
    size_t at = payload->len;
    int rc = read_job(s, issue, bare, payload, &q);
    if (rc == 0)
        rc = pr_qread_group_encode(&q.group, &s->turn, &recipients);
    if (rc != 0) {
        payload->len = at;
        pr_shared_unref(q.shared);
        pr_buf_fini(&recipients);
        return rc;
    }
    pr_plant("dispatch", q.msg.envelope);
    const struct flow_entry *f = pr_map_get(&s->flow_ids, q.group.flow_id);
    sched_shard_site_use(s, f);
    *job = (struct wire_job){
        .msg_id = issue->ref.msg_id,
        .group = issue->ref.group,
        .attempt_id = issue->ref.attempt_id,
        .attempt = issue->row.attempt + 1,
        .destination = f == NULL ? q.group.domain : pr_slice_str(f->destination),
        .pool = issue->pool,
        .site = sched_shard_site_of(f),
        .envelope = q.msg.envelope,
        .recipients = pr_arena_dup(&s->turn, pr_buf_slice(&recipients)),
        .size_bytes = q.msg.size_bytes,
        .body_id = q.msg.body_id,
        .n_chunks = q.inlined ? 0 : q.msg.n_chunks,
        .body = q.shared != NULL ? q.shared->bytes : (struct pr_slice){NULL, payload->len - at},
        .alone = issue->alone,
        .line = issue->line,
        .shared = sched_shard_is_shared(s),
        .packed_with = q.msg.packed_with,
        .signed_before = q.group.signed_as,
    };
    /* The flow may have moved to or from a relay since the issue. The lane's credit is for where it was. */
    if (issue->destination.len > 0 && f != NULL && !pr_slice_eq_str(issue->pool, f->source) &&
        !pr_slice_eq(issue->destination, job->destination)) {
        job->destination = issue->destination;
        job->site = PR_SLICE_LIT("");
    }
    s->jobs->turn_bodies += job->body.len;
    *ret_at = at;
    *ret_shared = q.shared;
    pr_buf_fini(&recipients);
    return 0;
}

static void send_jobs(struct shard *s, const struct lane_facts *lane, struct wire_job *jobs, const size_t *at, size_t n,
                      struct pr_buf *payload)
{
    struct bus_out *o = pr_new(struct bus_out);
    for (size_t i = 0; i < n; i++)
        if (jobs[i].body.len > 0)
            jobs[i].body.ptr = payload->ptr + at[i];
    struct wire_msg m = {.type = WIRE_JOB, .jobs = {s->o.id, s->term, jobs, n}};
    o->to = lane->control;
    o->payload = *payload;
    pr_buf_init(payload);
    pr_wire_encode(&m, &o->header, &o->payload);
    pr_list_push_back(&sched_shard_out(s)->out, &o->link);
}

/* Estimates the size of the bodies sent with the jobs of a lane, up to one message, so that the buffer need not move
 * while it grows. Rows have only the real size, so they are taken to be packed as well as the average. */
static size_t payload_room(const struct shard *s, uint32_t lane_id, size_t first)
{
    const struct pr_fsm_counters *all = pr_fsm_counters(s->fsm);
    size_t n = 0, ratio = PR_MAX(all->bytes / (fsm_stored_bytes(all) + 1), (uint64_t)1);
    for (size_t i = first; i < s->jobs->list.n && n <= PAYLOAD_SOFT_MAX; i++)
        if (s->jobs->list.items[i].lane == lane_id && s->jobs->list.items[i].row.size_bytes <= WIRE_INLINE_BODY_MAX)
            n += s->jobs->list.items[i].row.size_bytes / ratio;
    return n;
}

/* A frame must have room for one more. Recipients carry the replies that have deferred them, so a job may take 400 KB. */
static bool header_is_full(const struct wire_job *jobs, size_t n)
{
    size_t bytes = 0;
    for (size_t i = 0; i < n; i++)
        bytes += jobs[i].envelope.len + jobs[i].recipients.len + jobs[i].packed_with.len + jobs[i].signed_before.len;
    return bytes > WIRE_HEADER_MAX / 2;
}

/* Sends the jobs of one lane and marks them done (lane 0). */
static void flush_lane(struct shard *s, uint32_t lane_id, size_t first)
{
    const struct lane_facts *lane = pr_map_get(&s->lanes, lane_id);
    struct wire_job jobs[JOBS_PER_MESSAGE];
    size_t at[JOBS_PER_MESSAGE], n = 0;
    struct pr_buf payload = {0};
    for (size_t i = first; i < s->jobs->list.n; i++) {
        if (s->jobs->list.items[i].lane != lane_id)
            continue;
        bool bare = lane != NULL && goes_bare(s, &s->jobs->list.items[i]);
        if (payload.cap == 0 && !bare)
            (void)pr_buf_reserve(&payload, payload_room(s, lane_id, i));
        /* Skip the job if its lane is gone or this node is about to stop leading. The core knows that, or learns it from
         * the inventory. */
        struct pr_shared *shared = NULL;
        if (lane != NULL && !sched_shard_is_lost(s) && sched_shard_begin_message(s, s->jobs->list.items[i].ref.msg_id)) {
            int rc = build_job(s, &s->jobs->list.items[i], bare, &payload, &jobs[n], &at[n], &shared);
            if (rc == 0)
                n++;
            else
                sched_shard_job_unread(s, &s->jobs->list.items[i], rc);
            sched_shard_end_work(s);
        }
        s->jobs->list.items[i].lane = 0;
        if (shared != NULL) {
            struct wire_msg alone = {.type = WIRE_JOB, .jobs = {s->o.id, s->term, &jobs[--n], 1}};
            if (n > 0) /* those before it stay before it */
                send_jobs(s, lane, jobs, at, n, &payload);
            sched_bus_post_share(sched_shard_out(s), &lane->control, &alone, shared);
            n = 0;
        } else if (n == JOBS_PER_MESSAGE || payload.len > PAYLOAD_SOFT_MAX || header_is_full(jobs, n)) {
            send_jobs(s, lane, jobs, at, n, &payload);
            n = 0;
        }
    }
    if (n > 0)
        send_jobs(s, lane, jobs, at, n, &payload);
    pr_buf_fini(&payload);
}

static void flush_jobs(struct shard *s)
{
    for (size_t i = 0; i < s->jobs->list.n; i++)
        if (s->jobs->list.items[i].lane != 0)
            flush_lane(s, s->jobs->list.items[i].lane, i);
    s->jobs->list.n = s->jobs->turn_bodies = 0;
    pr_arena_fini(&s->jobs->pools);
}

static void forget(struct shard *s)
{
    pr_free(s->jobs->list.items);
    pr_arena_fini(&s->jobs->pools);
    *s->jobs = (struct shard_jobs){0};
}

const struct shard_part sched_shard_jobs_part = {
    SHARD_STATE(jobs),
    .fini = forget,
    .step_down = forget,
    .turn = flush_jobs,
};
