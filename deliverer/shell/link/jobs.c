/* From JOB to RESULT.
 *
 * 1. Envelope and recipients are decoded into the job's own arena; contents.c keeps the content. 2. The lane admits the job or
 * refuses it. 3. A connection takes it; before the end of the content is sent, the journal records that. 4. All recipients
 * decided: log line, metrics, the lane keeps the result. 5. Acknowledged: freed. */
#include "common/base/alloc.h"
#include "common/mail/routing_key.h"
#include "common/mail/client/deadline.h"
#include "deliverer/shell/connect/conn.h"
#include "deliverer/shell/connect/surplus.h"
#include "deliverer/shell/link/jobs.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/link/silences.h"
#include "deliverer/shell/link/tls_reports.h"
#include "deliverer/shell/message/contents.h"
#include "deliverer/shell/message/domain_keys.h"
#include "deliverer/shell/message/unpacking.h"

static struct job *job_empty(void)
{
    struct job *job = pr_new(struct job);
    pr_arena_init(&job->arena);
    pr_list_init(&job->in_line);
    pr_list_init(&job->packing.watcher);
    job->journal_slot = DLV_JOURNAL_NO_SLOT;
    return job;
}

static struct job *job_new(struct dlv_worker *w, struct batch *b, const struct wire_jobs *jobs, const struct wire_job *in)
{
    struct job *job = job_empty();
    job->core.ref = (struct dlv_ref){in->msg_id, in->group, in->attempt_id};
    job->core.shard = jobs->shard;
    job->core.term = jobs->term;
    job->core.alone = in->alone;
    job->core.line = in->line;
    job->attempt = in->attempt;
    if (pr_wire_envelope_decode(in->envelope, &job->arena, &job->envelope) != 0 ||
        pr_wire_group_decode(in->recipients, &job->arena, &job->group) != 0 || job->group.n_rcpts > DLV_RCPTS_MAX) {
        dlv_job_free(w, job);
        return NULL;
    }
    if (job->group.n_rcpts > 0 && job->group.rcpts[0].owner.len > 0 && job->envelope.sender.len > 0)
        job->envelope.sender = job->group.rcpts[0].owner;
    job->core.urgent = job->envelope.class_ == MAIL_CLASS_TRANSACTIONAL;
    job->core.shared = in->shared;
    job->core.tenant = job->envelope.tenant;
    job->key = job->group.domain;
    job->group.domain = pr_mail_key_domain(job->key);
    dlv_mail_init(&job->mail, &job->envelope, &job->group, &job->arena);
    job->mail.size_bytes = in->size_bytes;
    job->site = pr_arena_dup(&job->arena, in->site);
    job->signed_before = pr_arena_dup(&job->arena, in->signed_before);
    job->body_id = in->body_id;
    job->n_chunks = in->n_chunks;
    job->mail.complete = in->n_chunks == 0;
    job->packing.with = pr_arena_dup(&job->arena, in->packed_with);
    if (in->body.len > 0)
        dlv_contents_hold(w, job, b, in->body, dlv_unpacking_is_packed(job, 0));
    return job;
}

static void give_back(struct pr_link *to, const struct wire_jobs *jobs, struct wire_attempt_ref *refs, size_t n,
                      enum wire_return_reason reason)
{
    if (n == 0)
        return;
    struct wire_msg m = {.type = WIRE_RETURN, .return_ = {jobs->shard, jobs->term, reason, refs, n}};
    dlv_link_send(to, false, &m);
}

/* Ends the attempt at once if the deadline of the message has passed, or the host wants no mail of this sender now. */
static void put_off(struct dlv_worker *w, struct job *job)
{
    struct dlv_verdict v;
    bool late = job->envelope.timing.by_mode != MAIL_BY_NONE && !dlv_deadline_begin(&job->mail, pr_clock_now(), &v);
    if (!late && !dlv_must_wait(w, job, &v) && !dlv_surplus_must_wait(w, job, &v))
        return;
    dlv_lane_begin(w->lane, &job->core);
    dlv_mail_decide_rest(&job->mail, &v);
    dlv_job_report(w, job, NULL);
}

void dlv_jobs_received(struct pr_link *from, struct pr_bus_msg *msg, const struct wire_jobs *jobs)
{
    struct dlv_worker *w = from->set->data;
    struct wire_attempt_ref stale[WIRE_BATCH_MAX], refused[WIRE_BATCH_MAX];
    size_t n_stale = 0, n_refused = 0;
    pr_mono now = pr_clock_now().mono;
    struct batch *b = dlv_batch_new(w, msg);
    dlv_lane_contact(w->lane, jobs->shard, jobs->term, now);
    for (size_t i = 0; i < jobs->n; i++) {
        const struct wire_job *in = &jobs->items[i];
        struct wire_attempt_ref ref = {in->msg_id, in->group, in->attempt_id};
        struct job *job = job_new(w, b, jobs, in);
        if (job == NULL) {
            pr_error(w->node->log, EV_JOB_MALFORMED, PR_U("lane", w->index), PR_U("shard", jobs->shard));
            refused[n_refused++] = ref;
            continue;
        }
        enum dlv_admit admit = dlv_lane_add(w->lane, &job->core, in->destination, in->pool, now);
        if (admit == DLV_ADMIT_OK) {
            if (job->mail.complete && in->body.len == 0 && in->size_bytes > 0)
                dlv_lane_lacks(&job->core);
            if (!dlv_tls_report_take(w, job) && !dlv_route_check_returns(w, &job->core))
                put_off(w, job);
            if (job->core.phase == DLV_PHASE_READY)
                dlv_domain_keys_expect(w, job);
            if (job->core.phase == DLV_PHASE_READY)
                dlv_unpacking_expect(w, job);
            dlv_contents_wait(w, job);
            continue;
        }
        if (admit == DLV_ADMIT_STALE)
            stale[n_stale++] = ref;
        else if (admit == DLV_ADMIT_REFUSED)
            refused[n_refused++] = ref;
        dlv_job_free(w, job);
    }
    give_back(from, jobs, stale, n_stale, WIRE_RETURN_STALE_TERM);
    give_back(from, jobs, refused, n_refused, w->stopping ? WIRE_RETURN_DRAINING : WIRE_RETURN_NO_SLOT);
    dlv_batch_unref(w, b);
}

void dlv_jobs_cancelled(struct dlv_worker *w, const struct wire_refs *refs)
{
    struct wire_attempt_ref begun[WIRE_BATCH_MAX];
    size_t n_begun = 0;
    for (size_t i = 0; i < refs->n; i++) {
        struct dlv_ref ref = {refs->items[i].msg_id, refs->items[i].group, refs->items[i].attempt_id};
        struct dlv_job *job = dlv_lane_find(w->lane, refs->shard, &ref);
        if (job != NULL && refs->unless_begun && job->phase != DLV_PHASE_READY)
            begun[n_begun++] = refs->items[i];
        if (job == NULL || !dlv_lane_cancel(w->lane, job))
            continue;
        bool behind_another = job->conn != NULL && job->conn->dot; /* only its envelope was sent ahead */
        if (refs->unless_begun && !behind_another)
            continue;
        job_of(job)->mail.cancelled = true;
        if (job_of(job)->conn != NULL && !job_of(job)->conn->core.dot)
            dlv_conn_abort(job_of(job)->conn);
    }
    give_back(dlv_link_leader(w, refs->shard), &(struct wire_jobs){.shard = refs->shard, .term = refs->term}, begun,
              n_begun, WIRE_RETURN_BEGUN);
}

void dlv_jobs_acknowledged(struct dlv_worker *w, const struct wire_refs *refs)
{
    for (size_t i = 0; i < refs->n; i++) {
        struct dlv_ref ref = {refs->items[i].msg_id, refs->items[i].group, refs->items[i].attempt_id};
        struct dlv_job *job = dlv_lane_ack(w->lane, refs->shard, &ref);
        if (job == NULL)
            continue;
        /* The message did not make the process fail. */
        pr_in_hand_back(w->node->in_hand, w->index,
                        pr_in_hand_take(w->node->in_hand, w->index, dlv_job_work(job_of(job))));
        if (job_of(job)->leftover && __atomic_sub_fetch(&w->leftovers, 1, __ATOMIC_RELEASE) == 0)
            w->node->on_worker_event(w->node);
        dlv_job_free(w, job_of(job));
    }
}

static void set_leftover(struct job *job, const struct dlv_journal_record *r)
{
    static const char *const texts[MAIL_OUTCOME_NR] = {
        [MAIL_OUTCOME_DELIVERED] = "delivered before a restart",
        [MAIL_OUTCOME_UNKNOWN] = "the deliverer was stopped while waiting for the reply to the end of the content",
        [MAIL_OUTCOME_ABORTED] = "the deliverer was stopped",
    };
    job->leftover = true;
    job->core.ref = r->ref;
    job->core.shard = r->shard;
    job->core.term = r->term;
    job->group.n_rcpts = r->n_rcpts;
    job->group.rcpts = pr_arena_zalloc(&job->arena, r->n_rcpts * sizeof *job->group.rcpts);
    dlv_mail_init(&job->mail, &job->envelope, &job->group, &job->arena);
    for (size_t i = 0; i < r->n_rcpts; i++) {
        enum mail_outcome outcome = dlv_journal_outcome(r, i);
        job->mail.results[i] = (struct dlv_result){
            .decided = true,
            .outcome = outcome,
            .enhanced = pr_slice_str(outcome == MAIL_OUTCOME_DELIVERED ? "2.0.0" : "4.3.2"),
            .diagnostic = pr_slice_str(texts[outcome]),
            .taken = r->taken,
        };
    }
    job->mail.stage = MAIL_STAGE_BODY;
}

void dlv_jobs_left_over(struct dlv_worker *w)
{
    const struct dlv_journal_dir *d = &w->node->journals;
    for (size_t i = 0; i < d->n; i++) {
        struct job *job = job_empty();
        set_leftover(job, &d->records[i]);
        if (dlv_lane_find(w->lane, job->core.shard, &job->core.ref) != NULL || job->core.shard >= WIRE_SHARDS_MAX) {
            dlv_job_free(w, job);
            continue;
        }
        dlv_lane_add_done(w->lane, &job->core);
        (void)__atomic_add_fetch(&w->leftovers, 1, __ATOMIC_RELEASE);
    }
}
