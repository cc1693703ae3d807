/* AUTH and TLS of a connection: chooses the backend, applies the lock-out, writes the log. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/conf/receiving/principal.h"
#include "common/sys/clock.h"
#include "ingress/shell/smtp/connection_internal.h"

/* ---- TLS ---- */

void ing_connection_note_tls(struct connection *c, const struct pr_tls_info *info)
{
    pr_buf_clear(&c->client.tls_text);
    pr_buf_printf(&c->client.tls_text, "%s with cipher %s", info->version, info->cipher);
    if (info->client_subject != NULL)
        pr_buf_printf(&c->client.tls_text, ", client certificate %s %s", info->client_subject,
                      info->client_verified ? "verified" : "not verified");
    c->client.certificate_verified = info->client_verified;
    pr_stream_tls_fingerprints(c->stream, c->policy->config->ingress.fingerprint_digest, &c->client.fingerprints);
    pr_buf_clear(&c->client.tls_issuer);
    if (info->client_verified)
        pr_buf_str(&c->client.tls_issuer, info->client_issuer);
    pr_debug(c->worker->shared->log, "tls", PR_U("session", c->client.id), PR_S("client", c->client.addr_text), PR_S("version", info->version),
             PR_S("cipher", info->cipher), PR_S("resumed", info->resumed ? "yes" : "no"), PR_S("name", info->server_name),
             PR_S("certificate", info->client_subject == NULL ? "" : info->client_subject),
             PR_S("verified", info->client_verified ? "yes" : "no"), PR_U("bits", info->bits));
}

/* ---- exchanges ---- */

static bool get_binding(const struct connection *c, char out[PR_STREAM_BINDING_BYTES])
{
    return c->policy->offers_plus && pr_stream_tls_binding(c->stream, out);
}

struct pr_slice ing_connection_auth_mechanisms(void *data)
{
    const struct connection *c = data;
    char binding[PR_STREAM_BINDING_BYTES];
    return ing_auth_mechanisms(c->worker->auth, c->policy, get_binding(c, binding));
}

void ing_connection_auth_start(void *data, struct pr_slice mechanism, struct pr_slice initial)
{
    struct connection *c = data;
    const struct pr_rate *rate = &c->policy->config->ingress.auth.failures_per_network;
    char binding[PR_STREAM_BINDING_BYTES], local[INET6_ADDRSTRLEN] = "";
    if (c->client.has_local)
        pr_addr_plain(&c->client.local_addr, local);
    struct auth_client client = {
        .policy = c->policy,
        .lookups = c->lookups,
        .customers = c->worker->customers,
        .mechanism = mechanism,
        .secured = pr_stream_is_tls(c->stream),
        .limited = c->client.has_addr && ing_guard_full(c->worker->shared->guard, &c->client.addr, rate, pr_clock_now().mono),
        .binding = pr_slice(binding, get_binding(c, binding) ? sizeof binding : 0),
        .local_address = pr_slice_str(local),
        .client_address = c->client.has_addr ? pr_slice_str(c->client.addr_text) : pr_slice("", 0),
        .local_port = c->client.local_port,
        .client_port = c->client.port,
    };
    client.exhausted = client.limited && c->auth_limited >= c->policy->config->ingress.auth.failures_per_connection;
    c->auth_login[0] = '\0';
    c->auth = ing_auth_start(c->worker->auth, &client, initial, c);
}

void ing_connection_auth_respond(void *data, struct pr_slice response)
{
    ing_auth_respond(((struct connection *)data)->auth, response);
}

void ing_connection_auth_abort(void *data)
{
    struct connection *c = data;
    if (c->auth != NULL)
        ing_auth_abort(c->auth);
    c->auth = NULL;
}

void ing_connection_auth_answer(void *owner, const struct auth_answer *a)
{
    struct connection *c = owner;
    struct ing_event ev = {.kind = ING_EV_AUTH, .auth = a->status, .challenge = a->challenge};
    struct principal party;
    if (a->status != ING_AUTH_CHALLENGE)
        c->auth = NULL; /* this answer ends the request */
    ing_connection_note_login(c, a);
    if (a->status == ING_AUTH_OK) {
        party = a->holder != NULL ? *a->holder : pr_config_user(c->policy->config, a->login);
        if (!ing_connection_join(c, party.marks.of[MAIL_MARK_TENANT]))
            return;
        ev.login = a->login;
        ev.party = &party;
    } else if (a->login.len > 0) {
        struct pr_slice cut = pr_slice_head(a->login, sizeof c->auth_login - 1);
        memcpy(c->auth_login, cut.ptr, cut.len);
        c->auth_login[cut.len] = '\0';
    }
    c->auth_limited += a->status == ING_AUTH_LIMITED && a->said != 0;
    if (a->status == ING_AUTH_FAILED && c->client.has_addr)
        ing_guard_failed(c->worker->shared->guard, &c->client.addr, &c->policy->config->ingress.auth.failures_per_network, a->said,
                     pr_clock_now().mono);
    ing_connection_step(c, ev);
}

/* Logs the login that the client claimed, shortened, also after a failure; never its password or other proof. */
void ing_connection_note_auth(struct connection *c, const struct ing_note *n)
{
    const struct shared *sh = c->worker->shared;
    struct pr_slice login = ing_session_login(c->session);
    (void)snprintf(c->client.auth_type, sizeof c->client.auth_type, "%.*s", PR_SLICE_ARG(n->mechanism));
    pr_metric_inc2(sh->metrics, IM_AUTH_ATTEMPTS, ing_im_mechanism(n->mechanism),
                   n->cancelled ? (unsigned)ING_AUTH_CHALLENGE : (unsigned)n->auth);
    pr_info(sh->log, "auth", PR_U("session", c->client.id), PR_S("client", c->client.addr_text), PR_SL("mechanism", n->mechanism),
            PR_S("result", n->cancelled ? "cancelled" : ing_auth_status_names[n->auth]),
            PR_SL("login", login.len > 0 ? login : pr_slice_str(c->auth_login)));
}
