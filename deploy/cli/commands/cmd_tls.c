/* postrider tls DOMAIN: prints what deliverer/shell/connect/tls_trial.c finds. */
#include "common/json/read.h"
#include "common/mail/address.h"
#include "deliverer/shell/connect/tls_trial.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/request.h"

enum { API_MS = 5000, HOST_MS = 20000 };

struct findings {
    struct pr_config *config;
    struct cli_table table;
    json_t *facts;
    bool in_host; /* the facts are about a host */
};

static void on_fact(void *data, const char *what, const char *value)
{
    struct findings *f = data;
    struct pr_buf text = {0};
    cli_table_row(&f->table);
    cli_table_cell(&f->table, "%s%s", f->in_host ? "  " : "", what);
    cli_table_cell(&f->table, "%s", value);
    f->in_host = strcmp(what, "host") == 0 || (f->in_host && strcmp(what, "result") != 0);
    pr_buf_json(&text, pr_slice_str(value)); /* a host's words may be no UTF-8 */
    (void)json_array_append_new(f->facts, json_pack("{s:s, s:o}", "what", what, "value", pr_tree_read(pr_buf_slice(&text), JSON_DECODE_ANY, NULL)));
    pr_buf_fini(&text);
}

/* The policy that deliverers would find in the cluster. */
static void ask_cluster(void *data, struct pr_slice key, dlv_note_fn fn, void *fn_data)
{
    struct findings *f = data;
    struct api a = {.config = f->config, .timeout_ms = API_MS, .may_lack = true, .quiet = true};
    struct pr_buf path = {0};
    struct wire_note note = {.key = key};
    json_t *o = NULL, *one;
    size_t i;
    pr_buf_str(&path, "/api/v2/notes?limit=1&prefix=");
    pr_percent_encode(key, &path);
    if (cli_api_one(&a, "GET", pr_buf_cstr(&path), NULL, &o) != CLI_OK)
        cli_note("no scheduler answers, so an MTA-STS policy that the cluster keeps is not considered");
    json_array_foreach(json_object_get(o, "notes"), i, one)
        if (pr_slice_eq_str(key, cli_api_str(one, "key")))
            note = (struct wire_note){key, pr_slice_str(cli_api_str(one, "value")), cli_api_num(one, "age_ms"), cli_api_num(one, "left_ms")};
    fn(fn_data, &note);
    json_decref(o);
    pr_buf_fini(&path);
}

/* Such as a file of a policy that cannot be read. */
static void on_log(struct pr_log *log, enum pr_log_level level, const char *event, struct pr_slice fields)
{
    (void)log;
    (void)level;
    cli_note("%s%.*s", event, PR_SLICE_ARG(fields));
}

static int try_domain(const struct cli *c, struct pr_config *config, const char *domain)
{
    static const char *const headers[] = {"WHAT", "VALUE", NULL};
    struct findings f = {.config = config, .facts = json_array()};
    struct pr_buf out = {0};
    struct pr_log log = {.level = PR_LOG_ERROR, .emit = on_log};
    const struct dlv_trial_options o = {
        config, &log, pr_slice_str(domain), c->timeout_ms > 0 ? c->timeout_ms : HOST_MS, on_fact, ask_cluster,
        &f,     NULL};
    cli_table_init(&f.table, headers, !cli_has(c, CLI_NO_HEADERS));
    enum mail_outcome outcome = dlv_tls_trial(&o);
    const char *mail = outcome == MAIL_OUTCOME_DELIVERED ? "sent" : outcome == MAIL_OUTCOME_TEMP ? "waits" : "returned";
    json_t *all = json_pack("{s:s, s:s, s:o}", "domain", domain, "mail", mail, "facts", f.facts);
    cli_table_row(&f.table);
    cli_table_cell(&f.table, "mail");
    cli_table_cell(&f.table, "%s", outcome == MAIL_OUTCOME_DELIVERED ? "would be sent" : outcome == MAIL_OUTCOME_TEMP ? "would wait" : "would be returned");
    if (c->output == CLI_TABLE)
        cli_table_print(&f.table, &out);
    else if (c->output == CLI_NAME)
        pr_buf_printf(&out, "%s\n", mail);
    else
        cli_api_dump(all, c->output == CLI_JSONL, &out);
    int code = cli_print(&out) != CLI_OK ? CLI_FAILED : outcome == MAIL_OUTCOME_DELIVERED ? CLI_OK : outcome == MAIL_OUTCOME_TEMP ? CLI_UNAVAILABLE : CLI_REFUSED;
    json_decref(all);
    cli_table_fini(&f.table);
    return code;
}

int cli_cmd_tls(struct cli *c)
{
    struct pr_slice given = pr_slice_str(c->args[0]);
    struct pr_config *config = NULL;
    struct pr_buf domain = {0};
    pr_mail_domain_normalize(pr_slice_from(given, pr_slice_rfind(given, '@') + 1), &domain); /* an address will do */
    int code = pr_mail_domain_valid(pr_buf_slice(&domain), false) ? cli_load_config(c, true, &config)
                                                                  : cli_fail(CLI_USAGE, "that is not a domain: write it like example.com");
    if (code == CLI_OK)
        code = try_domain(c, config, pr_buf_cstr(&domain));
    pr_config_unref(config);
    pr_buf_fini(&domain);
    return code;
}
