/* A connection: passes events from the stream, timers and lane to its client, and performs the client's actions. It
 * makes no decisions. Steps do not nest: what follows from a step (a mail that can be taken, a chunk that is there) is
 * given to the client after the step's actions are done. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/link/customers.h"
#include "common/conf/receiving/marks.h"
#include "common/base/plant.h"
#include "common/mail/client/deadline.h"
#include "deliverer/core/pushback.h"
#include "deliverer/core/tls_choice.h"
#include "deliverer/shell/connect/attempt.h"
#include "deliverer/shell/connect/hop_tls.h"
#include "deliverer/shell/connect/other_host.h"
#include "deliverer/shell/connect/proxy.h"
#include "deliverer/shell/connect/surplus.h"
#include "deliverer/shell/connect/visits.h"
#include "deliverer/shell/link/jobs.h"
#include "deliverer/shell/link/own_faults.h"
#include "deliverer/shell/link/silences.h"
#include "deliverer/shell/message/checking.h"
#include "deliverer/shell/message/contents.h"
#include "deliverer/shell/message/convert.h"
#include "deliverer/shell/message/forwarded.h"
#include "deliverer/shell/message/generic_addresses.h"
#include "deliverer/shell/message/personal.h"
#include "deliverer/shell/connect/conn.h"
#include "deliverer/shell/message/sign_once.h"
#include "deliverer/shell/report.h"

#define TUNNEL_LOST "the proxy closed the connection"

void dlv_conn_arm(struct conn *c, pr_mono due)
{
    /* If the deadline has moved to a later time, the timer notices that when it fires, so it need not be set for each
     * command. */
    if (due.ms == UINT64_MAX || (pr_timer_armed(&c->timer) && c->timer.due_ms <= due.ms))
        return;
    pr_timerq_set(&c->w->timers, &c->timer, due.ms);
    dlv_worker_touch(c->w);
}

static void bury_if_done(struct conn *c)
{
    if (c->phase != CONN_OVER || c->streams > 0)
        return;
    pr_list_remove(&c->link);
    pr_list_push_back(&c->w->graves, &c->link);
    dlv_worker_touch(c->w);
}

void dlv_conn_over(struct conn *c)
{
    if (c->phase == CONN_OVER)
        return;
    c->phase = CONN_OVER;
    dlv_visit_heard(c, DLV_HEARD_UNKNOWN);
    dlv_other_host_end(c);
    pr_timerq_cancel(&c->w->timers, &c->timer);
    dlv_fetch_stop(c);
    dlv_attempt_free(c);
    pr_free(c->tunnel);
    c->tunnel = NULL;
    dlv_client_free(c->client);
    c->client = NULL;
    pr_exchange_free(c->exchange);
    pr_login_unref(c->login);
    c->exchange = NULL;
    c->login = NULL;
    if (c->stream != NULL)
        pr_stream_close(c->stream, 0);
    c->stream = NULL;
    dlv_lane_closing(c->w->lane, &c->core);
    bury_if_done(c);
}

void dlv_conns_bury(struct dlv_worker *w)
{
    struct pr_list *node;
    if (!w->closing)
        dlv_visits_wake(w);
    while ((node = pr_list_pop_front(&w->graves)) != NULL) {
        struct conn *c = pr_list_entry(node, struct conn, link);
        dlv_lane_closed(w->lane, &c->core, pr_clock_now().mono);
        dlv_settings_unref(c->set);
        pr_buf_fini(&c->named);
        pr_buf_fini(&c->sender);
        pr_free(c);
    }
}

static void on_ready(struct conn *c)
{
    struct dlv_worker *w = c->w;
    dlv_report_tls(c, c->tls[0] == '\0' ? DM_TLS_PLAIN : c->resumed ? DM_TLS_RESUMED : DM_TLS_OK);
    dlv_report_connect(c, DM_CONNECT_OK);
    dlv_proxy_spoke(c);
    if (c->has_target)
        dlv_dead_clear(dlv_conn_dead(c), &c->target.addr, c->target.port);
    dlv_attempt_done(c);
    dlv_lane_ready(w->lane, &c->core, pr_clock_now().mono);
    dlv_worker_touch(w);
}

/* Remembers extensions that the host offers but refuses, so that the next connection does not use them. */
static void learn(struct conn *c, unsigned without)
{
    pr_mono now = pr_clock_now().mono;
    if (c->has_target && without != dlv_habits_without(&c->w->habits, &c->target.addr, c->target.port, now))
        dlv_habits_refuses(&c->w->habits, &c->target.addr, c->target.port, without, now);
}

static void requeue(struct conn *c, struct job *job, bool free)
{
    if (!free && c->has_target)
        dlv_dead_mark(dlv_conn_dead(c), &c->target.addr, c->target.port, pr_mono_add(pr_clock_now().mono, DEAD_HOST_MS));
    dlv_job_requeue(c->w, job, c, free);
}

/* The host has ended a ready session before its first job. That costs the job a session, as if MAIL had been sent: otherwise the
 * lane would reconnect without end. */
static void charge_unused(struct conn *c)
{
    if (c->used || !dlv_client_was_ready(c->client) || c->core.state == DLV_CONN_CLOSING || c->core.aborted || c->core.probe)
        return;
    if (dlv_surplus_connection(c, dlv_client_verdict(c->client)))
        return;
    struct dlv_job *core = dlv_lane_failed(c->w->lane, &c->core, pr_clock_now().mono);
    if (core == NULL)
        return;
    job_of(core)->conn = c;
    requeue(c, job_of(core), false);
}

static void on_client_closed(struct conn *c)
{
    struct dlv_worker *w = c->w;
    struct dlv_client *client = c->client;
    enum dlv_close_reason reason = dlv_client_close_reason(client);
    struct pr_stream *s = c->stream;
    c->stream = NULL;
    c->client = NULL;
    dlv_fetch_stop(c);
    learn(c, dlv_client_without(client));
    bool broke = (reason == DLV_CLOSE_LOST || reason == DLV_CLOSE_TIMEOUT) &&
                 !dlv_lag_has_stalled(dlv_lane_lag(c->w->lane), c->core.since, pr_clock_now().mono);
    if (c->has_target && c->tls[0] != '\0' && (c->proven || (c->for_retry && broke)))
        dlv_habits_note_tls(&c->w->habits, &c->target.addr, c->target.port, !c->proven);
    if (s != NULL)
        pr_stream_close(s, 0);
    if (reason == DLV_CLOSE_TLS)
        dlv_report_tls(c, DM_TLS_FAILED);
    if (dlv_client_was_ready(client)) {
        pr_metric_observe(w->node->metrics, DM_MAILS_PER_CONNECTION, 0, 0, 0, dlv_client_mails(client));
        if (!dlv_other_host_go(c))
            dlv_conn_over(c);
    } else if (reason == DLV_CLOSE_ABORTED) {
        dlv_conn_over(c);
    } else {
        bool silent = reason == DLV_CLOSE_TIMEOUT && c->has_target;
        dlv_visit_heard(c, silent ? DLV_HEARD_NOTHING : DLV_HEARD_ANSWER);
        dlv_attempt_session_failed(c, reason, dlv_client_verdict(client));
    }
    dlv_client_free(client);
}

static void on_report(struct conn *c, struct job *job)
{
    c->proven = c->proven || !dlv_client_closed(c->client);
    if (c->downgraded && dlv_tls_fallback_defer(&job->mail, job->attempt == 1 && job->envelope.kind != MAIL_KIND_CALLOUT))
        dlv_lane_limit(&c->core, 1); /* further mail gets a new connection, which tries TLS */
    if (c->core.stranded || (!dlv_surplus_job(c, job) && !dlv_other_host_take(c, job)))
        dlv_job_report(c->w, job, c);
}

static void on_requeue(struct conn *c, struct job *job, bool free)
{
    const struct dlv_verdict *v = dlv_client_verdict(c->client);
    if (dlv_other_host_return(c, job)) {
        dlv_report_session_retry(c, job, v);
    } else if (dlv_surplus_is_culprit(c, job, v)) {
        dlv_mail_decide_rest(&job->mail, v);
        dlv_job_report(c->w, job, c);
    } else {
        free = c->core.stranded || dlv_surplus_session(c, job) || free;
        if (dlv_lane_may_requeue(&job->core, free))
            dlv_report_session_retry(c, job, v);
        requeue(c, job, free);
    }
}

static void perform_one(struct conn *c, const struct dlv_client_action *a)
{
    switch (a->type) {
    case DLV_DO_DOT: /* done before the bytes were written */
        break;
    case DLV_DO_START_TLS:
        dlv_hop_tls_start(c, dlv_attempt_host(c));
        break;
    case DLV_DO_WANT_CHUNK:
        c->fetch.tell = dlv_conn_event;
        dlv_fetch_want(c, job_of_mail(a->mail), a->seq);
        break;
    case DLV_DO_REPORT:
        if (c->fetch.job == job_of_mail(a->mail))
            dlv_fetch_stop(c);
        on_report(c, job_of_mail(a->mail));
        break;
    case DLV_DO_REQUEUE:
        if (c->fetch.job == job_of_mail(a->mail))
            dlv_fetch_stop(c);
        on_requeue(c, job_of_mail(a->mail), a->free);
        break;
    case DLV_DO_READY:
        on_ready(c);
        break;
    case DLV_DO_CLOSE:
        charge_unused(c);
        on_client_closed(c);
        break;
    }
}

static void step(struct conn *c, const struct dlv_client_event *in)
{
    struct dlv_worker *w = c->w;
    struct dlv_client_out out = {.send = &w->send};
    struct dlv_client_event ev = *in;
    struct in_hand_work before = pr_in_hand_take(w->node->in_hand, w->index, c->work);
    if (ev.now.ms == 0)
        ev.now = pr_clock_now().mono;
    dlv_client_step(c->client, &ev, &out);
    pr_in_hand_leave(w->node->in_hand, w->index, before);
    for (size_t i = 0; i < out.n; i++)
        if (out.actions[i].type == DLV_DO_DOT)
            dlv_job_dot(w, job_of_mail(out.actions[i].mail));
    if (w->send.len > 0 && c->stream != NULL) {
        pr_dialogue_said(w->node->dialogues, &c->dialogue, true, c->remote, pr_buf_slice(&w->send));
        pr_stream_write_buf(c->stream, &w->send);
    }
    pr_buf_clear(&w->send);
    if (w->send.cap > 2 * OUTPUT_MAX)
        pr_buf_fini(&w->send);
    for (size_t i = 0; i < out.n; i++)
        perform_one(c, &out.actions[i]);
}

/* The message has made the process fail several times: tells the scheduler, which puts it into quarantine. */
static bool is_harmful(struct conn *c, struct job *job, struct dlv_verdict *ret)
{
    struct in_hand *in_hand = c->w->node->in_hand;
    c->work = dlv_job_work(job);
    if (!pr_in_hand_harmful(in_hand, c->work))
        return false;
    pr_in_hand_forgive(in_hand, c->work); /* after its release from quarantine it may try again */
    *ret = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_MESSAGE, MAIL_STAGE_CONNECT, "4.3.0", WIRE_HARMFUL);
    return true;
}

/* A next hop of our own hears by XFORWARD which message it gets. */
static void identify(struct job *job)
{
    char id[WIRE_QUEUE_ID_LEN + 1];
    pr_wire_queue_id_format(job->core.shard, job->core.ref.msg_id, id);
    job->mail.ident = pr_arena_dup(&job->arena, pr_slice_str(id));
}

/* A content filter gets the mail as it is in the queue. It is changed and signed when it leaves, after it has come back. */
static bool prepare_for_filter(struct conn *c, struct job *job, struct dlv_verdict *ret)
{
    struct pr_buf marks = {0};
    if (!dlv_job_fit(c, job, ret))
        return false;
    identify(job);
    if (!pr_route_kind(c->hop)->as_user) /* a pipe returns its mail by the sendmail command, as a new message */
        pr_conf_marks_header(c->w->set->config, &job->envelope, !pr_customers_has_none(c->w->customers, CUST_DOMAIN), &marks);
    job->mail.prefix = pr_arena_dup(&job->arena, pr_buf_slice(&marks));
    job->sealed = true;
    pr_buf_fini(&marks);
    return true;
}

static bool prepare(struct conn *c, struct job *job, struct dlv_verdict *ret)
{
    if (pr_conf_is_filter(job->group.domain))
        return prepare_for_filter(c, job, ret);
    if (pr_route_kind(c->hop)->agent)
        identify(job);
    struct in_hand *in_hand = c->w->node->in_hand;
    struct in_hand_work before = pr_in_hand_take(in_hand, c->w->index, c->work);
    pr_plant("deliver", job->envelope.sender);
    dlv_job_own_fields(c->w, job);
    bool ok = c->lmtp || (dlv_job_checks(c->w, job, ret) && dlv_job_mask(c->w, job, ret));
    if (ok && !c->lmtp)
        dlv_job_forward(c->w, job);
    dlv_job_identify(c->w, job);
    dlv_job_return_path(c->w, job);
    ok = ok && dlv_job_fit(c, job, ret) && (!job->mail.complete || dlv_job_seal(c->w, job, job->mail.content, true, ret));
    pr_in_hand_leave(in_hand, c->w->index, before);
    return ok;
}

static bool is_late(struct job *job, struct dlv_verdict *ret)
{
    return job->envelope.timing.by_mode != MAIL_BY_NONE && !dlv_deadline_begin(&job->mail, pr_clock_now(), ret);
}

static bool is_cancelled(const struct job *job, struct dlv_verdict *ret)
{
    if (job->core.cancelled)
        *ret = dlv_verdict_cancelled();
    return job->core.cancelled;
}

/* False: nothing was sent. */
static bool start_job(struct conn *c, struct job *job)
{
    struct dlv_client_event ev = {.type = DLV_EV_MAIL, .mail = &job->mail};
    struct dlv_verdict v;
    pr_mono now = pr_clock_now().mono;
    if (!dlv_contents_open(c->w, job, now))
        return false;
    job->conn = c;
    c->used = true;
    if (job->started.ms == 0)
        job->started = now;
    if (is_cancelled(job, &v) || is_harmful(c, job, &v) || is_late(job, &v) || !prepare(c, job, &v) || dlv_must_wait(c->w, job, &v)) {
        dlv_mail_decide_rest(&job->mail, &v);
        dlv_job_report(c->w, job, NULL);
        return false;
    }
    job->mail.last = dlv_lane_is_last(c->w->lane, &job->core, job->started);
    step(c, &ev);
    return true;
}

/* Sends QUIT: the connection has carried as many mails as it may. */
static void say_goodbye(struct conn *c)
{
    struct dlv_client_event ev = {.type = DLV_EV_QUIT};
    if (c->core.state == DLV_CONN_CLOSING)
        return;
    dlv_lane_closing(c->w->lane, &c->core);
    step(c, &ev);
}

/* Gives the client more mails while it takes them. */
static void feed(struct conn *c)
{
    struct dlv_worker *w = c->w;
    if (dlv_other_host_go(c))
        return;
    struct job *brought = dlv_other_host_bring(c);
    if (brought != NULL)
        (void)start_job(c, brought);
    while (c->other_host == NULL && c->client != NULL && dlv_client_can_take(c->client)) {
        struct dlv_job *core = dlv_lane_take(w->lane, &c->core, pr_clock_now().mono);
        if (core == NULL)
            break;
        if (!start_job(c, job_of(core)))
            dlv_lane_refund_turn(w->lane, &c->core);
    }
    if (c->client == NULL || !dlv_client_idle(c->client))
        return;
    if (c->other_host == NULL && dlv_client_can_take(c->client))
        dlv_lane_idle(w->lane, &c->core, pr_clock_now().mono);
    else
        say_goodbye(c);
    dlv_worker_touch(w);
}

static uint64_t waited_for_us_ms(const struct conn *c)
{
    return c->stream == NULL ? 0 : pr_stream_tls_waited_ms(c->stream);
}

/* A handshake that timed out while it waited for its turn here would be followed by a connection without TLS. */
static pr_mono deadline(const struct conn *c)
{
    pr_mono due = dlv_client_deadline(c->client);
    return c->stream == NULL || pr_stream_is_tls(c->stream) || due.ms == UINT64_MAX ? due : pr_mono_add(due, waited_for_us_ms(c));
}

/* What follows from a step: more mails, a chunk that is there already, a new deadline. */
static void go_on(struct conn *c)
{
    if (c->client != NULL)
        feed(c);
    if (c->client != NULL)
        dlv_fetch_feed(c);
    if (c->client != NULL)
        dlv_conn_arm(c, deadline(c));
}

void dlv_conn_event(struct conn *c, const struct dlv_client_event *ev)
{
    if (c->client == NULL)
        return;
    step(c, ev);
    go_on(c);
}

void dlv_conn_give(struct conn *c, struct job *job)
{
    start_job(c, job);
    go_on(c);
}

void dlv_conn_quit(struct conn *c)
{
    struct dlv_client_event ev = {.type = DLV_EV_QUIT};
    dlv_conn_event(c, &ev);
}

/* The host has said nothing for long, and others wait for this place: acts as if the time for an answer were over. Name servers and
 * proxies keep their own times, and so does a host that had to wait for us. Only a probe does not wait for name servers. */
static void stop_waiting(struct conn *c)
{
    enum { EXCUSED_MS = 1000 };
    if (waited_for_us_ms(c) >= EXCUSED_MS || (dlv_conn_proxy(c) != NULL && (c->phase != CONN_TALKING || c->tunnel != NULL)))
        return;
    if (c->phase == CONN_CONNECTING) {
        dlv_attempt_timeout(c);
    } else if (c->visit.host != NULL && c->client == NULL) {
        dlv_attempt_waited(c, false);
    } else if (c->phase == CONN_RESOLVING && c->core.probe) {
        dlv_probe_timeout(c);
    } else if (c->client != NULL) {
        struct dlv_client_event ev = {.type = DLV_EV_TIME, .now = dlv_client_deadline(c->client)};
        dlv_conn_event(c, &ev);
    }
}

void dlv_conn_abort(struct conn *c)
{
    struct dlv_client_event ev = {.type = DLV_EV_ABORT};
    if (c->core.state == DLV_CONN_OPENING && !c->core.aborted && !c->w->stopping) {
        stop_waiting(c);
        return;
    }
    c->core.aborted = true;
    if (c->core.gave_way && c->phase == CONN_CONNECTING && c->has_target) /* the next connection tries other addresses first */
        dlv_dead_mark(dlv_conn_dead(c), &c->target.addr, c->target.port, pr_mono_add(pr_clock_now().mono, DEAD_HOST_MS));
    if (c->client != NULL)
        dlv_conn_event(c, &ev);
    else
        dlv_conn_over(c);
}

void dlv_conn_timer(struct conn *c, pr_mono now)
{
    struct dlv_client_event ev = {.type = DLV_EV_TIME};
    if (c->phase == CONN_CONNECTING)
        dlv_attempt_timeout(c);
    else if (c->phase == CONN_AWAITING_TOKEN)
        dlv_attempt_get_token(c);
    else if (c->client != NULL && now.ms < deadline(c).ms)
        dlv_conn_arm(c, deadline(c));
    else
        dlv_conn_event(c, &ev);
}

static struct conn *of_stream(struct pr_stream *s)
{
    struct conn *c = pr_stream_data(s);
    return c->stream == s && c->client != NULL ? c : NULL;
}

/* The connection whose proxy is still answering on the stream. NULL: the stream belongs to the remote host, or to no
 * connection. */
static struct conn *of_tunnel(struct pr_stream *s)
{
    struct conn *c = pr_stream_data(s);
    return c->stream == s && c->tunnel != NULL ? c : NULL;
}

static void on_data(struct pr_stream *s, struct pr_slice data)
{
    if (of_tunnel(s) != NULL)
        dlv_attempt_tunnel(pr_stream_data(s), dlv_tunnel_data(of_tunnel(s), &data));
    struct conn *c = of_stream(s);
    struct dlv_client_event ev = {.type = DLV_EV_BYTES, .bytes = data};
    if (c == NULL || data.len == 0)
        return;
    pr_dialogue_said(c->w->node->dialogues, &c->dialogue, false, c->remote, data);
    dlv_lane_heard(&c->core);
    if (c->visit.host != NULL)
        dlv_visit_heard(c, DLV_HEARD_ANSWER);
    dlv_conn_event(c, &ev);
}

static void on_eof(struct pr_stream *s)
{
    struct conn *c = of_stream(s);
    struct dlv_client_event ev = {.type = DLV_EV_EOF};
    if (of_tunnel(s) != NULL)
        dlv_attempt_tunnel_failed(of_tunnel(s), TUNNEL_LOST);
    else if (c != NULL)
        dlv_conn_event(c, &ev);
}

static void on_tls(struct pr_stream *s, const struct pr_tls_info *info, const char *error_text)
{
    struct conn *c = of_stream(s);
    struct dlv_client_event ev = {.type = info != NULL ? DLV_EV_TLS_UP : DLV_EV_TLS_FAILED,
                                  .bytes = pr_slice_str(error_text == NULL ? "TLS handshake failed" : error_text)};
    if (c == NULL)
        return;
    if (info != NULL) {
        (void)snprintf(c->tls, sizeof c->tls, "%s", info->version);
        (void)snprintf(c->cipher, sizeof c->cipher, "%s", info->cipher);
        c->verified = info->verified;
        c->resumed = info->resumed;
        pr_debug(c->w->node->log, "tls", PR_S("remote", c->remote), PR_S("version", info->version), PR_S("cipher", info->cipher),
                 PR_U("bits", info->bits), PR_S("verified", info->verified ? "yes" : "no"));
    }
    dlv_hop_tls_handshake(c, s, info != NULL);
    dlv_conn_event(c, &ev);
}

static void on_drain(struct pr_stream *s)
{
    struct conn *c = of_stream(s);
    if (c != NULL)
        dlv_fetch_feed(c);
}

static bool on_silent(struct pr_stream *s)
{
    struct conn *c = of_stream(s);
    if (c == NULL || !dlv_client_was_ready(c->client))
        return false;
    dlv_lane_strand(c->w->lane, &c->core);
    dlv_conn_quit(c);
    dlv_worker_touch(c->w);
    return c->core.dot;
}

static void on_close(struct pr_stream *s, int reason)
{
    struct conn *c = pr_stream_data(s);
    struct dlv_client_event ev = {.type = DLV_EV_ERROR};
    (void)reason;
    c->streams--;
    if (of_tunnel(s) != NULL) {
        c->stream = NULL;
        dlv_attempt_tunnel_failed(c, TUNNEL_LOST);
    } else if (c->stream == s) {
        c->stream = NULL;
        dlv_conn_event(c, &ev);
    }
    bury_if_done(c);
}

const struct pr_stream_ops dlv_conn_stream_ops = {
    .on_connect = dlv_conn_on_connect,
    .on_data = on_data,
    .on_eof = on_eof,
    .on_tls = on_tls,
    .on_drain = on_drain,
    .on_silent = on_silent,
    .on_close = on_close,
};
