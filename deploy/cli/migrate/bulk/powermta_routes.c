/* powermta_routes.c - routes that are not plain next hops of a top-level <domain>: other types of delivery, and those
 * of one virtual MTA or pool. Many are black holes for tests, so mail waits wherever one cannot be converted. */
#include "common/base/scan.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/migrate/bulk/powermta.h"

const char *cli_powermta_other_route(struct sending *s, struct directive *block, struct directive **ret_by)
{
    struct directive *type = cli_directive_find(block, "type");
    struct directive *queue = cli_directive_find(block, "queue-to");
    *ret_by = type;
    if (type != NULL && pr_slice_ieq_str(pr_slice_str(type->value), "discard"))
        return "discard";
    if (type != NULL && !pr_slice_ieq_str(pr_slice_str(type->value), "smtp")) {
        NOT_POSSIBLE(s, type, "this mail waits: give its entry in `routes` a via of program: or maildir:");
        return POWERMTA_WAITS;
    }
    NOT_NEEDED(s, type, "SMTP is the default");
    *ret_by = queue;
    if (queue == NULL ||
        (block->parent == &s->root && strcmp(block->value, "*") != 0 && strchr(queue->value, '/') == NULL))
        return NULL;
    NOT_POSSIBLE(s, queue, "this mail waits: give its entry in `routes` the next hop or pool of that queue");
    return POWERMTA_WAITS;
}

static bool is_route(const struct directive *d)
{
    return strcmp(d->name, "smtp-hosts") == 0 || strcmp(d->name, "route") == 0 || strcmp(d->name, "queue-to") == 0 ||
           (strcmp(d->name, "type") == 0 && !pr_slice_ieq_str(pr_slice_str(d->value), "smtp"));
}

/* Equal for owners with the same routes; empty: it has none. */
static const char *routes_of(struct sending *s, const struct directive *owner)
{
    const char *text = "";
    DIRECTIVES_EACH (block, owner, "domain")
        DIRECTIVES_EACH (d, block, NULL)
            text = is_route(d) ? TEXT(s, "%s%s %s %s\n", text, block->value, d->name, d->value) : text;
    return text;
}

static json_t *add_transport(struct sending *s, struct directive *d, const char *pool, const json_t *domains)
{
    size_t n = json_array_size(cli_migration_get(s->m.config, "routes"));
    json_t *route = cli_sending_entry(s, d, "routes[].domain", TEXT(s, "transport:pool-%zu", n));
    const char *domain;
    (void)cli_sending_set(s, d, route, "routes[].pools", pool);
    STRINGS_EACH (domain, i, domains)
        (void)cli_sending_set(s, d, route, "routes[].recipient_domains", domain);
    return route;
}

/* Without recipient_domains a transport leaves out the domains that have a route, so those get a second one. */
static json_t *transports_for(struct sending *s, struct directive *d, const char *pool, const json_t *domains)
{
    json_t *routes = json_array();
    json_t *routed = json_array();
    const json_t *all = cli_migration_get(s->m.config, "routes");
    bool everything = pr_slice_eq_str(pr_slice_str(json_string_value(json_array_get(domains, 0))), "*");
    for (size_t i = 0; everything && i < json_array_size(all); i++) {
        const char *domain = cli_api_str(json_array_get(all, i), "domain");
        if (strpbrk(domain, "*:") == NULL)
            (void)json_array_append_new(routed, json_string(domain));
    }
    (void)json_array_append(routes, add_transport(s, d, pool, everything ? NULL : domains));
    if (json_array_size(routed) > 0)
        (void)json_array_append(routes, add_transport(s, d, pool, routed));
    json_decref(routed);
    return routes;
}

static void convert_block(struct sending *s, struct directive *block, const char *pool)
{
    struct directive *d;
    const char *other = cli_powermta_other_route(s, block, &d);
    d = other != NULL ? d : cli_powermta_hops(block);
    json_t *domains = d == NULL ? NULL : cli_powermta_domains_of(s, block, block->value);
    json_t *routes = json_array_size(domains) == 0 ? NULL : transports_for(s, d, pool, domains);
    for (size_t i = 0; i < json_array_size(routes); i++) {
        json_t *route = json_array_get(routes, i);
        if (other != NULL || cli_powermta_set_hops(s, block, route) == NULL)
            (void)cli_sending_set(s, d, route, "routes[].via", other != NULL ? other : POWERMTA_WAITS);
    }
    json_decref(routes);
    json_decref(domains);
}

/* The first transport that matches counts, so "*" comes last. */
static void convert_owner(struct sending *s, const struct directive *owner, const char *pool)
{
    for (int all = 0; all <= 1; all++)
        DIRECTIVES_EACH (block, owner, "domain")
            if ((strcmp(block->value, "*") == 0) == (all == 1))
                convert_block(s, block, pool);
}

/* A pool has the routes of its virtual MTAs if all of them have the same. */
static void convert_members(struct sending *s, const json_t *pool, const json_t *owners)
{
    const char *name = cli_api_str(pool, "name");
    const char *source;
    struct directive *first = NULL;
    struct directive *routed = NULL;
    bool same = true;
    STRINGS_EACH (source, i, json_object_get(pool, "sources")) {
        struct directive *mta = (struct directive *)(uintptr_t)json_integer_value(json_object_get(owners, source));
        first = i == 0 ? mta : first;
        same = same && strcmp(routes_of(s, mta), routes_of(s, first)) == 0;
        routed = routes_of(s, mta)[0] != '\0' ? mta : routed;
    }
    if (routed != NULL && same) {
        convert_owner(s, routed, name);
    } else if (routed != NULL) {
        json_t *all = json_pack("[s]", "*");
        json_t *routes = transports_for(s, routed, name, all);
        for (size_t i = 0; i < json_array_size(routes); i++)
            (void)cli_sending_set(s, routed, json_array_get(routes, i), "routes[].via", POWERMTA_WAITS);
        cli_migration_report(&s->m, MIGRATION_NOT_POSSIBLE, routed->where, TEXT(s, "the pool %s", name),
                             "its virtual MTAs have different routes, so its mail waits: choose one in `routes`");
        json_decref(routes);
        json_decref(all);
    }
}

/* A pool needs a source. This one reaches no other machine. */
static void add_missing_source(struct sending *s, struct directive *mta, const char *name)
{
    if (cli_sending_entry(s, NULL, "pools[].name", name) != NULL || routes_of(s, mta)[0] == '\0')
        return;
    (void)cli_sending_source(s, mta, name, "127.0.0.1");
    (void)cli_sending_set(s, mta, cli_sending_entry(s, mta, "pools[].name", name), "pools[].sources", name);
    cli_migration_step(&s->m, "The source %s has the address 127.0.0.1: correct it if its next hop is elsewhere.",
                       name);
}

void cli_powermta_routed_sources(struct sending *s)
{
    DIRECTIVES_EACH (mta, &s->root, "virtual-mta")
        add_missing_source(s, mta, cli_powermta_mta_name(mta));
}

/* Patterns choose a virtual MTA for mail that names none. */
static void hold_for_patterns(struct sending *s, const struct directive *owner)
{
    DIRECTIVES_EACH (list, routes_of(s, owner)[0] == '\0' ? NULL : &s->root, "pattern-list")
        DIRECTIVES_EACH (d, list, NULL)
            if (pr_slice_iends(pr_slice_str(d->value), pr_slice_str(TEXT(s, "virtual-mta=%s", owner->value)))) {
                NOT_POSSIBLE(s, d,
                             "it chooses the routes of %s, so all mail waits: add a transport with its senders "
                             "or domains to `routes`",
                             owner->value);
                s->m.holds_mail = true;
            }
}

void cli_powermta_pool_routes(struct sending *s)
{
    json_t *owners = json_object(); /* the virtual MTA of each source */
    const json_t *pools = cli_migration_get(s->m.config, "pools");
    const char *source;
    DIRECTIVES_EACH (mta, &s->root, "virtual-mta") {
        const json_t *pool = cli_sending_entry(s, NULL, "pools[].name", cli_powermta_mta_name(mta));
        STRINGS_EACH (source, i, json_object_get(pool, "sources"))
            (void)json_object_set_new(owners, source, json_integer((json_int_t)(uintptr_t)mta));
        hold_for_patterns(s, mta);
    }
    DIRECTIVES_EACH (pool, &s->root, "virtual-mta-pool") {
        const json_t *sources = json_object_get(cli_sending_entry(s, NULL, "pools[].name", pool->value), "sources");
        if (sources != NULL)
            convert_owner(s, pool, pool->value);
        if (sources != NULL &&
            json_equal(sources, json_object_get(cli_sending_entry(s, NULL, "pools[].name", "default"), "sources")))
            convert_owner(s, pool, "default");
        hold_for_patterns(s, pool);
    }
    for (size_t i = 0; i < json_array_size(pools); i++)
        convert_members(s, json_array_get(pools, i), owners);
    json_decref(owners);
}
