/* check_neighbours.c - filters, milters, the screen, classes and tables: what is right by itself, but does not fit the place where it
 * is used. */
#include "common/base/alloc.h"
#include "common/conf/tools/changed.h"
#include "common/mail/address.h"
#include "deploy/cli/check/check_files.h"

struct check {
    const struct pr_config *c;
    struct pr_conf_errors *errors;
};

#define warn(k, setting, element, ...) cli_finding_at((k)->c, setting, element, PR_CONF_WARNING, (k)->errors, __VA_ARGS__)

/* ---- sections that nobody uses ---- */

static bool has_condition(const struct pr_config *c, enum pr_access_if condition)
{
    for (unsigned s = 0; s < PR_ACCESS_LIST_NR; s++)
        for (size_t i = 0; i < c->ingress.restrictions[s].n; i++)
            if (c->ingress.restrictions[s].rules[i].if_ == condition)
                return true;
    return false;
}

/* Warns about the first of the keys that is set. */
static void check_unused(const struct check *k, const char *section, const char *keys, const char *why)
{
    struct pr_buf path = {0};
    bool found = false;
    for (struct pr_slice rest = pr_slice_str(keys); rest.len > 0 && !found;) {
        struct pr_slice key = pr_slice_cut(rest, ' ', &rest);
        pr_buf_clear(&path);
        pr_buf_printf(&path, "%s.%.*s", section, PR_SLICE_ARG(key));
        found = pr_config_changes(k->c, pr_buf_cstr(&path), NULL);
    }
    if (found)
        warn(k, pr_buf_cstr(&path), NULL, "this has no effect: %s", why);
    pr_buf_fini(&path);
}

static void check_sections(const struct check *k)
{
    const struct pr_config *c = k->c;
    bool proxies = false;
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        proxies = proxies || c->ingress.listeners[i].proxy_filter != NULL;
    if (!proxies)
        check_unused(k, "ingress.proxy_filter", "default_action timeout", "no listener has a proxy_filter");
    if (!pr_conf_screens(c))
        check_unused(k, "ingress.screen",
                     "denied greet_wait early_talkers dnsbl dnsbl_score dnswl_score commands bare_newlines pipelining connections_per_client "
                     "remember.greet remember.dnsbl remember.dialogue",
                     "no listener has screen: true");
    if (!has_condition(c, PR_IF_GREYLIST))
        check_unused(k, "ingress.greylist", "delay retry_window max_age auto_pass prefix_v4 prefix_v6", "no rule has `if: greylist`");
    if (c->ingress.hosted.n_tables == 0)
        check_unused(k, "ingress.hosted", "route", "there are no ingress.hosted.tables");
    if (!pr_config_changes(c, "rewrite.masquerade_domains", NULL))
        check_unused(k, "rewrite", "masquerade_exceptions masquerade_classes", "there are no rewrite.masquerade_domains");
    size_t body_files = c->ingress.checks.of[PR_CHECKS_BODY].n;
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        body_files += c->ingress.listeners[i].checks.of[PR_CHECKS_BODY].n;
    if (body_files == 0)
        check_unused(k, "ingress.checks", "body_size", "there are no files in body");
}

static void check_screen(const struct check *k)
{
    const struct pr_config *c = k->c;
    uint64_t sum = 0;
    for (size_t i = 0; i < c->ingress.n_dnsbl; i++)
        sum += c->ingress.dnsbl[i].allows ? 0 : c->ingress.dnsbl[i].weight;
    if (pr_conf_screens(c) && sum < c->ingress.screen.dnsbl_score && pr_config_changes(c, "ingress.screen.dnsbl_score", NULL))
        warn(k, "ingress.screen.dnsbl_score", NULL, "no client reaches this score: the weights in ingress.dnsbl add up to %llu", (unsigned long long)sum);
}

/* ---- domains from tables ---- */

static void check_hosted(const struct check *k)
{
    const struct pr_config *c = k->c;
    const char *route = c->ingress.hosted.route;
    if (c->ingress.hosted.n_tables == 0)
        return;
    if (route == NULL && c->n_routes == 0)
        warn(k, "ingress.hosted.tables", NULL, "mail for these domains would come back to this server, and be returned: set ingress.hosted.route");
    else if (route != NULL && pr_config_route(c, pr_slice_str(route))->kind == PR_ROUTE_MX)
        warn(k, "ingress.hosted.route", NULL, "routes has no entry for %s, so mail for all these domains goes to the mail exchangers of that name", route);
}

/* ---- filters ---- */

static const struct pr_conf_listener *listener_named(const struct pr_config *c, const char *name)
{
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        if (strcmp(c->ingress.listeners[i].name, name) == 0)
            return &c->ingress.listeners[i];
    return NULL;
}

static void check_listeners(const struct check *k)
{
    const struct pr_config *c = k->c;
    bool returns = false;
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        returns = returns || c->ingress.listeners[i].filtered;
    for (size_t i = 0; i < c->ingress.n_listeners; i++) {
        const struct pr_conf_listener *l = &c->ingress.listeners[i];
        if (l->proxy_filter != NULL && !returns)
            warn(k, "ingress.listeners[].proxy_filter", l, "no listener takes mail back from the filter: add one of kind private with filtered: true");
        else if (l->proxy_filter != NULL && l->filtered)
            warn(k, "ingress.listeners[].proxy_filter", l, "this is where mail returns from a filter: name the filter at the public listener");
    }
}

static void check_milters(const struct check *k)
{
    const struct pr_config *c = k->c;
    for (size_t i = 0; i < c->ingress.n_milters; i++) {
        const struct pr_conf_milter *m = &c->ingress.milters[i];
        for (size_t j = 0; j < m->n_listeners; j++) {
            const struct pr_conf_listener *l = listener_named(c, m->listeners[j]);
            if (l != NULL && l->filtered)
                warn(k, "ingress.milters[].listeners", m, "%s has no effect here: milters are not asked on a listener with filtered: true", l->name);
            else if (l == NULL && strcmp(m->listeners[j], "http") == 0 && !pr_config_changes(c, "ingress.http.address", NULL))
                warn(k, "ingress.milters[].listeners", m, "http has no effect here: ingress.http.address is not set");
        }
    }
}

static void check_callouts(const struct check *k)
{
    const struct pr_config *c = k->c;
    struct mail_address a;
    struct pr_slice rest, sender = pr_slice_str(c->ingress.callouts.sender);
    if (sender.len > 0 && (pr_mail_address_parse(sender, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) != 0 || rest.len > 0 || a.domain.len == 0))
        warn(k, "ingress.callouts.sender", NULL, "next hops refuse this sender: write user@domain, or \"\" for the null sender");
}

/* ---- rules and their tables ---- */

/* Do the rules of the class `from` lead to the class `to`? seen: a flag for each rule of a class. */
static bool leads_to(const struct pr_conf_rules *classes, const char *from, const char *to, bool *seen)
{
    bool found = strcmp(from, to) == 0;
    for (size_t i = 0; i < classes->n && !found; i++) {
        const struct pr_conf_rule *r = &classes->rules[i];
        if (seen[i] || r->class_ == NULL || strcmp(r->name, from) != 0)
            continue;
        seen[i] = true;
        found = leads_to(classes, r->class_, to, seen);
    }
    return found;
}

static void check_rule(const struct check *k, const char *list, const struct pr_conf_rule *r)
{
    const struct pr_conf_rules *classes = &k->c->ingress.restrictions[PR_ACCESS_CLASSES];
    const struct pr_conf_table *t = pr_config_table(k->c, pr_slice_str(r->table));
    struct pr_buf path = {0};
    pr_buf_printf(&path, "ingress.restrictions.%s[].if", list);
    bool addresses = r->if_ == PR_IF_CLIENT_TABLE || r->if_ == PR_IF_REVERSE_CLIENT_TABLE || r->if_ == PR_IF_HELO_TABLE || r->lookup != PR_LOOKUP_NAME;
    if (t != NULL && t->type == PR_TABLE_CIDR && !addresses)
        warn(k, pr_buf_cstr(&path), r, "this rule never applies: %s is a table of networks, for client_table", t->name);
    for (size_t i = 0; i < r->n_listeners; i++) {
        const struct pr_conf_listener *l = listener_named(k->c, r->listeners[i]);
        if (l != NULL && l->filtered)
            warn(k, pr_buf_cstr(&path), r, "%s has no effect here: no rule applies on a listener with filtered: true", l->name);
    }
    if (r->name != NULL && r->class_ != NULL) {
        bool *seen = pr_calloc(classes->n, sizeof *seen);
        if (leads_to(classes, r->class_, r->name, seen))
            warn(k, pr_buf_cstr(&path), r, "the class %s leads back to %s: mail that gets here is deferred", r->class_, r->name);
        pr_free(seen);
    }
    pr_buf_fini(&path);
}

static void check_rules(const struct check *k)
{
    for (unsigned s = 0; s < PR_ACCESS_LIST_NR; s++)
        for (size_t i = 0; i < k->c->ingress.restrictions[s].n; i++)
            check_rule(k, s == PR_ACCESS_CLASSES ? "classes" : pr_access_stage_names[s], &k->c->ingress.restrictions[s].rules[i]);
}

/* Tables that are asked for addresses or domains. */
static void check_keyed(const struct check *k, char *const *names, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct pr_conf_table *t = pr_config_table(k->c, pr_slice_str(names[i]));
        if (t != NULL && t->type == PR_TABLE_CIDR)
            warn(k, "tables[].type", t, "%s is asked for names, but a table of networks finds none", t->name);
        else if (t != NULL && (t->type == PR_TABLE_SASLAUTHD || t->type == PR_TABLE_LDAP_LOGIN || t->type == PR_TABLE_OAUTH))
            warn(k, "tables[].type", t, "%s only checks logins, but is asked for addresses: their mail gets 451", t->name);
    }
}

void cli_check_neighbours(const struct pr_config *c, struct pr_conf_errors *e)
{
    const struct check k = {c, e};
    check_sections(&k);
    check_screen(&k);
    check_hosted(&k);
    check_listeners(&k);
    check_milters(&k);
    check_callouts(&k);
    check_rules(&k);
    for (unsigned m = 0; m < MAIL_MAP_NR; m++)
        check_keyed(&k, c->rewrite.maps[m].tables, c->rewrite.maps[m].n);
    check_keyed(&k, c->ingress.own_recipients, c->ingress.n_own_recipients);
    check_keyed(&k, c->ingress.relay_recipients, c->ingress.n_relay_recipients);
    check_keyed(&k, c->ingress.hosted.tables, c->ingress.hosted.n_tables);
    check_keyed(&k, c->ingress.relay_domain_tables.names, c->ingress.relay_domain_tables.n);
    check_keyed(&k, c->ingress.alias_domain_tables.names, c->ingress.alias_domain_tables.n);
    check_keyed(&k, c->ingress.auth.sender_owners.names, c->ingress.auth.sender_owners.n);
}
