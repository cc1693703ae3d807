/* check_effects.c - settings that need others to count, and those with which no mail comes in or goes out. Each value is right by
 * itself, so the daemons take it. */
#include "common/base/alloc.h"
#include "common/base/map.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/conf/receiving/domain_class.h"
#include "common/conf/tools/changed.h"
#include "common/conf/member_admin.h"
#include "deploy/cli/check/check_files.h"

struct check {
    const struct pr_config *c;
    struct pr_conf_errors *errors;
};

#define say(k, setting, element, severity, ...) cli_finding_at((k)->c, setting, element, severity, (k)->errors, __VA_ARGS__)

/* ---- settings that need another one ---- */

static bool is_on(const struct pr_hostport *at) { return at->host != NULL || at->unix_path != NULL; }

static bool has_auth(const struct pr_config *c)
{
    bool any = false;
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        any = any || pr_conf_listener_auth(&c->ingress.listeners[i]) != PR_LISTENER_AUTH_OFF;
    return any;
}

static bool has_mailauth(const struct pr_config *c)
{
    bool any = false;
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        any = any || pr_conf_needs_mailauth(c, &c->ingress.listeners[i]);
    return any;
}

static bool has_when_blocked(const struct pr_config *c)
{
    bool any = c->delivery.n_when_blocked > 0;
    for (size_t i = 0; i < c->n_routes; i++)
        any = any || c->routes[i].n_when_blocked > 0;
    return any;
}

static void check_needs(const struct check *k)
{
    const struct pr_config *c = k->c;
    const bool auth = has_auth(c), mailauth = has_mailauth(c), blocked = has_when_blocked(c), http = is_on(&c->ingress.http.address),
               keys = c->dkim.n_keys > 0, srs = c->dkim.forwarding.srs.domain != NULL;
    static const char no_auth[] = "no listener has AUTH", no_mailauth[] = "ingress.mailauth.policy is off, and no rule asks",
                      no_blocked[] = "there is no when_blocked", no_http[] = "ingress.http.address is not set", no_keys[] = "there are no dkim.keys",
                      no_sendmail[] = "sendmail.enabled is false", no_srs[] = "forwarding.srs.domain is not set";
    const bool lists = c->suppression.enabled, unsubscribes = c->feedback.unsubscribe.url != NULL;
    static const char no_lists[] = "suppression.enabled is false", stops_nothing[] = "such entries stop nothing, so none are made";
    const struct {
        const char *setting;
        bool counts;
        const char *why;
    } rows[] = {
        {"cluster.node", c->cluster.on, "there are no cluster.nodes"},
        {"cluster.replace_after", c->cluster.on, "there are no cluster.nodes"},
        {"ingress.auth.users", auth, no_auth},
        {"ingress.auth.dovecot", auth, no_auth},
        {"ingress.auth.tables", auth, no_auth},
        {"ingress.auth.logins", auth, no_auth},
        {"ingress.auth.sender_login", auth || c->ingress.auth.sender_login == PR_SENDER_LOGIN_OFF, no_auth},
        {"ingress.own_recipients", c->ingress.n_own_domains + c->ingress.hosted.n_tables > 0, "there are no ingress.own_domains"},
        {"ingress.relay_recipients", c->ingress.n_relay_domains + c->ingress.relay_domain_tables.n > 0, "there are no ingress.relay_domains"},
        {"ingress.mailauth.trusted_sealers", mailauth, no_mailauth},
        {"ingress.mailauth.exempt_networks", mailauth, no_mailauth},
        {"ingress.mailauth.exempt_domains", mailauth, no_mailauth},
        {"ingress.rates_unanswered", c->ingress.n_rates > 0, "there are no ingress.rates"},
        {"ingress.http.tokens", http, no_http},
        {"ingress.http.certificate", http, no_http},
        {"sendmail.may_set", c->sendmail.enabled, no_sendmail},
        {"delivery.when_blocked_classes", blocked, no_blocked},
        {"delivery.when_blocked_after", blocked, no_blocked},
        {"dkim.by", keys, no_keys},
        {"dkim.on_error", keys, no_keys},
        {"dkim.expire", keys, no_keys},
        {"dkim.headers", keys, no_keys},
        {"dkim.oversign", keys, no_keys},
        {"dkim.rotation.preamble", c->dkim.rotation.n_program > 0, "there is no dkim.rotation.program"},
        {"forwarding.srs.submitted", srs, no_srs},
        {"forwarding.srs.exempt", srs, no_srs},
        {"forwarding.srs.old_secret", srs, no_srs},
        {"suppression.at_injection", lists, no_lists},
        {"suppression.bounce.stops", lists || unsubscribes, no_lists},
        {"suppression.bounce.keep", lists && c->suppression.bounce.stops != PR_STOPS_NOTHING, lists ? stops_nothing : no_lists},
        {"suppression.complaint.stops", lists || unsubscribes, no_lists},
        {"suppression.complaint.keep", lists && c->suppression.complaint.stops != PR_STOPS_NOTHING, lists ? stops_nothing : no_lists},
        {"suppression.unsubscribe.stops", lists || unsubscribes, no_lists},
        {"suppression.unsubscribe.keep", lists || unsubscribes, no_lists},
        {"rewrite.canonical_classes", pr_config_has_canonical(c), "there are no canonical tables"},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        if (!rows[i].counts && pr_config_changes(k->c, rows[i].setting, NULL))
            say(k, rows[i].setting, NULL, PR_CONF_WARNING, "this has no effect: %s", rows[i].why);
}

static void check_event_log(const struct check *k)
{
    static const char *const settings[] = {"events.keep", "events.size"};
    for (size_t i = 0; i < PR_ARRAY_LEN(settings) && !pr_config_events_on(k->c); i++)
        if (pr_config_changes(k->c, settings[i], NULL))
            say(k, settings[i], NULL, PR_CONF_WARNING, "no new events are logged: events.enabled is false");
}

static void check_stress(const struct check *k)
{
    const struct pr_config *c = k->c;
    const struct {
        const char *setting, *usual;
        bool counts;
    } rows[] = {
        {"ingress.stress.command_timeout", "ingress.timeouts.command", c->ingress.stress.command_timeout_ms < c->ingress.command_timeout_ms},
        {"ingress.stress.hard_errors", "ingress.limits.hard_errors", c->ingress.stress.errors_hard < c->ingress.errors_hard},
        {"ingress.stress.harmless_commands", "ingress.limits.harmless_commands", c->ingress.stress.harmless_max < c->ingress.harmless_max},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        if (!rows[i].counts && pr_config_changes(k->c, rows[i].setting, NULL))
            say(k, rows[i].setting, NULL, PR_CONF_WARNING, "this has no effect: it is not below %s", rows[i].usual);
}

/* ---- who may send ---- */

/* The first rule refuses everybody. */
static bool is_closed(const struct check *k, const struct pr_conf_listener *l, enum pr_access_stage stage)
{
    const struct pr_conf_rules *list = &k->c->ingress.restrictions[stage];
    const struct pr_conf_rule *r = list->rules;
    return list->n > 0 && r->if_ == PR_IF_ANY && (r->then == PR_THEN_REJECT || r->then == PR_THEN_DEFER) && pr_conf_rule_applies(r, l) &&
           !pr_conf_warns_only(k->c, stage);
}

static bool takes_mail(const struct check *k, const struct pr_conf_listener *l)
{
    const struct pr_config *c = k->c;
    bool trusts = l->trusted_networks != NULL ? l->n_trusted_networks > 0 : c->ingress.n_trusted_networks > 0;
    bool bounces = c->feedback.n_keys > 0 && c->feedback.verp.domain != NULL;
    return trusts || bounces || l->filtered || pr_conf_listener_auth(l) != PR_LISTENER_AUTH_OFF || pr_conf_rules_check_relay(c, l) ||
           pr_conf_has_domain_tables(c) || c->ingress.n_own_domains + c->ingress.n_relay_domains + c->rewrite.n_virtual_domains > 0;
}

static void check_listener(const struct check *k, const struct pr_conf_listener *l)
{
    bool auth = pr_conf_listener_auth(l) != PR_LISTENER_AUTH_OFF, tls = pr_conf_listener_tls(k->c, l) != PR_LISTENER_TLS_NONE;
    if (!auth && pr_config_changes(k->c, "ingress.listeners[].auth_in_clear", l))
        say(k, "ingress.listeners[].auth_in_clear", l, PR_CONF_WARNING, "this has no effect: the listener has no AUTH");
    static const char *const of_tls[] = {"ingress.listeners[].tls.certificate", "ingress.listeners[].tls.client_ca", "ingress.listeners[].tls.min_version"};
    for (size_t i = 0; i < PR_ARRAY_LEN(of_tls) && !tls; i++)
        if (pr_config_changes(k->c, of_tls[i], l))
            say(k, of_tls[i], l, PR_CONF_WARNING, "this has no effect: the listener has no TLS");
    for (unsigned s = 0; s < PR_ACCESS_STAGE_NR; s++)
        if (is_closed(k, l, (enum pr_access_stage)s)) {
            say(k, "ingress.listeners[].name", l, PR_CONF_WARNING, "nobody can send by this listener: the first rule of restrictions.%s refuses everybody",
                pr_access_stage_names[s]);
            return;
        }
    if (l->kind == PR_LISTENER_SMTP && !takes_mail(k, l))
        say(k, "ingress.listeners[].name", l, PR_CONF_WARNING,
            "all mail is refused by this listener: there are no own_domains or relay_domains, and no trusted_networks or AUTH");
    else if (l->kind == PR_LISTENER_SMTP && pr_conf_listener_auth(l) == PR_LISTENER_AUTH_REQUIRED && k->c->ingress.n_own_domains > 0 &&
             pr_config_changes(k->c, "ingress.listeners[].auth", l))
        say(k, "ingress.listeners[].auth", l, PR_CONF_WARNING, "mail of other servers is refused by this listener: they have no login");
}

static void check_rates(const struct check *k)
{
    for (size_t i = 0; i < k->c->ingress.n_rates; i++) {
        const struct pr_conf_ingress_rate *r = &k->c->ingress.rates[i];
        bool one = r->by == PR_RATE_SENDER || r->by == PR_RATE_LOGIN || r->by == PR_RATE_TENANT || (r->by == PR_RATE_SENDER_DOMAIN && r->match[0] != '.');
        if (r->each && (one || strcmp(r->match, "*") == 0))
            say(k, "ingress.rates[].each", r, PR_CONF_WARNING, "each has no effect here: it is for a network, or .example.com");
        if (r->by != PR_RATE_CLIENT && pr_config_changes(k->c, "ingress.rates[].prefix_v4", r))
            say(k, "ingress.rates[].prefix_v4", r, PR_CONF_WARNING, "this has no effect: it is for `by: client`");
        if (r->by != PR_RATE_CLIENT && pr_config_changes(k->c, "ingress.rates[].prefix_v6", r))
            say(k, "ingress.rates[].prefix_v6", r, PR_CONF_WARNING, "this has no effect: it is for `by: client`");
    }
}

static bool asks_service(const struct pr_config *c, const char *name)
{
    for (unsigned s = 0; s < PR_ACCESS_LIST_NR; s++)
        for (size_t i = 0; i < c->ingress.restrictions[s].n; i++) {
            const char *service = c->ingress.restrictions[s].rules[i].service;
            if (service != NULL && strcmp(service, name) == 0)
                return true;
        }
    return false;
}

static void check_rules(const struct check *k)
{
    const struct pr_config *c = k->c;
    for (size_t i = 0; i < c->ingress.n_services; i++)
        if (!asks_service(c, c->ingress.services[i].name))
            say(k, "ingress.policy_services[].name", &c->ingress.services[i], PR_CONF_WARNING, "no rule asks this policy server");
    for (unsigned s = 0; s < PR_ACCESS_STAGE_NR; s++)
        if (pr_conf_warns_only(c, (enum pr_access_stage)s) && c->ingress.restrictions[s].n == 0)
            say(k, "ingress.restrictions.warn_only", NULL, PR_CONF_WARNING, "restrictions.%s has no rules", pr_access_stage_names[s]);
    if (c->ingress.faults[PR_FAULT_DKIM] >= PR_FAULT_HOLD && c->dkim.n_keys == 0)
        say(k, "ingress.sender_faults.dkim", NULL, PR_CONF_WARNING, "there are no dkim.keys, so all mail of our own senders %s",
            c->ingress.faults[PR_FAULT_DKIM] == PR_FAULT_HOLD ? "waits on hold" : "is refused");
}

/* ---- what leaves ---- */

/* Its exchangers are this server, which would send the mail to itself (5.4.6). */
static void check_own_domains(const struct check *k)
{
    const struct pr_config *c = k->c;
    bool tables = c->rewrite.maps[MAIL_MAP_ALIASES].n + c->rewrite.maps[MAIL_MAP_VIRTUAL_ALIASES].n + c->routing.recipient_tables.n > 0;
    for (size_t i = 0; i < c->ingress.n_own_domains && !tables; i++) {
        const char *domain = c->ingress.own_domains[i];
        if (pr_config_route(c, pr_slice_str(domain))->kind == PR_ROUTE_MX) {
            say(k, "ingress.own_domains", NULL, PR_CONF_WARNING,
                "mail for %s would come back to this server, and be returned: name the server of its mailboxes in routes", domain);
            return;
        }
    }
}

/* Both lists take mail from everybody; the recipients are those of own_domains. */
static void check_relay_domains(const struct check *k)
{
    const struct pr_config *c = k->c;
    struct pr_map own;
    pr_map_init(&own, 0);
    for (size_t i = 0; i < c->ingress.n_own_domains; i++)
        pr_map_put_str(&own, pr_slice_str(c->ingress.own_domains[i]), c->ingress.own_domains[i]);
    for (size_t i = 0; i < c->ingress.n_relay_domains; i++)
        if (pr_map_get_str(&own, pr_slice_str(c->ingress.relay_domains[i])) != NULL)
            say(k, "ingress.relay_domains", NULL, PR_CONF_WARNING, "%s is one of own_domains, which takes precedence", c->ingress.relay_domains[i]);
    pr_map_fini(&own);
}

static void check_families(const struct check *k)
{
    const struct pr_config *c = k->c;
    for (size_t i = 0; i < c->n_sources; i++) {
        const struct pr_conf_source *s = &c->sources[i];
        if (pr_source_has_address(s) && (s->ipv4 == NULL || !c->delivery.ipv4) && (s->ipv6 == NULL || !c->delivery.ipv6))
            say(k, "sources[].name", s, PR_CONF_WARNING, "no mail leaves from the source %s: delivery.%s is false", s->name, s->ipv4 != NULL ? "ipv4" : "ipv6");
    }
    for (size_t i = 0; i < c->delivery.n_refused_networks; i++) {
        const struct pr_cidr *n = &c->delivery.refused_networks[i];
        bool v4 = IN6_IS_ADDR_V4MAPPED(&n->net);
        if (n->prefix == (v4 ? 96U : 0U))
            say(k, "delivery.refused_networks", NULL, PR_CONF_WARNING, "no mail exchanger can be reached over %s: all its addresses are refused", v4 ? "IPv4" : "IPv6");
    }
}

static void check_credentials(const struct check *k)
{
    for (size_t i = 0; i < k->c->delivery.n_credentials; i++)
        if (strncmp(k->c->delivery.credentials[i].next_hop, "lmtp:", 5) == 0)
            say(k, "delivery.credentials[].next_hop", &k->c->delivery.credentials[i], PR_CONF_WARNING, "this has no effect: we log in over SMTP alone, not over LMTP");
}

/* An own listener among the next hops that are tried later. */
static void check_loops(const struct check *k, const char *setting, const void *element, const struct pr_conf_route *hops, size_t n)
{
    for (size_t i = 0; i < n; i++)
        for (size_t j = 0; j < k->c->ingress.n_listeners && hops[i].next_hop.host != NULL; j++) {
            const struct pr_hostport *at = &k->c->ingress.listeners[j].address;
            if (at->host != NULL && at->port == hops[i].next_hop.port && strcmp(at->host, hops[i].next_hop.host) == 0)
                say(k, setting, element, PR_CONF_WARNING, "mail loop: %s is our own listener %s", hops[i].text, k->c->ingress.listeners[j].name);
        }
}

static void check_signed_fields(const struct check *k)
{
    static const char *const changing[] = {"Received", "Return-Path", "Bcc", "DKIM-Signature"};
    for (size_t i = 0; i < k->c->dkim.n_headers + k->c->dkim.n_oversign; i++) {
        bool over = i >= k->c->dkim.n_headers;
        const char *name = over ? k->c->dkim.oversign[i - k->c->dkim.n_headers] : k->c->dkim.headers[i];
        for (size_t f = 0; f < PR_ARRAY_LEN(changing); f++)
            if (pr_slice_ieq_str(pr_slice_str(name), changing[f]))
                say(k, over ? "dkim.oversign" : "dkim.headers", NULL, PR_CONF_WARNING, "other servers change %s on the way, and no signature would be valid", name);
    }
}

/* ---- the queue, the bus ---- */

static void check_lifetimes(const struct check *k)
{
    for (size_t i = 0; i < k->c->queue.n_lifetimes; i++)
        if (k->c->queue.lifetimes[i].lifetime_ms <= k->c->queue.retry_ms[0])
            say(k, "queue.lifetimes[].lifetime", &k->c->queue.lifetimes[i], PR_CONF_WARNING, "the first pause of queue.retry is not shorter: one attempt only");
}

static void check_bus(const struct check *k)
{
    const struct pr_config *c = k->c;
    if (!c->cluster.on && strncmp(c->bus.address, "tcp://", 6) == 0 && strncmp(c->bus.address, "tcp://127.", 10) != 0 &&
        strncmp(c->bus.address, "tcp://localhost:", 16) != 0 && strncmp(c->bus.address, "tcp://[::1]:", 12) != 0)
        say(k, "bus.address", NULL, PR_CONF_WARNING,
            "whoever reaches this address can read and send all mail: name the machine in cluster.nodes, with keys (postrider keys)");
}

/* ---- tables ---- */

static bool is_among(char *const *names, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(names[i], name) == 0)
            return true;
    return false;
}

static bool is_asked(const struct pr_config *c, const char *table)
{
    bool asked = is_among(c->ingress.own_recipients, c->ingress.n_own_recipients, table) ||
                 is_among(c->ingress.relay_recipients, c->ingress.n_relay_recipients, table) ||
                 is_among(c->ingress.auth.tables, c->ingress.auth.n_tables, table) ||
                 is_among(c->routing.recipient_tables.names, c->routing.recipient_tables.n, table) ||
                 is_among(c->routing.sender_tables.names, c->routing.sender_tables.n, table) ||
                 is_among(c->ingress.hosted.tables, c->ingress.hosted.n_tables, table) ||
                 (c->ingress.command_filter != NULL && strcmp(c->ingress.command_filter, table) == 0) ||
                 is_among(c->ingress.relay_domain_tables.names, c->ingress.relay_domain_tables.n, table) ||
                 is_among(c->ingress.alias_domain_tables.names, c->ingress.alias_domain_tables.n, table) ||
                 is_among(c->ingress.trusted_certificates.names, c->ingress.trusted_certificates.n, table) ||
                 is_among(c->ingress.auth.sender_owners.names, c->ingress.auth.sender_owners.n, table) ||
                 is_among(c->ingress.screen.tables, c->ingress.screen.n_tables, table) ||
                 (c->delivery.tls_table != NULL && strcmp(c->delivery.tls_table, table) == 0) ||
                 (c->delivery.credentials_table != NULL && strcmp(c->delivery.credentials_table, table) == 0);
    for (size_t i = 0; i < c->n_tables; i++)
        asked = asked || is_among(c->tables[i].tables, c->tables[i].n_tables, table);
    for (size_t i = 0; i < c->n_routes; i++)
        asked = asked || pr_slice_eq_str(pr_slice_str(c->routes[i].own.credentials_table), table);
    for (unsigned m = 0; m < MAIL_MAP_NR; m++)
        asked = asked || is_among(c->rewrite.maps[m].tables, c->rewrite.maps[m].n, table);
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        asked = asked || is_among(c->ingress.listeners[i].sender_owners.names, c->ingress.listeners[i].sender_owners.n, table);
    for (unsigned s = 0; s < PR_ACCESS_LIST_NR; s++)
        for (size_t i = 0; i < c->ingress.restrictions[s].n; i++) {
            const char *named = c->ingress.restrictions[s].rules[i].table;
            asked = asked || (named != NULL && strcmp(named, table) == 0);
        }
    return asked;
}

static void check_tables(const struct check *k)
{
    const char *delimiters = k->c->rewrite.recipient_delimiter;
    for (size_t i = 0; i < k->c->n_tables; i++)
        if (!is_asked(k->c, k->c->tables[i].name))
            say(k, "tables[].name", &k->c->tables[i], PR_CONF_WARNING, "no setting names the table %s", k->c->tables[i].name);
    for (const char *d = delimiters; d != NULL && *d != '\0'; d++)
        if (pr_is_alnum(*d) || *d == '@')
            say(k, "rewrite.recipient_delimiter", NULL, PR_CONF_WARNING, "%c %s", *d,
                *d == '@' ? "is never part of a user's name" : "occurs in names, which would be cut there");
}

void cli_check_effects(const struct pr_config *c, struct pr_conf_errors *e)
{
    const struct check k = {c, e};
    check_needs(&k);
    check_event_log(&k);
    check_stress(&k);
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        if (pr_config_changes(c, "ingress.listeners", NULL))
            check_listener(&k, &c->ingress.listeners[i]);
    check_rates(&k);
    check_rules(&k);
    check_own_domains(&k);
    check_relay_domains(&k);
    check_families(&k);
    check_loops(&k, "delivery.fallback_relays", NULL, c->delivery.fallback_relays, c->delivery.n_fallback_relays);
    check_loops(&k, "delivery.when_blocked", NULL, c->delivery.when_blocked, c->delivery.n_when_blocked);
    for (size_t i = 0; i < c->n_routes; i++) {
        check_loops(&k, "routes[].fallback", &c->routes[i], c->routes[i].fallback, c->routes[i].n_fallback);
        check_loops(&k, "routes[].when_blocked", &c->routes[i], c->routes[i].when_blocked, c->routes[i].n_when_blocked);
    }
    for (size_t i = 0; i < c->n_sources; i++)
        check_loops(&k, "sources[].via", &c->sources[i], &c->sources[i].via, 1);
    check_signed_fields(&k);
    check_credentials(&k);
    check_lifetimes(&k);
    check_bus(&k);
    check_tables(&k);
}
