/* providers.c - checks `providers`. */
#include "common/conf/validate/check.h"
#include "common/mail/site.h"

static void check_domain(const struct conf_check *k, struct pr_map *domains, const struct pr_map *routes,
                         const struct pr_conf_provider *p, size_t i)
{
    struct conf_mark mark = member_place(k, "providers[].domains", p, i);
    const struct pr_conf_provider *first = pr_map_put_str(domains, pr_slice_str(p->domains[i]), (void *)(uintptr_t)p);
    bool mx = pr_mail_is_site(pr_slice_str(p->domains[i]));
    const struct pr_conf_route *r = mx ? NULL : pr_conf_most_specific(routes, pr_slice_str(p->domains[i]));
    if (first != NULL)
        error_at(k, mark, NULL, "%s is a domain of the provider %s already", p->domains[i], first->name);
    else if (r != NULL && r->text != NULL && r->kind != PR_ROUTE_MX)
        warn_at(k, mark, NULL, "mail for %s goes by %s (routes): it does not stop with the provider", p->domains[i],
                r->text);
}

void pr_conf_providers_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    struct pr_map domains, routes; /* built here, because the indexes do not exist yet */
    pr_map_init(&domains, 0);
    pr_map_init(&routes, 0);
    for (size_t i = 0; i < c->n_routes; i++)
        if (c->routes[i].domain != NULL)
            pr_map_put_str(&routes, pr_slice_str(c->routes[i].domain), &c->routes[i]);
    for (size_t i = 0; i < c->n_providers; i++) {
        const struct pr_conf_provider *p = &c->providers[i];
        struct conf_mark at = place(k, "providers[].name", p);
        if (p->name == NULL)
            continue; /* reported already */
        if (!pr_conf_is_name(p->name) || strcmp(p->name, "other") == 0)
            error_at(k, at, "like google", "\"%s\" is not a valid provider name", p->name);
        if (p->n_domains + p->n_networks == 0 && k->report->errors->n_errors == 0 && pr_config_lost(c) == NULL)
            pr_conf_report(k->report, p->domains == NULL && p->networks == NULL ? PR_CONF_ERROR : PR_CONF_WARNING, at,
                           "add domains or networks", "nothing belongs to the provider %s", p->name);
        for (size_t d = 0; d < p->n_domains; d++)
            check_domain(k, &domains, &routes, p, d);
    }
    pr_map_fini(&domains);
    pr_map_fini(&routes);
}
