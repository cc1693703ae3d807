#include <unistd.h>

#include "deliverer/shell/connect/hop_tls.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "deliverer/nexthop/published.h"
#include "deliverer/nexthop/tls_table.h"
#include "deliverer/shell/connect/conn.h"
#include "deliverer/shell/connect/policy_wait.h"
#include "deliverer/shell/link/notes.h"
#include "deliverer/shell/link/tls_reports.h"
#include "deliverer/shell/worker_state.h"

enum {
    PUBLISHED_FOR_MS = 300000, /* how long a connection takes mail; then the next one sees what is published by then */
    PROBE_EVERY_MS = 300000,
};

struct hop_tls {
    struct pr_slice domain;
    const struct pr_conf_route *hop;
    void (*entered)(struct conn *c, const char *failure);
    void (*discovered)(struct conn *c);
    struct dlv_tls_table table;
    bool raised;       /* the table has an entry for the domain */
    bool proven_only;  /* an earlier next hop had to prove who it is */
    struct security base; /* by the settings alone */
    struct dlv_published published;
    struct dlv_tls_choice choice; /* for the present target */
    unsigned left_out;            /* hosts that were counted as that, one bit each */
    bool counted;                 /* the present session */
    char local[INET6_ADDRSTRLEN];
    struct pr_buf text;
};

/* --- the worker --- */

static void ask_cluster(void *data, struct pr_slice key, dlv_note_fn fn, void *fn_data) { dlv_notes_ask(data, key, fn, fn_data); }
static void keep_in_cluster(void *data, const struct wire_note *note) { dlv_notes_keep(data, PR_SLICE_LIT(""), note); }

void dlv_hop_tls_open(struct dlv_worker *w)
{
    w->notes = dlv_notes_new(w);
    w->https = dlv_https_new(w->loop, w->resolver);
    const struct dlv_sts_options o = {w->resolver, w->https, w->node->log, ask_cluster, keep_in_cluster, w->notes,
                                      w->node->sts_absent};
    w->sts = dlv_sts_new(&o, w->set->config);
    dlv_hop_tls_configure(w);
}

void dlv_hop_tls_configure(struct dlv_worker *w)
{
    pr_resolver_trust(w->resolver, w->set->config->delivery.dns_trusted);
    dlv_sts_configure(w->sts, w->set->config);
    w->resolver_watch.next_dnssec_probe = (pr_mono){0};
}

void dlv_hop_tls_stop(struct dlv_worker *w)
{
    dlv_policy_waits_free(w);
    dlv_https_stop(w->https);
}

void dlv_hop_tls_close(struct dlv_worker *w)
{
    dlv_sts_free(w->sts);
    dlv_https_free(w->https);
    dlv_notes_free(w->notes);
    dlv_tls_counts_free(w->tls_counts);
}

static void on_root(void *data, uint64_t query_id, const struct pr_dns_answer *a)
{
    struct dlv_worker *w = data;
    (void)query_id;
    if (a->status != PR_DNS_TEMP && !a->secure)
        pr_error(w->node->log, EV_DNSSEC_OFF, PR_S("error", "the name servers do not validate the root zone, so DANE protects nothing: "
                                                            "name a validating resolver in delivery.dns.servers"));
}

/* A resolver that does not validate makes every domain look unsigned. */
static void probe_resolver(struct dlv_worker *w)
{
    pr_mono now = pr_clock_now().mono;
    if (now.ms < w->resolver_watch.next_dnssec_probe.ms)
        return;
    w->resolver_watch.next_dnssec_probe = pr_mono_add(now, PROBE_EVERY_MS);
    (void)pr_resolver_root(w->resolver, on_root, w);
}

/* --- a next hop --- */

static struct hop_tls *state_of(struct conn *c, struct pr_slice domain, const struct pr_conf_route *hop)
{
    if (c->hop_tls == NULL)
        c->hop_tls = pr_new(struct hop_tls);
    c->hop_tls->domain = domain;
    c->hop_tls->hop = hop;
    return c->hop_tls;
}

static void settle(struct conn *c, struct pr_slice domain, const struct pr_conf_route *hop, struct pr_policy_found found)
{
    found.proven_only = c->hop_tls != NULL && c->hop_tls->proven_only;
    c->security = dlv_hop_security_for(c->set, domain, hop, c->login, c->wish, found, c->w->node->log);
    c->tls_by = PR_TLSRPT_NO_POLICY;
    if (c->hop_tls != NULL || c->security.dane || c->security.sts)
        state_of(c, domain, hop)->base = c->security;
    if (c->security.sts && hop->kind == PR_ROUTE_MX)
        dlv_policy_look_ahead(c->w, domain);
}

static void forget_table(struct conn *c)
{
    struct dlv_tls_table *t = &c->hop_tls->table;
    if (t->tables != c->w->tables)
        t->tables = NULL;
    dlv_tls_table_fini(t);
}

static void on_table(void *data)
{
    struct conn *c = data;
    struct hop_tls *h = c->hop_tls;
    h->raised = h->table.found.of_domain != NULL;
    settle(c, h->domain, h->hop, h->table.found);
    h->entered(c, h->table.failure);
}

static void ask_table(struct conn *c)
{
    struct hop_tls *h = c->hop_tls;
    forget_table(c);
    h->table = (struct dlv_tls_table){
        .tables = c->w->tables, .config = c->w->set->config, .domain = h->domain, .hop = h->hop, .done = on_table, .data = c};
    dlv_tls_table_ask(&h->table);
}

void dlv_hop_tls_enter(struct conn *c, struct pr_slice domain, const struct pr_conf_route *hop, void (*then)(struct conn *c, const char *failure))
{
    if (c->w->set->config->delivery.tls_table == NULL) {
        settle(c, domain, hop, (struct pr_policy_found){.of_domain = NULL});
        then(c, NULL);
        return;
    }
    state_of(c, domain, hop)->entered = then;
    ask_table(c);
}

void dlv_hop_tls_ask_again(struct conn *c)
{
    if (c->hop_tls == NULL || c->hop_tls->table.query == 0)
        return;
    c->hop_tls->table.tables = NULL;
    ask_table(c);
}

static void on_published(void *data)
{
    struct conn *c = data;
    c->hop_tls->discovered(c);
}

void dlv_hop_tls_discover(struct conn *c, const struct dlv_lookup *l, void (*then)(struct conn *c))
{
    struct hop_tls *h = c->hop_tls;
    if (h == NULL || (!h->base.dane && !h->base.sts)) {
        then(c);
        return;
    }
    if (h->base.dane && !l->mx_secure && !l->secure[0])
        probe_resolver(c->w);
    h->discovered = then;
    h->left_out = 0;
    h->published = (struct dlv_published){.lookup = l,
                                          .settings = h->base.tls,
                                          .dane = h->base.dane,
                                          .reports = c->set->config->delivery.tls_reports.from != NULL && c->wish != DLV_WISH_OPTIONAL,
                                          .sts = h->base.sts ? c->w->sts : NULL,
                                          .done = on_published,
                                          .data = c};
    h->published.unsigned_mx = c->set->config->delivery.dane_unsigned_mx;
    dlv_published_start(&h->published);
}

/* NULL: the settings alone decide. */
static struct hop_tls *published_for(const struct conn *c)
{
    return c->hop_tls != NULL && c->hop_tls->published.lookup != NULL ? c->hop_tls : NULL;
}

bool dlv_hop_tls_leave(struct conn *c, const struct dlv_verdict *v)
{
    struct hop_tls *h = c->hop_tls;
    if (h == NULL)
        return false;
    bool mx = h->hop->kind == PR_ROUTE_MX;
    bool particular = h->raised || (mx ? h->base.dane || dlv_published_binds(&h->published) : h->proven_only);
    bool own = v->stage == MAIL_STAGE_STARTTLS && particular && !(mx && pr_slice_eq(dlv_dest_name(c->core.dest), h->domain));
    /* A wrong signature looks like any other failure of the name servers. */
    if (mx && (dlv_published_binds(&h->published) || (h->base.dane && v->stage == MAIL_STAGE_DNS && v->outcome == MAIL_OUTCOME_TEMP)))
        h->proven_only = true;
    dlv_published_fini(&h->published);
    return own;
}

void dlv_hop_tls_free(struct conn *c)
{
    struct hop_tls *h = c->hop_tls;
    if (h == NULL)
        return;
    forget_table(c);
    dlv_published_fini(&h->published);
    pr_buf_fini(&h->text);
    pr_free(h);
    c->hop_tls = NULL;
}

/* --- a session --- */

/* A fault that was known before the connection comes first. */
static void count(struct conn *c, enum pr_tlsrpt_result result, struct pr_slice reason)
{
    struct hop_tls *h = c->hop_tls;
    const struct dlv_published *p = &h->published;
    struct pr_buf lines = {0};
    char ip[INET6_ADDRSTRLEN];
    if (h->counted)
        return;
    h->counted = true;
    if (h->choice.fault != PR_TLSRPT_SUCCESS) {
        result = h->choice.fault;
        reason = pr_slice_str(h->choice.why);
    }
    if (result != PR_TLSRPT_SUCCESS && h->choice.by != PR_TLSRPT_NO_POLICY)
        pr_warn(c->w->node->log, EV_TLS_POLICY_FAILED, PR_SL("domain", p->lookup->name), PR_S("remote", c->remote),
                PR_S("policy", dlv_published_names[h->choice.by]), PR_S("result", pr_tlsrpt_result_names[result]), PR_SL("reason", reason));
    if (!p->wants_reports)
        return;
    pr_addr_plain(&c->target.addr, ip);
    dlv_published_lines(p, c->target.host, &h->choice, &lines);
    const struct pr_tlsrpt_session s = {h->choice.by, result, pr_slice_str(p->lookup->route.hosts[c->target.host].name),
                                        pr_slice_str(h->local), pr_slice_str(ip), reason, pr_buf_slice(&lines)};
    dlv_tls_count(c->w, p->lookup->name, pr_buf_slice(&p->report_to), &s);
    pr_buf_fini(&lines);
}

/* The address that a connection would have: each failure in a report needs one (RFC 8460 4.4). Connecting a datagram socket
 * only chooses the route, and sends nothing. Without a route it is the unspecified address. */
static void find_local(const struct conn *c, struct hop_tls *h)
{
    bool v4 = dlv_addr_is_v4(&c->target.addr);
    struct sockaddr_storage to, from = {0};
    socklen_t len = v4 ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
    if (c->source != NULL) {
        pr_addr_plain(v4 ? &c->source->v4 : &c->source->v6, h->local);
        return;
    }
    int fd = socket(v4 ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && connect(fd, dlv_socket_address(&c->target.addr, c->target.port, &to), len) == 0)
        (void)getsockname(fd, (struct sockaddr *)&from, &len);
    if (fd >= 0)
        (void)close(fd);
    from.ss_family = v4 ? AF_INET : AF_INET6;
    (void)uv_ip_name((const struct sockaddr *)&from, h->local, sizeof h->local);
}

static struct dlv_verdict as_heard(struct conn *c, struct dlv_verdict v)
{
    struct hop_tls *h = published_for(c);
    if (h != NULL && h->choice.by != PR_TLSRPT_NO_POLICY) {
        pr_buf_clear(&h->text);
        pr_buf_printf(&h->text, "%s, for %s: %.*s", h->choice.by == PR_TLSRPT_TLSA ? "DANE" : "MTA-STS", c->host, PR_SLICE_ARG(v.text));
        v.text = pr_buf_slice(&h->text);
    }
    if (c->wish >= DLV_WISH_VERIFIED)
        dlv_tls_required_failed(&v, h != NULL && h->choice.unsure);
    return v;
}

bool dlv_hop_tls_choose(struct conn *c, struct dlv_verdict *ret)
{
    struct hop_tls *h = published_for(c);
    if (!dlv_ways_allow_target(c, ret))
        return false;
    if (h == NULL)
        return true;
    h->choice = dlv_published_choose(&h->published, c->target.host);
    c->tls_by = h->choice.by;
    if (!h->choice.left_out) {
        c->security = dlv_hop_security_as(c->set, &h->base, h->choice.testing ? PR_TLS_VERIFIED : h->choice.mode, c->w->node->log);
        return true;
    }
    find_local(c, h);
    h->counted = h->choice.fault == PR_TLSRPT_SUCCESS || (h->left_out & 1u << c->target.host) != 0;
    h->left_out |= 1u << c->target.host;
    count(c, h->choice.fault, PR_SLICE_LIT(""));
    *ret = as_heard(c, dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, MAIL_STAGE_STARTTLS, "4.7.5", h->choice.why));
    return false;
}

enum dlv_tls_mode dlv_tls_mode_of(enum pr_tls_mode mode, bool implicit)
{
    return implicit ? DLV_TLS_IMPLICIT : mode == PR_TLS_NONE ? DLV_TLS_NEVER : mode < PR_TLS_REQUIRED ? DLV_TLS_OPPORTUNISTIC : DLV_TLS_REQUIRED;
}

enum dlv_tls_mode dlv_hop_tls_mode(const struct conn *c, bool implicit)
{
    const struct hop_tls *h = published_for(c);
    return dlv_tls_mode_of(h != NULL ? h->choice.mode : c->security.tls->mode, implicit);
}

void dlv_hop_tls_begin(struct conn *c, bool again)
{
    struct hop_tls *h = published_for(c);
    struct in6_addr addr;
    uint16_t port;
    if (h == NULL)
        return;
    h->counted = again;
    if (c->source == NULL && pr_stream_local(c->stream, &addr, &port))
        pr_addr_plain(&addr, h->local);
    else
        find_local(c, h);
    if (c->core.for_ms == 0)
        dlv_lane_limit(&c->core, PUBLISHED_FOR_MS);
}

void dlv_tls_expect(struct dlv_tls_expect *e, const struct security *m, const struct pr_conf_route *hop, const char *host, const char *domain,
                    const struct dlv_published *p, size_t host_index, const struct dlv_tls_choice *choice)
{
    /* What a domain publishes does not loosen the check for a password, or for a relay that the settings want verified. */
    bool proven = p != NULL && choice->host_proven && m->credentials == NULL && (hop->kind == PR_ROUTE_MX || p->settings->mode < PR_TLS_VERIFIED);
    e->to = (struct pr_tls_to){.server_name = host[0] == '\0' ? NULL : host, .names = m->tls->names, .n_names = m->tls->n_names};
    if (e->to.n_names == 0 && domain != NULL && !proven) {
        (void)snprintf(e->below, sizeof e->below, ".%s", domain);
        e->names[0] = e->below + 1;
        e->names[1] = e->below;
        e->to.names = e->names;
        e->to.n_names = 2;
    }
    if (p != NULL)
        dlv_published_expect(p, host_index, choice, e->names, &e->to);
}

/* A resumed TLS session skips the certificate check, so the key under which it is kept includes all that was checked. */
void dlv_hop_tls_start(struct conn *c, const char *domain)
{
    const struct hop_tls *h = published_for(c);
    struct pr_buf key = {0};
    struct dlv_tls_expect e;
    dlv_tls_expect(&e, &c->security, h == NULL ? NULL : h->hop, c->host, domain, h == NULL ? NULL : &h->published, c->target.host,
                   h == NULL ? NULL : &h->choice);
    struct pr_tls_to to = e.to;
    pr_buf_printf(&key, "%p %p %s %u %s %d", (const void *)c->security.tls, (const void *)c->source, c->host, c->target.port, c->remote, to.lenient);
    for (size_t i = 0; to.names != c->security.tls->names && i < to.n_names; i++)
        pr_buf_printf(&key, " %s", to.names[i]);
    for (size_t i = 0; i < to.n_tlsa; i++)
        pr_buf_len16(&key, to.tlsa[i]);
    to.resume = pr_buf_slice(&key);
    pr_stream_start_tls_to(c->stream, c->security.ctx, &to);
    pr_buf_fini(&key);
}

void dlv_hop_tls_handshake(struct conn *c, const struct pr_stream *s, bool ok)
{
    const char *text;
    if (published_for(c) == NULL)
        return;
    enum pr_tls_fault fault = pr_stream_tls_fault(s, &text);
    if (ok || fault != PR_TLS_FAULT_NONE)
        count(c, dlv_published_result(fault), pr_slice_str(text));
}

struct dlv_verdict dlv_hop_tls_ended(struct conn *c, const struct dlv_verdict *failure)
{
    bool not_offered = failure == NULL || failure->code != 0 || pr_slice_eq_str(failure->enhanced, "4.7.4");
    struct pr_buf reason = {0};
    if (published_for(c) != NULL) {
        /* Not the host's own words, which may differ each time. */
        if (failure != NULL && failure->code != 0)
            pr_buf_printf(&reason, "STARTTLS refused with %u", failure->code);
        else
            pr_buf_add(&reason, not_offered ? PR_SLICE_LIT("STARTTLS is not offered") : failure->text);
        count(c, not_offered ? PR_TLSRPT_NO_STARTTLS : PR_TLSRPT_VALIDATION_FAILURE, pr_buf_slice(&reason));
        pr_buf_fini(&reason);
    }
    return failure == NULL ? (struct dlv_verdict){.code = 0} : as_heard(c, *failure);
}
