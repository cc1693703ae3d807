/* cmd_doctor.c - doctor: checks this machine and gives advice. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/conf/parse/lost.h"
#include "common/json/read.h"
#include "common/mail/address.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/output.h"
#include "deploy/cli/commands/dkim_records.h"
#include "deploy/cli/commands/doctor/doctor.h"
#include "deploy/cli/commands/doctor/rehearsal.h"
#include "deploy/cli/trial/trial.h"

static const char *const verdicts[DOCTOR_VERDICT_NR] = {"good", "warning", "bad"};

void cli_doctor_find(struct doctor *d, const char *check, enum doctor_verdict v, const char *advice, const char *fmt,
                     ...)
{
    struct pr_buf text = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&text, fmt, ap);
    va_end(ap);
    struct pr_buf quoted = {0};
    pr_buf_json(&quoted, pr_buf_slice(&text)); /* a host's words may not be UTF-8 */
    (void)json_array_append_new(d->findings,
                                json_pack("{s:s, s:s, s:o, s:s?, s:n}", "check", check, "verdict", verdicts[v], "text",
                                          pr_tree_read(pr_buf_slice(&quoted), JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL),
                                          "advice", advice, "publish"));
    pr_buf_fini(&quoted);
    d->bad += v == DOCTOR_BAD;
    pr_buf_fini(&text);
}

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

void cli_doctor_print(const struct cli *c, const json_t *list, struct pr_buf *out)
{
    size_t i;
    json_t *f;
    if (c->output != CLI_TABLE) {
        cli_dump_rows(c, list, "check", out);
        return;
    }
    if (cli_has(c, CLI_DOMAIN))
        cli_columns_print(c, columns, list, out);
    json_array_foreach(cli_has(c, CLI_DOMAIN) ? NULL : list, i, f) {
        pr_buf_printf(out, "%-8s %-12s ", cli_api_str(f, "verdict"), cli_api_str(f, "check"));
        cli_clean(pr_slice_str(cli_api_str(f, "text")), out);
        pr_buf_char(out, '\n');
        if (cli_api_str(f, "advice")[0] != '\0')
            pr_buf_printf(out, "%22s%s\n", "", cli_api_str(f, "advice"));
    }
    add_lines(list, out);
}

/* ---- the command ---- */

static struct doctor doctor_of(const struct cli *c)
{
    enum { TIMEOUT_MS = 10000 };
    return (struct doctor){
        .cli = c, .api = {.timeout_ms = c->timeout_ms != 0 ? c->timeout_ms : TIMEOUT_MS}, .findings = json_array()};
}

static void doctor_fini(struct doctor *d)
{
    json_decref(d->findings);
    cli_api_fini(&d->api);
    pr_buf_fini(&d->servers);
}

static int read_options(struct doctor *d, struct pr_buf *domain)
{
    const struct cli *c = d->cli;
    const char *const addresses[] = {c->values[CLI_TO], c->values[CLI_FROM]};
    struct mail_address a = {0};
    struct pr_slice rest;
    for (size_t i = 0; i < PR_ARRAY_LEN(addresses); i++)
        if (addresses[i] != NULL &&
            (pr_mail_address_parse(pr_slice_str(addresses[i]), MAIL_ADDRESS_BARE, &a, &rest) != 0 || a.domain.len == 0))
            return cli_fail(CLI_USAGE, "\"%s\" is not an address", addresses[i]);
    if (!cli_has(c, CLI_DOMAIN) && !cli_has(c, CLI_FROM))
        return CLI_OK;
    struct pr_slice given = cli_has(c, CLI_DOMAIN) ? pr_slice_str(c->values[CLI_DOMAIN]) : a.domain;
    pr_mail_domain_normalize(given, domain);
    d->domain = pr_buf_cstr(domain);
    if (cli_has(c, CLI_DOMAIN) && c->n_args > 0)
        return cli_fail(CLI_USAGE, "--domain writes no support bundle: omit %s", c->args[0]);
    if (!pr_mail_domain_valid(pr_buf_slice(domain), false) || strchr(d->domain, '.') == NULL)
        return cli_fail(CLI_USAGE, "\"%.*s\" is not a domain", PR_SLICE_ARG(given));
    return CLI_OK;
}

/* Such a pod has neither the files of the other roles nor a token for the schedulers. */
static bool in_deliverer_pod(const struct cli *c)
{
    struct pr_buf path = {0};
    struct pr_config *config = NULL;
    bool is = pr_config_load_by(PR_CONF_BY_COMMAND | PR_CONF_AT_START, cli_config_path(c, false, &path), &config,
                                NULL) == 0 &&
              config->cluster.stateful_set != NULL && cli_doctor_delivers_here(config);
    pr_config_unref(config);
    pr_buf_fini(&path);
    return is;
}

static int examine(struct doctor *d)
{
    const struct cli *c = d->cli;
    bool pod = in_deliverer_pod(c), only_mail = cli_has(c, CLI_DOMAIN) || pod;
    json_t *backoffs = NULL;
    if (only_mail)
        PR_TRY(cli_load_config(c, false, &d->api.config));
    else
        PR_TRY(cli_doctor_check_config(d));
    if (d->api.config == NULL)
        return CLI_OK;
    if (cli_has(c, CLI_SOURCE) && pr_config_source_named(d->api.config, pr_slice_str(c->values[CLI_SOURCE])) == NULL)
        return cli_fail(CLI_USAGE, "the configuration has no source %s", c->values[CLI_SOURCE]);
    PR_TRY(cli_dkim_servers(c, &d->servers));
    d->api.quiet = true;
    d->running = pod || cli_api_one(&d->api, "GET", "/api/v2/silences", NULL, &backoffs) == CLI_OK;
    d->api.quiet = false;
    if (only_mail)
        cli_doctor_mail(d, !cli_has(c, CLI_DOMAIN));
    else
        cli_doctor_check(d);
    cli_doctor_backoffs(d, backoffs);
    json_decref(backoffs);
    return CLI_OK;
}

int cli_cmd_doctor(struct cli *c)
{
    struct doctor d = doctor_of(c);
    struct pr_buf out = {0}, domain = {0};
    int code = read_options(&d, &domain);
    if (code == CLI_OK && (code = examine(&d)) == CLI_OK) {
        cli_doctor_print(c, d.findings, &out);
        code = cli_print(&out);
    }
    if (code == CLI_OK && c->n_args > 0)
        code = cli_doctor_report(&d, c->args[0]);
    if (code == CLI_OK)
        code = d.bad > 0 ? CLI_FAILED : d.silent > 0 && cli_has(c, CLI_DOMAIN) ? CLI_UNAVAILABLE : CLI_OK;
    doctor_fini(&d);
    pr_buf_fini(&domain);
    return code;
}

/* Prints to standard error, because programs read the output of `send test`. */
static void diagnose(const struct cli *c, struct pr_config *config, const char *sender)
{
    struct cli as = {.output = CLI_TABLE,
                     .values = {[CLI_CONFIG] = c->values[CLI_CONFIG], [CLI_TO] = c->values[CLI_TO]}};
    struct doctor d = doctor_of(&as);
    struct pr_buf out = {0}, domain = {0};
    json_t *status = NULL;
    d.api.config = pr_config_ref(config);
    as.values[CLI_FROM] = sender[0] == '\0' ? NULL : c->values[CLI_FROM];
    if (strcmp(config->delivery.rehearse_to, "none") == 0) {
        cli_note("to find the cause: postrider doctor --to %s", c->values[CLI_TO]);
    } else if (read_options(&d, &domain) == CLI_OK && cli_dkim_servers(&as, &d.servers) == CLI_OK) {
        cli_note("looking for the cause, as postrider doctor does");
        if (cli_api_one(&d.api, "GET", "/api/v2/status", NULL, &status) == CLI_OK)
            cli_doctor_problems(&d, status);
        as.values[CLI_FROM] = sender;
        cli_doctor_mail(&d, false);
        cli_doctor_print(&as, d.findings, &out);
        (void)fputs(pr_buf_cstr(&out), stderr);
    }
    json_decref(status);
    doctor_fini(&d);
    pr_buf_fini(&out);
    pr_buf_fini(&domain);
}

int cli_cmd_send_test(struct cli *c) { return cli_send_test(c, diagnose); }
