/* host.c - what a session asks of its host is written down, and answered as the script says. */
#include "host.h"

#include <stdio.h>
#include <stdlib.h>

void host_fail(struct run *r, const char *what, const char *detail)
{
    (void)fprintf(stderr, "%s:%u: %s: %s (%s)\n", r->path, r->line, what, detail, r->bytewise ? "byte by byte" : "whole");
    if (r->said.len > r->said_at)
        (void)fprintf(stderr, "  said: %.*s\n", (int)(r->said.len - r->said_at), r->said.ptr + r->said_at);
    exit(1);
}

static void on_send(void *data, struct pr_slice bytes)
{
    pr_buf_add(&((struct run *)data)->said, bytes);
}

static void on_start_tls(void *data)
{
    ((struct run *)data)->tls_asked = true;
}

static void on_pause(void *data)
{
    ((struct run *)data)->paused = true;
}

static void on_resume(void *data)
{
    ((struct run *)data)->paused = false;
}

static void on_close(void *data, enum ing_close_reason reason)
{
    struct run *r = data;
    r->closed = true;
    r->reason = reason;
}

static bool on_reserve(void *data, size_t bytes)
{
    return bytes <= ((struct run *)data)->budget;
}

static enum ing_spool_status on_check(void *data, uint64_t size)
{
    (void)size;
    return ((struct run *)data)->check;
}

static enum ing_spool_status on_open(void *data, uint64_t size, struct pr_slice *ret_id)
{
    struct run *r = data;
    (void)size;
    *ret_id = PR_SLICE_LIT("TOKEN");
    pr_buf_clear(&r->body);
    return r->open;
}

static bool on_append(void *data, struct pr_buf *chunk)
{
    struct run *r = data;
    pr_buf_add(&r->body, pr_buf_slice(chunk));
    pr_buf_fini(chunk);
    return !r->append_stop;
}

static void on_commit(void *data, const struct mail_envelope *e, struct pr_buf *last)
{
    static const char *const bodies[] = {"7BIT", "8BITMIME", "BINARYMIME"};
    struct run *r = data;
    pr_buf_add(&r->body, pr_buf_slice(last));
    pr_buf_fini(last);
    pr_buf_clear(&r->envelope);
    pr_buf_printf(&r->envelope, "from=<%.*s> to=", PR_SLICE_ARG(e->sender));
    for (size_t g = 0; g < e->n_groups; g++)
        for (size_t i = 0; i < e->groups[g].n_rcpts; i++)
            pr_buf_printf(&r->envelope, "%s<%.*s>", g + i == 0 ? "" : ",", PR_SLICE_ARG(e->groups[g].rcpts[i].address));
    pr_buf_printf(&r->envelope, " body=%s with=%.*s", bodies[e->body], PR_SLICE_ARG(e->protocol));
    if (!pr_slice_eq_str(e->tenant, "default"))
        pr_buf_printf(&r->envelope, " tenant=%.*s", PR_SLICE_ARG(e->tenant));
    if (e->class_ != MAIL_CLASS_NORMAL)
        pr_buf_printf(&r->envelope, " class=%s", pr_mail_class_names[e->class_]);
    if (e->campaign.len > 0)
        pr_buf_printf(&r->envelope, " campaign=%.*s", PR_SLICE_ARG(e->campaign));
    if (!pr_slice_eq_str(e->pool, "default"))
        pr_buf_printf(&r->envelope, " pool=%.*s", PR_SLICE_ARG(e->pool));
    if (e->data.tags.len > 0)
        pr_buf_printf(&r->envelope, " tags=%.*s", PR_SLICE_ARG(e->data.tags));
    if (e->placeholder.len > 0)
        pr_buf_printf(&r->envelope, " placeholder=%.*s", PR_SLICE_ARG(e->placeholder));
    if (e->envid.len > 0)
        pr_buf_printf(&r->envelope, " envid=%.*s", PR_SLICE_ARG(e->envid));
    if (e->ret != MAIL_RET_DEFAULT)
        pr_buf_printf(&r->envelope, " ret=%s", e->ret == MAIL_RET_FULL ? "FULL" : "HDRS");
    if (e->requiretls || e->tls_optional)
        pr_buf_printf(&r->envelope, " tls=%s", e->requiretls ? "required" : "optional");
    if (e->hold.len > 0)
        pr_buf_printf(&r->envelope, " hold=%.*s", PR_SLICE_ARG(e->hold));
    const struct mail_rcpt *first = &e->groups[0].rcpts[0];
    if (first->notify != 0)
        pr_buf_printf(&r->envelope, " notify=%u", first->notify);
    if (first->orcpt.len > 0)
        pr_buf_printf(&r->envelope, " orcpt=%.*s", PR_SLICE_ARG(first->orcpt));
    if (e->size_bytes != r->body.len)
        host_fail(r, "envelope", "size_bytes is not the size of the content");
    r->committed = true;
}

static void on_abort(void *data)
{
    struct run *r = data;
    r->aborted = true;
    r->committed = false;
}

static struct pr_slice on_mechanisms(void *data)
{
    return pr_slice_str(((struct run *)data)->mechanisms);
}

static void on_auth_start(void *data, struct pr_slice mechanism, struct pr_slice initial)
{
    struct run *r = data;
    pr_buf_clear(&r->asked);
    pr_buf_add(&r->asked, mechanism);
    pr_buf_char(&r->asked, ' ');
    pr_buf_add(&r->asked, initial.ptr == NULL && initial.len == 0 ? PR_SLICE_LIT("-") : initial);
    r->judging = true;
}

static void on_auth_respond(void *data, struct pr_slice response)
{
    struct run *r = data;
    pr_buf_clear(&r->asked);
    pr_buf_add(&r->asked, response);
    r->judging = true;
}

static void on_auth_abort(void *data)
{
    struct run *r = data;
    r->judging = false;
    r->given_up = true;
}

enum ing_stage host_stage(struct run *r, struct pr_slice word)
{
    for (unsigned i = 0; i < ING_STAGE_NR; i++)
        if (pr_slice_eq_str(word, ing_stage_names[i]))
            return (enum ing_stage)i;
    host_fail(r, "no such stage", word.ptr);
    return ING_AT_CONNECT;
}

const struct ing_verdict *host_verdict(struct run *r, const char *text)
{
    struct pr_slice rest, word = pr_slice_cut(pr_slice_str(text), ' ', &rest);
    r->verdict = (struct ing_verdict){.reason = ING_WHY_POLICY, .relay = pr_slice_eq_str(word, "relay"),
                                      .close = pr_slice_eq_str(word, "close"), .mailboxes = r->mailboxes};
    if (pr_slice_eq_str(word, "use")) {
        while (rest.len > 0 && r->verdict.n_mailboxes < PR_ARRAY_LEN(r->mailboxes))
            r->mailboxes[r->verdict.n_mailboxes++] = pr_slice_cut(rest, ',', &rest);
    } else if (pr_slice_eq_str(word, "found")) {
        host_found(r, rest);
    } else if (pr_slice_eq_str(word, "hold")) {
        r->verdict.hold = rest;
    } else if (pr_slice_eq_str(word, "no") || pr_slice_eq_str(word, "rate") || r->verdict.close) {
        static const char *const classes[] = {"4.7.1", "5.7.1"};
        uint64_t code = 0;
        if (pr_parse_u64(pr_slice_cut(rest, ' ', &rest), 599, &code) != 0)
            host_fail(r, "verdict", text);
        r->refusal = (struct mail_reply){(uint16_t)code, classes[code >= 500], rest.len == 0 ? "" : rest.ptr};
        r->verdict.reply = &r->refusal;
        r->verdict.reason = pr_slice_eq_str(word, "rate") ? ING_WHY_RATE : ING_WHY_POLICY;
    } else if (!pr_slice_eq_str(word, "yes") && !r->verdict.relay) {
        host_fail(r, "no such verdict", text);
    }
    return &r->verdict;
}

static const struct ing_verdict *on_ask(void *data, const struct ing_question *q)
{
    struct run *r = data;
    pr_buf_clear(&r->asked);
    pr_buf_str(&r->asked, q->command.len > 0 ? "unknown" : ing_stage_names[q->stage]);
    if (q->command.len > 0)
        pr_buf_printf(&r->asked, " %.*s", PR_SLICE_ARG(q->command));
    else if (q->stage == ING_AT_HELO)
        pr_buf_printf(&r->asked, " %.*s", PR_SLICE_ARG(q->helo));
    if (q->from != NULL)
        pr_buf_printf(&r->asked, " <%.*s>", PR_SLICE_ARG(q->from->path.text));
    if (q->to != NULL)
        pr_buf_printf(&r->asked, " <%.*s>%s", PR_SLICE_ARG(q->to->path.text), q->relays ? " relays" : "");
    if (q->command.len == 0 && (q->stage == ING_AT_DATA || q->stage == ING_AT_EOD))
        pr_buf_printf(&r->asked, " <%.*s> %zu", PR_SLICE_ARG(q->sender), q->n_rcpts);
    r->question = q;
    r->asking = r->at_once == NULL;
    return r->asking ? NULL : host_verdict(r, r->at_once);
}

static void on_ask_abort(void *data)
{
    struct run *r = data;
    r->asking = false;
    r->given_up = true;
}

static void on_note(void *data, const struct ing_note *n)
{
    struct run *r = data;
    if (n->kind == ING_NOTE_ACCEPTED)
        pr_buf_clear(&r->passed_over);
    if (n->kind == ING_NOTE_MARK)
        pr_buf_printf(&r->passed_over, "%s%s=%.*s: %s", r->passed_over.len > 0 ? "; " : "", pr_mail_mark_names[n->mark],
                      PR_SLICE_ARG(n->subject), n->text);
}

const struct ing_ops host_ops = {
    .send = on_send, .start_tls = on_start_tls, .pause = on_pause, .resume = on_resume, .close = on_close,
    .reserve = on_reserve, .spool_check = on_check, .spool_open = on_open, .spool_append = on_append,
    .spool_commit = on_commit, .spool_abort = on_abort,
    .auth_mechanisms = on_mechanisms, .auth_start = on_auth_start, .auth_respond = on_auth_respond,
    .auth_abort = on_auth_abort, .ask = on_ask, .ask_abort = on_ask_abort, .note = on_note,
};

void host_step(struct run *r, struct ing_event ev)
{
    ev.now = r->now;
    ing_session_step(r->s, &ev);
    if (r->auto_commit && r->committed) {
        char id[16];
        int n = snprintf(id, sizeof id, "Q%u", ++r->auto_ids);
        r->committed = false;
        host_step(r, (struct ing_event){.kind = ING_EV_COMMITTED, .status = ING_SPOOL_OK, .id = pr_slice(id, (size_t)n)});
    }
}

static void give(struct run *r, struct pr_slice bytes)
{
    size_t n = r->bytewise ? 1 : bytes.len;
    for (size_t at = 0; at < bytes.len; at += n)
        host_step(r, (struct ing_event){.kind = ING_EV_BYTES, .bytes = pr_slice(bytes.ptr + at, n)});
}

void host_send_burst(struct run *r)
{
    if (r->burst.len > 0)
        give(r, pr_buf_slice(&r->burst));
    pr_buf_clear(&r->burst);
}

void host_pass_time(struct run *r, uint64_t ms)
{
    uint64_t end = r->now.mono.ms + ms;
    while (ing_session_deadline(r->s).ms <= end) {
        uint64_t due = ing_session_deadline(r->s).ms;
        if (due > r->now.mono.ms) {
            r->now.wall.ms += due - r->now.mono.ms;
            r->now.mono.ms = due;
        }
        host_step(r, (struct ing_event){.kind = ING_EV_DEADLINE});
        if (ing_session_deadline(r->s).ms == due)
            host_fail(r, "deadline", "fired and still due");
    }
    r->now.wall.ms += end - r->now.mono.ms;
    r->now.mono.ms = end;
}
