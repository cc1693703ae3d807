/* explain_way.c - explain without a client: shows what happens to a recipient (rewriting, next hops and their
 * addresses, TLS, sources, limits), each with the setting that decides, and what the scheduler reports about the
 * destination now. Names are looked up as deliverers do it. */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/conf/delivery/local.h"
#include "common/conf/delivery/policy.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/conf/delivery/route_options.h"
#include "common/conf/delivery/site.h"
#include "common/conf/delivery/transport.h"
#include "common/conf/load.h"
#include "common/conf/receiving/virtual.h"
#include "common/conf/suppression.h"
#include "common/mail/address.h"
#include "common/mail/routing_key.h"
#include "common/mail/site.h"
#include "common/net/stream.h"
#include "common/table/ask.h"
#include "deliverer/nexthop/lookup.h"
#include "deliverer/nexthop/site_provider.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/hosted.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/output.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/pace.h"
#include "deploy/cli/commands/explain/explain.h"

enum { API_MS = 5000, DNS_MS = 3000, DNS_TRIES = 2, LEARNED_SOURCES = 8, URL_MAX = 15000 };

struct way {
    const struct cli *cli;
    struct pr_config *config;
    struct pr_table_reader *tables;
    uv_loop_t loop;
    struct pr_resolver *resolver;
    struct pr_rng rng;
    struct pr_arena arena;
    struct dlv_deadlist dead; /* stays empty, because nothing is tried */
    bool known;               /* the lookup has ended */

    struct mail_marks marks;
    struct pr_buf marked_by[MAIL_MARK_NR];

    struct cli_table table;
    json_t *list;  /* of {to, facts} */
    json_t *facts; /* facts of the present domain, borrowed */
    int code;      /* exit code of the worst recipient */
};

/* set_by: empty if no setting decides. */
static void fact(struct way *w, const char *what, const struct pr_buf *set_by, const char *fmt, ...) PR_PRINTF(4, 5);
static void fact(struct way *w, const char *what, const struct pr_buf *set_by, const char *fmt, ...)
{
    struct pr_buf value = {0}, by = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&value, fmt, ap);
    va_end(ap);
    if (set_by != NULL)
        pr_buf_add(&by, pr_buf_slice(set_by));
    cli_table_row(&w->table);
    cli_table_cell(&w->table, "%s", what);
    cli_table_cell(&w->table, "%s", pr_buf_cstr(&value));
    cli_table_cell(&w->table, "%s", pr_buf_cstr(&by));
    json_t *one = json_pack("{s:s, s:s}", "what", what, "value", pr_buf_cstr(&value));
    if (by.len > 0)
        (void)json_object_set_new(one, "set_by", json_string(pr_buf_cstr(&by)));
    (void)json_array_append_new(w->facts, one);
    pr_buf_fini(&value);
    pr_buf_fini(&by);
}

/* "delivery.tls, /etc/postrider/postrider.yaml:12" */
static const struct pr_buf *place(const struct way *w, const char *path, const void *element, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_printf(out, "%s, ", path);
    if (!pr_config_where(w->config, path, element, out))
        pr_buf_str(out, "the default");
    return out;
}

/* ---- next hops ---- */

/* Does the table of logins have one for this next hop? */
static bool has_login(struct way *w, const struct pr_conf_route *hop)
{
    struct pr_buf keys = {0}, value = {0};
    struct pr_slice table = pr_slice_str(pr_route_login_table(w->config, hop));
    bool has = false;
    pr_route_login_keys(w->config, hop, pr_slice_str(w->cli->values[CLI_FROM]), &keys);
    for (struct pr_slice rest = pr_buf_slice(&keys); rest.len > 0 && !has;)
        has = pr_table_ask(w->tables, table, pr_slice_cut(rest, '\0', &rest), &value) == PR_TABLE_FOUND;
    pr_buf_wipe(&value);
    pr_buf_fini(&keys);
    return has;
}

static enum pr_hop_login login_at(struct way *w, const struct pr_conf_route *hop, struct pr_slice name)
{
    const struct pr_conf_credentials *conf = pr_route_credentials(w->config, hop, name);
    if (has_login(w, hop))
        return pr_config_table_login(w->config);
    return conf == NULL ? PR_HOP_NO_LOGIN : conf->in_clear ? PR_HOP_LOGIN_IN_CLEAR : PR_HOP_LOGIN;
}

static void say_tls(struct way *w, const struct pr_conf_route *hop, struct pr_slice domain)
{
    struct pr_buf by = {0};
    struct pr_policy p = pr_config_policy(w->config, domain, hop, login_at(w, hop, pr_config_hop_name(hop, domain)));
    const char *mode = pr_tls_mode_names[hop->implicit_tls ? PR_MAX(p.tls.mode, PR_TLS_REQUIRED) : p.tls.mode];
    const char *first = hop->implicit_tls ? ", from the first byte" : "";
    if (!pr_config_where(w->config, "delivery.tls_policies[].mode", p.entry, &by))
        (void)place(w, "delivery.tls", NULL, &by);
    else
        (void)place(w, "delivery.tls_policies[].mode", p.entry, &by);
    if (p.by == PR_POLICY_BY_LOGIN)
        fact(w, "tls", NULL, "%s, because there is a login", mode);
    else if (p.by == PR_POLICY_BY_ROUTE)
        fact(w, "tls", NULL, "%s%s, by tls.mode of the route", mode, first);
    else if (p.by == PR_POLICY_BY_DOMAIN)
        fact(w, "tls", &by, "%s%s, as the policy for %.*s requires", mode, first, PR_SLICE_ARG(domain));
    else
        fact(w, "tls", &by, "%s%s", mode, first);
    if (p.dane || pr_policy_by_dane(&p.tls) || w->config->delivery.tls_table != NULL)
        fact(w, "tls", NULL, "DANE, MTA-STS or delivery.tls_table may change that: see `postrider tls %.*s`", PR_SLICE_ARG(domain));
    else if (hop->kind == PR_ROUTE_MX && pr_policy_by_sts(&p.tls))
        fact(w, "tls", NULL, "or stricter by MTA-STS: see `postrider tls`");
    pr_buf_fini(&by);
}

static void on_known(void *data)
{
    ((struct way *)data)->known = true;
}

static void say_targets(struct way *w, const struct dlv_route *r)
{
    for (size_t i = 0; i < r->n_targets; i++) {
        const struct dlv_target *t = &r->targets[i];
        const struct dlv_host *host = &r->hosts[t->host];
        char ip[INET6_ADDRSTRLEN];
        pr_addr_plain(&t->addr, ip);
        const char *name = dlv_host_name(host);
        if (r->by_mx && !r->implicit)
            fact(w, "address", NULL, "%s [%s]:%u, preference %u", host->name, ip, t->port, host->preference);
        else
            fact(w, "address", NULL, "%s%s[%s]:%u", name == NULL ? "" : name, name == NULL ? "" : " ", ip, t->port);
    }
}

/* Returns the exit code for this next hop alone. */
static int resolve(struct way *w, const struct pr_conf_route *hop, struct pr_slice domain, const struct dlv_route_options *o)
{
    struct pr_buf name = {0};
    struct dlv_route_options options = *o;
    dlv_route_options_for(w->config, hop, &options);
    struct dlv_lookup l = {
        .resolver = w->resolver, .rng = &w->rng, .dead = &w->dead, .options = &options, .done = on_known, .data = w};
    int code = CLI_OK;
    if (hop->kind != PR_ROUTE_MX && hop->next_hop.host == NULL)
        return CLI_OK; /* a unix socket */
    if (hop->kind != PR_ROUTE_MX) {
        pr_buf_str(&name, hop->next_hop.host);
    } else if (pr_mail_domain_ascii(domain, &name) != 0) {
        fact(w, "failure", NULL, "%.*s is not a valid domain name", PR_SLICE_ARG(domain));
        pr_buf_fini(&name);
        return CLI_REFUSED;
    }
    w->known = false;
    if (pr_route_is_native(w->config, hop, pr_config_policy(w->config, domain, hop, PR_HOP_NO_LOGIN).dane))
        l.native = &w->loop;
    dlv_lookup_start(&l, pr_buf_slice(&name), hop->kind == PR_ROUTE_MX || hop->mx_of_host,
                     hop->kind == PR_ROUTE_MX ? 0 : hop->next_hop.port);
    while (!w->known)
        (void)uv_run(&w->loop, UV_RUN_ONCE);
    say_targets(w, &l.route);
    if (l.route.failed) {
        const struct dlv_verdict *v = &l.route.verdict;
        bool lasting = v->outcome == MAIL_OUTCOME_PERM && hop->kind == PR_ROUTE_MX;
        fact(w, "failure", NULL, "%.*s %.*s: mail %s", PR_SLICE_ARG(v->enhanced), PR_SLICE_ARG(v->text),
             lasting ? "goes back to its sender" : "waits");
        code = lasting ? CLI_REFUSED : CLI_UNAVAILABLE;
    }
    dlv_lookup_cancel(&l);
    pr_buf_fini(&name);
    return code;
}

static int say_hop(struct way *w, const char *what, const struct pr_buf *set_by, const struct pr_conf_route *hop,
                   struct pr_slice domain, const struct dlv_route_options *o)
{
    if (hop->kind == PR_ROUTE_MX)
        fact(w, what, set_by, "%s%.*s", pr_slice_starts(domain, PR_SLICE_LIT("[")) ? "" : "mail exchangers of ", PR_SLICE_ARG(domain));
    else
        fact(w, what, set_by, "%s", hop->text);
    if (pr_route_kind(hop)->agent)
        return !pr_route_kind(hop)->refuses ? CLI_OK : hop->target[0] == '5' ? CLI_REFUSED : CLI_UNAVAILABLE;
    if (hop->own.ehlo != NULL)
        fact(w, "ehlo", NULL, "%s, by the route", hop->own.ehlo);
    say_tls(w, hop, domain);
    return resolve(w, hop, domain, o);
}

static int say_hops(struct way *w, struct pr_slice key, const struct dlv_route_options *o)
{
    struct pr_slice domain = pr_mail_key_domain(key);
    const struct pr_conf_route *route = pr_config_route(w->config, key);
    struct pr_buf by = {0};
    size_t n;
    const char *filter = pr_config_content_filter(w->config);
    if (filter != NULL && place(w, "ingress.content_filter", NULL, &by))
        fact(w, "filter", &by, "%s at %s has it first", filter + sizeof PR_FILTER_PREFIX - 1, pr_config_route(w->config, pr_slice_str(filter))->text);
    const struct pr_conf_route *others = pr_config_fallback(w->config, route, &n);
    int code = say_hop(w, "next_hop", route->domain == route->text ? NULL /* from a table */ : place(w, "routes[].via", route, &by), route, domain, o);
    (void)place(w, route->fallback != NULL ? "routes[].fallback" : "delivery.fallback_relays", route->fallback != NULL ? route : NULL, &by);
    for (size_t i = 0; i < n; i++)
        if (say_hop(w, "fallback", &by, &others[i], domain, o) == CLI_OK && code == CLI_UNAVAILABLE)
            code = CLI_OK;
    const struct pr_conf_route *relays = pr_config_when_blocked(w->config, route, &n);
    (void)place(w, route->when_blocked != NULL ? "routes[].when_blocked" : "delivery.when_blocked", route->when_blocked != NULL ? route : NULL, &by);
    for (size_t i = 0; i < n; i++)
        (void)say_hop(w, "when_blocked", &by, &relays[i], domain, o);
    pr_buf_fini(&by);
    return code;
}

/* ---- sources and limits ---- */

static const struct pr_conf_pool *pool_named(const struct pr_config *c, struct pr_slice name)
{
    for (size_t i = 0; i < c->n_pools; i++)
        if (pr_slice_eq_str(name, c->pools[i].name))
            return &c->pools[i];
    return NULL;
}

/* NULL: the system chooses the source address. */
static const struct pr_conf_pool *find_pool(const struct way *w, struct pr_slice domain)
{
    const struct pr_conf_route *route = pr_config_route(w->config, domain);
    const struct pr_conf_pool *pool = route->pool == NULL ? NULL : pool_named(w->config, pr_slice_str(route->pool));
    const char *from = w->cli->values[CLI_FROM], *at = from == NULL ? NULL : strrchr(from, '@');
    struct pr_buf sender = {0}, drawn = {0};
    struct pr_slice rest;
    if (pool != NULL || pr_route_kind(route)->final)
        return pool;
    if (at != NULL)
        pr_mail_domain_normalize(pr_slice_str(at + 1), &sender);
    struct pr_pool_ask ask = {.sender_domain = pr_buf_slice(&sender), .domains = &domain, .n_domains = 1,
                              .tenant = w->marks.of[MAIL_MARK_TENANT], .pool = w->marks.of[MAIL_MARK_POOL]};
    pr_config_draw(w->config, &ask, &drawn);
    pool = pool_named(w->config, pr_slice_cut(pr_buf_slice(&drawn), '/', &rest));
    pr_buf_fini(&sender);
    pr_buf_fini(&drawn);
    return pool;
}

static void say_relays(struct way *w, const struct pr_conf_pool *pool, struct pr_slice domain, struct dlv_route_options o)
{
    struct pr_buf by = {0};
    for (size_t i = 0; i < pool->n_members; i++) {
        const struct pr_conf_source *s = pool->members[i].source;
        o.source_lacks_ipv4 = s->ipv4 == NULL && s->ipv6 != NULL;
        o.source_lacks_ipv6 = s->ipv6 == NULL && s->ipv4 != NULL;
        if (pr_source_is_relay(s))
            (void)say_hop(w, "relay", place(w, "sources[].via", s, &by), &s->via, domain, &o);
    }
    pr_buf_fini(&by);
}

static void say_sources(struct way *w, const struct pr_conf_pool *pool, bool relays)
{
    struct pr_buf list = {0}, by = {0};
    for (size_t i = 0; i < pool->n_members; i++) {
        const struct pr_conf_source *s = pool->members[i].source;
        if (s->nobody) {
            pr_buf_str(&list, "none, so mail waits");
            w->code = PR_MAX(w->code, CLI_UNAVAILABLE);
        } else {
            pr_buf_printf(&list, s->proxy.text == NULL ? "%s%s" : "%s%s through %s", i == 0 ? "" : ", ", s->name, s->proxy.text);
        }
        if (pr_source_is_relay(s) && !relays) {
            pr_buf_str(&list, " (a relay, which this route does not use)");
            continue;
        }
        if (pool->members[i].weight == 0)
            pr_buf_str(&list, " for the overflow");
        if (pr_source_is_relay(s))
            pr_buf_printf(&list, s->daily_cap == 0 ? " (a relay)" : " (a relay, up to %u messages a day)", s->daily_cap);
        else if (s->warmup.later != NULL)
            pr_buf_printf(&list, " (new since %s: only some messages a day)", s->warmup.start);
    }
    fact(w, "source", place(w, "pools[].sources", pool, &by), "%s (pool %s)", pr_buf_cstr(&list), pool->name);
    pr_buf_fini(&list);
    pr_buf_fini(&by);
}

/* Leaves out an address family for which no source of the pool has an address. Without sources, the hosts are not why mail waits. */
static void families(const struct pr_conf_pool *pool, struct dlv_route_options *o)
{
    if (pool->n_members > 0 && pool->members[0].source->nobody)
        return;
    o->source_lacks_ipv4 = o->source_lacks_ipv6 = true;
    for (size_t i = 0; i < pool->n_members; i++) {
        o->source_lacks_ipv4 = o->source_lacks_ipv4 && pool->members[i].source->ipv4 == NULL;
        o->source_lacks_ipv6 = o->source_lacks_ipv6 && pool->members[i].source->ipv6 == NULL;
    }
    if (o->source_lacks_ipv4 && o->source_lacks_ipv6) /* it has only relays */
        o->source_lacks_ipv4 = o->source_lacks_ipv6 = false;
}

static void on_fact(void *data, const char *what, const char *value, const struct pr_buf *set_by) { fact(data, what, set_by, "%s", value); }

/* Shows limits that operators have set instead of those above. */
static void say_overrides(struct way *w, const json_t *destination)
{
    size_t i;
    json_t *o, *value;
    const char *key;
    struct pr_buf by = {0};
    json_array_foreach(json_object_get(destination, "overrides"), i, o) {
        pr_buf_clear(&by);
        pr_buf_printf(&by, "%s, for now (postrider overrides)", cli_api_str(o, "by"));
        json_object_foreach(json_object_get(o, "limits"), key, value) {
            if (json_is_integer(value))
                fact(w, key, &by, "%lld", (long long)json_integer_value(value));
            else
                fact(w, key, &by, "%s", json_string_value(value));
        }
    }
    pr_buf_fini(&by);
}

static void on_refused(void *data, const char *text) { fact(data, "refused", NULL, "%s", text); }
static void on_pace(void *data, const char *what, const char *value) { fact(data, what, NULL, "%s", value); }

/* Shows the present state of the destination. Without a scheduler this part is missing, and standard error says so;
 * returns false then. */
static bool say_now(struct way *w, struct pr_slice destination, const struct pr_conf_pool *pool, struct pr_slice domain)
{
    struct api a = {.config = w->config, .timeout_ms = API_MS, .may_lack = true};
    struct pr_buf path = {0};
    json_t *o = NULL;
    pr_buf_str(&path, "/api/v2/destinations/");
    pr_percent_encode(destination, &path);
    size_t unfiltered = path.len;
    for (size_t i = 0; pool != NULL && i < pool->n_members; i++) {
        pr_buf_str(&path, i == 0 ? "?sources=" : ",");
        pr_percent_encode(pr_slice_str(pool->members[i].source->name), &path);
    }
    if (path.len > URL_MAX) /* the server would refuse it */
        path.len = unfiltered;
    int code = cli_api_one(&a, "GET", pr_buf_cstr(&path), NULL, &o);
    say_overrides(w, o);
    cli_explain_refused(w->config, o, pool, domain, w->marks.of[MAIL_MARK_CLASS], on_refused, w);
    cli_pace_facts(o, LEARNED_SOURCES, on_pace, w);
    if (code == CLI_OK)
        fact(w, "now", NULL, "%s", cli_api_str(o, "why"));
    else if (code == CLI_NOTHING)
        fact(w, "now", NULL, "Nothing waits, and none went there lately.");
    json_decref(o);
    pr_buf_fini(&path);
    return code == CLI_OK || code == CLI_NOTHING;
}

/* Without a setting the pool is that of its sources, which are shown. */
static void say_marks(struct way *w)
{
    for (unsigned i = 0; i < MAIL_MARK_NR; i++)
        if (w->marks.of[i].len > 0 && (i != MAIL_MARK_POOL || !pr_slice_eq_str(w->marks.of[i], "default")))
            fact(w, pr_mail_mark_names[i], &w->marked_by[i], "%.*s", PR_SLICE_ARG(w->marks.of[i]));
}

/* Mail of a suspended tenant waits, wherever it goes. */
static void say_tenant(struct way *w)
{
    struct pr_slice tenant = w->marks.of[MAIL_MARK_TENANT];
    struct api a = {.config = w->config, .timeout_ms = API_MS, .may_lack = true, .quiet = true};
    json_t *o = NULL, *s;
    size_t i;
    if (cli_api_one(&a, "GET", "/api/v2/suspensions", NULL, &o) == CLI_OK)
        json_array_foreach(json_object_get(o, "suspensions"), i, s) {
            struct pr_buf until = {0};
            if (strcmp(cli_api_str(s, "scope"), "tenant") != 0 || !pr_slice_eq_str(tenant, cli_api_str(s, "tenant")))
                continue;
            if (cli_api_num(s, "until_ms") > 0)
                cli_format_time(cli_api_num(s, "until_ms"), &until);
            fact(w, "tenant", NULL, "%.*s is %s by %s until %s%s%s%s", PR_SLICE_ARG(tenant),
                 json_object_get(s, "rate") != NULL ? "slowed" : "suspended", cli_api_str(s, "by"),
                 until.len > 0 ? pr_buf_cstr(&until) : "it is resumed", until.len > 0 ? " UTC" : "",
                 cli_api_str(s, "reason")[0] != '\0' ? ": " : "", cli_api_str(s, "reason"));
            pr_buf_fini(&until);
        }
    json_decref(o);
}

/* ---- */

struct asked {
    struct way *w;
    struct pr_buf name;
    struct dlv_exchangers found;
};

static void on_exchangers(void *data, uint64_t query_id, const struct pr_dns_answer *answer)
{
    struct asked *a = data;
    (void)query_id;
    dlv_exchangers_read(&a->found, pr_buf_slice(&a->name), answer);
    a->w->known = true;
}

static void on_provider(void *w) { ((struct way *)w)->known = true; }

/* The destination that the domain shares with others of the same mail exchangers; nothing if these are not known. */
static void find_site(struct way *w, struct pr_slice domain, struct pr_buf *out)
{
    struct asked a = {.w = w};
    struct pr_slice hosts[PR_DNS_RECORDS_MAX];
    struct pr_buf site = {0};
    w->known = pr_mail_domain_ascii(domain, &a.name) != 0;
    if (!w->known)
        (void)pr_resolver_mx(w->resolver, pr_buf_slice(&a.name), on_exchangers, &a);
    while (!w->known)
        (void)uv_run(&w->loop, UV_RUN_ONCE);
    dlv_exchangers_list(&a.found, hosts);
    struct dlv_site_provider provider;
    w->known = false;
    dlv_site_provider_find(&provider, w->config, w->resolver, &a.found, on_provider, w);
    while (!w->known)
        (void)uv_run(&w->loop, UV_RUN_ONCE);
    if (provider.found != NULL) {
        pr_mail_domain_normalize(pr_slice_str(provider.found->name), out);
    } else if (a.found.n > 0) {
        pr_mail_site_name(hosts, a.found.n, &site);
        pr_config_site(w->config, domain, pr_buf_slice(&site), hosts, a.found.n, out);
    }
    dlv_site_provider_fini(&provider);
    pr_buf_fini(&site);
    pr_buf_fini(&a.name);
    dlv_exchangers_fini(&a.found);
}

/* The scheduler separates a domain from its site while an operator's suspension or override names it. */
static bool is_separated(const struct way *w, struct pr_slice domain)
{
    struct api a = {.config = w->config, .timeout_ms = API_MS, .may_lack = true, .quiet = true};
    struct pr_buf path = {0};
    json_t *o = NULL, *override;
    size_t i;
    bool named = false;
    pr_buf_str(&path, "/api/v2/destinations/");
    pr_percent_encode(domain, &path);
    if (cli_api_one(&a, "GET", pr_buf_cstr(&path), NULL, &o) == CLI_OK) {
        named = pr_slice_eq_str(domain, cli_api_str(json_object_get(o, "suspension"), "destination"));
        json_array_foreach(json_object_get(o, "overrides"), i, override)
            named = named || pr_slice_eq_str(domain, cli_api_str(override, "destination"));
    }
    json_decref(o);
    pr_buf_fini(&path);
    return named;
}

/* The setting that groups domains; NULL: the domain is not grouped. */
static const struct pr_buf *site_place(const struct way *w, struct pr_slice destination, struct pr_buf *out)
{
    const struct pr_conf_provider *p = pr_config_provider_named(w->config, destination);
    if (p != NULL)
        return place(w, p->n_domains == 0 ? "providers[].networks" : "providers[].domains", p, out);
    return pr_mail_is_site(destination) ? place(w, "limits[].destination", pr_config_limit(w->config, destination), out) : NULL;
}

/* The domain whose way the mail takes: another one if the domain is listed in a table. */
static struct pr_slice way_of(struct way *w, struct pr_slice domain)
{
    struct pr_buf by = {0};
    const char *route = w->config->ingress.hosted.route;
    if (route == NULL || pr_conf_owns(w->config, domain) || cli_listed_domain(w->config, domain) != PR_DOMAIN_HOSTED)
        return domain;
    fact(w, "route", place(w, "ingress.hosted.route", NULL, &by), "that of %s", route);
    pr_buf_fini(&by);
    return pr_slice_str(route);
}

/* Shows the transport, if there is one, and appends the routing key. own: what routing.recipient_tables have. */
static bool find_key(struct way *w, struct pr_slice domain, struct pr_slice own, struct pr_buf *out)
{
    const struct cli *c = w->cli;
    const struct pr_conf_listener *l = cli_explain_listener(w->config, c->values[CLI_LISTENER], c->values[CLI_LOGIN] != NULL);
    struct pr_transport_ask ask = {.sender = pr_slice_str(c->values[CLI_FROM] != NULL ? c->values[CLI_FROM] : "anybody"),
                                   .login = pr_slice_str(c->values[CLI_LOGIN]),
                                   .tenant = w->marks.of[MAIL_MARK_TENANT],
                                   .pool = w->marks.of[MAIL_MARK_POOL],
                                   .listener = pr_slice_str(l != NULL ? l->name : c->values[CLI_LISTENER])};
    const struct pr_conf_route *chosen = pr_config_transport_for(w->config, &ask);
    struct pr_buf general = {0}, by = {0}, recipient = {0};
    pr_buf_printf(&recipient, "anybody@%.*s", PR_SLICE_ARG(domain));
    ask.recipient = pr_buf_slice(&recipient);
    const struct pr_conf_route *narrow = own.len > 0 ? NULL : pr_config_transport_for(w->config, &ask);
    struct pr_slice first = narrow != NULL ? pr_slice_str(narrow->domain) : own;
    pr_buf_fini(&recipient);
    chosen = narrow != NULL ? narrow : chosen;
    pr_buf_str(&general, chosen == NULL ? "" : chosen->domain);
    bool good = chosen != NULL || c->values[CLI_FROM] == NULL || pr_table_transport(w->tables, w->config, PR_SEARCH_SENDER, ask.sender, &general);
    if (!good)
        fact(w, "failure", place(w, "routing.sender_tables", NULL, &by), "%s: the client has to try again", pr_buf_cstr(&general));
    good = good && pr_config_routing_key(w->config, first.len > 0 ? domain : way_of(w, domain), first, pr_buf_slice(&general), out);
    struct pr_slice transport = pr_mail_key_transport(pr_buf_slice(out));
    if (transport.len > 0)
        fact(w, "transport", own.len > 0 || chosen == NULL ? place(w, own.len > 0 ? "routing.recipient_tables" : "routing.sender_tables", NULL, &by)
                                                           : place(w, "routes[].domain", chosen, &by), "%.*s", PR_SLICE_ARG(transport));
    pr_buf_fini(&general);
    pr_buf_fini(&by);
    return good;
}

static void explain_key(struct way *w, struct pr_slice key)
{
    struct pr_slice domain = pr_mail_key_domain(key);
    struct dlv_route_options o;
    const struct pr_conf_pool *pool = find_pool(w, key);
    struct pr_slice destination = pr_config_destination(w->config, key);
    struct pr_buf site = {0}, by = {0};
    dlv_route_options_make(w->config, &w->arena, &o);
    if (pool != NULL)
        families(pool, &o);
    if (pr_config_by_site(w->config, key))
        find_site(w, domain, &site);
    if (site.len > 0 && is_separated(w, domain))
        pr_buf_clear(&site);
    if (site.len > 0)
        destination = pr_buf_slice(&site);
    fact(w, "destination", site.len == 0 ? NULL : site_place(w, destination, &by), "%.*s", PR_SLICE_ARG(destination));
    int code = say_hops(w, key, &o);
    w->code = PR_MAX(w->code, code);
    bool relays = pr_route_uses_pool_relays(pr_config_route(w->config, key));
    if (pool != NULL)
        say_sources(w, pool, relays);
    if (pool != NULL && relays)
        say_relays(w, pool, domain, o);
    say_marks(w);
    cli_explain_limits(w->config, domain, destination, on_fact, w);
    cli_explain_tenant(w->config, w->marks.of[MAIL_MARK_TENANT], destination, on_fact, w);
    if (say_now(w, destination, pool, domain))
        say_tenant(w);
    pr_buf_fini(&site);
    pr_buf_fini(&by);
}

static bool domain_of(struct pr_slice text, struct pr_buf *out)
{
    struct mail_address a;
    struct pr_slice rest;
    if (pr_mail_address_parse(text, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) != 0 || rest.len > 0 ||
        a.domain.len == 0)
        return false;
    pr_mail_domain_normalize(a.domain, out);
    return true;
}

/* Appends the domain and, behind a blank, the transport that the tables have for the address; or behind a tab why they have failed. */
static bool sort_key_of(struct way *w, struct pr_slice address, struct pr_buf *out)
{
    if (!domain_of(address, out))
        return false;
    size_t at = out->len;
    pr_buf_char(out, ' ');
    if (!pr_table_transport(w->tables, w->config, PR_SEARCH_RECIPIENT, address, out))
        out->ptr[at] = '\t';
    return true;
}

/* Returns whether the mail goes to Unix users. */
static bool explain_domain(struct way *w, struct pr_slice sort_key)
{
    struct pr_buf key = {0}, by = {0};
    struct pr_slice why;
    (void)pr_slice_cut(sort_key, '\t', &why);
    if (why.ptr != NULL)
        fact(w, "failure", place(w, "routing.recipient_tables", NULL, &by), "%.*s: the client has to try again", PR_SLICE_ARG(why));
    bool found = why.ptr == NULL && find_key(w, pr_mail_key_domain(sort_key), pr_mail_key_transport(sort_key), &key);
    bool local = found && pr_route_is_local(pr_config_route(w->config, pr_buf_slice(&key)));
    if (found)
        explain_key(w, pr_buf_slice(&key));
    else
        w->code = PR_MAX(w->code, CLI_UNAVAILABLE);
    pr_buf_fini(&key);
    pr_buf_fini(&by);
    return local;
}

static void say_alias(struct way *w, struct pr_slice address)
{
    const struct pr_conf_names *tables = &w->config->local.aliases;
    char plain[MAIL_LOCAL_MAX];
    struct pr_slice name = pr_slice_str(pr_arena_lower(&w->arena, pr_mail_local_plain(pr_slice_head(address, pr_slice_rfind(address, '@')), plain)));
    const struct pr_slice keys[] = {name, pr_config_local_user(w->config, name)};
    struct pr_buf value = {0}, by = {0};
    for (size_t i = 0; i < PR_ARRAY_LEN(keys) * tables->n; i++) {
        struct pr_slice key = keys[i / tables->n];
        const char *table = tables->names[i % tables->n];
        enum pr_table_status status = pr_table_ask(w->tables, pr_slice_str(table), key, &value);
        if (status == PR_TABLE_FOUND) {
            fact(w, "alias", place(w, "local.aliases", NULL, &by), "%.*s: %s", PR_SLICE_ARG(key), pr_buf_cstr(&value));
            break;
        }
        if (status == PR_TABLE_FAILED) {
            fact(w, "failure", place(w, "local.aliases", NULL, &by), "table %s does not answer: mail waits", table);
            w->code = PR_MAX(w->code, CLI_UNAVAILABLE);
            break;
        }
    }
    pr_buf_fini(&value);
    pr_buf_fini(&by);
}

static void say_suppressed(struct way *w, const char *address)
{
    const char *from = w->cli->values[CLI_FROM];
    struct mail_suppress_query q = cli_explain_query(w->cli, w->config, pr_slice_str(address), false);
    enum mail_cause cause;
    bool report = from != NULL && (from[0] == '\0' || strcmp(from, "<>") == 0);
    if (report || !pr_conf_suppression_on(w->config) || !cli_explain_suppressed(w->config, &q, &cause) || cause == MAIL_CAUSE_NR)
        return;
    bool partly = pr_mail_cause_is_opt_out(cause) && q.class_ == MAIL_CLASS_NORMAL;
    fact(w, "suppressed", NULL, "%s gets no such mail from our clients. %s%s", address, pr_mail_cause_text(cause),
         partly ? ". Mail that names no class may still arrive, unless it is list mail" : "");
    w->code = PR_MAX(w->code, CLI_REFUSED);
}

/* Recipients that take the same way are shown together. */
static void explain_all(struct way *w, const struct pr_slice *to, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct pr_buf domain = {0}, other = {0};
        json_t *who = json_array();
        bool first = sort_key_of(w, to[i], &domain);
        for (size_t k = 0; k < n && first; k++) {
            pr_buf_clear(&other);
            if (!sort_key_of(w, to[k], &other) || !pr_slice_eq(pr_buf_slice(&domain), pr_buf_slice(&other)))
                continue;
            first = k >= i;
            (void)json_array_append_new(who, json_stringn(to[k].ptr, to[k].len));
        }
        if (first) {
            w->facts = json_array();
            (void)json_array_append_new(w->list, json_pack("{s:O, s:o}", "to", who, "facts", w->facts));
            for (size_t k = 0; k < json_array_size(who); k++) {
                cli_table_row(&w->table);
                cli_table_cell(&w->table, "recipient");
                cli_table_cell(&w->table, "%s", json_string_value(json_array_get(who, k)));
            }
            bool local = explain_domain(w, pr_buf_slice(&domain));
            for (size_t k = 0; k < json_array_size(who); k++) {
                const char *address = json_string_value(json_array_get(who, k));
                if (local)
                    say_alias(w, pr_slice_str(address));
                say_suppressed(w, address);
            }
        }
        json_decref(who);
        pr_buf_fini(&domain);
        pr_buf_fini(&other);
    }
}

static int rewrite_and_explain(struct way *w)
{
    struct mail_rewrite_rules rules;
    pr_config_rewrite_rules(w->config, &rules);
    struct mail_rewrite *r =
        pr_mail_rewrite_new(&rules, MAIL_REWRITE_RECIPIENT, pr_slice_str(w->cli->values[CLI_TO]), true);
    size_t n;
    int code = CLI_OK;
    enum mail_rewrite_state state = pr_table_rewrite(w->tables, r);
    if (state == MAIL_REWRITE_DONE) {
        const struct pr_slice *to = pr_mail_rewrite_results(r, &n);
        explain_all(w, to, n);
    } else {
        /* If a table does not answer, the client gets a temporary error and keeps the mail; it is not refused. */
        code = cli_fail(state == MAIL_REWRITE_FAILED ? CLI_UNAVAILABLE : CLI_REFUSED,
                        "%.*s (see postrider table expand)", PR_SLICE_ARG(pr_mail_rewrite_why(r)));
    }
    pr_mail_rewrite_free(r);
    return code;
}

static int open_resolver(struct way *w)
{
    const struct pr_config *c = w->config;
    struct pr_resolver_options o = {.servers = (const char *const *)c->delivery.dns_servers,
                                    .n_servers = c->delivery.n_dns_servers,
                                    .timeout_ms = DNS_MS,
                                    .tries = DNS_TRIES};
    char *text = NULL;
    int rc = uv_loop_init(&w->loop);
    pr_assert(rc == 0);
    rc = pr_resolver_new(&w->loop, &o, &w->resolver, &text);
    int code = rc == 0 ? CLI_OK : cli_fail(CLI_FAILED, "no DNS: %s", text == NULL ? pr_strerror(rc) : text);
    pr_free(text);
    return code;
}

static void close_resolver(struct way *w)
{
    if (w->resolver != NULL)
        pr_resolver_close(w->resolver, NULL, NULL);
    (void)uv_run(&w->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&w->loop);
}

void cli_explain_site(struct pr_config *config, struct pr_slice domain, struct pr_buf *out)
{
    struct way *w = pr_new(struct way);
    w->config = config;
    if (open_resolver(w) == CLI_OK)
        find_site(w, domain, out);
    close_resolver(w);
    pr_free(w);
}

static int print(struct way *w)
{
    struct pr_buf out = {0};
    size_t i;
    json_t *one;
    if (w->cli->output == CLI_TABLE)
        cli_table_print(&w->table, &out);
    else if (w->cli->output != CLI_NAME)
        cli_dump_rows(w->cli, w->list, NULL, &out);
    else
        json_array_foreach(w->list, i, one) /* the first fact is the destination */
            pr_buf_printf(&out, "%s\n", cli_api_str(json_array_get(json_object_get(one, "facts"), 0), "value"));
    return cli_print(&out);
}

static struct way *way_new(const struct cli *c, struct pr_config *config)
{
    static const char *const headers[] = {"WHAT", "VALUE", "SET BY", NULL};
    struct way *w = pr_new(struct way);
    w->cli = c;
    w->config = config;
    pr_rng_init(&w->rng, cli_now_ms());
    w->list = json_array();
    w->tables = pr_table_reader_new(config);
    cli_explain_marks(c, config, &w->marks, w->marked_by);
    cli_table_init(&w->table, headers, !cli_has(c, CLI_NO_HEADERS));
    return w;
}

static void way_free(struct way *w)
{
    cli_table_fini(&w->table);
    for (unsigned i = 0; i < MAIL_MARK_NR; i++)
        pr_buf_fini(&w->marked_by[i]);
    pr_table_reader_free(w->tables);
    pr_arena_fini(&w->arena);
    json_decref(w->list);
    pr_free(w);
}

bool cli_explain_route(const struct cli *c, struct pr_config *config, struct pr_buf *key,
                       const struct pr_conf_pool **ret_pool)
{
    struct way *w = way_new(c, config);
    struct pr_buf own = {0};
    w->facts = w->list;
    bool found = sort_key_of(w, pr_slice_str(c->values[CLI_TO]), &own) &&
                 pr_slice_find(pr_buf_slice(&own), '\t') == SIZE_MAX &&
                 find_key(w, pr_mail_key_domain(pr_buf_slice(&own)), pr_mail_key_transport(pr_buf_slice(&own)), key);
    *ret_pool = found ? find_pool(w, pr_buf_slice(key)) : NULL;
    pr_buf_fini(&own);
    way_free(w);
    return found;
}

int cli_explain_way(const struct cli *c, struct pr_config *config)
{
    struct pr_buf domain = {0};
    bool good = domain_of(pr_slice_str(c->values[CLI_TO]), &domain);
    pr_buf_fini(&domain);
    if (!good)
        return cli_fail(CLI_USAGE, "--to: %s is not an address", c->values[CLI_TO]);
    struct way *w = way_new(c, config);
    int code = open_resolver(w);
    if (code == CLI_OK)
        code = rewrite_and_explain(w);
    if (code == CLI_OK)
        code = print(w) != CLI_OK ? CLI_FAILED : w->code;
    close_resolver(w);
    way_free(w);
    return code;
}
