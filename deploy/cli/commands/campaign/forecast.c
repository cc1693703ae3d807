/* Asks how long a campaign will take to leave. */
#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/mail/mime/addrlist.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/wait.h"
#include "deploy/cli/commands/campaign/mailing.h"

enum { DOMAINS_COUNTED = 10000, DOMAINS_ASKED = 49 };

/* The line begins with the address. */
void cli_mailing_count_domain(struct cli_mailing *m, struct pr_slice line)
{
    (void)pr_slice_cut(line, '@', &line);
    struct pr_slice domain = pr_slice_head(line, pr_slice_find(line, '"'));
    json_t *count = json_object_getn(m->domains, domain.ptr, domain.len);
    if (count != NULL)
        (void)json_integer_set(count, json_integer_value(count) + 1);
    else if (json_object_size(m->domains) < DOMAINS_COUNTED && pr_all_alnum(domain, ".-"))
        (void)json_object_setn_new(m->domains, domain.ptr, domain.len, json_integer(1));
}

json_t *cli_mailing_forecast(const struct cli_mailing *m)
{
    struct pr_buf query = {0}, sender = {0}, name = {0};
    struct pr_slice from = pr_slice_str(m->c->values[CLI_FROM]);
    json_t *largest = json_array(), *item;
    size_t others = m->rows[CLI_READER_GOOD], i;
    const char *domain;
    json_object_foreach (m->domains, domain, item)
        (void)json_array_append_new(largest, json_pack("{s:s,s:O}", "domain", domain, "readers", item));
    pr_tree_sort(largest, pr_tree_by_members, "-readers");
    pr_tree_cut(largest, DOMAINS_ASKED);
    pr_buf_str(&query, "domains=");
    json_array_foreach (largest, i, item) {
        pr_buf_printf(&query, "%s:%lld,", pr_tree_text(item, "domain"), pr_tree_number(item, "readers"));
        others -= (size_t)pr_tree_number(item, "readers");
    }
    pr_buf_printf(&query, ":%zu&start=%llu", others, (unsigned long long)PR_MAX(m->at.ms, cli_wall_ms()) / 1000);
    if (pr_mail_addrlist_next(&from, &sender, &name) == 0)
        cli_http_parameter("sender", pr_buf_cstr(&sender), &query);
    cli_http_parameter("tenant", m->c->values[CLI_TENANT], &query);
    cli_http_parameter("campaign", m->c->args[0], &query);
    cli_http_parameter("hours", m->c->values[CLI_HOURS], &query);
    cli_http_parameter("time_zone", json_string_value(json_object_get(m->hours, "time_zone")), &query);
    cli_http_parameter("class", m->c->values[CLI_CLASS], &query);
    json_t *answer = cli_wait_get(&m->api, pr_buf_cstr(&query));
    json_decref(largest);
    pr_buf_fini(&query);
    pr_buf_fini(&sender);
    pr_buf_fini(&name);
    return answer;
}
