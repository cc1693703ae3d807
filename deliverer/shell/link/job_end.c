/* The end of a job: its record in the journal, its result, and its memory. */
#include "common/base/alloc.h"
#include "common/mail/mime/transcode.h"
#include "deliverer/nexthop/events.h"
#include "deliverer/shell/connect/facts.h"
#include "deliverer/shell/connect/proxy.h"
#include "deliverer/shell/connect/recording.h"
#include "deliverer/shell/link/jobs.h"
#include "deliverer/shell/link/outages.h"
#include "deliverer/shell/link/silences.h"
#include "deliverer/shell/message/contents.h"
#include "deliverer/shell/message/parsed_keys.h"
#include "deliverer/shell/message/rules.h"
#include "deliverer/shell/report.h"

struct in_hand_work dlv_job_work(const struct job *job)
{
    return (struct in_hand_work){1, job->core.ref.msg_id, job->core.shard};
}

void dlv_job_free(struct dlv_worker *w, struct job *job)
{
    dlv_contents_release(w, job);
    dlv_domain_unref(job->domain);
    pr_mail_transcoder_free(job->coder);
    pr_tracking_signer_fini(&job->tracked.signer);
    dlv_journal_drop(&w->journal, &job->journal_slot);
    pr_arena_fini(&job->arena);
    pr_free(job);
}

static void journal(struct dlv_worker *w, struct job *job)
{
    struct dlv_journal_record r = {
        .ref = job->core.ref, .term = job->core.term, .shard = job->core.shard, .n_rcpts = (uint8_t)job->group.n_rcpts};
    for (size_t i = 0; i < job->group.n_rcpts; i++) {
        const struct dlv_result *x = &job->mail.results[i];
        if (x->decided && x->outcome == MAIL_OUTCOME_DELIVERED)
            r.taken = x->taken; /* the same for all: an attempt has one host that takes mail */
        dlv_journal_mark(r.delivered, i, x->decided && x->outcome == MAIL_OUTCOME_DELIVERED);
        dlv_journal_mark(r.doubt, i, x->in_doubt || (x->decided && x->outcome == MAIL_OUTCOME_UNKNOWN));
    }
    dlv_journal_put(&w->journal, &job->journal_slot, &r);
}

void dlv_job_dot(struct dlv_worker *w, struct job *job)
{
    journal(w, job);
    dlv_lane_dot(w->lane, &job->core);
}

const char *dlv_conn_left_from(struct conn *c)
{
    struct in6_addr addr;
    uint16_t port;
    if (dlv_conn_proxy(c) != NULL)
        return c->local;
    if (c->left_from[0] != '\0' || c->stream == NULL || !pr_stream_local(c->stream, &addr, &port))
        return c->left_from;
    if (c->source != NULL && c->source->conf->bind_ipv4 != NULL && dlv_addr_is_v4(&c->target.addr))
        return c->source->conf->ipv4;
    /* Behind a gateway the socket has another address than the source. */
    pr_addr_plain(c->source == NULL                 ? &addr
                  : dlv_addr_is_v4(&c->target.addr) ? &c->source->v4
                                                    : &c->source->v6,
                  c->left_from);
    return c->left_from;
}

static void filter_statuses(struct dlv_worker *w, struct job *job)
{
    const struct slow_pattern slow = dlv_status_filters_apply(dlv_rules_status_filters(w->set->rules), w->set->config,
                                                              job->key, job->remote, &job->mail);
    if (slow.line > 0)
        pr_warn(w->node->log, EV_STATUS_FILTER_SLOW, PR_S("file", slow.file), PR_U("line", slow.line),
                PR_SL("remote", job->remote),
                PR_S("hint", "the pattern was skipped, and it delays other mail: simplify it"));
}

static void note_connection(struct job *job, struct conn *conn)
{
    job->remote = pr_arena_dup(&job->arena, pr_slice_str(conn->remote));
    job->tls = pr_arena_dup(&job->arena, pr_slice_str(conn->tls));
    job->cipher = pr_arena_dup(&job->arena, pr_slice_str(conn->tls[0] == '\0' ? "" : conn->cipher));
    job->verified = conn->verified;
    job->proxy = pr_arena_dup(&job->arena,
                              pr_slice_str(dlv_conn_proxy(conn) == NULL ? "" : dlv_proxy_name(dlv_conn_proxy(conn))));
    job->local = pr_arena_dup(&job->arena, pr_slice_str(conn->local));
    if (job->for_events)
        job->left_from = pr_arena_dup(&job->arena, pr_slice_str(dlv_conn_left_from(conn)));
}

static struct dlv_judgement judge(struct dlv_worker *w, const struct job *job, struct dlv_attempt *a)
{
    struct dlv_subject s;
    if (a->hop == DLV_HOP_NONE)
        return dlv_judge(a, NULL, pr_clock_now().mono);
    pr_mono now = dlv_subject_lock(w, job, 0, &s);
    a->traits = s.traits;
    const struct dlv_judgement j = dlv_judge(a, s.record, now);
    dlv_subject_unlock(w);
    return j;
}

void dlv_job_report(struct dlv_worker *w, struct job *job, struct conn *conn)
{
    pr_mono now = pr_clock_now().mono;
    uint64_t took = pr_mono_since(now, job->started.ms == 0 ? now : job->started);
    job->duration_ms = took > UINT32_MAX ? UINT32_MAX : (uint32_t)took;
    job->for_events = pr_config_events_on(w->set->config);
    if (job->for_events)
        job->source_name = pr_arena_dup(&job->arena, dlv_dest_pool(job->core.dest));
    if (conn != NULL)
        note_connection(job, conn);
    if (conn != NULL && job->again_ms == 0 && job->envelope.kind != MAIL_KIND_CALLOUT)
        filter_statuses(w, job);

    struct dlv_attempt attempt = dlv_attempt_facts(w, job, conn);
    job->judged = judge(w, job, &attempt);
    job->mail.results = job->judged.results;
    job->mail.scope = job->judged.scope;

    if (job->journal_slot != DLV_JOURNAL_NO_SLOT)
        journal(w, job);
    dlv_outages_note_cause(w, job, conn, attempt.hop);
    dlv_report_delivery(w, job);
    if (conn != NULL && pr_mail_kind(job->envelope.kind)->counted)
        dlv_outages_note(w, job);
    dlv_wait(w, job);
    dlv_lane_done(w->lane, &job->core, job->judged.site, job->judged.reason);
    job->conn = NULL;
    dlv_contents_release(w, job);
    dlv_worker_touch(w);
}

void dlv_job_requeue(struct dlv_worker *w, struct job *job, struct conn *conn, bool free)
{
    dlv_journal_drop(&w->journal, &job->journal_slot);
    job->changed_family = false;
    if (dlv_lane_requeue(w->lane, &job->core, free, pr_clock_now().mono)) {
        job->conn = NULL;
        dlv_worker_touch(w);
        return;
    }
    dlv_mail_decide_rest(&job->mail, dlv_client_verdict(conn->client));
    dlv_job_report(w, job, conn);
}
