/* Proxies that hold the addresses of sources.
 *
 * A proxy counts as usable until it fails before a connection is requested: it cannot be reached, does not speak the
 * protocol, or refuses the login. Then this lane does not use its source, so the mail goes to other lanes, and after a
 * while to other sources. Meanwhile the lane tests the proxy every few seconds, up to the login. Errors that the proxy
 * reports about a destination concern that destination, as seen from the proxy. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/conf/networks.h"
#include "common/net/failures.h"
#include "deliverer/core/tunnel.h"
#include "deliverer/shell/connect/proxy.h"
#include "deliverer/shell/worker_state.h"

enum { ADDRESSES = 8, HANG_UPS = 3 };

struct proxy {
    struct settings *set; /* the settings it belongs to; each test stream holds a reference */
    const struct source *source;
    struct dlv_worker *w;
    struct in6_addr addrs[ADDRESSES];
    size_t n, at; /* at: the address in use; after a failure the next one */
    uint64_t query;
    bool literal; /* the configuration gives an address, so none is looked up */
    bool down;
    struct pr_stream *trial;
    struct dlv_tunnel tunnel; /* of the test stream */
    pr_mono since;
    struct in6_addr odd; /* unexpected address that it connected from, once reported */
    struct in6_addr silent; /* the last host that closed the connection without a greeting */
    unsigned hang_ups;      /* number of such hosts in a row */
    struct dlv_deadlist dead;
};

static const struct pr_conf_proxy *conf_of(const struct proxy *p)
{
    return &p->source->conf->proxy;
}

const char *dlv_proxy_name(const struct proxy *p)
{
    return conf_of(p)->text;
}

struct proxy *dlv_conn_proxy(const struct conn *c)
{
    return c->has_target && c->source != NULL ? c->source->proxy : NULL;
}

struct dlv_deadlist *dlv_conn_dead(const struct conn *c)
{
    return c->source != NULL && c->source->proxy != NULL ? &c->source->proxy->dead : &c->w->dead;
}

const struct sockaddr *dlv_proxy_address(const struct proxy *p, struct sockaddr_storage *out)
{
    pr_assert(p->n > 0);
    return dlv_socket_address(&p->addrs[p->at % p->n], conf_of(p)->address.port, out);
}

struct proxy *dlv_proxy_new(struct settings *set, const struct source *s)
{
    if (s->conf->proxy.address.host == NULL)
        return NULL;
    struct proxy *p = pr_new(struct proxy);
    p->set = set;
    p->source = s;
    dlv_dead_init(&p->dead);
    p->literal = dlv_addr_parse(pr_slice_str(s->conf->proxy.address.host), &p->addrs[0]) == 0;
    p->n = p->literal;
    return p;
}

void dlv_proxy_free(struct proxy *p)
{
    pr_free(p);
}

/* --- tests --- */

bool dlv_proxy_is_down(const struct proxy *p)
{
    return p->down;
}

void dlv_proxy_down(struct proxy *p, struct dlv_worker *w, const char *reason)
{
    /* Each time, because a reload ends the problem, and so does its age. */
    pr_server_failed(w->node->log, "proxy", dlv_proxy_name(p), pr_slice_str(reason));
    if (p->down)
        return;
    p->down = true;
    p->at++;
    pr_warn(w->node->log, EV_PROXY_FAILED, PR_S("source", p->source->conf->name), PR_S("proxy", dlv_proxy_name(p)), PR_S("reason", reason),
            PR_S("hint", "it is tested every few seconds; its mail waits or uses other sources"));
    if (!w->closing)
        dlv_source_check(w, p->source->conf->name);
}

static void trial_close(struct proxy *p)
{
    struct pr_stream *s = p->trial;
    p->trial = NULL;
    if (s != NULL)
        pr_stream_close(s, 0);
}

static void trial_ended(struct proxy *p, const char *error)
{
    trial_close(p);
    if (error != NULL) {
        p->at++;
        dlv_proxy_down(p, p->w, error);
        return;
    }
    p->down = false;
    pr_server_works(p->w->node->log, "proxy", dlv_proxy_name(p));
    pr_info(p->w->node->log, EV_PROXY_BACK, PR_S("source", p->source->conf->name), PR_S("proxy", dlv_proxy_name(p)));
    dlv_source_check(p->w, p->source->conf->name);
}

/* Writes what the dialogue has prepared; the buffer may hold a password. */
static void say(struct pr_stream *s, struct pr_buf *send)
{
    if (send->len > 0)
        pr_stream_write(s, pr_buf_slice(send));
    pr_buf_wipe(send);
}

static struct dlv_tunnel_options options_of(const struct proxy *p)
{
    const struct pr_conf_proxy *conf = conf_of(p);
    struct dlv_tunnel_options o = {.kind = conf->protocol == PR_PROXY_V2 ? DLV_TUNNEL_PROXY_V2 : DLV_TUNNEL_SOCKS5};
    if (conf->login != NULL) {
        o.login = pr_slice_str(conf->login);
        o.password = pr_slice_str(conf->password);
    }
    return o;
}

static void trial_go_on(struct proxy *p, enum dlv_tunnel_status status)
{
    if (status != DLV_TUNNEL_WAITING)
        trial_ended(p, p->tunnel.error);
}

static void on_trial_connect(struct pr_stream *s, int status)
{
    struct proxy *p = pr_stream_data(s);
    struct pr_buf send = {0};
    struct dlv_tunnel_options o = options_of(p);
    if (s != p->trial)
        return;
    if (status != 0) {
        trial_ended(p, pr_stream_error_text(s)[0] == '\0' ? pr_strerror(status) : pr_stream_error_text(s));
        return;
    }
    o.trial = true;
    enum dlv_tunnel_status now = dlv_tunnel_start(&p->tunnel, &o, &send);
    say(s, &send);
    trial_go_on(p, now);
}

static void on_trial_data(struct pr_stream *s, struct pr_slice data)
{
    struct proxy *p = pr_stream_data(s);
    struct pr_buf send = {0};
    if (s != p->trial)
        return;
    enum dlv_tunnel_status now = dlv_tunnel_take(&p->tunnel, &data, &send);
    say(s, &send);
    trial_go_on(p, now);
}

static void on_trial_eof(struct pr_stream *s)
{
    struct proxy *p = pr_stream_data(s);
    if (s == p->trial)
        trial_ended(p, "it went away");
}

static void on_trial_close(struct pr_stream *s, int reason)
{
    struct proxy *p = pr_stream_data(s);
    (void)reason;
    if (s == p->trial)
        trial_ended(p, "it went away");
    dlv_settings_unref(p->set); /* may free p */
}

static void try_again(struct proxy *p, pr_mono now)
{
    static const struct pr_stream_ops ops = {
        .on_connect = on_trial_connect, .on_data = on_trial_data, .on_eof = on_trial_eof, .on_close = on_trial_close};
    struct sockaddr_storage to;
    if (p->trial != NULL && pr_mono_since(now, p->since) >= p->set->config->delivery.connect_timeout_ms)
        trial_ended(p, "no answer in time");
    if (p->trial != NULL || p->n == 0)
        return;
    (void)dlv_settings_ref(p->set);
    p->since = now;
    p->trial = pr_stream_connect(p->w->loop, dlv_proxy_address(p, &to), NULL, &ops, p);
}

static void on_addresses(void *data, uint64_t query_id, const struct pr_dns_answer *answer)
{
    struct proxy *p = data;
    bool first = p->n == 0;
    (void)query_id;
    p->query = 0;
    if (answer->status != PR_DNS_OK || answer->n == 0) {
        if (first)
            dlv_proxy_down(p, p->w, "its name has no address, or the name servers do not answer");
        return; /* keep the addresses known so far */
    }
    for (size_t i = 0; i < answer->n; i++)
        if (conf_of(p)->login != NULL && pr_address_is_public(&answer->addrs[i])) {
            dlv_proxy_down(p, p->w, "its name has a public address, so the password would cross the internet in clear");
            return;
        }
    p->n = PR_MIN(answer->n, (size_t)ADDRESSES);
    memcpy(p->addrs, answer->addrs, p->n * sizeof p->addrs[0]);
    if (first)
        dlv_source_check(p->w, p->source->conf->name);
}

bool dlv_proxy_check(struct proxy *p, struct dlv_worker *w, pr_mono now)
{
    p->w = w;
    if (!p->literal && p->query == 0)
        p->query = pr_resolver_addr(w->resolver, pr_slice_str(conf_of(p)->address.host), AF_UNSPEC, on_addresses, p);
    if (p->down)
        try_again(p, now);
    return p->n > 0 && !p->down;
}

void dlv_proxies_stop(struct dlv_worker *w)
{
    for (size_t i = 0; i < w->set->config->n_sources; i++) {
        struct proxy *p = w->set->sources[i].proxy;
        if (p == NULL)
            continue;
        pr_resolver_cancel(w->resolver, p->query);
        trial_close(p);
    }
}

void dlv_proxies_inherit(const struct settings *now, const struct settings *before)
{
    for (size_t i = 0; i < now->config->n_sources; i++) {
        struct proxy *p = now->sources[i].proxy;
        const struct source *s = p == NULL ? NULL : dlv_source_find(before, pr_slice_str(p->source->conf->name));
        if (s != NULL && s->proxy != NULL && strcmp(dlv_proxy_name(s->proxy), dlv_proxy_name(p)) == 0)
            p->down = s->proxy->down;
    }
}

/* --- connections through it --- */

/* A private address proves nothing: another translation may follow behind the proxy. */
static bool is_private(const struct in6_addr *a)
{
    static const struct dlv_net nets[] = {
        {{.s6_addr = {[10] = 0xff, [11] = 0xff, [12] = 10}}, 96 + 8},
        {{.s6_addr = {[10] = 0xff, [11] = 0xff, [12] = 172, [13] = 16}}, 96 + 12},
        {{.s6_addr = {[10] = 0xff, [11] = 0xff, [12] = 192, [13] = 168}}, 96 + 16},
        {{.s6_addr = {[10] = 0xff, [11] = 0xff, [12] = 100, [13] = 64}}, 96 + 10},
        {{.s6_addr = {0xfc}}, 7},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(nets); i++)
        if (dlv_net_contains(&nets[i], a))
            return true;
    return false;
}

/* Notes the address that the mail leaves from: the one the proxy reports, or else the source's. */
static void note_local(struct conn *c, struct proxy *p, const struct in6_addr *bound)
{
    static const struct in6_addr unknown;
    const struct in6_addr *meant = dlv_addr_is_v4(&c->target.addr) ? &p->source->v4 : &p->source->v6;
    bool told = memcmp(bound, &unknown, sizeof unknown) != 0;
    pr_addr_plain(told ? bound : meant, c->local);
    if (!told || memcmp(bound, meant, sizeof *meant) == 0 || memcmp(bound, &p->odd, sizeof *bound) == 0 || is_private(bound))
        return;
    p->odd = *bound; /* report it once */
    pr_warn(c->w->node->log, EV_PROXY_ADDRESS, PR_S("source", p->source->conf->name), PR_S("proxy", dlv_proxy_name(p)), PR_S("local", c->local),
            PR_S("hint", "the proxy connects from an address that the source does not have: check its settings"));
}

void dlv_proxy_spoke(struct conn *c)
{
    struct proxy *p = dlv_conn_proxy(c);
    if (p != NULL)
        p->hang_ups = 0;
}

/* A PROXY header gets no answer. So a proxy that rejects it, or us, looks like hosts that are down; but several hosts
 * in a row are unlikely to be. */
void dlv_proxy_hung_up(struct conn *c)
{
    struct proxy *p = dlv_conn_proxy(c);
    bool same = p->hang_ups > 0 && memcmp(&p->silent, &c->target.addr, sizeof p->silent) == 0;
    if (conf_of(p)->protocol != PR_PROXY_V2 || same || p->hang_ups >= HANG_UPS)
        return;
    p->silent = c->target.addr;
    if (++p->hang_ups == HANG_UPS)
        pr_warn(c->w->node->log, EV_PROXY_HANGS_UP, PR_S("source", p->source->conf->name), PR_S("proxy", dlv_proxy_name(p)),
                PR_S("hint", "the proxy may be closing these connections: it must accept PROXY headers of version 2 from this machine"));
}

static enum dlv_tunnel_status go_on(struct conn *c, enum dlv_tunnel_status status)
{
    if (status == DLV_TUNNEL_OPEN) {
        note_local(c, dlv_conn_proxy(c), &c->tunnel->bound);
        pr_free(c->tunnel);
        c->tunnel = NULL;
    }
    return status;
}

struct dlv_tunnel_options dlv_proxy_tunnel(const struct proxy *p, const struct dlv_target *to)
{
    struct dlv_tunnel_options o = options_of(p);
    o.to = to->addr;
    o.port = to->port;
    o.from = dlv_addr_is_v4(&o.to) ? p->source->v4 : p->source->v6;
    return o;
}

enum dlv_tunnel_status dlv_tunnel_begin(struct conn *c)
{
    struct pr_buf send = {0};
    const struct dlv_tunnel_options o = dlv_proxy_tunnel(dlv_conn_proxy(c), &c->target);
    c->tunnel = pr_new(struct dlv_tunnel);
    enum dlv_tunnel_status status = dlv_tunnel_start(c->tunnel, &o, &send);
    say(c->stream, &send);
    return go_on(c, status);
}

enum dlv_tunnel_status dlv_tunnel_data(struct conn *c, struct pr_slice *data)
{
    struct pr_buf send = {0};
    enum dlv_tunnel_status status = dlv_tunnel_take(c->tunnel, data, &send);
    say(c->stream, &send);
    return go_on(c, status);
}
