/* cmd_audit.c - audit balance: what has become of the recipients; audit: that, and who changed what. */
#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/log_search.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/client/unknown.h"

/* ---- the balance ---- */

static void balance_row(struct cli_table *t, const char *name, const json_t *o)
{
    static const char *const keys[] = {"accepted", "delivered", "bounced", "expired", "deleted", "waiting", "difference"};
    cli_table_row(t);
    cli_table_cell(t, "%s", name);
    for (size_t i = 0; i < PR_ARRAY_LEN(keys); i++)
        cli_table_cell(t, "%lld", (long long)json_integer_value(json_object_get(o, keys[i])));
}

static void print_balance(const struct cli *c, const json_t *o, struct pr_buf *out)
{
    static const char *const headers[] = {"TENANT", ">ACCEPTED", ">DELIVERED", ">BOUNCED", ">EXPIRED", ">DELETED", ">WAITING", ">DIFFERENCE", NULL};
    struct cli_table t;
    json_t *e;
    size_t i;
    if (!cli_has(c, CLI_NO_HEADERS) && cli_api_num(o, "since_ms") != 0) {
        pr_buf_str(out, "Recipients since ");
        cli_format_time(cli_api_num(o, "since_ms"), out);
        pr_buf_str(out, cli_api_bool(o, "on") ? " UTC\n" : " UTC, until the event log was turned off\n");
    }
    cli_table_init(&t, headers, !cli_has(c, CLI_NO_HEADERS));
    json_array_foreach(json_object_get(o, "tenants"), i, e)
        balance_row(&t, cli_api_str(e, "tenant"), e);
    balance_row(&t, "(all)", o);
    cli_table_end(&t, out);
}

static int judge_balance(const struct cli *c, const json_t *o)
{
    (void)c;
    if (cli_api_num(o, "difference") == 0)
        return CLI_OK;
    return cli_fail(CLI_FAILED, "the balance is wrong by %llu recipients: keep the data directories, and compare the replicas with `cluster status --hash`",
                    (unsigned long long)cli_api_num(o, "difference"));
}

static int fetch_balance(struct api *a, const struct cli *c, json_t **ret)
{
    struct pr_buf path = {0};
    pr_buf_str(&path, "/api/v2/balance?tenant=");
    pr_percent_encode(pr_slice_str(c->values[CLI_TENANT]), &path);
    int code = cli_api_one(a, "GET", pr_buf_cstr(&path), NULL, ret);
    pr_buf_fini(&path);
    return code;
}

int cli_cmd_audit_balance(struct cli *c)
{
    const struct cli_view v = {.fetch = fetch_balance, .rows = "tenants", .name = "tenant", .print = print_balance, .verdict = judge_balance};
    return cli_view(c, &v);
}

/* ---- changes ---- */

static const struct cli_column columns[] = {
    {"TIME (UTC)", "at_ms", cli_as_time},
    {"WHO", "who", cli_as_text},
    {"ACT", "act", cli_as_text},
    {"TARGET", "target", cli_as_text},
    {"ANSWER", "status", cli_as_number},
    {"REASON", "reason", cli_as_text},
    {0},
};

static void print_audit(const struct cli *c, const json_t *o, struct pr_buf *out)
{
    if (json_object_get(o, "balance") != NULL && !cli_has(c, CLI_NO_HEADERS)) {
        print_balance(c, json_object_get(o, "balance"), out);
        pr_buf_char(out, '\n');
    }
    if (c->limit != 0)
        pr_tree_cut(json_object_get(o, "audit"), (size_t)c->limit);
    cli_columns_print(c, columns, json_object_get(o, "audit"), out);
}

/* There is no balance while the event log is off. */
static int fetch_audit(struct api *a, const struct cli *c, json_t **ret)
{
    json_t *balance = NULL;
    a->missing = 1; /* so missing nodes are not named: `whole` says whether they matter */
    int code = cli_api_one(a, "GET", "/api/v2/audit", NULL, ret);
    a->missing = 0;
    struct api quiet = *a;
    quiet.quiet = true;
    if (code == CLI_OK && fetch_balance(&quiet, c, &balance) == CLI_OK)
        (void)json_object_set_new(*ret, "balance", balance);
    return code;
}

static int judge_audit(const struct cli *c, const json_t *o)
{
    const json_t *balance = json_object_get(o, "balance"), *whole = json_object_get(o, "whole");
    int code = cli_lacks_shards(balance) ? CLI_PARTIAL : CLI_OK;
    cli_note_missing_shards(json_object_get(balance, "missing_shards"), "it is missing in the balance");
    if (whole != NULL ? json_is_false(whole) : json_object_get(o, "missing_nodes") != NULL)
        code = cli_fail(CLI_PARTIAL, "some changes may be missing in this list: see `postrider cluster status`");
    PR_TRY(judge_balance(c, balance));
    return code;
}

int cli_cmd_audit(struct cli *c)
{
    const struct cli_view v = {
        .fetch = fetch_audit, .rows = "audit", .name = "target", .print = print_audit, .verdict = judge_audit};
    return cli_view(c, &v);
}
