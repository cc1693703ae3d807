/* domains.c - Postfix's address classes: local, virtual alias, virtual mailbox and relay domains, with their recipients
 * and routes. */
#include "deploy/cli/migrate/postfix/convert.h"

struct domains {
    json_t *names;  /* a list */
    json_t *tables; /* their names */
};

static const char *at(const json_t *list, size_t i) { return json_string_value(json_array_get(list, i)); }

/* A domain belongs to the first class that lists it: `seen` has those before. */
static void add_domain(struct domains *d, json_t *seen, const char *domain)
{
    if (json_object_get(seen, domain) == NULL && json_object_set_new(seen, domain, json_true()) == 0)
        json_array_append_new(d->names, json_string(domain));
}

static struct domains read_domains(struct pf_view v, const char *name, json_t *seen, bool subdomains)
{
    struct domains d = {json_array(), json_array()};
    for (const char **w = cli_pf_members(v, name); *w != NULL; w++) {
        char *domain = pr_arena_cstr(&v.x->cf.arena, pr_slice_str(*w));
        for (char *c = domain; *c != '\0'; c++)
            *c = pr_lower(*c);
        if (**w == '!') {
            cli_pf_close(v, name, "Lists of domains have no exceptions: list the domains without ! and convert again.");
            break;
        }
        if (strchr(*w, ':') != NULL) {
            json_array_append_new(d.tables, json_string(cli_pf_table(v, name, *w)));
        } else if (**w != '.' ||
                   (pf_eq(name, "relay_domains") && !subdomains)) { /* elsewhere .domain matches nothing */
            add_domain(&d, seen, domain);
            if (subdomains && strchr(domain, '.') != NULL)
                add_domain(&d, seen, PF_FORMAT(v, ".%s", domain));
        }
    }
    return d;
}

static bool any(struct domains d) { return json_array_size(d.names) + json_array_size(d.tables) > 0; }

static void domains_free(struct domains d)
{
    json_decref(d.names);
    json_decref(d.tables);
}

/* Adds to a list of the configuration what it lacks. */
static void extend(struct pf_view v, const char *name, const char *path, json_t *more)
{
    json_t *list = cli_migration_get(v.map, path);
    size_t had = json_array_size(list);
    if (list == NULL && json_array_size(more) > 0)
        cli_pf_set(v, name, path, list = json_array());
    for (size_t i = 0; i < json_array_size(more); i++) {
        size_t k = 0;
        while (k < had && !pf_eq(at(list, k), at(more, i)))
            k++;
        if (k == had)
            json_array_append(list, json_array_get(more, i));
    }
}

static const char *table_of(struct pf_view v, const char *name, const char *prefix, const json_t *names)
{
    json_t *table = json_object();
    for (size_t i = 0; i < json_array_size(names); i++)
        cli_migration_append(table, "entries", json_sprintf("%s%s OK", prefix, at(names, i)), NULL);
    return cli_pf_add_named(v, "tables", name, table, name);
}

/* A table that asks `first`, and gives the answer to `second`. */
static json_t *piped(struct pf_view v, const char *name, const char *first, const char *second)
{
    return json_string(
        cli_pf_add_named(v, "tables", name, json_pack("{sss[ss]}", "type", "pipe", "tables", first, second), name));
}

/* Local and virtual domains share our list of recipients. A class without tables accepts everybody. */
static void recipients(struct pf_view v, const char *name, struct domains d, bool other_has_tables)
{
    if (!any(d)) {
        cli_pf_not_needed(v, name, "There are no such domains.");
        return;
    }
    bool open = cli_pf_take(v, name, "ingress.own_recipients")[0] == '\0' && other_has_tables;
    json_t *tables = cli_pf_tables(v, name);
    if (open && json_array_size(d.names) > 0)
        json_array_append_new(tables, json_string(table_of(v, name, "@", d.names)));
    for (size_t i = 0; open && i < json_array_size(d.tables); i++)
        json_array_append_new(
            tables, piped(v, name, cli_pf_table(v, "domain_of_address", "pcre:{{/@([^@]+)$/ $1}}"), at(d.tables, i)));
    extend(v, name, "ingress.own_recipients", tables);
    json_decref(tables);
}

static void routes(struct pf_view v, const char *name, const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        cli_pf_route(v, name, at(names, i), cli_pf_take(v, name, "routes[].via"));
}

static void own_domains(struct pf_view v, struct domains local, struct domains hosted)
{
    extend(v, "mydestination", "ingress.own_domains", local.names);
    routes(v, "local_transport", local.names);
    if (json_array_size(local.tables) > 0)
        cli_pf_close(v, "mydestination",
                     "Local domains cannot come from a database or from patterns: list them and convert again.");
    recipients(v, "local_recipient_maps", local, any(hosted) && cli_pf_peek(v, "virtual_mailbox_maps")[0] != '\0');
    recipients(v, "virtual_mailbox_maps", hosted, any(local) && cli_pf_peek(v, "local_recipient_maps")[0] != '\0');
    if (json_array_size(hosted.names) > 0)
        json_array_insert_new(hosted.tables, 0, json_string(table_of(v, "virtual_mailbox_domains", "", hosted.names)));
    extend(v, "virtual_mailbox_domains", "ingress.hosted.tables", hosted.tables);
    if (any(hosted)) {
        cli_pf_set(v, "virtual_transport", "ingress.hosted.route", json_string("virtual.invalid"));
        cli_pf_route(v, "virtual_transport", "virtual.invalid", cli_pf_peek(v, "virtual_transport"));
    }
}

static void relay_domains(struct pf_view v, struct domains d)
{
    extend(v, "relay_domains", "ingress.relay_domains", d.names);
    extend(v, "relay_domains", "ingress.relay_domain_tables", d.tables);
    if (!any(d))
        return;
    cli_pf_row(v, (struct pf_row){"relay_recipient_maps", "ingress.relay_recipients", PF_TABLES, PF_IF_GIVEN});
    const char *transport = cli_pf_take(v, "relay_transport", "routes[].via");
    const struct pf_service *relay = cli_pf_service(v, "relay");
    bool has_options =
        relay != NULL && relay->options.count > (pf_overridden(pf_as(v, relay), "syslog_name") ? 1U : 0U);
    for (size_t i = 0; i < v.x->cf.n_entries; i++)
        has_options =
            has_options || cli_pf_among(v.x->cf.entries[i]->name, "relay_destination_* relay_transport_rate_delay");
    if (pf_eq(transport, "relay") && !has_options && pf_eq(cli_pf_peek(v, "default_transport"), "smtp") &&
        cli_pf_peek(v, "sender_dependent_default_transport_maps")[0] == '\0')
        return;
    const char *hop;
    (void)cli_pf_cut(v, transport, ':', &hop);
    if (pr_slice_str(hop).len == 0 && cli_pf_peek(v, "sender_dependent_relayhost_maps")[0] != '\0')
        PF_STEP(v, "sender_dependent_relayhost_maps does not apply to relay_domains, which have their own routes. "
                   "If it must, remove those routes, or add a transport with senders and recipient_domains.");
    routes(v, "relay_transport", d.names);
    if (json_array_size(d.tables) > 0)
        cli_pf_route(v, "relay_transport", "transport:relay-domains", transport);
    if (json_array_size(d.tables) > 0 &&
        cli_pf_among("relay_domains", cli_pf_peek(v, "parent_domain_matches_subdomains")))
        PF_STEP(v,
                "Subdomains of relay domains in a table take relay_transport only if the table also has .example.com.");
    for (size_t i = 0; i < json_array_size(d.tables); i++)
        cli_migration_append(
            v.map, "routing.recipient_tables",
            piped(v, "relay_transport", at(d.tables, i), cli_pf_table(v, "relay_transport", "static:relay-domains")),
            NULL);
}

/* An address that is left in an alias domain has no alias. That comes before all transports. */
static void alias_domains(struct pf_view v, struct domains alias, struct domains local)
{
    static const char name[] = "virtual_alias_domains";
    json_t *tables = json_copy(alias.tables);
    json_t *domain_of = json_pack("{ss}", "type", "pcre");
    if (json_array_size(alias.names) > 0)
        json_array_append_new(tables, json_string(table_of(v, name, "", alias.names)));
    for (size_t i = 0; i < json_array_size(local.names); i++)
        cli_migration_append(domain_of, "entries", json_sprintf("/@\\Q%s\\E$/ .", at(local.names, i)), NULL);
    cli_migration_append(domain_of, "entries", json_string("/@([^@]+)$/ $1"), NULL);
    for (size_t i = 0; i < json_array_size(tables); i++) {
        json_t *pipe =
            json_pack("{sss[sss]sb}", "type", "pipe", "tables",
                      cli_pf_add_named(v, "tables", "other_domain", json_incref(domain_of), name), at(tables, i),
                      cli_pf_table(v, "no_alias", "static:{error:5.1.1 User unknown in virtual alias table}"),
                      "whole_keys", true);
        cli_migration_append(v.map, "routing.recipient_tables",
                             json_string(cli_pf_add_named(v, "tables", "without_alias", pipe, name)), NULL);
    }
    json_decref(domain_of);
    json_decref(tables);
}

static void relocated(struct pf_view v)
{
    static const char name[] = "relocated_maps";
    const char *table = cli_pf_take(v, name, "routing.recipient_tables")[0] == '\0' ? NULL : cli_pf_one_table(v, name);
    if (table == NULL)
        return;
    cli_migration_append(
        v.map, "routing.recipient_tables",
        piped(v, name, table, cli_pf_table(v, name, "pcre:{{/(.*)/ error:5.1.6 User has moved to $1}}")),
        "relocated_maps, transport_maps");
    PF_STEP(v, "In relocated_maps, write keys as user@domain or domain.");
}

void cli_pf_domains(struct pf_view v)
{
    const char *parents = cli_pf_peek(v, "parent_domain_matches_subdomains");
    json_t *seen = json_object(), *transports = cli_pf_tables(v, "transport_maps");
    struct domains local = read_domains(v, "mydestination", seen, false),
                   alias = read_domains(v, "virtual_alias_domains", seen, false);
    struct domains hosted = read_domains(v, "virtual_mailbox_domains", seen, false);
    struct domains relay = read_domains(v, "relay_domains", seen, cli_pf_among("relay_domains", parents));
    own_domains(v, local, hosted);
    extend(v, "virtual_alias_domains", "ingress.alias_domain_tables", alias.tables);
    if (json_array_size(alias.names) > 0 && cli_pf_peek(v, "virtual_alias_maps")[0] == '\0') /* nobody exists there */
        cli_migration_append(v.map, "rewrite.virtual_aliases",
                             json_string(table_of(v, "virtual_alias_domains", "", alias.names)),
                             "virtual_alias_domains");
    if (pf_given(v, "virtual_alias_domains"))
        cli_pf_set(v, "virtual_alias_domains", "rewrite.virtual_domains", json_incref(alias.names));
    alias_domains(v, alias, local);
    relocated(v);
    extend(v, "transport_maps", "routing.recipient_tables", transports);
    relay_domains(v, relay);
    cli_pf_set(v, "parent_domain_matches_subdomains", "ingress.match_subdomains",
               json_pack("[s*s*]", cli_pf_among("smtpd_access_maps", parents) ? "access_tables" : NULL,
                         cli_pf_among("relay_domains", parents) ? "relay_domain_tables" : NULL));
    if (cli_pf_among("transport_maps", parents) && json_array_size(transports) > 0)
        cli_pf_not_possible(v, "parent_domain_matches_subdomains",
                            "In transport tables, add a line .example.com for each domain.");
    cli_migration_set(v.map, "ingress.callouts.recipients", json_string("off"),
                      "as in Postfix, only rules verify recipients");
    cli_pf_set(v, "transport_maps", "routing.recipient_tables", NULL);
    cli_pf_set(v, "mydestination", "ingress.own_domains", NULL);
    cli_pf_set(v, "virtual_mailbox_domains", "ingress.hosted.tables", NULL);
    cli_pf_set(v, "relay_domains", "ingress.relay_domains", NULL);
    cli_pf_not_needed(v, "local_transport virtual_transport relay_transport relay_recipient_maps",
                      "There are no such domains.");
    domains_free(local);
    domains_free(alias);
    domains_free(hosted);
    domains_free(relay);
    json_decref(transports);
    json_decref(seen);
}
