/* explain_suppressed.c - asks the queue whether the suppression list stops a mail. */
#include "common/conf/suppression.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/commands/explain/explain.h"

enum { API_MS = 5000 };

static enum mail_cause first_that_stops(const json_t *entries, const struct mail_suppress_query *q, const struct mail_suppress_rules *rules)
{
    size_t i;
    json_t *o;
    json_array_foreach(entries, i, o) {
        struct mail_suppression e = {.tenant = pr_slice_str(cli_api_str(o, "tenant")),
                                     .list = pr_slice_str(cli_api_str(o, "list")),
                                     .cause = pr_mail_cause_named(pr_slice_str(cli_api_str(o, "cause"))),
                                     .until_ms = cli_api_num(o, "until_ms")};
        bool of_tenant = e.tenant.len == 0 || pr_own_tenants_share(q->own, e.tenant, q->tenant);
        if (e.cause != MAIL_CAUSE_NR && of_tenant && pr_mail_suppression_stops(&e, q, rules, cli_wall_ms()))
            return e.cause;
    }
    return MAIL_CAUSE_NR;
}

bool cli_explain_suppressed(struct pr_config *config, const struct mail_suppress_query *q, enum mail_cause *ret)
{
    struct api a = {.config = config, .timeout_ms = API_MS, .may_lack = true, .quiet = true};
    struct mail_suppress_rules rules = pr_conf_suppression_rules(config);
    struct pr_buf address = {0}, path = {0};
    json_t *all = NULL;
    pr_buf_add(&address, q->address);
    pr_buf_str(&path, "/api/v2/suppressions?limit=1000");
    cli_http_parameter("address", pr_buf_cstr(&address), &path);
    bool answered = cli_api_pages(&a, pr_buf_cstr(&path), "suppressions", SIZE_MAX, &all) == CLI_OK;
    *ret = first_that_stops(json_object_get(all, "suppressions"), q, &rules);
    json_decref(all);
    pr_buf_fini(&address);
    pr_buf_fini(&path);
    return answered;
}
