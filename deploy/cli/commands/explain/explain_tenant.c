/* explain_tenant.c - the limits for a tenant's mail to a destination. Where two settings limit the same, the lower one holds, and the other
 * is shown as replaced. */
#include <stdio.h>

#include "common/conf/load.h"
#include "common/conf/parse/value.h"
#include "common/conf/tenant_terms.h"
#include "common/customers/objects.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/commands/explain/explain.h"

enum { API_MS = 2000 };

struct share {
    const struct pr_config *config;
    struct pr_slice tenant;
    const struct pr_conf_limit *limit;
    struct pr_tenant_terms terms;
    cli_explain_fact_fn say;
    void *data;
};

/* count 0: this setting limits nothing. rate NULL: it is a number of messages at a time. */
static void say(const struct share *s, bool holds, bool of_tenant, enum tenant_term term, uint64_t count, const struct pr_rate *rate)
{
    const char *key = term == TERM_CONNECTIONS ? "connections" : term == TERM_RATE ? "rate" : "quota";
    struct pr_buf value = {0}, by = {0};
    char path[64];
    if (count == 0)
        return;
    if (of_tenant) {
        pr_tenant_terms_where(s->config, &s->terms, term, &by);
    } else {
        (void)snprintf(path, sizeof path, "limits[].%s_per_tenant", key);
        pr_buf_printf(&by, "%s, ", path);
        if (!pr_config_limit_where(s->config, s->limit, path, &by))
            pr_buf_str(&by, "the default");
    }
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

static struct cust_rate get_rate(const json_t *o, const char *key)
{
    struct conf_fault fault;
    struct pr_rate r;
    const char *text = cli_api_str(o, key);
    bool given = text[0] != '\0' && pr_conf_parse_rate(pr_slice_str(text), &r, &fault) == 0;
    return given ? (struct cust_rate){r.count, r.per_ms} : (struct cust_rate){0};
}

/* Without a scheduler only the file is explained. */
static struct cust_tenant ask_stored(struct pr_config *config, struct pr_slice tenant)
{
    struct api a = {.config = config, .timeout_ms = API_MS, .may_lack = true, .quiet = true};
    struct cust_tenant t = {0};
    struct pr_buf path = {0};
    json_t *o = NULL;
    pr_buf_str(&path, "/api/v2/tenants/");
    pr_percent_encode(tenant, &path);
    if (tenant.len > 0 && !pr_slice_eq_str(tenant, "default") && cli_api_one(&a, "GET", pr_buf_cstr(&path), NULL, &o) == CLI_OK) {
        t.connections = (unsigned)cli_api_num(o, "connections");
        t.rate = get_rate(o, "rate");
        t.quota = get_rate(o, "quota");
    }
    json_decref(o);
    pr_buf_fini(&path);
    return t;
}

void cli_explain_tenant(struct pr_config *config, struct pr_slice tenant, struct pr_slice destination, cli_explain_fact_fn fact, void *data)
{
    struct share s = {.config = config, .tenant = tenant, .limit = pr_config_limit(config, destination), .say = fact, .data = data};
    const struct cust_tenant stored = ask_stored(config, tenant);
    const struct pr_conf_tenant *t = &s.terms.limits;
    struct pr_tenant_share holds;
    pr_config_tenant_terms(config, tenant, &stored, &s.terms);
    pr_tenant_terms_share(config, &s.terms, destination, &holds);
    for (int of_tenant = 0; of_tenant < 2; of_tenant++) {
        const struct pr_rate *rate = of_tenant ? &t->rate : &s.limit->rate_per_tenant;
        say(&s, of_tenant == (holds.by_tenant[0] != NULL), of_tenant, TERM_CONNECTIONS, of_tenant ? t->connections : s.limit->connections_per_tenant, NULL);
        say(&s, of_tenant == (holds.by_tenant[1] != NULL), of_tenant, TERM_RATE, rate->count, rate);
        if (of_tenant)
            say(&s, true, true, TERM_QUOTA, t->quota.count, &t->quota);
    }
}
