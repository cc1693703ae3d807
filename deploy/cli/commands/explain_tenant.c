/* explain_tenant.c - the limits for a tenant's mail to a destination. Where two settings limit the same, the lower one holds, and the other
 * is shown as replaced. */
#include <stdio.h>

#include "common/conf/load.h"
#include "common/conf/parse/value.h"
#include "deploy/cli/commands/explain.h"

struct share {
    const struct pr_config *config;
    struct pr_slice tenant;
    const struct pr_conf_limit *limit;
    const struct pr_conf_tenant *entry; /* NULL: none */
    cli_explain_fact_fn say;
    void *data;
};

/* count 0: this setting limits nothing. rate NULL: it is a number of messages at a time. */
static void say(const struct share *s, bool holds, bool of_tenant, const char *key, uint64_t count, const struct pr_rate *rate)
{
    struct pr_buf value = {0}, by = {0};
    char path[64];
    if (count == 0)
        return;
    (void)snprintf(path, sizeof path, of_tenant ? "tenants[].%s" : "limits[].%s_per_tenant", key);
    pr_buf_printf(&by, "%s, ", path);
    if (!(of_tenant ? pr_config_where(s->config, path, s->entry, &by) : pr_config_limit_where(s->config, s->limit, path, &by)))
        pr_buf_str(&by, "the default");
    if (!holds)
        pr_buf_printf(&value, "%s ", key);
    if (rate != NULL)
        pr_conf_rate_text(rate, &value);
    else
        pr_buf_printf(&value, "%llu at a time", (unsigned long long)count);
    pr_buf_printf(&value, " for the tenant %.*s", PR_SLICE_ARG(s->tenant));
    s->say(s->data, holds ? key : "replaced", pr_buf_cstr(&value), &by);
    pr_buf_fini(&value);
    pr_buf_fini(&by);
}

void cli_explain_tenant(const struct pr_config *config, struct pr_slice tenant, struct pr_slice destination, cli_explain_fact_fn fact, void *data)
{
    struct share s = {config, tenant, pr_config_limit(config, destination), pr_config_tenant(config, tenant), fact, data};
    struct pr_tenant_share holds;
    pr_config_tenant_share(config, tenant, destination, &holds);
    for (int of_tenant = 0; of_tenant < 2; of_tenant++) {
        const struct pr_conf_tenant none = {0}, *t = s.entry == NULL ? &none : s.entry;
        const struct pr_rate *rate = of_tenant ? &t->rate : &s.limit->rate_per_tenant;
        say(&s, of_tenant == (holds.by_tenant[0] != NULL), of_tenant, "connections", of_tenant ? t->connections : s.limit->connections_per_tenant, NULL);
        say(&s, of_tenant == (holds.by_tenant[1] != NULL), of_tenant, "rate", rate->count, rate);
        if (of_tenant)
            say(&s, true, true, "quota", t->quota.count, &t->quota);
    }
}
