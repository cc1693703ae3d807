/* transports.c - outgoing mail: transports and next hops become routes, with their options, logins and limits. */
#include <inttypes.h>

#include "common/conf/parse/postfix_hop.h"
#include "deploy/cli/migrate/postfix/convert.h"

/* The names lack smtp_ or lmtp_. */
static const struct {
    const char *name, *key;
} timeouts[] = {{"connect_timeout", "connect"}, {"helo_timeout", "greeting"},
                {"lhlo_timeout", "greeting"},   {"mail_timeout", "command"},
                {"rcpt_timeout", "command"},    {"data_init_timeout", "data"},
                {"data_xfer_timeout", "block"}, {"data_done_timeout", "dot"},
                {"quit_timeout", "quit"},       {"connection_cache_time_limit", "idle"}};

static bool is_lmtp(struct pf_view v) { return v.service != NULL && pf_eq(v.service->command, "lmtp"); }

static const char *client_name(struct pf_view v, const char *name)
{
    return PF_FORMAT(v, "%s_%s", is_lmtp(v) ? "lmtp" : "smtp", name);
}

/* The smtp_ parameters of main.cf become `delivery`, so a route needs only the others. */
static enum pf_when when_for(struct pf_view v)
{
    return v.service == NULL || is_lmtp(v) ? PF_IF_GIVEN : PF_IF_OVERRIDDEN;
}

static bool differs(struct pf_view v, const char *name)
{
    return when_for(v) == PF_IF_GIVEN ? pf_given(v, name) : pf_overridden(v, name);
}

static json_t *find(struct pf_view v, const char *path, const char *key, const char *value)
{
    json_t *list = cli_migration_get(v.x->m.config, path);
    for (size_t i = 0; i < json_array_size(list); i++)
        if (pf_eq(pf_text(json_array_get(list, i), key), value))
            return json_array_get(list, i);
    return NULL;
}

/* ---- next hops ---- */

static const char *host_hop(struct pf_view v, const char *hop)
{
    struct pr_slice list = pr_slice_str(hop);
    struct pr_buf b = {0};
    struct pr_postfix_client client = {.lmtp = is_lmtp(v),
                                       .no_mx = cli_pf_yes(pf_top(v), "disable_dns_lookups", "routes[].via"),
                                       .port = cli_pf_take(pf_top(v), client_name(v, "tcp_port"), "routes[].via")};
    client.no_mx |= pf_eq(cli_pf_take(pf_top(v), client_name(v, "dns_support_level"), "routes[].via"), "disabled");
    (void)pr_postfix_hop_next(&list, client, &b);
    const char *via = pr_arena_take_cstr(&v.x->cf.arena, &b);
    const char *host = via + (client.lmtp ? strlen("lmtp:") : 0);
    bool is_name = pr_is_alpha(host[host[0] == '[']) && strstr(host, "::") == NULL;
    if (cli_pf_among("native", cli_pf_peek(v, client_name(v, "host_lookup"))) ||
        (is_name && (client.no_mx || strchr(host, '.') == NULL)))
        cli_pf_set(pf_top(v), client_name(v, "host_lookup"), "delivery.host_lookup", json_string("native"));
    return via;
}

static json_t *host_hops(struct pf_view v, const char **hops)
{
    for (const char **w = hops; *w != NULL; w++)
        *w = host_hop(v, *w);
    return cli_pf_list(hops);
}

/* Finds the service of transport:nexthop, and the next hop that Postfix would use. */
static struct pf_view resolve(struct pf_view v, const char *name, const char *transport, const char **ret_hop)
{
    const char *service = cli_pf_cut(v, transport, ':', ret_hop);
    v = pf_as(pf_top(v), cli_pf_service(v, service[0] == '\0' ? "smtp" : service));
    if (**ret_hop != '\0' || v.service == NULL || !cli_pf_among(v.service->command, "smtp lmtp"))
        return v;
    if (cli_pf_among(name, "default_transport relay_transport sender_dependent_*"))
        *ret_hop = cli_pf_take(pf_as(v, NULL), "relayhost", "routes[].via");
    else if (pf_eq(name, "content_filter"))
        *ret_hop = cli_pf_take(pf_as(v, NULL), "default_filter_nexthop", "routes[].via");
    return v;
}

const char *cli_pf_via(struct pf_view v, const char *name, const char *transport)
{
    const char *hop;
    struct pf_view t = resolve(v, name, transport, &hop);
    const struct pf_service *s = t.service;
    if (s == NULL || !cli_pf_among(s->command, "smtp lmtp local virtual pipe error discard")) {
        cli_pf_not_possible(
            v, name,
            PF_FORMAT(v, "master.cf has no transport for %s, so its mail waits: correct its entry in routes.",
                      transport));
        return "retry:4.3.5 Unknown transport";
    }
    if (cli_pf_among(s->name, cli_pf_take(pf_as(t, NULL), "defer_transports", "routes[].via, as retry:")))
        return "retry:4.3.2 Deferred transport";
    if (cli_pf_among(s->command, "local virtual pipe"))
        return cli_pf_agent(t, hop);
    cli_pf_mark(s->entry, PF_CARRIED, "routes");
    if (pf_eq(s->command, "discard"))
        return "discard";
    if (pf_eq(s->command, "error"))
        return PF_FORMAT(v, "%s:%s", pf_eq(s->name, "retry") ? "retry" : "error",
                         hop[0] == '\0' ? "Address is undeliverable" : hop);
    if (cli_pf_among(name, "mailbox_transport fallback_transport"))
        cli_pf_not_needed(t, PF_FORMAT(v, "%s_destination_*", s->name),
                          "The limits of local delivery apply to this mail, as in Postfix.");
    hop = pf_words(v, hop)[0];
    if (!is_lmtp(t))
        return hop == NULL ? "mx" : host_hop(t, hop);
    if (hop != NULL && pf_after(hop, "unix:") != NULL) {
        cli_pf_not_needed(t, "lmtp_*tls*", "LMTP over a local socket needs no TLS.");
        return PF_FORMAT(v, "lmtp:%s", cli_pf_socket(t, hop));
    }
    return host_hop(t, hop == NULL ? "localhost" : hop);
}

/* ---- limits ---- */

static void set_timeouts(struct pf_view v)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(timeouts); i++)
        cli_pf_row(v, (struct pf_row){client_name(v, timeouts[i].name), PF_FORMAT(v, "timeouts.%s", timeouts[i].key),
                                      PF_SECONDS, when_for(v)});
}

/* TRANSPORT_name if it is given, else default_name. */
static const char *limit_name(struct pf_view v, const char *transport, const char *name)
{
    const char *own = PF_FORMAT(v, "%s_%s", transport, name);
    if (pf_given(v, own))
        cli_pf_not_needed(v, PF_FORMAT(v, "default_%s", name), "The transports have their own value.");
    return pf_given(v, own) ? own : PF_FORMAT(v, "default_%s", name);
}

/* A delay also means one delivery at a time. Without one, the entry must not inherit the rate of "*". */
static void set_rate(struct pf_view limit, const char *name, const char *key)
{
    uint64_t delay = cli_pf_number(limit, name, key, 's');
    if (delay > 0) {
        cli_pf_set(limit, name, key,
                   60 % delay == 0 ? json_sprintf("%" PRIu64 "/min", 60 / delay)
                                   : json_sprintf("%" PRIu64 "/d", delay > 86400 ? 1 : 86400 / delay));
        cli_pf_set(limit, name, "connections", json_integer(1));
    } else if (cli_migration_get(find(limit, "limits", "destination", "*"), key) != NULL) {
        cli_pf_set(limit, name, key, json_string("unlimited"));
        if (json_object_get(limit.map, "connections") == NULL)
            cli_pf_row(limit,
                       (struct pf_row){"default_destination_concurrency_limit", "connections", PF_COUNT, PF_ALWAYS});
    }
}

static void set_limits(struct pf_view t, const char *destination)
{
    const struct pf_service *s = t.service;
    struct pf_view limit = {t.x, NULL, json_object(),
                            "limits[]."}; /* the queue manager reads these, and not the -o of a transport */
    uint32_t processes;
    pf_put(limit.map, "destination", destination);
    const char *concurrency = limit_name(limit, s->name, "destination_concurrency_limit");
    cli_pf_row(limit, (struct pf_row){concurrency, "connections", PF_COUNT, PF_IF_GIVEN});
    if (pr_parse_u32(pr_slice_str(s->processes), UINT32_MAX, &processes) == 0 && processes > 0 &&
        processes < cli_pf_number(limit, concurrency, "connections", 0))
        cli_migration_set(limit.map, "connections", json_integer(processes), "the process limit in master.cf");
    set_rate(limit, limit_name(limit, s->name, "destination_rate_delay"), "rate");
    set_rate(limit, limit_name(limit, s->name, "transport_rate_delay"), "total_rate");
    if (cli_pf_among(s->command, "smtp lmtp")) {
        cli_pf_row(limit,
                   (struct pf_row){limit_name(limit, s->name, "destination_recipient_limit"), "recipients_per_message",
                                   PF_COUNT, pf_eq(destination, "*") ? PF_ALWAYS : PF_IF_GIVEN});
        cli_pf_row(pf_as(limit, s), (struct pf_row){client_name(t, "connection_reuse_count_limit"),
                                                    "messages_per_connection", PF_COUNT, PF_IF_GIVEN});
        set_timeouts(pf_as(limit, s));
    }
    if (json_object_size(limit.map) > 1 && find(t, "limits", "destination", destination) == NULL)
        cli_migration_append(t.x->m.config, "limits", json_incref(limit.map), NULL);
    json_decref(limit.map);
}

/* ---- options ---- */

/* These have the same keys in `delivery` and in a route. */
static void client_options(struct pf_view v)
{
    const char *ehlo = client_name(v, is_lmtp(v) ? "lhlo_name" : "helo_name");
    cli_pf_row(v, (struct pf_row){ehlo, "ehlo", PF_TEXT, pf_overridden(v, "myhostname") ? PF_ALWAYS : when_for(v)});
    const char *filter = client_name(v, "delivery_status_filter");
    if (differs(v, filter))
        cli_pf_set(v, filter, "status_filter", cli_pf_check_files(v, filter));
    for (const char **part = pf_words(v, "header mime_header nested_header body"); *part != NULL; part++) {
        const char *name = client_name(v, PF_FORMAT(v, "%s_checks", *part));
        if (differs(v, name))
            cli_pf_set(v, name, PF_FORMAT(v, "checks.%s", *part), cli_pf_check_files(v, name));
    }
}

/* Where Postfix would send a password to any server, we keep our default. */
static void login_tls(struct pf_view v)
{
    static const char path[] = "delivery.credentials_tls";
    (void)cli_pf_take(v, client_name(v, "sasl_security_options"), path);
    bool unverified = !cli_pf_among("noplaintext", cli_pf_take(v, client_name(v, "sasl_tls_security_options"), path));
    if (unverified && pf_text(v.map, path) == NULL)
        PF_STEP(v, "A relay host now gets its password only over TLS, with a valid certificate: try each with "
                   "`postrider doctor --to ADDRESS`. Add a private CA to delivery.tls_ca_file.");
    cli_migration_set(v.map, path, json_string("verified"), "smtp_sasl_[tls_]security_options");
}

/* These too exist once. */
static void login_terms(struct pf_view v)
{
    cli_pf_row(v, (struct pf_row){client_name(v, "sender_dependent_authentication"), "delivery.credentials_by_sender",
                                  PF_BOOL, PF_IF_GIVEN});
    const char *name = client_name(v, "sasl_mechanism_filter");
    cli_pf_set(v, name, "delivery.credentials_mechanisms", cli_pf_mechanisms(v, name, "SCRAM-SHA-256 PLAIN LOGIN"));
}

static void logins(struct pf_view v)
{
    const char *enable = client_name(v, "sasl_auth_enable"), *maps = client_name(v, "sasl_password_maps");
    if (!cli_pf_yes(v, enable, "credentials_table")) {
        cli_pf_not_needed(v, is_lmtp(v) ? "lmtp_sasl_*" : "smtp_sasl_* smtp_sender_dependent_authentication",
                          "Postfix does not log in.");
        if (pf_overridden(v, enable) || (is_lmtp(v) && pf_text(v.x->m.config, "delivery.credentials_table") != NULL))
            cli_pf_set(v, enable, "auth", json_false());
        return;
    }
    if (differs(v, enable) || differs(v, maps)) {
        cli_pf_set(v, maps, "credentials_table", json_string(cli_pf_one_table(v, maps)));
        if (cli_migration_get(v.x->m.config, "delivery.credentials_tls") == NULL)
            login_terms(pf_top(v));
    }
    login_tls(pf_top(v));
}

static void source(struct pf_view route)
{
    const char *v4 = cli_pf_take(pf_top(route), client_name(route, "bind_address"), "sources[].ipv4");
    const char *v6 = cli_pf_take(pf_top(route), client_name(route, "bind_address6"), "sources[].ipv6"), *rest;
    json_t *entry = json_object();
    v6 = v6[0] == '[' ? cli_pf_cut(route, v6 + 1, ']', &rest) : v6;
    if (v4[0] != '\0' && !pf_eq(v4, "0.0.0.0"))
        pf_put(entry, "ipv4", v4);
    if (v6[0] != '\0' && !pf_eq(v6, "::"))
        pf_put(entry, "ipv6", v6);
    if (json_object_size(entry) > 0) {
        const char *name = cli_pf_add_named(route, "sources", PF_FORMAT(route, "ip-%s%s", v4, v6), json_incref(entry),
                                            "smtp_bind_address");
        /* Relay hosts from a table have no route that could name the pool. */
        bool general = pf_eq(pf_text(route.map, "domain"), "*") &&
                       cli_pf_peek(route, "sender_dependent_relayhost_maps")[0] != '\0';
        pf_put(
            route.map, "pool",
            cli_pf_add_named(route, "pools", general ? "default" : name, json_pack("{s[s]}", "sources", name), NULL));
    }
    json_decref(entry);
}

static void flags(struct pf_view route)
{
    static const char *const keys[] = {"prepend.return_path", "prepend.original_to", "prepend.delivered_to"};
    for (const char **w = route.service->args; *w != NULL; w++) {
        const char *letters = pf_after(*w, "flags=");
        if (letters == NULL || letters[strspn(letters, is_lmtp(route) ? "RODX" : "ROD")] != '\0')
            cli_pf_mark(route.service->entry, PF_NOT_POSSIBLE,
                        "Of its arguments only the flags D, O and R are converted. For final delivery use LMTP.");
        for (size_t i = 0; letters != NULL && i < PR_ARRAY_LEN(keys); i++)
            if (strchr(letters, "ROD"[i]) != NULL)
                cli_migration_set(route.map, keys[i], json_true(), *w);
    }
}

static void route_options(struct pf_view route, const char *hop)
{
    const char *fallback = client_name(route, "fallback_relay"), **hops = pf_words(route, hop);
    client_options(route);
    logins(route);
    source(route);
    cli_pf_route_tls(route);
    if (pf_overridden(route, "inet_protocols")) {
        const char *protocols = cli_pf_peek(route, "inet_protocols");
        cli_pf_set(route, "inet_protocols", "ip_version",
                   json_string(cli_pf_among(protocols, "ipv4 ipv6") ? protocols : "both"));
    }
    bool several = hops[0] != NULL && hops[1] != NULL;
    if (!is_lmtp(route) && (several || differs(route, fallback) || differs(route, "fallback_relay")))
        cli_pf_set(route, fallback, "fallback",
                   host_hops(route, pf_words(route, PF_FORMAT(route, "%s %s", hop, cli_pf_peek(route, fallback))) +
                                        (hops[0] != NULL)));
    if (pf_text(route.map, "pool") != NULL ||
        json_object_get(route.map, "fallback") != NULL) /* so NAME:[host] in a table keeps them */
        cli_pf_row(route, (struct pf_row){client_name(route, is_lmtp(route) ? "lhlo_name" : "helo_name"), "ehlo",
                                          PF_TEXT, PF_ALWAYS});
    flags(route);
}

json_t *cli_pf_route(struct pf_view v, const char *name, const char *domain, const char *transport)
{
    const char *hop, *via = cli_pf_via(v, name, transport);
    if (find(v, "routes", "domain", domain) != NULL)
        return NULL;
    struct pf_view route = pf_in(resolve(v, name, transport, &hop),
                                 cli_migration_append(v.x->m.config, "routes", json_object(), name), "routes[].");
    pf_put(route.map, "domain", domain);
    pf_put(route.map, "via", via);
    if (cli_pf_among(via, "retry:* error:* discard") || route.service == NULL)
        return route.map;
    if (cli_pf_among(route.service->command, "smtp lmtp"))
        route_options(route, hop);
    bool by_name = pf_eq(via, "mx") || pf_eq(domain, "*") ||
                   (pf_after(domain, "transport:") != NULL && !pf_eq(route.service->command, "pipe"));
    if (!pf_eq(route.service->command, "local")) /* each user has local.concurrency */
        set_limits(route, by_name ? domain : via);
    return route.map;
}

const char *cli_pf_filter(struct pf_view v, const char *name, const char *transport)
{
    const char *hop;
    bool is_new;
    json_t *text = cli_migration_string(transport);
    const char *filter = cli_pf_name(v, "filter", cli_pf_cut(v, transport, ':', &hop), text, &is_new);
    json_decref(text);
    cli_pf_route(v, name, PF_FORMAT(v, "filter:%s", filter), transport);
    struct pf_view client = resolve(v, name, transport, &hop);
    if (pf_overridden(client, "smtp_generic_maps") && cli_pf_peek(client, "smtp_generic_maps")[0] == '\0')
        cli_pf_not_needed(client, "smtp_generic_maps", "rewrite.generic does not apply to filters.");
    return filter;
}

/* The transports that the tables of a parameter name get routes. A database can name any. Returns the
 * names of those that send by SMTP. */
static json_t *named_transports(struct pf_view v, const char *name)
{
    json_t *clients = json_array();
    json_t *named = json_object();
    bool all = false;
    for (const char **w = pf_words(v, cli_pf_peek(v, name)); *w != NULL; w++) {
        const char **lines = cli_pf_lines(v, *w);
        for (all = all || lines == NULL; lines != NULL && *lines != NULL; lines++)
            for (const char **word = cli_pf_split(&v.x->cf, *lines + strcspn(*lines, " \t"), " \t:"); *word != NULL;
                 word++)
                json_object_set_new(named, *word, json_true());
    }
    for (size_t i = 0; i < v.x->cf.n_services; i++) {
        const struct pf_service *s = v.x->cf.services[i];
        if ((!all && json_object_get(named, s->name) == NULL) ||
            !cli_pf_among(s->command, "smtp lmtp local virtual pipe error discard"))
            continue;
        /* Aliases and .forward files need some route to local. */
        bool only_way = pf_eq(s->name, "local") && json_object_get(named, "local") != NULL &&
                        find(v, "routes", "via", "local") == NULL;
        if (cli_pf_among(s->name, "local virtual error retry discard") && !only_way)
            (void)cli_pf_via(v, "transport_maps", s->name);
        else
            cli_pf_route(v, "transport_maps", PF_FORMAT(v, "transport:%s", s->name), s->name);
        if (pf_eq(s->command, "smtp"))
            json_array_append_new(clients, json_string(s->name));
    }
    json_decref(named);
    return clients;
}

/* In a sender's table a transport without a next hop sends to relayhost, and in transport_maps to the recipient's
 * domain. So it gets a second route, and this table leads there. NULL: there is no difference. */
static const char *to_relayhost(struct pf_view v, const char *name, const json_t *clients)
{
    if (cli_pf_peek(v, "relayhost")[0] == '\0' || json_array_size(clients) == 0)
        return NULL;
    json_t *table = json_pack("{ss}", "type", "pcre");
    for (size_t i = 0; i < json_array_size(clients); i++) {
        const char *client = json_string_value(json_array_get(clients, i));
        cli_pf_route(v, name, PF_FORMAT(v, "transport:%s-relayhost", client), client);
        cli_migration_append(table, "entries", json_sprintf("/^\\Q%s\\E:?$/ %s-relayhost", client, client), NULL);
    }
    cli_migration_append(table, "entries", json_string("/(.*)/ $1"), NULL);
    return cli_pf_add_named(v, "tables", "to_relayhost", table, name);
}

/* then: NULL, or a table that gets each result. */
static void sender_tables(struct pf_view v, const char *name, const char *then)
{
    for (const char **w = pf_words(v, cli_pf_take(v, name, "routing.sender_tables")); *w != NULL; w++) {
        const char *table = cli_pf_table(v, name, *w);
        if (then != NULL)
            table = cli_pf_add_named(v, "tables", table,
                                     json_pack("{sss[ss]sb}", "type", "pipe", "tables", table, then, "whole_keys",
                                               cli_pf_among(*w, "*pcre:* *regexp:*")),
                                     name);
        cli_migration_append(v.map, "routing.sender_tables", json_string(table), name);
    }
}

static void tables_of_transports(struct pf_view v)
{
    static const char by_sender[] = "sender_dependent_default_transport_maps";
    json_t *clients = named_transports(v, by_sender);
    json_decref(named_transports(v, "transport_maps"));
    sender_tables(v, by_sender, to_relayhost(v, by_sender, clients));
    const char *hop;
    (void)cli_pf_cut(v, cli_pf_peek(v, "default_transport"), ':', &hop);
    if (hop[0] == '\0')
        sender_tables(v, "sender_dependent_relayhost_maps", NULL);
    else
        cli_pf_not_needed(v, "sender_dependent_relayhost_maps", "The next hop of default_transport overrules it.");
    if (json_array_size(clients) > 0 && cli_pf_peek(v, "sender_dependent_relayhost_maps")[0] != '\0')
        PF_STEP(v, "A sender who is in both sender_dependent_* tables gets only the transport: write the relay host "
                   "behind it, as NAME:[host].");
    json_decref(clients);
}

void cli_pf_delivery(struct pf_view v)
{
    struct pf_view delivery = pf_in(v, json_object(), "delivery.");
    const char *protocols =
        cli_pf_take(v, "inet_protocols", "delivery.ipv4, delivery.ipv6, ingress.listeners[].address");
    uint32_t port;
    json_object_set_new(v.map, "delivery", delivery.map);
    if (cli_pf_among(protocols, "ipv4 ipv6"))
        cli_pf_set(delivery, "inet_protocols", pf_eq(protocols, "ipv4") ? "ipv6" : "ipv4", json_false());
    if (pf_given(v, "smtp_tcp_port") &&
        pr_parse_u32(pr_postfix_port(pr_slice_str(cli_pf_peek(v, "smtp_tcp_port"))), UINT16_MAX, &port) == 0)
        cli_pf_set(delivery, "smtp_tcp_port", "smtp_port", json_integer(port));
    if (pf_eq(cli_pf_peek(v, "smtp_dns_support_level"), "dnssec"))
        cli_pf_set(delivery, "smtp_dns_support_level", "dns.trusted", json_true());
    if (cli_pf_take(delivery, "smtp_fallback_relay", "fallback_relays")[0] != '\0')
        cli_pf_set(delivery, "smtp_fallback_relay", "fallback_relays",
                   host_hops(v, pf_words(v, cli_pf_peek(v, "smtp_fallback_relay"))));
    for (const char **w = pf_words(v, "smtp_host_lookup lmtp_host_lookup"); *w != NULL; w++)
        cli_pf_set(delivery, *w, "host_lookup",
                   cli_pf_among("native", cli_pf_peek(v, *w)) ? json_string("native") : NULL);
    client_options(delivery);
    set_timeouts(delivery);
    logins(delivery);
    cli_pf_client_tls(delivery);
    cli_pf_route(v, "default_transport", "*", cli_pf_take(v, "default_transport", "routes[].via"));
    tables_of_transports(v);
    if (cli_pf_peek(v, "transport_maps")[0] != '\0' &&
        !pf_eq(cli_pf_peek(v, "queue_directory"), cli_pf_default("queue_directory")))
        cli_pf_row(v, (struct pf_row){"queue_directory", "routing.socket_directory", PF_TEXT, PF_ALWAYS});
    cli_pf_not_needed(v, "relayhost", "The transports name their own next hop.");
}
