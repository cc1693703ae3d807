/* A client's connection: a stream on one side, the session core on the other, an upload while a message is under way.
 *
 *   accept (connection_accept.c) -> events from stream, timers, spool and auth -> session -> actions -> close ->
 *   on_close
 *
 * What AUTH needs of a connection is in connection_auth.c.
 *
 * The session decides everything. It is never stepped from inside a step, because the stream and the spool call back
 * from the loop only. */
#include "common/base/alloc.h"
#include "common/base/plant.h"
#include "common/base/assert.h"
#include "common/mail/mime/header.h"
#include "common/mail/suppression.h"
#include "common/sys/clock.h"
#include "ingress/core/admission.h"
#include "ingress/core/import.h"
#include "ingress/core/refusals.h"
#include "ingress/core/scope.h"
#include "ingress/shell/smtp/connection_internal.h"
#include "ingress/inject/marks.h"
#include "ingress/shell/smtp/screen.h"
#include "ingress/shell/spool/refused.h"
#include "ingress/shell/spool/shares.h"
#include "ingress/shell/stages/signers.h"
#include "ingress/shell/stages/stages.h"

enum {
    LINGER_MS = 2000,
    OUTPUT_HIGH = 64 * 1024, /* with so many octets of unread replies no more are written */
};

/* ---- steps ---- */

void ing_connection_set_timer(struct connection *c)
{
    pr_mono due = ing_session_deadline(c->session);
    struct pr_timerq *q = &c->worker->timers;
    if (due.ms == UINT64_MAX)
        pr_timerq_cancel(q, &c->timer);
    else if (!pr_timer_armed(&c->timer) || due.ms < c->timer.due_ms)
        pr_timerq_set(q, &c->timer, due.ms);
    /* If the deadline has moved to a later time, the timer notices that when it fires. */
}

void ing_connection_set_reading(struct connection *c)
{
    if (c->core_pauses || c->output_full || pr_list_linked(&c->paced))
        pr_stream_pause(c->stream);
    else
        pr_stream_resume(c->stream);
}

void ing_connection_step(struct connection *c, struct ing_event ev)
{
    if (c->closing || c->session == NULL)
        return;
    ev.now = pr_clock_now();
    if (ev.kind == ING_EV_BYTES && c->policy != c->worker->policy && !ing_connection_renew(c))
        ev.kind = ING_EV_SHUTDOWN;
    struct in_hand *in_hand = c->worker->shared->in_hand;
    struct in_hand_work before = pr_in_hand_take(in_hand, c->worker->index, c->checks.context.found.work);
    if (ev.kind == ING_EV_BYTES)
        pr_plant("ingress", ev.bytes);
    ing_session_step(c->session, &ev);
    pr_in_hand_leave(in_hand, c->worker->index, before);
    if (c->closing)
        return;
    bool full = pr_stream_queued(c->stream) > OUTPUT_HIGH;
    if (full && !c->output_full) {
        c->output_full = true;
        ing_connection_set_reading(c);
    }
    ing_connection_set_timer(c);
}

/* ---- actions ---- */

static void do_send(void *data, struct pr_slice bytes)
{
    struct connection *c = data;
    pr_dialogue_said(c->worker->shared->dialogues, &c->dialogue, false, c->client.addr_text, bytes);
    pr_stream_write(c->stream, bytes);
}

static void do_start_tls(void *data)
{
    struct connection *c = data;
    pr_stream_start_tls_with(c->stream, c->listener->tls, c->early);
    c->early = pr_slice(NULL, 0);
}

static void do_pause(void *data)
{
    struct connection *c = data;
    c->core_pauses = true;
    ing_connection_set_reading(c);
}

static void do_resume(void *data)
{
    struct connection *c = data;
    c->core_pauses = false;
    ing_connection_set_reading(c);
}

static void do_close(void *data, enum ing_close_reason reason)
{
    struct connection *c = data;
    c->closing = true;
    c->reason = reason;
    pr_timerq_cancel(&c->worker->timers, &c->timer);
    pr_list_remove(&c->starved);
    pr_stream_close(c->stream, LINGER_MS);
}

static struct budget *budget_of(const struct connection *c)
{
    return (struct budget *)(uintptr_t)&c->worker->shared->budget;
}

static bool do_reserve(void *data, size_t bytes)
{
    struct connection *c = data;
    bool has_share = ing_connection_may_reserve(c, bytes);
    if (bytes <= c->reserved) {
        budget_give(budget_of(c), c->reserved - bytes);
    } else if (!has_share || !budget_take(budget_of(c), bytes - c->reserved, c->upload != NULL)) {
        if (c->upload != NULL && !pr_list_linked(&c->starved))
            pr_list_push_back(&c->worker->starved, &c->starved);
        return false;
    }
    c->reserved = bytes;
    return true;
}

/* It is recorded, so it waits until the recipients are known. */
static enum ing_spool_status recent_refusal(const struct connection *c)
{
    const struct principal *holder = ing_session_credential(c->session);
    if (holder == NULL)
        return ING_SPOOL_OK;
    enum mail_class class_ = ing_check_top_class(&c->checks.context);
    return ing_spool_refuses(c->worker->spool, holder->marks.of[MAIL_MARK_TENANT], class_);
}

static enum ing_spool_status do_check(void *data, uint64_t size_bytes)
{
    struct connection *c = data;
    (void)size_bytes;
    switch (ing_spool_intake(c->worker->spool)) {
    case ING_INTAKE_OPEN:
        return budget_full(budget_of(c)) ? ING_SPOOL_MEMORY : ING_SPOOL_OK;
    case ING_INTAKE_NO_LEADER:
    case ING_INTAKE_REFUSED:
        return ING_SPOOL_UNAVAILABLE;
    case ING_INTAKE_DISK_FULL:
        return ING_SPOOL_DISK_FULL;
    }
    pr_unreachable();
}

static void set_upload(struct connection *c, struct upload *u) { c->upload = c->checks.context.upload = u; }

static void do_abort(void *data)
{
    struct connection *c = data;
    if (c->upload != NULL)
        ing_upload_abort(c->upload);
    set_upload(c, NULL);
    pr_list_remove(&c->starved);
}

/* One of our own reports, which the route filter:reports leads to this listener. It quotes what a filter may have refused. */
static bool is_own_report(const struct connection *c)
{
    const struct pr_config *config = c->policy->config;
    struct pr_slice sender = ing_session_sender(c->session);
    if (sender.len > 0 && !pr_slice_istarts(sender, PR_SLICE_LIT("double-bounce@")))
        return false;
    const char *route = pr_config_filter(config, PR_SLICE_LIT("reports"));
    return route != NULL && ing_session_submits(c->session) && ing_session_login(c->session).len == 0 &&
           pr_config_route(config, pr_slice_str(route))->next_hop.port == c->listener->conf->address.port;
}

static enum ing_spool_status do_open(void *data, uint64_t size_bytes, struct pr_slice *ret_id)
{
    struct connection *c = data;
    pr_assert(c->upload == NULL);
    enum ing_spool_status status = do_check(data, size_bytes);
    if (status == ING_SPOOL_OK)
        status = recent_refusal(c);
    if (status == ING_SPOOL_OK && c->listener->checks.unknown)
        status = ING_SPOOL_UNAVAILABLE;
    if (status == ING_SPOOL_MEMORY)
        status = ING_SPOOL_OK; /* the session has reserved memory for the first piece already */
    if (status != ING_SPOOL_OK)
        return status;
    set_upload(c, ing_upload_open(c->worker->spool, c, size_bytes));
    bool own_report = is_own_report(c);
    const struct mail_import *import = ing_session_import(c->session);
    bool is_new = import != NULL && import->is[MAIL_IMPORT_NEW];
    const struct stage_origin origin = {.policy = c->policy, .lookups = c->lookups, .listener = c->listener->conf->name,
                                        .proxy_filter = c->listener->proxy_filter, .client = pr_slice_str(c->client.addr_text),
                                        .content_filter = c->listener->content_filter, .checks = c->listener->checks.rules,
                                        .list_senders = c->worker->shared->list_senders,
                                        .holder = ing_session_credential(c->session), .permitted = c->checks.context.found.permitted,
                                        .submitted = ing_session_submits(c->session), .utf8 = ing_session_utf8(c->session),
                                        .filtered = c->listener->conf->filtered && !is_new, .imported = import != NULL, .own_report = own_report,
                                        .unchecked = own_report && !c->listener->conf->check_bounces};
    ing_upload_exempt(c->upload, origin.filtered || own_report || (origin.imported && !is_new));
    if (!ing_stages_open(c->upload, &origin) || !ing_checks_open(&c->checks, origin.unchecked)) {
        do_abort(c);
        return ING_SPOOL_MEMORY;
    }
    *ret_id = ing_upload_token(c->upload);
    return ING_SPOOL_OK;
}

static void tell_scope(const struct connection *c, size_t len)
{
    struct pr_buf *scope = ing_upload_scope(c->upload, len);
    if (scope != NULL)
        ing_session_scope(c->session, scope);
    if (ing_session_is_new(c->session))
        ing_upload_exempt(c->upload, false);
}

static bool do_append(void *data, struct pr_buf *chunk)
{
    struct connection *c = data;
    tell_scope(c, chunk->len);
    ing_upload_charge(c->upload, ing_session_tenant(c->session));
    size_t cut = ing_upload_cut(c->upload, pr_buf_slice(chunk)), left = chunk->len - cut;
    struct pr_buf rest = {left > 0 ? pr_memdup(chunk->ptr + cut, left) : NULL, left, left};
    chunk->len = cut;
    bool space = ing_upload_append(c->upload, chunk);
    *chunk = rest;
    return space;
}

static void do_commit(void *data, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct connection *c = data;
    struct mail_envelope e = *envelope;
    struct pr_slice login = ing_session_login(c->session);
    e.by_credential = ing_session_credential(c->session) != NULL;
    if (e.submitted && (!c->listener->conf->filtered || e.imported.at.ms != 0)) {
        pr_buf_clear(&c->signers);
        const struct principal p = login.len == 0 ? c->listener->party : ing_check_principal(&c->checks.context);
        ing_signers_of(c->policy->config, &p, e.tenant, c->checks.context.found.sender_is_own ? e.sender : pr_slice("", 0), &c->signers);
        e.signers = pr_buf_slice(&c->signers);
    }
    tell_scope(c, last->len);
    if (ing_checks_commit(&c->checks, &e))
        ing_upload_commit(c->upload, &e, last);
    else
        pr_buf_fini(last);
}

static const struct ing_verdict *do_ask(void *data, const struct ing_question *question)
{
    return ing_checks_ask(&((struct connection *)data)->checks, question);
}

static void do_ask_abort(void *data) { ing_checks_abort(&((struct connection *)data)->checks); }

/* ---- observations ---- */

static struct pr_slice last_command(const struct connection *c)
{
    return pr_slice_str(c->tally.last == NULL ? "" : c->tally.last);
}

static void note_rejected(struct connection *c, const struct ing_note *n)
{
    const struct shared *sh = c->worker->shared;
    pr_metric_inc2(sh->metrics, IM_REJECTIONS, (unsigned)n->stage, (unsigned)n->reason);
    pr_info(sh->log, "rejected", PR_U("session", c->client.id), PR_S("client", c->client.addr_text),
            PR_SL("helo", ing_session_helo(c->session)), PR_S("stage", ing_stage_names[n->stage]),
            PR_S("reason", ing_reason_names[n->reason]), PR_U("code", n->code), PR_S("status", n->enhanced),
            PR_S("text", n->text), PR_SL("from", n->sender), PR_SL("subject", pr_slice_head(n->subject, 320)),
            PR_SL_IF("rule", n->rule), PR_SL_IF("after", last_command(c)));
}

/* The same word as by HTTP, where both have the refusal. */
static struct pr_slice reason_of(const struct ing_note *n)
{
    if (n->text == ing_refusals[ING_R_QUEUE_LIMIT].reply.text)
        return PR_SLICE_LIT("queue_limit");
    if (n->text == ing_refusals[ING_R_OVER_SHARE].reply.text)
        return PR_SLICE_LIT("over_share");
    if (pr_slice_eq_str(n->rule, ING_RULE_OWN_DOMAINS))
        return PR_SLICE_LIT("sender_refused");
    if (n->reason == ING_WHY_RATE)
        return pr_slice_eq_str(n->rule, "monthly_quota") ? n->rule : PR_SLICE_LIT("rate_limited");
    return pr_slice_str(ing_reason_names[n->reason]);
}

static void record_refusal(struct connection *c, const struct ing_note *n)
{
    struct mail_suppress_query mail;
    struct pr_buf events = {0};
    bool at_rcpt = n->verb == MAIL_VERB_RCPT, at_mail = n->verb == MAIL_VERB_MAIL;
    bool has_content = n->stage >= ING_AT_DATA && n->n_rcpts > 0;
    if (ing_session_login(c->session).len == 0 || !(at_mail || (at_rcpt && n->has_sender) || has_content))
        return;
    ing_session_foresee(c->session, &mail);
    const struct mail_heard h = {.tenant = n->marked != NULL ? n->marked->marks.of[MAIL_MARK_TENANT] : mail.tenant,
                                 .class_ = n->marked != NULL ? n->marked->class_ : mail.class_,
                                 .recipient = at_rcpt ? n->subject : PR_SLICE_LIT(""),
                                 .sender = at_mail ? n->subject : n->sender,
                                 .subject = n->header.len > 0 ? pr_mail_header_value(n->header, "Subject") : n->header,
                                 .code = n->code,
                                 .enhanced = pr_slice_str(n->enhanced),
                                 .diagnostic = pr_slice_str(n->text),
                                 .reason = reason_of(n)};
    ing_refused_encode(c->policy->config, h, n->rcpts, has_content ? n->n_rcpts : 0, &events);
    ing_refused_record(c->worker->spool, pr_buf_slice(&events));
    pr_buf_fini(&events);
}

static void note_accepted(struct connection *c, const struct ing_note *n)
{
    const struct shared *sh = c->worker->shared;
    unsigned label = c->listener->label;
    struct pr_slice login = ing_session_login(c->session);
    bool authenticated = login.len > 0;
    pr_metric_inc2(sh->metrics, IM_ACCEPTED, label, authenticated ? IM_AUTH_SASL : c->client.trusted ? IM_AUTH_NETWORK : IM_AUTH_NONE);
    pr_metric_observe(sh->metrics, IM_MESSAGE_SIZE, 0, 0, 0, n->size_bytes);
    pr_metric_observe(sh->metrics, IM_TRANSACTION, label, 0, 0, n->duration_ms * 1000);
    pr_info(sh->log, "accepted", PR_SL("id", n->id), PR_U("session", c->client.id), PR_S("client", c->client.addr_text),
            PR_SL("helo", ing_session_helo(c->session)), PR_SL("from", n->sender), PR_SL("to", n->rcpts[0].address),
            PR_U("rcpts", n->n_rcpts), PR_U("size", n->size_bytes), PR_U("duration_ms", n->duration_ms),
            PR_SL_IF("login", login), PR_SL_IF("submitter", n->submitter), PR_SL_IF("tls", pr_buf_slice(&c->client.tls_text)),
            PR_SL("tenant", n->marked->marks.of[MAIL_MARK_TENANT]), PR_S("class", pr_mail_class_names[n->marked->class_]),
            PR_SL_IF("campaign", n->marked->marks.of[MAIL_MARK_CAMPAIGN]),
            PR_SL_IF("mechanism", pr_slice_str(authenticated ? c->client.auth_type : "")));
}

static void on_note(void *data, const struct ing_note *n)
{
    struct connection *c = data;
    ing_connection_note_request(c, n);
    switch (n->kind) {
    case ING_NOTE_COMMAND:
        ing_tally_reply(&c->tally, n->verb, n->code);
        if (n->code >= 200 && n->code < 600)
            pr_metric_inc2(c->worker->shared->metrics, IM_COMMANDS, (unsigned)n->verb, n->code / 100u - 2);
        break;
    case ING_NOTE_REJECTED:
        note_rejected(c, n);
        record_refusal(c, n);
        break;
    case ING_NOTE_ACCEPTED:
        note_accepted(c, n);
        c->use.heard = 0; /* so small messages never wait */
        c->use.slice_us = SHARE_SLICE_US;
        break;
    case ING_NOTE_AUTH:
        ing_connection_note_auth(c, n);
        break;
    case ING_NOTE_MARK:
        ing_marks_warn(c->worker->shared->log, n->id, c->client.addr_text, ing_session_login(c->session), n->mark, n->subject, n->text);
        break;
    }
}

const struct ing_ops ing_connection_session_ops = {
    .send = do_send,
    .start_tls = do_start_tls,
    .pause = do_pause,
    .resume = do_resume,
    .close = do_close,
    .reserve = do_reserve,
    .spool_check = do_check,
    .spool_open = do_open,
    .spool_append = do_append,
    .spool_commit = do_commit,
    .spool_abort = do_abort,
    .auth_mechanisms = ing_connection_auth_mechanisms,
    .auth_start = ing_connection_auth_start,
    .auth_respond = ing_connection_auth_respond,
    .auth_abort = ing_connection_auth_abort,
    .stand_in = ing_connection_stand_in,
    .ask = do_ask,
    .ask_abort = do_ask_abort,
    .note = on_note,
};

/* ---- events from the spool ---- */

static void on_space(void *owner)
{
    ing_connection_step(owner, (struct ing_event){.kind = ING_EV_SPACE});
}

static void on_lost(void *owner, enum ing_spool_status status)
{
    ing_connection_step(owner, (struct ing_event){.kind = ING_EV_SPOOL_LOST, .status = status});
}

static void on_committed(void *owner, enum ing_spool_status status, struct pr_slice id)
{
    struct connection *c = owner;
    struct in_hand *in_hand = c->worker->shared->in_hand;
    set_upload(c, NULL);
    bool stored = status == ING_SPOOL_OK || status == ING_SPOOL_KNOWN || status == ING_SPOOL_MAY_EXPIRE;
    if (stored) /* the message did not make the process fail */
        pr_in_hand_back(in_hand, c->worker->index, pr_in_hand_take(in_hand, c->worker->index, c->checks.context.found.work));
    ing_connection_step(c, (struct ing_event){.kind = ING_EV_COMMITTED, .status = status, .id = id});
}

static void on_refused(void *owner, const struct ing_verdict *verdict)
{
    struct connection *c = owner;
    set_upload(c, NULL);
    ing_connection_step(c, (struct ing_event){.kind = ING_EV_COMMITTED, .status = ING_SPOOL_REFUSED, .verdict = verdict});
}

static void on_agreed(void *owner)
{
    ing_connection_step(owner, (struct ing_event){.kind = ING_EV_AGREED});
}

const struct spool_owner ing_connection_spool_owner = {.space = on_space, .lost = on_lost, .agreed = on_agreed, .committed = on_committed, .refused = on_refused};

/* ---- events from the stream ---- */

void ing_connection_hear(struct connection *c, struct pr_slice bytes)
{
    pr_dialogue_said(c->worker->shared->dialogues, &c->dialogue, true, c->client.addr_text, bytes);
    if (c->client.screen == NULL || ing_screen_dialogue(c->client.screen, bytes))
        ing_connection_step(c, (struct ing_event){.kind = ING_EV_BYTES, .bytes = bytes});
}

static void on_data(struct pr_stream *s, struct pr_slice data)
{
    struct connection *c = pr_stream_data(s);
    if (c->session != NULL)
        ing_connection_hear_paced(c, data);
    else if (c->client.screen == NULL)
        ing_connection_proxy_bytes(c, data);
    else if (!c->closing)
        ing_screen_bytes(c->client.screen, data);
}

static void on_eof(struct pr_stream *s)
{
    struct connection *c = pr_stream_data(s);
    if (c->session == NULL && c->client.screen != NULL)
        pr_stream_close(s, 0);
    else if (c->session == NULL)
        ing_connection_proxy_ended(c);
    else
        ing_connection_step(c, (struct ing_event){.kind = ING_EV_EOF});
}

static void on_tls(struct pr_stream *s, const struct pr_tls_info *info, const char *error_text)
{
    struct connection *c = pr_stream_data(s);
    const struct shared *sh = c->worker->shared;
    unsigned version = IM_TLS_OTHER;
    if (info == NULL) {
        pr_metric_add(sh->metrics, IM_TLS, c->listener->label, version, 1, 1);
        pr_metric_inc2(sh->metrics, IM_CONNECTIONS_TOTAL, c->listener->label, IM_CONN_TLS_FAILED);
        pr_info(sh->log, "tls_failed", PR_U("session", c->client.id), PR_S("client", c->client.addr_text), PR_S("error", error_text));
        ing_connection_step(c, (struct ing_event){.kind = ING_EV_TLS_FAILED});
        return;
    }
    if (strcmp(info->version, "TLSv1.2") == 0)
        version = IM_TLS_1_2;
    else if (strcmp(info->version, "TLSv1.3") == 0)
        version = IM_TLS_1_3;
    pr_metric_add(sh->metrics, IM_TLS, c->listener->label, version, 0, 1);
    ing_connection_note_tls(c, info);
    ing_connection_step(c, (struct ing_event){.kind = ING_EV_TLS_UP, .tls = pr_buf_slice(&c->client.tls_text)});
}

static void on_drain(struct pr_stream *s)
{
    struct connection *c = pr_stream_data(s);
    if (c->closing || !c->output_full)
        return;
    c->output_full = false;
    ing_connection_set_reading(c);
}

static void on_close(struct pr_stream *s, int reason)
{
    struct connection *c = pr_stream_data(s);
    struct worker *w = c->worker;
    if (reason != 0 && c->session == NULL && c->client.screen == NULL && !c->closing)
        ing_connection_proxy_ended(c); /* by a reset */
    unsigned accepted = c->session == NULL ? 0 : ing_session_accepted(c->session);
    ing_connection_end_request(c);
    ing_session_free(c->session);
    ing_screen_free(c->client.screen);
    if (c->upload != NULL)
        ing_upload_abort(c->upload);
    pr_assert(c->reserved == 0 && c->auth == NULL);
    struct pr_buf commands = {0};
    ing_tally_format(&c->tally, &commands);
    pr_debug(w->shared->log, "disconnect", PR_U("session", c->client.id), PR_S("client", c->client.addr_text),
             PR_S("reason", c->closing ? ing_close_names[c->reason] : pr_strerror(reason)), PR_U("messages", accepted),
             PR_U("duration_ms", pr_mono_since(pr_clock_now().mono, c->client.since)), PR_SL_IF("after", last_command(c)),
             PR_SL("commands", pr_buf_slice(&commands)));
    pr_buf_fini(&commands);
    pr_metric_add(w->shared->metrics, IM_CONNECTIONS, c->listener->label, 0, 0, -1);
    ing_limits_leave(w->shared->limits, c->listener->conf->name, c->client.has_addr ? &c->client.addr : NULL);
    pr_timerq_cancel(&w->timers, &c->timer);
    pr_list_remove(&c->starved);
    pr_list_remove(&c->paced);
    ing_share_end(&c->use);
    pr_list_remove(&c->link);
    pr_buf_fini(&c->client.tls_text);
    pr_buf_fini(&c->client.tls_issuer);
    pr_buf_fini(&c->client.fingerprints);
    pr_buf_fini(&c->proxy);
    pr_buf_fini(&c->signers);
    ing_checks_fini(&c->checks);
    ing_lookups_unref(c->lookups);
    ing_policy_unref(c->policy);
    pr_free(c);
    w->n_connections--;
    w->released(w);
}

const struct pr_stream_ops ing_connection_stream_ops = {
    .on_data = on_data,
    .on_eof = on_eof,
    .on_tls = on_tls,
    .on_drain = on_drain,
    .on_close = on_close,
};

/* ---- all connections ---- */

void ing_connections_shutdown(struct worker *w)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &w->connections) {
        struct connection *c = pr_list_entry(it, struct connection, link);
        if (c->session == NULL)
            pr_stream_close(c->stream, 0);
        else
            ing_connection_step(c, (struct ing_event){.kind = ING_EV_SHUTDOWN});
    }
}

void ing_connections_cut(struct worker *w)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &w->connections)
        pr_stream_close(pr_list_entry(it, struct connection, link)->stream, 0);
}

void ing_connections_feed(struct worker *w)
{
    enum { PIECE = 256 * 1024, PIECE_MIN = 64 * 1024 };
    uint64_t used = budget_used(&w->shared->budget), ceiling = budget_ceiling(&w->shared->budget, true);
    if (pr_list_empty(&w->starved) || used + PIECE_MIN > ceiling)
        return;
    /* Wakes as many as there is room for, the longest waiting first. Those that are refused again go to the end. */
    for (uint64_t n = (ceiling - used) / PIECE + 1; n > 0; n--) {
        struct pr_list *first = pr_list_pop_front(&w->starved);
        if (first == NULL)
            return;
        ing_connection_step(pr_list_entry(first, struct connection, starved), (struct ing_event){.kind = ING_EV_SPACE});
    }
}

void ing_connections_expire(struct worker *w)
{
    uint64_t now = pr_clock_now().mono.ms;
    for (struct pr_timer *t; (t = pr_timerq_pop(&w->timers, now)) != NULL;) {
        struct connection *c = pr_container_of(t, struct connection, timer);
        if (c->session == NULL && c->client.screen != NULL)
            ing_screen_deadline(c->client.screen);
        else if (c->session == NULL)
            ing_connection_proxy_failed(c, "no header in time");
        else if (ing_session_deadline(c->session).ms <= now)
            ing_connection_step(c, (struct ing_event){.kind = ING_EV_DEADLINE});
        else
            ing_connection_set_timer(c);
    }
}
