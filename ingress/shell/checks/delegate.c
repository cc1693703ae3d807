/* delegate.c - asks policy servers for the rules of restriction lists, one question at a time for each client. A server that does not
 * answer is replaced by its default action. A message keeps its connection, because servers such as policyd-spf remember it there. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "ingress/core/delegation.h"
#include "ingress/shell/checks/restrict.h"
#include "ingress/shell/worker_internal.h"
#include "ingress/shell/milter/milters.h"

struct delegate {
    struct restrictions *r;
    struct delegate *next;
    bool asks;
    struct milter_call call;
    struct pr_buf question;
};

static const struct pr_conf_milter *conf_of(const struct delegate *d) { return ing_milter_pool_conf(d->call.pool); }

void ing_delegate_abort(struct restrictions *r)
{
    for (struct delegate *d = r->delegate; d != NULL; d = d->next) {
        if (d->asks)
            ing_milter_call_end(&d->call, false);
        d->asks = false;
    }
}

void ing_delegate_end(struct restrictions *r)
{
    r->instance++;
    for (struct delegate *d; (d = r->delegate) != NULL; pr_free(d)) {
        r->delegate = d->next;
        ing_milter_call_end(&d->call, true);
        ing_milter_pool_unref(d->call.pool);
        pr_buf_fini(&d->question);
    }
}

/* The run may ask the next question at once. */
static void answer(struct delegate *d, struct pr_slice action)
{
    struct restrictions *r = d->r;
    struct pr_buf kept = {NULL, 0, 0};
    pr_buf_add(&kept, action);
    d->asks = false;
    if (r->x->question->stage < ING_AT_MAIL || r->x->question->stage == ING_AT_EOD)
        ing_milter_call_end(&d->call, true);
    pr_access_said(r->run, pr_buf_slice(&kept));
    pr_buf_fini(&kept);
}

static void fall_back(struct delegate *d, const char *why)
{
    static const char *const names[] = {"accept", "tempfail", "reject"};
    static const struct pr_slice actions[] = {PR_SLICE_LIT("DUNNO"), PR_SLICE_LIT("451 4.3.5 Our policy server does not answer, try again later"),
                                              PR_SLICE_LIT("550 5.7.1 Our policy server does not answer")};
    const struct pr_conf_milter *m = conf_of(d);
    pr_warn(d->r->x->worker->shared->log, "policy_service_default", PR_S("service", m->name), PR_S("action", names[m->default_action]),
            PR_S("error", why));
    answer(d, actions[m->default_action]);
}

static void put_question(struct delegate *d)
{
    ing_milter_call_send(&d->call, pr_buf_slice(&d->question), conf_of(d)->command_timeout_ms);
}

static void on_began(struct milter_call *call) { put_question(pr_container_of(call, struct delegate, call)); }

static int on_packet(struct milter_call *call, struct pr_slice packet)
{
    struct delegate *d = pr_container_of(call, struct delegate, call);
    struct pr_slice action;
    int rc = d->asks ? ing_delegation_action(packet, &action) : PR_EPARSE;
    if (rc != 0)
        return rc;
    ing_milter_call_rest(call);
    answer(d, action);
    return 0;
}

static void on_drained(struct milter_call *call) { (void)call; }

static void on_lost(struct milter_call *call, const char *why) { fall_back(pr_container_of(call, struct delegate, call), why); }

static const struct milter_call_ops call_ops = {.began = on_began, .packet = on_packet, .drained = on_drained, .lost = on_lost};

static void write_question(struct delegate *d, const struct pr_access_client *client)
{
    const struct check_context *x = d->r->x;
    const struct ing_question *q = x->question;
    struct ing_milter_facts tls = {0};
    char instance[48];
    pr_buf_clear(&d->question);
    (void)snprintf(instance, sizeof instance, "%llx.%llx.%x", (unsigned long long)x->worker->shared->started.ms, (unsigned long long)x->client->id,
                   d->r->instance);
    ing_milter_tls(x->client, &tls);
    const struct ing_delegation facts = {
        .stage = q->stage,
        .protocol = ing_session_protocol(x->session),
        .client_address = pr_slice_str(x->client->addr_text),
        .client_name = pr_slice_str(client->name),
        .client_pointer = pr_slice_str(client->pointer),
        .client_port = x->client->port,
        .server_address = pr_slice_str(x->client->local_text),
        .server_port = x->client->local_port,
        .helo = q->helo,
        .sender = q->from != NULL ? q->from->path.text : q->sender,
        .recipient = q->to == NULL ? ing_session_only_recipient(x->session) : q->to->path.text,
        .n_rcpts = q->n_rcpts,
        .instance = pr_slice_str(instance),
        .size_bytes = q->size_bytes,
        .login = ing_session_login(x->session),
        .mechanism = ing_session_login(x->session).len > 0 ? pr_slice_str(x->client->auth_type) : pr_slice("", 0),
        .certificate = tls.certificate,
        .issuer = tls.issuer,
        .fingerprints = pr_buf_slice(&x->client->fingerprints),
        .tls_version = tls.tls_version,
        .cipher = tls.cipher,
        .cipher_bits = tls.cipher_bits,
    };
    ing_delegation_put(&facts, &d->question);
}

static struct delegate *delegate_for(struct restrictions *r, struct milter_pool *pool)
{
    for (struct delegate *d = r->delegate; d != NULL; d = d->next)
        if (d->call.pool == pool)
            return d;
    struct delegate *d = pr_new(struct delegate);
    d->r = r;
    d->next = r->delegate;
    r->delegate = d;
    ing_milter_call_init(&d->call, ing_milter_pool_ref(pool), &call_ops);
    return d;
}

void ing_delegate_ask(void *data, const char *service, const struct pr_access_client *client)
{
    struct restrictions *r = data;
    struct delegate *d = delegate_for(r, ing_milters_service(r->x->lookups, service));
    ing_delegate_abort(r);
    d->asks = true;
    write_question(d, client);
    switch (d->call.line != NULL ? ING_MILTER_CALL_READY : ing_milter_call_begin(&d->call)) {
    case ING_MILTER_CALL_READY:
        put_question(d);
        break;
    case ING_MILTER_CALL_WAIT:
        break;
    case ING_MILTER_CALL_FAILED:
        fall_back(d, "it did not answer a moment ago");
        break;
    }
}
