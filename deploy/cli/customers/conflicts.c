#include "deploy/cli/customers/conflicts.h"

#include "common/conf/tenant_terms.h"
#include "common/customers/objects.h"
#include "deploy/cli/client/request.h"

static void check_tenant(const struct pr_config *c, const json_t *stored)
{
    const char *name = cli_api_str(stored, "name");
    struct cust_tenant file;
    struct pr_buf where = {0};
    bool replaced = pr_config_tenant_entry(c, pr_slice_str(name)) != NULL;
    (void)pr_config_tenant_overrides(c, pr_slice_str(name), &file, &where);
    if (replaced)
        cli_note("warning: %s replaces the stored tenant %s: its stored limits, lifetimes and pools are ignored, and "
                 "its mail without a credential may use any domain. Remove the entry, and use `postrider tenant set`",
                 pr_buf_cstr(&where), name);
    for (unsigned i = 0; !replaced && i < MAIL_CLASS_NR; i++) {
        const char *class_ = pr_mail_class_names[i], *pool = cli_api_str(json_object_get(stored, "pools"), class_);
        if (file.lifetime_ms[i] != 0 && cli_api_str(json_object_get(stored, "lifetimes"), class_)[0] != '\0')
            cli_note("warning: queue.lifetimes overrides the %s lifetime of the stored tenant %s", class_, name);
        if (pool[0] != '\0' && file.pool[i].len > 0)
            cli_note("warning: pools[].tenants overrides the %s pool of the stored tenant %s", class_, name);
        else if (pool[0] != '\0' && strcmp(pool, "default") != 0 && !pr_config_has_pool(c, pr_slice_str(pool)))
            cli_note("warning: the pool %s of the stored tenant %s is not in the configuration: its %s mail is sent "
                     "from the default pool",
                     pool, name, class_);
    }
    pr_buf_fini(&where);
}

void cli_warn_of_tenant_conflicts(struct api *a, const struct pr_config *next)
{
    json_t *all = NULL, *tenant;
    size_t i;
    bool quiet = a->quiet;
    a->quiet = true;
    int code = cli_api_pages(a, "/api/v2/tenants?limit=1000", "tenants", SIZE_MAX, &all);
    json_array_foreach (json_object_get(all, "tenants"), i, tenant)
        if (!cli_api_bool(tenant, "read_only"))
            check_tenant(next, tenant);
    if (code != CLI_OK)
        cli_note("the stored tenants could not be checked against this configuration");
    json_decref(all);
    a->quiet = quiet;
}
