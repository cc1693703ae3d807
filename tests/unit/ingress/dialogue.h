/* dialogue.h - an SMTP session and a host that takes everything, for tables of forms: what a client writes, which codes it hears,
 * what is in the spool. The host answers at once. Whole bursts, or one octet at a time. */
#ifndef TEST_INGRESS_DIALOGUE_H
#define TEST_INGRESS_DIALOGUE_H

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "ingress/core/session.h"

struct dialogue {
    struct ing_options o;
    struct ing_peer peer;
    struct ing_relay *relay;
    bool bytewise;
    struct ing_session *s;
    struct pr_now now;
    struct pr_buf said, codes, body, content, senders; /* content: of the last message; senders: of all, one per line */
    struct pr_buf rcpts;                               /* of the last message, one per line */
    unsigned messages;
    bool tls_asked, committed, judging, challenge, closed;
};

static void dialogue_send(void *data, struct pr_slice bytes) { pr_buf_add(&((struct dialogue *)data)->said, bytes); }
static void dialogue_start_tls(void *data) { ((struct dialogue *)data)->tls_asked = true; }
static void dialogue_nothing(void *data) { (void)data; }

static void dialogue_close(void *data, enum ing_close_reason reason)
{
    (void)reason;
    ((struct dialogue *)data)->closed = true;
}

static bool dialogue_reserve(void *data, size_t bytes)
{
    (void)data;
    return bytes < SIZE_MAX;
}

static enum ing_spool_status dialogue_check(void *data, uint64_t size)
{
    (void)data;
    (void)size;
    return ING_SPOOL_OK;
}

static enum ing_spool_status dialogue_open_spool(void *data, uint64_t size, struct pr_slice *ret_id)
{
    (void)size;
    *ret_id = PR_SLICE_LIT("TOKEN");
    pr_buf_clear(&((struct dialogue *)data)->body);
    return ING_SPOOL_OK;
}

static bool dialogue_append(void *data, struct pr_buf *chunk)
{
    pr_buf_add(&((struct dialogue *)data)->body, pr_buf_slice(chunk));
    pr_buf_fini(chunk);
    return true;
}

static void dialogue_commit(void *data, const struct mail_envelope *e, struct pr_buf *last)
{
    struct dialogue *d = data;
    (void)dialogue_append(data, last);
    pr_buf_clear(&d->content);
    pr_buf_add(&d->content, pr_buf_slice(&d->body));
    pr_buf_printf(&d->senders, "%.*s\n", PR_SLICE_ARG(e->sender));
    pr_buf_clear(&d->rcpts);
    for (size_t g = 0; g < e->n_groups; g++)
        for (size_t i = 0; i < e->groups[g].n_rcpts; i++)
            pr_buf_printf(&d->rcpts, "%.*s\n", PR_SLICE_ARG(e->groups[g].rcpts[i].address));
    d->committed = true;
}

static void dialogue_abort(void *data) { ((struct dialogue *)data)->committed = false; }

static struct pr_slice dialogue_mechanisms(void *data)
{
    (void)data;
    return PR_SLICE_LIT("PLAIN LOGIN");
}

static void dialogue_auth_start(void *data, struct pr_slice mechanism, struct pr_slice initial)
{
    struct dialogue *d = data;
    (void)mechanism;
    d->judging = true;
    d->challenge = initial.ptr == NULL;
}

static void dialogue_auth_respond(void *data, struct pr_slice response)
{
    (void)response;
    ((struct dialogue *)data)->judging = true;
}

static void dialogue_auth_abort(void *data) { ((struct dialogue *)data)->judging = false; }

static const struct ing_ops dialogue_ops = {
    .send = dialogue_send, .start_tls = dialogue_start_tls, .pause = dialogue_nothing, .resume = dialogue_nothing,
    .close = dialogue_close, .reserve = dialogue_reserve, .spool_check = dialogue_check, .spool_open = dialogue_open_spool,
    .spool_append = dialogue_append, .spool_commit = dialogue_commit, .spool_abort = dialogue_abort,
    .auth_mechanisms = dialogue_mechanisms, .auth_start = dialogue_auth_start, .auth_respond = dialogue_auth_respond,
    .auth_abort = dialogue_auth_abort,
};

static void dialogue_step(struct dialogue *d, struct ing_event ev)
{
    ev.now = d->now;
    ing_session_step(d->s, &ev);
    for (;;) {
        ev = (struct ing_event){.now = d->now, .id = PR_SLICE_LIT("ID")};
        if (d->committed) {
            d->committed = false;
            d->messages++;
            ev.kind = ING_EV_COMMITTED;
        } else if (d->judging) {
            d->judging = false;
            ev.kind = ING_EV_AUTH;
            ev.auth = d->challenge ? ING_AUTH_CHALLENGE : ING_AUTH_OK;
            ev.login = PR_SLICE_LIT("user");
            d->challenge = false;
        } else {
            return;
        }
        ing_session_step(d->s, &ev);
    }
}

/* Options that forms should not run into; to be changed before dialogue_open. */
static void dialogue_init(struct dialogue *d)
{
    *d = (struct dialogue){.now = {.mono = {1}, .wall = {1700000000000}}};
    ing_options_init(&d->o);
    d->relay = ing_relay_new(1);
    ing_relay_add(d->relay, PR_SLICE_LIT("ours.test"), ING_RELAY_OWN);
    d->o.hostname = PR_SLICE_LIT("mx.ours.test");
    d->o.relay = d->relay;
    d->o.errors_soft = d->o.errors_hard = d->o.harmless_max = 1000000;
    d->o.auth_delay_ms = 0;
    d->peer.address = PR_SLICE_LIT("192.0.2.7");
}

/* What the client writes; returns the codes that it hears, like "250 354", with "closed" at the end when we hang up. */
static const char *dialogue_say(struct dialogue *d, struct pr_slice bytes)
{
    size_t n = d->bytewise ? 1 : bytes.len;
    pr_buf_clear(&d->said);
    pr_buf_clear(&d->codes);
    for (size_t at = 0; at < bytes.len && !d->closed; at += n) {
        /* A copy of its own, so that a read behind its end is seen. */
        char *copy = pr_memdup(bytes.ptr + at, n);
        dialogue_step(d, (struct ing_event){.kind = ING_EV_BYTES, .bytes = pr_slice(copy, n)});
        pr_free(copy);
    }
    if (d->tls_asked) {
        d->tls_asked = false;
        dialogue_step(d, (struct ing_event){.kind = ING_EV_TLS_UP, .tls = PR_SLICE_LIT("TLSv1.3 with cipher X")});
    }
    struct pr_slice rest = pr_buf_slice(&d->said), line;
    while ((line = pr_slice_cut(rest, '\n', &rest)).len >= 4)
        if (line.ptr[3] == ' ')
            pr_buf_printf(&d->codes, "%s%.3s", d->codes.len > 0 ? " " : "", line.ptr);
    if (d->closed)
        pr_buf_printf(&d->codes, "%sclosed", d->codes.len > 0 ? " " : "");
    return pr_buf_cstr(&d->codes);
}

/* Connects and says EHLO. */
static inline void dialogue_open(struct dialogue *d)
{
    d->s = ing_session_new(&d->o, &dialogue_ops, d, &d->peer);
    dialogue_step(d, (struct ing_event){.kind = ING_EV_CONNECTED});
    (void)dialogue_say(d, PR_SLICE_LIT("EHLO client.test\r\n"));
}

static void dialogue_fini(struct dialogue *d)
{
    struct pr_buf *bufs[] = {&d->said, &d->codes, &d->body, &d->content, &d->senders, &d->rcpts};
    ing_session_free(d->s);
    ing_relay_free(d->relay);
    for (size_t i = 0; i < PR_ARRAY_LEN(bufs); i++)
        pr_buf_fini(bufs[i]);
}

#endif
