#include "common/base/alloc.h"
#include "common/conf/delivery/site.h"
#include "scheduler/api/api.h"

void sched_site_names_read(struct site_names *names, struct node *n)
{
    struct pr_config *c = sched_node_config(n);
    for (uint32_t s = 0; pr_config_has_sites(c) && s < n->replicas.end; s++) {
        if (!sched_api_holds(n, s))
            continue;
        struct admin_request *r = sched_admin_request_new(ADMIN_DESTINATIONS);
        r->listing.sites_only = true;
        int rc = sched_admin_request_run(n->replicas.of[s], r, API_TIMEOUT_MS);
        for (size_t i = 0; rc == 0 && i < r->n_sites; i++)
            (void)pr_map_put_str(&names->map, r->sites[i].domain, pr_arena_cstr(&names->arena, r->sites[i].destination));
        sched_admin_request_unref(r);
    }
    pr_config_unref(c);
}

struct pr_slice sched_site_names_of(const struct site_names *names, struct pr_slice destination)
{
    const char *site = names == NULL || pr_map_count(&names->map) == 0 ? NULL : pr_map_get_str(&names->map, destination);
    return site == NULL ? destination : pr_slice_str(site);
}

void sched_site_names_fini(struct site_names *names)
{
    pr_map_fini(&names->map);
    pr_arena_fini(&names->arena);
}
