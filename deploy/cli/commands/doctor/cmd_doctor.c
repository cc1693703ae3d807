/* cmd_doctor.c - doctor: checks this machine and gives advice. */
#include "common/conf/load.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/output.h"
#include "deploy/cli/commands/dkim_records.h"
#include "deploy/cli/commands/doctor/doctor.h"

static const char *const verdicts[DOCTOR_VERDICT_NR] = {"good", "warning", "bad"};

void cli_doctor_find(struct doctor *d, const char *check, enum doctor_verdict v, const char *advice, const char *fmt,
                     ...)
{
    struct pr_buf text = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&text, fmt, ap);
    va_end(ap);
    (void)json_array_append_new(d->findings, json_pack("{s:s, s:s, s:s, s:o}", "check", check, "verdict", verdicts[v], "text",
                                                       pr_buf_cstr(&text), "advice",
                                                       advice == NULL ? json_null() : json_string(advice)));
    d->bad += v == DOCTOR_BAD;
    pr_buf_fini(&text);
}

void cli_doctor_print(const struct cli *c, const json_t *list, struct pr_buf *out)
{
    size_t i;
    json_t *f;
    if (c->output != CLI_TABLE) {
        cli_dump_rows(c, list, "check", out);
        return;
    }
    json_array_foreach(list, i, f) {
        pr_buf_printf(out, "%-8s %-12s ", cli_api_str(f, "verdict"), cli_api_str(f, "check"));
        cli_clean(pr_slice_str(cli_api_str(f, "text")), out);
        pr_buf_char(out, '\n');
        if (cli_api_str(f, "advice")[0] != '\0')
            pr_buf_printf(out, "%22s%s\n", "", cli_api_str(f, "advice"));
    }
}

/* ---- the command ---- */

static void check_config(struct doctor *d)
{
    struct pr_buf path = {0};
    struct pr_conf_errors *errors = NULL;
    const char *file = cli_config_path(d->cli, true, &path), *name = file == NULL ? "(defaults)" : file;
    int rc = pr_config_load(file, &d->api.config, &errors);
    for (size_t i = 0; i < errors->n; i++) {
        const struct pr_conf_message *m = &errors->items[i];
        cli_doctor_find(d, "config", m->severity == PR_CONF_ERROR ? DOCTOR_BAD : DOCTOR_WARNING, m->hint, "%s:%u: %s",
                        name, m->line, m->message);
    }
    if (rc == PR_OK && errors->n == 0)
        cli_doctor_find(d, "config", DOCTOR_GOOD, NULL, "%s has no errors", name);
    pr_conf_errors_free(errors);
    pr_buf_fini(&path);
}

int cli_cmd_doctor(struct cli *c)
{
    enum { TIMEOUT_MS = 10000 };
    struct doctor d = {.cli = c, .api = {.timeout_ms = c->timeout_ms != 0 ? c->timeout_ms : TIMEOUT_MS}, .findings = json_array()};
    struct pr_buf out = {0};
    if (cli_has(c, CLI_DOMAIN)) {
        json_decref(d.findings);
        return cli_doctor_domain(c);
    }
    check_config(&d);
    if (d.api.config != NULL && cli_dkim_servers(c, &d.servers) == CLI_OK)
        cli_doctor_check(&d);
    cli_doctor_print(c, d.findings, &out);
    int code = cli_print(&out);
    if (code == CLI_OK && c->n_args > 0)
        code = cli_doctor_report(&d, c->args[0]);
    if (code == CLI_OK && d.bad > 0)
        code = CLI_FAILED;
    json_decref(d.findings);
    cli_api_fini(&d.api);
    pr_buf_fini(&d.servers);
    return code;
}
