/* cmd_table.c - table list, query, check, expand, with the code that the daemons use. */
#include <string.h>

#include "common/base/json.h"
#include "common/base/text.h"
#include "common/conf/receiving/virtual.h"
#include "common/mail/address.h"
#include "common/table/ask.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/check/check_files.h"

static const char *const type_names[PR_TABLE_TYPE_NR] = {
    [PR_TABLE_PASSWD] = "passwd",
    [PR_TABLE_INLINE] = "inline", [PR_TABLE_TEXT] = "text", [PR_TABLE_CIDR] = "cidr", [PR_TABLE_PCRE] = "pcre",
    [PR_TABLE_SQLITE] = "sqlite", [PR_TABLE_CDB] = "cdb",   [PR_TABLE_LMDB] = "lmdb",
    [PR_TABLE_MYSQL] = "mysql",   [PR_TABLE_PGSQL] = "pgsql", [PR_TABLE_LDAP] = "ldap",
    [PR_TABLE_REDIS] = "redis",   [PR_TABLE_HTTP] = "http",   [PR_TABLE_SOCKETMAP] = "socketmap",
    [PR_TABLE_TCP] = "tcp", [PR_TABLE_REGEXP] = "regexp", [PR_TABLE_STATIC] = "static", [PR_TABLE_RANDOM] = "random",
    [PR_TABLE_FIRST] = "first", [PR_TABLE_UNION] = "union", [PR_TABLE_PIPE] = "pipe",
    [PR_TABLE_SASLAUTHD] = "saslauthd", [PR_TABLE_LDAP_LOGIN] = "ldap_login", [PR_TABLE_OAUTH] = "oauth",
};

/* ---- query ---- */

enum { KEYS_FILE_MAX = 64 << 20 };

struct asking {
    const struct cli *c;
    struct pr_table_reader *reader;
    bool several; /* then each value stands behind its key */
    unsigned found, failed;
};

static void table_answer_json(const struct asking *q, struct pr_slice key, enum pr_table_status status, struct pr_slice value, struct pr_buf *out)
{
    static const char *const names[] = {
        [PR_TABLE_FOUND] = "found", [PR_TABLE_NOT_FOUND] = "not_found", [PR_TABLE_FAILED] = "failed"};
    if (q->several)
        cli_json_next_row(q->c, out);
    pr_json_spaced(out,
                   J_OBJECT(NULL, J_STR("status", names[status]), J_IF(q->several, J_SLICE("key", key)),
                            J_OR_NULL(status != PR_TABLE_NOT_FOUND, J_SLICE(status == PR_TABLE_FAILED ? "reason" : "value", value))),
                   J_IF(!q->several, J_END_LINE));
}

static void table_ask(struct asking *q, struct pr_slice key, struct pr_buf *out)
{
    const char *table = q->c->args[0];
    struct pr_buf value = {0};
    enum pr_table_status status = pr_table_ask(q->reader, pr_slice_str(table), key, &value);
    if (q->c->output == CLI_JSON || q->c->output == CLI_JSONL)
        table_answer_json(q, key, status, pr_buf_slice(&value), out);
    else if (status == PR_TABLE_FAILED)
        (void)cli_fail(CLI_UNAVAILABLE, "%s: %s", table, pr_buf_cstr(&value));
    else if (status == PR_TABLE_FOUND && q->several)
        pr_buf_printf(out, "%.*s\t%.*s\n", PR_SLICE_ARG(key), PR_SLICE_ARG(pr_buf_slice(&value)));
    else if (status == PR_TABLE_FOUND)
        pr_buf_printf(out, "%.*s\n", PR_SLICE_ARG(pr_buf_slice(&value)));
    q->found += status == PR_TABLE_FOUND;
    q->failed += status == PR_TABLE_FAILED;
    pr_buf_fini(&value);
}

/* One key a line, as postmap -q - takes them. */
static int ask_lines(struct asking *q, struct pr_buf *out)
{
    struct pr_buf text = {0};
    int err = cli_read_file("-", KEYS_FILE_MAX, &text, NULL);
    struct pr_slice rest = pr_buf_slice(&text), line;
    while (err == 0 && pr_text_line(&rest, &line))
        if (pr_slice_trim(line).len > 0)
            table_ask(q, pr_slice_trim(line), out);
    pr_buf_fini(&text);
    return err == 0 ? CLI_OK : cli_fail(CLI_FAILED, "cannot read keys: %s", strerrordesc_np(err));
}

int cli_cmd_table_query(struct cli *c)
{
    struct pr_config *config;
    struct pr_buf out = {0};
    bool lines = c->n_args == 2 && strcmp(c->args[1], "-") == 0;
    struct asking q = {.c = c, .several = lines || c->n_args > 2};
    int code = cli_load_config(c, true, &config);
    if (code != CLI_OK)
        return code;
    if (pr_config_table(config, pr_slice_str(c->args[0])) == NULL)
        code = cli_fail(CLI_USAGE, "there is no table %s (see postrider table list)", c->args[0]);
    q.reader = code == CLI_OK ? pr_table_reader_new(config) : NULL;
    if (code == CLI_OK && lines)
        code = ask_lines(&q, &out);
    for (unsigned i = 1; code == CLI_OK && !lines && i < c->n_args; i++)
        table_ask(&q, pr_slice_str(c->args[i]), &out);
    if (code == CLI_OK && q.several)
        cli_json_end_rows(c, &out);
    if (code == CLI_OK)
        code = q.failed > 0 ? CLI_UNAVAILABLE : q.found > 0 ? CLI_OK : CLI_NOTHING;
    if (out.len > 0 && cli_print(&out) != CLI_OK)
        code = CLI_FAILED;
    pr_table_reader_free(q.reader);
    pr_buf_fini(&out);
    pr_config_unref(config);
    return code;
}

int cli_cmd_table_list(struct cli *c)
{
    static const char *const headers[] = {"NAME", "TYPE", "FROM", NULL};
    struct pr_config *config;
    struct cli_table t;
    struct pr_buf out = {0};
    bool json = c->output == CLI_JSON || c->output == CLI_JSONL;
    int code = cli_load_config(c, true, &config);
    if (code != CLI_OK)
        return code;
    cli_table_init(&t, headers, !cli_has(c, CLI_NO_HEADERS));
    for (size_t i = 0; i < config->n_tables; i++) {
        const struct pr_conf_table *x = &config->tables[i];
        if (json) {
            cli_json_next_row(c, &out);
            pr_json_spaced(&out, J_OBJECT(NULL, J_STR("name", x->name), J_STR("type", type_names[x->type]), J_STR_OR_NULL("file", x->file)));
        } else if (c->output == CLI_NAME) {
            pr_buf_printf(&out, "%s\n", x->name);
        } else {
            cli_table_row(&t);
            cli_table_cell(&t, "%s", x->name);
            cli_table_cell(&t, "%s", type_names[x->type]);
            if (x->file != NULL)
                cli_table_cell(&t, "%s", x->file);
            else if (x->n_tables > 0)
                cli_table_cell(&t, "table %s%s", x->tables[0], x->n_tables > 1 ? " and others" : "");
            else if (x->n_servers > 0)
                cli_table_cell(&t, "%s%s", x->servers[0], x->n_servers > 1 ? " and others" : "");
            else
                cli_table_cell(&t, "%zu entries of the configuration", x->n_entries);
        }
    }
    cli_json_end_rows(c, &out);
    if (c->output == CLI_TABLE)
        cli_table_print(&t, &out);
    cli_table_fini(&t);
    code = cli_print(&out);
    pr_config_unref(config);
    return code;
}

struct checked {
    const char *table;
    bool wrong;
};

static void on_finding(void *data, enum pr_conf_severity severity, const char *text)
{
    struct checked *k = data;
    k->wrong = k->wrong || severity == PR_CONF_ERROR;
    cli_note("table %s: %s", k->table, text);
}

/* Returns `code`, or CLI_FAILED. */
static int check_one(const struct pr_config *c, const struct pr_conf_table *t, struct pr_buf *out, int code)
{
    struct checked k = {.table = t->name};
    cli_check_table(c, t, on_finding, &k);
    if (!k.wrong)
        pr_buf_printf(out, "%s: good\n", t->name);
    return k.wrong ? CLI_FAILED : code;
}

int cli_cmd_table_check(struct cli *c)
{
    struct pr_config *config;
    struct pr_buf out = {0};
    int code = cli_load_config(c, true, &config);
    if (code != CLI_OK)
        return code;
    pr_virtual_complete(config);
    for (size_t i = 0; c->n_args == 0 && i < config->n_tables; i++)
        code = check_one(config, &config->tables[i], &out, code);
    for (unsigned i = 0; i < c->n_args && code != CLI_USAGE; i++) {
        const struct pr_conf_table *t = pr_config_table(config, pr_slice_str(c->args[i]));
        code = t == NULL ? cli_fail(CLI_USAGE, "there is no table %s (see postrider table list)", c->args[i])
                         : check_one(config, t, &out, code);
    }
    if (cli_print(&out) != CLI_OK)
        code = CLI_FAILED;
    pr_config_unref(config);
    return code;
}

/* ---- expand ---- */

static void steps_json(const struct mail_rewrite *w, struct pr_buf *out)
{
    size_t n;
    const struct mail_rewrite_step *s = pr_mail_rewrite_steps(w, &n);
    pr_json_spaced(out, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("steps"));
    for (size_t i = 0; i < n; i++)
        pr_json_spaced(out, J_OBJECT(NULL, J_STR("stage", s[i].setting), J_SLICE("table", s[i].table), J_SLICE("address", s[i].address),
                                     J_SLICE("key", s[i].key), J_SLICE("value", s[i].value)));
    pr_json_spaced(out, J_CLOSE_ARRAY, J_OPEN_ARRAY("addresses"));
    const struct pr_slice *a = pr_mail_rewrite_results(w, &n), why = pr_mail_rewrite_why(w);
    for (size_t i = 0; i < n; i++)
        pr_json_spaced(out, J_SLICE(NULL, a[i]));
    pr_json_spaced(out, J_CLOSE_ARRAY, J_OR_NULL(why.len > 0, J_SLICE("error", why)), J_CLOSE_OBJECT, J_END_LINE);
}

static void steps_text(const struct cli *c, const struct mail_rewrite *w, struct pr_buf *out)
{
    static const char *const headers[] = {"STAGE", "TABLE", "ADDRESS", "KEY", "VALUE", NULL};
    struct cli_table t;
    size_t n;
    const struct mail_rewrite_step *s = pr_mail_rewrite_steps(w, &n);
    cli_table_init(&t, headers, !cli_has(c, CLI_NO_HEADERS));
    for (size_t i = 0; i < n; i++) {
        cli_table_row(&t);
        cli_table_cell(&t, "%s", s[i].setting);
        cli_table_cell(&t, "%.*s", PR_SLICE_ARG(s[i].table));
        cli_table_cell(&t, "%.*s", PR_SLICE_ARG(s[i].address));
        cli_table_cell(&t, "%.*s", PR_SLICE_ARG(s[i].key));
        cli_table_cell(&t, "%.*s", PR_SLICE_ARG(s[i].value));
    }
    if (n > 0 && c->output != CLI_NAME) {
        cli_table_print(&t, out);
        pr_buf_char(out, '\n');
    }
    cli_table_fini(&t);
    const struct pr_slice *a = pr_mail_rewrite_results(w, &n);
    for (size_t i = 0; i < n && pr_mail_rewrite_why(w).len == 0; i++) {
        cli_clean(a[i], out);
        pr_buf_char(out, '\n');
    }
}

int cli_cmd_table_expand(struct cli *c)
{
    static const int codes[MAIL_REWRITE_STATE_NR] = {
        [MAIL_REWRITE_DONE] = CLI_OK,
        [MAIL_REWRITE_UNKNOWN] = CLI_NOTHING,
        [MAIL_REWRITE_FAILED] = CLI_UNAVAILABLE,
        [MAIL_REWRITE_LOOP] = CLI_REFUSED,
        [MAIL_REWRITE_TOO_MANY] = CLI_REFUSED,
        [MAIL_REWRITE_BAD] = CLI_REFUSED,
    };
    struct pr_config *config;
    struct mail_rewrite_rules rules;
    struct mail_address address;
    struct pr_slice rest;
    struct pr_buf out = {0};
    bool sender = cli_has(c, CLI_FROM);
    if (sender == (c->n_args == 1))
        return cli_fail(CLI_USAGE, "one address: a recipient, or --from and a sender");
    struct pr_slice text = pr_slice_str(sender ? c->values[CLI_FROM] : c->args[0]);
    unsigned flags = MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8;
    if (!pr_slice_ieq_str(text, "postmaster") &&
        (pr_mail_address_parse(text, flags, &address, &rest) != 0 || rest.len > 0))
        return cli_fail(CLI_USAGE, "%.*s is not an address", PR_SLICE_ARG(text));
    int code = cli_load_config(c, true, &config);
    if (code != CLI_OK)
        return code;
    pr_virtual_complete(config);
    pr_config_rewrite_rules(config, &rules);
    static const enum mail_rewrite_what uses[2][2] = {{MAIL_REWRITE_RECIPIENT, MAIL_REWRITE_SENDER},
                                                      {MAIL_REWRITE_HEADER_RECIPIENT, MAIL_REWRITE_HEADER_SENDER}};
    struct mail_rewrite *w = pr_mail_rewrite_new(&rules, uses[cli_has(c, CLI_HEADER)][sender], text, true);
    struct pr_table_reader *r = pr_table_reader_new(config);
    code = codes[pr_table_rewrite(r, w)];
    pr_table_reader_free(r);
    if (c->output == CLI_JSON || c->output == CLI_JSONL)
        steps_json(w, &out);
    else
        steps_text(c, w, &out);
    if (cli_print(&out) != CLI_OK)
        code = CLI_FAILED;
    else if (pr_mail_rewrite_why(w).len > 0)
        (void)cli_fail(code, "%.*s", PR_SLICE_ARG(pr_mail_rewrite_why(w)));
    else if (pr_mail_rewrite_warning(w).len > 0)
        cli_note("%.*s", PR_SLICE_ARG(pr_mail_rewrite_warning(w)));
    pr_mail_rewrite_free(w);
    pr_config_unref(config);
    return code;
}
