/* provider.c - which provider operates the mailboxes of which domains. A provider is only a name for many destinations.
 * With sites it is one destination itself (site.c). */
#include "common/base/alloc.h"
#include "common/conf/impl.h"
#include "common/conf/parse/lost.h"
#include "common/conf/schema/schema.h"
#include "common/mail/site.h"

void pr_conf_providers_index(struct pr_config *c)
{
    struct pr_map *map = &conf_impl(c)->providers;
    for (size_t i = 0; i < c->n_providers; i++)
        for (size_t d = 0; d < c->providers[i].n_domains; d++)
            if (pr_map_get_str(map, pr_slice_str(c->providers[i].domains[d])) == NULL)
                (void)pr_map_put_str(map, pr_slice_str(c->providers[i].domains[d]), &c->providers[i]);
}

const struct pr_conf_provider *pr_config_provider(const struct pr_config *c, struct pr_slice destination)
{
    const struct pr_map *map = &conf_impl(c)->providers;
    const struct pr_conf_provider *p = map->count == 0 ? NULL : pr_conf_most_specific(map, destination);
    /* With sites, a provider is a destination itself. */
    return p != NULL || !conf_impl(c)->by_site ? p : pr_config_provider_named(c, destination);
}

const struct pr_conf_provider *pr_config_provider_named(const struct pr_config *c, struct pr_slice name)
{
    const struct pr_conf_provider *found = NULL;
    for (size_t i = 0; i < c->n_providers; i++) {
        const char *own = c->providers[i].name;
        if (own != NULL && pr_slice_eq_str(name, own))
            return &c->providers[i];
        if (own != NULL && found == NULL && pr_slice_ieq(name, pr_slice_str(own)))
            found = &c->providers[i];
    }
    return found;
}

struct check {
    const struct pr_config *c;
    struct pr_conf_report *report;
    struct pr_map domains, routes; /* built here, because the indexes do not exist yet */
};

static void check_domain(struct check *k, const struct pr_conf_provider *p, size_t i)
{
    const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, "providers[].domains");
    const struct conf_origin *o = pr_conf_origin_find(&conf_impl(k->c)->origins, item, p);
    struct conf_mark mark = o == NULL || o->member_marks == NULL ? CONF_NO_MARK : o->member_marks[i];
    const struct pr_conf_provider *first = pr_map_put_str(&k->domains, pr_slice_str(p->domains[i]), (void *)(uintptr_t)p);
    bool mx = pr_mail_is_site(pr_slice_str(p->domains[i]));
    const struct pr_conf_route *r = mx ? NULL : pr_conf_most_specific(&k->routes, pr_slice_str(p->domains[i]));
    if (first != NULL)
        conf_error(k->report, mark, NULL, "%s is a domain of the provider %s already", p->domains[i], first->name);
    else if (r != NULL && r->text != NULL && r->kind != PR_ROUTE_MX)
        conf_warning(k->report, mark, NULL, "mail for %s goes by %s (routes): it does not stop with the provider", p->domains[i], r->text);
}

void pr_conf_providers_check(const struct pr_config *c, struct pr_conf_report *report)
{
    struct check k = {.c = c, .report = report};
    pr_map_init(&k.domains, 0);
    pr_map_init(&k.routes, 0);
    for (size_t i = 0; i < c->n_routes; i++)
        if (c->routes[i].domain != NULL)
            pr_map_put_str(&k.routes, pr_slice_str(c->routes[i].domain), &c->routes[i]);
    for (size_t i = 0; i < c->n_providers; i++) {
        const struct pr_conf_provider *p = &c->providers[i];
        const struct conf_origin *o =
            pr_conf_origin_find(&conf_impl(c)->origins, pr_conf_schema_find(&pr_conf_schema, "providers[].name"), p);
        if (p->name == NULL)
            continue; /* reported already */
        if (!pr_conf_is_name(p->name) || strcmp(p->name, "other") == 0)
            conf_error(report, o == NULL ? CONF_NO_MARK : o->mark, "like google", "\"%s\" is no name of a provider", p->name);
        if (p->n_domains + p->n_networks == 0 && report->errors->n_errors == 0 && pr_config_lost(c) == NULL)
            pr_conf_report(report, p->domains == NULL && p->networks == NULL ? PR_CONF_ERROR : PR_CONF_WARNING, o == NULL ? CONF_NO_MARK : o->mark,
                           "add domains or networks", "nothing belongs to the provider %s", p->name);
        for (size_t d = 0; d < p->n_domains; d++)
            check_domain(&k, p, d);
    }
    pr_map_fini(&k.domains);
    pr_map_fini(&k.routes);
}
