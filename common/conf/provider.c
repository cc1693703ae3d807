/* provider.c - which provider operates the mailboxes of which domains. A provider is only a name for many destinations.
 * With sites it is one destination itself (site.c). */
#include "common/conf/impl.h"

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
