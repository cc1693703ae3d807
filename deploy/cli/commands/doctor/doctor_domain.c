/* doctor_domain.c - doctor --domain: asks the DNS what receivers ask it, compares that with the configuration
 * (common/delivery/sender), and prints what to publish. */
#include "common/mail/address.h"
#include "common/delivery/sender/facts.h"
#include "deploy/cli/base/dns.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/output.h"
#include "deploy/cli/commands/dkim_records.h"
#include "deploy/cli/commands/doctor/doctor.h"
#include "deploy/cli/commands/doctor/stored_domain.h"

enum { TIMEOUT_MS = 30000, SOURCE_MS = 1000, API_MS = 3000 };

/* Below the table, because there they are whole and can be copied into a zone file. */
static void add_lines(const json_t *findings, struct pr_buf *out)
{
    size_t i, n = 0;
    json_t *f;
    json_array_foreach(findings, i, f)
    {
        const char *line = cli_api_str(f, "publish");
        if (line[0] == '\0')
            continue;
        if (n++ == 0)
            pr_buf_str(out, "\n; to publish in the DNS:\n");
        cli_clean(pr_slice_str(line), out);
        pr_buf_char(out, '\n');
    }
}

static void result_cell(const json_t *f, struct pr_buf *out)
{
    pr_buf_printf(out, "%s: %s", cli_api_str(f, "verdict"), cli_api_str(f, "text"));
}

static const struct cli_column columns[] = {
    {"CHECK", "check", cli_as_text},
    {"RESULT", NULL, result_cell},
    {"WHAT TO DO", "advice", cli_as_text},
    {0},
};

static int print(const struct doctor *d)
{
    const struct cli *c = d->cli;
    struct pr_buf out = {0};
    if (c->output != CLI_TABLE) {
        cli_doctor_print(c, d->findings, &out);
    } else {
        cli_columns_print(c, columns, d->findings, &out);
        add_lines(d->findings, &out);
    }
    return cli_print(&out);
}

static void take(struct doctor *d, const struct sender_finding *f)
{
    static const enum doctor_verdict verdicts[] = {
        [SENDER_GOOD] = DOCTOR_GOOD, [SENDER_WARNING] = DOCTOR_WARNING, [SENDER_BAD] = DOCTOR_BAD};
    cli_doctor_find(d, pr_sender_check_names[f->check], verdicts[f->verdict], f->advice, "%s", f->text);
    json_t *last = json_array_get(d->findings, json_array_size(d->findings) - 1);
    (void)json_object_set_new(last, "publish", f->publish == NULL ? json_null() : json_string(f->publish));
}

static int check_all(struct doctor *d, struct pr_slice domain)
{
    const struct cli *c = d->cli;
    const struct pr_config *config = d->api.config;
    struct cli_dns dns;
    struct pr_arena arena = {0};
    struct sender_facts facts;
    struct sender_report report;
    pr_sender_facts(config, &(struct sender_mail){.domain = domain}, &arena, &facts);
    uint64_t timeout_ms = c->timeout_ms != 0 ? c->timeout_ms : TIMEOUT_MS + SOURCE_MS * (uint64_t)config->n_sources;
    cli_dns_init(&dns, pr_buf_cstr(&d->servers), timeout_ms);
    facts.ask = cli_dns_ask;
    facts.data = &dns;
    cli_doctor_stored_domain(d, &arena, &facts);
    for (size_t i = 0; i < json_array_size(d->findings); i++)
        (void)json_object_set_new(json_array_get(d->findings, i), "publish", json_null());
    pr_sender_check(&facts, &report);
    for (size_t i = 0; i < report.n; i++)
        take(d, &report.findings[i]);
    int code = print(d);
    if (code == CLI_OK)
        code = d->bad > 0 ? CLI_FAILED : report.silent > 0 ? CLI_UNAVAILABLE : CLI_OK;
    pr_sender_report_fini(&report);
    cli_dns_fini(&dns);
    pr_arena_fini(&arena);
    return code;
}

int cli_doctor_domain(struct cli *c)
{
    struct doctor d = {.cli = c, .api = {.timeout_ms = API_MS, .quiet = true, .may_lack = true}, .findings = json_array()};
    struct pr_buf domain = {0};
    pr_mail_domain_normalize(pr_slice_str(c->values[CLI_DOMAIN]), &domain);
    int code = CLI_OK;
    if (c->n_args > 0)
        code = cli_fail(CLI_USAGE, "--domain writes no support bundle: omit %s", c->args[0]);
    else if (!pr_mail_domain_valid(pr_buf_slice(&domain), false) || pr_slice_find(pr_buf_slice(&domain), '.') == SIZE_MAX)
        code = cli_fail(CLI_USAGE, "\"%s\" is not a domain", c->values[CLI_DOMAIN]);
    if (code == CLI_OK)
        code = cli_load_config(c, false, &d.api.config);
    if (code == CLI_OK)
        code = cli_dkim_servers(c, &d.servers);
    if (code == CLI_OK)
        code = check_all(&d, pr_buf_slice(&domain));
    json_decref(d.findings);
    cli_api_fini(&d.api);
    pr_buf_fini(&d.servers);
    pr_buf_fini(&domain);
    return code;
}
