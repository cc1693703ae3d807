/* config check for delivery.tls_table, MTA-STS and TLS reports. */
#include "common/conf/delivery/policy.h"
#include "common/mail/address.h"
#include "common/net/client/libcurl.h"
#include "common/table/table.h"
#include "deploy/cli/check/check_files.h"

enum { FINDINGS_MAX = 20 };

struct lines {
    const struct pr_config *config;
    struct pr_conf_errors *errors;
    unsigned n;
};

static void on_entry(void *data, unsigned line, struct pr_slice key, struct pr_slice value)
{
    struct lines *l = data;
    struct pr_arena arena = {0};
    struct pr_conf_tls policy;
    const char *wrong = pr_policy_parse(l->config, pr_slice_from(key, pr_slice_starts(key, PR_SLICE_LIT("."))), value, &arena, &policy);
    (void)line;
    if (wrong != NULL && l->n++ < FINDINGS_MAX) {
        cli_finding_at(l->config, "delivery.tls_table", NULL, PR_CONF_ERROR, l->errors,
                       "mail for %.*s waits: %s", PR_SLICE_ARG(key), wrong);
    } else if (pr_slice_starts(key, PR_SLICE_LIT("*")) && l->n++ < FINDINGS_MAX) {
        cli_finding_at(l->config, "delivery.tls_table", NULL, PR_CONF_WARNING, l->errors,
                       "the key %.*s has no effect: write .domain for all below a domain, or delivery.tls for all mail", PR_SLICE_ARG(key));
    }
    pr_arena_fini(&arena);
}

static void check_curl(const struct pr_config *c, const char *setting, struct pr_conf_errors *e)
{
    struct pr_libcurl curl;
    struct pr_buf why = {0};
    if (pr_libcurl_load(&curl, &why) != 0)
        cli_finding_at(c, setting, NULL, PR_CONF_WARNING, e, "%s", pr_buf_cstr(&why));
    pr_buf_fini(&why);
}

static void check_signed(const struct pr_config *c, struct pr_slice from, struct pr_conf_errors *e)
{
    struct pr_slice domain = pr_slice_from(from, pr_slice_rfind(from, '@') + 1);
    for (size_t i = 0; i < c->dkim.n_keys; i++) {
        struct pr_slice pattern = pr_slice_str(c->dkim.keys[i].domain);
        if (pr_slice_eq_str(pattern, "*") || pr_mail_domain_match(domain, pattern))
            return;
    }
    cli_finding_at(c, "delivery.tls_reports.from", NULL, PR_CONF_WARNING, e,
                   "receivers ignore TLS reports without a DKIM signature: add a key for this domain to dkim.keys");
}

void cli_check_tls(const struct pr_config *c, struct pr_conf_errors *e)
{
    for (size_t i = 0; c->delivery.tls_table != NULL && i < c->n_tables; i++)
        if (c->tables[i].name != NULL && strcmp(c->tables[i].name, c->delivery.tls_table) == 0)
            pr_table_each(&c->tables[i], on_entry, &(struct lines){c, e, 0});
    check_curl(c, "delivery.mta_sts", e);
    if (c->delivery.tls_reports.from != NULL)
        check_signed(c, pr_slice_str(c->delivery.tls_reports.from), e);
}
