/* From the accepted socket to the session: finds out who the client is and whether it may connect, and picks its
 * options.
 *
 * A connection from one of proxy_networks begins with a PROXY header, before TLS and before the greeting. The session
 * starts when the header is complete; limits, trust, log and Received field then use the client it names instead of the
 * balancer. Bytes after the header in the same read belong to the client.
 *
 * Balancers also connect for health checks: with a header that names no client, without a header, or with an immediate
 * reset. These count as probes and are not logged. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/conf/parse/value.h"
#include "common/sys/clock.h"
#include "common/net/descriptors.h"
#include "ingress/protocol/proxy.h"
#include "ingress/shell/smtp/connection_internal.h"
#include "ingress/shell/smtp/screen.h"

enum { PROXY_MS = 5000, SCREEN_LINGER_MS = 1000 };

/* The permissions of a unix socket decide who can reach it. */
static bool is_local(const struct connection *c)
{
    return c->listener->conf->address.unix_path != NULL;
}

static void set_address_text(struct connection *c)
{
    if (c->client.has_addr)
        pr_addr_plain(&c->client.addr, c->client.addr_text);
    else if (is_local(c))
        memcpy(c->client.addr_text, "127.0.0.1", sizeof "127.0.0.1");
    else
        memcpy(c->client.addr_text, "0.0.0.0", sizeof "0.0.0.0"); /* the client has disconnected already */
}

/* What the peer may say of clients. */
static unsigned may_forward(const struct connection *c)
{
    const struct pr_conf_listener *l = c->listener->conf;
    if (l->kind == PR_LISTENER_IMPORT || l == c->policy->config->ingress.forward)
        return MAIL_XFORWARD;
    if (!c->client.has_addr)
        return 0;
    return (pr_cidrs_contain(l->xforward_networks, l->n_xforward_networks, &c->client.addr) ? (unsigned)MAIL_XFORWARD : 0) |
           (pr_cidrs_contain(l->xclient_networks, l->n_xclient_networks, &c->client.addr) ? (unsigned)MAIL_XCLIENT : 0);
}

/* Counts the connection of a client that is known. False: it is over a limit. */
static bool enter_limits(const struct connection *c)
{
    struct pr_conf_listener at = *c->listener->conf;
    if (c->client.trusted && at.max_connections_per_trusted_client > 0)
        at.max_connections_per_client = at.max_connections_per_trusted_client;
    return ing_limits_enter(c->worker->shared->limits, &at, c->client.has_addr ? &c->client.addr : NULL);
}

bool ing_connection_stand_in(void *data, const struct mail_forwarded *client, struct ing_peer *ret)
{
    struct connection *c = data;
    const struct pr_conf_listener *l = c->listener->conf;
    struct in6_addr addr = c->client.addr;
    uint32_t port = c->client.port;
    if (client->of[MAIL_FORWARD_ADDR].len > 0 && !pr_conf_parse_address(client->of[MAIL_FORWARD_ADDR], &addr))
        return false;
    if (client->of[MAIL_FORWARD_PORT].len > 0 && pr_parse_u32(client->of[MAIL_FORWARD_PORT], UINT16_MAX, &port) != 0)
        return false;
    pr_info(c->worker->shared->log, "xclient", PR_U("session", c->client.id), PR_S("client", c->client.addr_text), PR_SL("for", client->of[MAIL_FORWARD_ADDR]),
            PR_SL_IF("login", client->of[MAIL_FORWARD_LOGIN]));
    ing_limits_leave(c->worker->shared->limits, l->name, &c->client.addr);
    c->client.addr = addr;
    c->client.port = (uint16_t)port;
    c->client.name_given = (client->said & 1u << MAIL_FORWARD_NAME) != 0;
    c->client.certificate_verified = false; /* the certificate is the proxy's */
    pr_buf_clear(&c->client.fingerprints);
    set_address_text(c);
    c->client.trusted = pr_conf_listener_trusts(c->policy->config, l, &c->client.addr);
    bool fits = enter_limits(c);
    ing_checks_renew(&c->checks);
    *ret = (struct ing_peer){
        .address = pr_slice_str(c->client.addr_text),
        .server = pr_slice_str(c->client.local_text),
        .name = client->of[MAIL_FORWARD_NAME],
        .may_forward = may_forward(c),
        .trusted = c->client.trusted,
        .over_limit = !fits,
        .unwelcome = pr_conf_listener_is_private(l) && !c->client.trusted,
    };
    return true;
}

static void start_session(struct connection *c, bool fits, bool welcome)
{
    struct worker *w = c->worker;
    const struct policy_listener *l = c->listener;
    enum pr_listener_tls tls = pr_conf_listener_tls(c->policy->config, l->conf);
    struct ing_peer peer = {
        .address = pr_slice_str(c->client.addr_text),
        .server = pr_slice_str(c->client.local_text),
        .trusted = c->client.trusted,
        .implicit_tls = tls == PR_LISTENER_TLS_IMPLICIT && l->tls != NULL,
        .over_limit = !fits,
        .unwelcome = !welcome,
        .may_forward = may_forward(c),
    };
    pr_metric_inc2(w->shared->metrics, IM_CONNECTIONS_TOTAL, l->label,
                   !fits ? IM_CONN_LIMIT : !welcome ? IM_CONN_POLICY : c->client.probe ? IM_CONN_PROBE : IM_CONN_ACCEPTED);
    c->session = ing_session_new(ing_stress_options(c), &ing_connection_session_ops, c, &peer);
    c->checks.context.session = c->session;
    ing_connection_step(c, (struct ing_event){.kind = ING_EV_CONNECTED});
}

static void on_let_in(void *data, struct pr_slice said)
{
    struct connection *c = data;
    start_session(c, true, true);
    if (said.len > 0 && !c->closing)
        ing_connection_hear(c, said);
}

static void on_turn_away(void *data, struct pr_slice reply)
{
    struct connection *c = data;
    ing_session_free(c->session); /* a check of it may be waiting, and must not answer any more */
    c->checks.context.session = c->session = NULL;
    c->closing = true;
    c->reason = ING_CLOSE_REFUSED;
    pr_stream_write(c->stream, reply);
    pr_stream_close(c->stream, SCREEN_LINGER_MS);
}

/* The client is known. It gets a session now, or after the tests of the screen. */
static void begin(struct connection *c)
{
    struct worker *w = c->worker;
    const struct policy_listener *l = c->listener;
    set_address_text(c);
    c->client.trusted = is_local(c) || (c->client.has_addr && pr_conf_listener_trusts(c->policy->config, l->conf, &c->client.addr));
    bool fits = enter_limits(c);
    if (!fits && l->conf->max_connections_per_client == 0 && ing_limits_most(l->conf) < l->conf->max_connections)
        pr_descriptors_complain(w->shared->log);
    enum pr_listener_tls tls = pr_conf_listener_tls(c->policy->config, l->conf);
    if (l->tls == NULL && (tls == PR_LISTENER_TLS_REQUIRED || tls == PR_LISTENER_TLS_IMPLICIT))
        fits = false; /* its certificate cannot be used: 421, so that the client tries again later */
    bool welcome = !pr_conf_listener_is_private(l->conf) || c->client.trusted;
    pr_debug(w->shared->log, "connect", PR_U("session", c->client.id), PR_S("client", c->client.addr_text), PR_S("listener", l->conf->name),
             PR_SL_IF("probe", pr_slice_str(c->client.probe ? "yes" : "")));
    c->tally.last = c->client.probe ? NULL : "CONNECT";
    if (c->client.has_local)
        pr_addr_plain(&c->client.local_addr, c->client.local_text);
    const struct screen_host host = {&c->checks.context, &c->client, c->stream, &c->timer, on_let_in, on_turn_away, c};
    if (!fits || !welcome || may_forward(c) != 0 || !ing_screen_start(&host))
        start_session(c, fits, welcome);
}

/* ---- PROXY ---- */

/* Until the header has arrived only the listener's own limit applies. */
static void wait_for_header(struct connection *c)
{
    set_address_text(c);
    c->client.has_addr = false;
    (void)ing_limits_enter(c->worker->shared->limits, c->listener->conf, NULL);
    pr_timerq_set(&c->worker->timers, &c->timer, c->client.since.ms + PROXY_MS);
}

void ing_connection_proxy_failed(struct connection *c, const char *why)
{
    struct worker *w = c->worker;
    pr_metric_inc2(w->shared->metrics, IM_CONNECTIONS_TOTAL, c->listener->label, IM_CONN_PROXY_ERROR);
    pr_warn(w->shared->log, "proxy_failed", PR_U("session", c->client.id), PR_S("proxy", c->client.addr_text),
            PR_S("listener", c->listener->conf->name), PR_S("error", why));
    pr_timerq_cancel(&w->timers, &c->timer);
    pr_stream_close(c->stream, 0);
}

static void close_probe(struct connection *c)
{
    pr_metric_inc2(c->worker->shared->metrics, IM_CONNECTIONS_TOTAL, c->listener->label, IM_CONN_PROBE);
    pr_timerq_cancel(&c->worker->timers, &c->timer);
    pr_stream_close(c->stream, 0);
}

void ing_connection_proxy_ended(struct connection *c)
{
    if (c->proxy.len == 0)
        close_probe(c);
    else
        ing_connection_proxy_failed(c, "the connection ended in the header");
}

static void header_done(struct connection *c, const struct ing_proxy *p)
{
    struct worker *w = c->worker;
    pr_timerq_cancel(&w->timers, &c->timer);
    ing_limits_leave(w->shared->limits, c->listener->conf->name, NULL);
    if (p->has_client) {
        pr_debug(w->shared->log, "proxy", PR_U("session", c->client.id), PR_S("proxy", c->client.addr_text));
        c->client.has_addr = c->client.has_local = true;
        c->client.addr = p->client;
        c->client.port = p->client_port;
        c->client.local_addr = p->server;
        c->client.local_port = p->server_port;
    } else {
        /* The client is the balancer itself. Use the address read at connect, as the balancer may have disconnected
         * since. */
        c->client.has_addr = c->client.probe = true;
    }
    begin(c);
}

void ing_connection_proxy_bytes(struct connection *c, struct pr_slice bytes)
{
    struct ing_proxy p;
    size_t used;
    pr_buf_add(&c->proxy, bytes);
    int rc = ing_proxy_parse(pr_buf_slice(&c->proxy), &p, &used);
    if (rc == PR_EAGAIN)
        return;
    if (rc != 0) {
        ing_connection_proxy_failed(c, "no PROXY header, or a malformed one");
        return;
    }
    struct pr_buf all = c->proxy;
    struct pr_slice rest = pr_slice_from(pr_buf_slice(&all), used);
    pr_buf_init(&c->proxy);
    c->early = rest;
    header_done(c, &p);
    /* With implicit TLS the handshake has consumed them. */
    if (c->early.len > 0 && c->session == NULL && !c->closing)
        ing_screen_bytes(c->client.screen, c->early);
    else if (c->early.len > 0)
        ing_connection_step(c, (struct ing_event){.kind = ING_EV_BYTES, .bytes = c->early});
    c->early = pr_slice(NULL, 0);
    pr_buf_fini(&all);
}

/* ---- accept ---- */

static void on_answered(struct checks *all)
{
    ing_connection_step(pr_container_of(all, struct connection, checks), (struct ing_event){.kind = ING_EV_VERDICT, .verdict = &all->context.verdict});
}

void ing_connection_accept(struct door *d, uv_stream_t *server)
{
    struct worker *w = d->worker;
    struct connection *c = pr_new(struct connection);
    int rc = 0;
    c->worker = w;
    c->client.since = pr_clock_now().mono;
    c->stream = pr_stream_accepted(w->loop, server, &ing_connection_stream_ops, c, &rc);
    if (c->stream == NULL) {
        pr_free(c);
        return;
    }
    c->checks = (struct checks){.context = {.worker = w, .client = &c->client}, .answered = on_answered};
    ing_connection_use(c, ing_policy_find(w->policy, d->name));
    pr_assert(c->listener != NULL); /* the listening sockets always match the policy */
    /* Unique over all threads: the last two digits are the thread's index. */
    c->client.id = w->next_session++ * 100 + w->index;
    pr_timer_init(&c->timer);
    pr_list_init(&c->starved);
    pr_list_init(&c->paced);
    pr_list_push_back(&w->connections, &c->link);
    w->n_connections++;
    pr_metric_add(w->shared->metrics, IM_CONNECTIONS, c->listener->label, 0, 0, 1);
    c->client.has_addr = pr_stream_peer(c->stream, &c->client.addr, &c->client.port);
    c->client.has_local = pr_stream_local(c->stream, &c->client.local_addr, &c->client.local_port);
    if (!c->client.has_addr && c->listener->conf->address.unix_path == NULL) {
        /* The client has reset the connection: there is nobody to answer. */
        (void)ing_limits_enter(w->shared->limits, c->listener->conf, NULL);
        close_probe(c);
        return;
    }
    if (c->client.has_addr && pr_cidrs_contain(c->listener->conf->proxy_networks, c->listener->conf->n_proxy_networks, &c->client.addr)) {
        wait_for_header(c);
        return;
    }
    begin(c);
}
