/* Requests and their answers; a backend checks them. An answer waits in `ready` until the end of the loop turn, so that
 * no session is stepped from inside a step. */
#include "ingress/shell/auth/auth_internal.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/sys/clock.h"

struct auth *ing_auth_new(uv_loop_t *loop, struct pr_log *log, uint64_t seed, void (*answer)(void *owner, const struct auth_answer *a))
{
    struct auth *a = pr_new(struct auth);
    a->loop = loop;
    a->log = log;
    a->seed = seed;
    a->answer = answer;
    pr_list_init(&a->ready);
    pr_list_init(&a->waiting);
    return a;
}

static bool uses_dovecot(const struct policy *p)
{
    return p->users == NULL && (p->config->ingress.auth.dovecot.host != NULL || p->config->ingress.auth.dovecot.unix_path != NULL);
}

static bool wants_auth(const struct policy *p)
{
    for (size_t i = 0; i < p->n_listeners; i++)
        if (p->listeners[i].options.auth != ING_AUTH_OFF)
            return true;
    return false;
}

void ing_auth_set_policy(struct auth *a, struct policy *policy)
{
    const struct pr_config *c = policy->config;
    const struct pr_hostport *at = &c->ingress.auth.dovecot;
    struct policy *old = a->policy;
    bool wanted = uses_dovecot(policy) && wants_auth(policy);
    if (a->dovecot != NULL && !(wanted && ing_dovecot_is_at(a->dovecot, at, c->ingress.auth.timeout_ms))) {
        ing_dovecot_close(a->dovecot);
    }
    a->policy = ing_policy_ref(policy);
    ing_policy_unref(old);
    if (a->dovecot == NULL && wanted)
        a->dovecot = ing_dovecot_new(a, at, c->ingress.auth.timeout_ms);
    if (a->dovecot != NULL)
        ing_dovecot_set_policy(a->dovecot, policy);
}

void ing_auth_tick(struct auth *a)
{
    if (a->dovecot != NULL)
        ing_dovecot_tick(a->dovecot);
}

void ing_auth_request_free(struct auth_request *r)
{
    pr_list_remove(&r->link);
    pr_sasl_free(r->sasl);
    ing_auth_credential_free(r->credential);
    pr_buf_fini(&r->challenge);
    pr_buf_fini(&r->login);
    pr_buf_wipe(&r->hello);
    pr_buf_wipe(&r->token);
    pr_buf_wipe(&r->value);
    pr_free(r);
}

void ing_auth_ready(struct auth_request *r, enum ing_auth_status status)
{
    r->status = status;
    pr_list_remove(&r->link);
    pr_list_push_back(&r->auth->ready, &r->link);
}

void ing_auth_flush(struct auth *a)
{
    for (struct pr_list *l; (l = pr_list_pop_front(&a->ready)) != NULL;) {
        struct auth_request *r = pr_list_entry(l, struct auth_request, link);
        bool last = r->status != ING_AUTH_CHALLENGE;
        struct pr_buf challenge = r->challenge;
        struct auth_answer answer = {.status = r->status, .challenge = pr_buf_slice(&challenge),
                                     .login = pr_buf_slice(&r->login), .holder = r->holder, .said = r->said};
        /* The owner may respond or abort from inside the callback; afterwards the request is ours only if it has ended. */
        pr_buf_init(&r->challenge);
        a->answer(r->owner, &answer);
        pr_buf_fini(&challenge);
        if (last)
            ing_auth_request_free(r);
    }
}

void ing_auth_maybe_closed(struct auth *a)
{
    if (a->on_closed == NULL || a->n_running > 0 || a->dovecot != NULL || a->n_closing > 0)
        return;
    void (*on_closed)(void *data) = a->on_closed;
    void *data = a->on_closed_data;
    pr_assert(pr_list_empty(&a->ready) && pr_list_empty(&a->waiting));
    ing_policy_unref(a->policy);
    ing_auth_tables_fini(a);
    pr_free(a);
    on_closed(data);
}

void ing_auth_close(struct auth *a, void (*on_closed)(void *data), void *data)
{
    if (a->dovecot != NULL)
        ing_dovecot_close(a->dovecot); /* may free it at once, so on_closed is set only after this */
    a->on_closed = on_closed;
    a->on_closed_data = data;
    ing_auth_maybe_closed(a);
}

struct pr_slice ing_auth_mechanisms(const struct auth *a, const struct policy *policy, bool bound)
{
    if (!uses_dovecot(policy))
        return pr_slice_str(bound ? policy->mechanisms_bound : policy->mechanisms);
    return a->dovecot != NULL ? ing_dovecot_mechanisms(a->dovecot) : pr_slice("", 0);
}

static void remember(struct auth_request *r, struct pr_slice said)
{
    if (r->repeatable)
        r->said = pr_hash(said, r->said) | 1;
}

struct auth_request *ing_auth_start(struct auth *a, const struct auth_client *c, struct pr_slice initial, void *owner)
{
    struct auth_request *r = pr_new(struct auth_request);
    r->auth = a;
    r->owner = owner;
    /* Without any users, the tables' backend has no table to ask, and only credentials log in. */
    r->backend = c->policy->users != NULL ? &ing_auth_file_backend
                 : uses_dovecot(c->policy) ? &ing_auth_dovecot_backend
                                           : &ing_auth_tables_backend;
    r->repeatable = pr_slice_ieq_str(c->mechanism, "PLAIN") || pr_slice_ieq_str(c->mechanism, "LOGIN");
    r->said = r->repeatable ? a->seed | 1 : 0;
    r->since = pr_clock_now().mono;
    pr_list_init(&r->link);
    remember(r, initial);
    if (!c->exhausted && !c->policy->users_unknown && ing_auth_credential_start(r, c, initial))
        return r;
    if (c->limited)
        ing_auth_ready(r, ING_AUTH_LIMITED);
    else if (c->policy->users_unknown)
        ing_auth_ready(r, ING_AUTH_UNAVAILABLE);
    else
        r->backend->start(r, c, initial);
    return r;
}

void ing_auth_respond(struct auth_request *r, struct pr_slice response)
{
    remember(r, response);
    r->since = pr_clock_now().mono;
    if (!ing_auth_credential_respond(r, response))
        r->backend->respond(r, response);
}

void ing_auth_abort(struct auth_request *r)
{
    r->owner = NULL;
    if (r->backend->abort(r))
        ing_auth_request_free(r);
}
