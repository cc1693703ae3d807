/* postrider tls reports, tls send-reports: the counts for TLS reports, over all nodes. */
#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/merged_list.h"

enum { TOP = 100 };
static const uint32_t ASKED_MAX = 10000; /* from each shard */

static void prepare(const struct cli *c, json_t *list)
{
    pr_tree_cut(list, cli_top(c, TOP));
}

static void print_reports(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    static const char *const columns[] = {"DAY", "DOMAIN", ">SUCCESSES", ">FAILURES", ">REPORTED", "TO", NULL};
    static const char *const numbers[] = {"successes", "failures", "reported"};
    struct cli_table t;
    struct pr_buf to = {0};
    size_t i, k;
    json_t *o, *uri;
    cli_table_init(&t, columns, !cli_has(c, CLI_NO_HEADERS));
    json_array_foreach(json_object_get(answer, "reports"), i, o) {
        cli_table_row(&t);
        cli_table_cell(&t, "%s", cli_api_str(o, "day"));
        cli_table_cell(&t, "%s", cli_api_str(o, "domain"));
        for (k = 0; k < PR_ARRAY_LEN(numbers); k++)
            cli_table_cell(&t, "%llu", (unsigned long long)cli_api_num(o, numbers[k]));
        pr_buf_clear(&to);
        json_array_foreach(json_object_get(o, "to"), k, uri) {
            pr_buf_str(&to, k == 0 ? "" : ",");
            pr_buf_add(&to, pr_slice_str(json_string_value(uri)));
        }
        cli_table_cell(&t, "%s", to.len == 0 ? "not known" : pr_buf_cstr(&to));
    }
    cli_table_end(&t, out);
    pr_buf_fini(&to);
}

int cli_cmd_tls_reports(struct cli *c)
{
    struct pr_buf path = {0};
    uint32_t top = cli_top(c, TOP);
    if (top == 0)
        return CLI_USAGE;
    pr_buf_printf(&path, "/api/v2/tls-reports?limit=%u", PR_MIN(top, ASKED_MAX));
    if (c->n_args > 0) {
        pr_buf_str(&path, "&domain=");
        pr_percent_encode(pr_slice_str(c->args[0]), &path);
    }
    const struct cli_view v = {.path = pr_buf_cstr(&path),
                               .rows = "reports",
                               .name = "domain",
                               .rows_only = true,
                               .prepare = prepare,
                               .print = print_reports};
    int code = cli_view(c, &v);
    pr_buf_fini(&path);
    return code;
}

static int print_sent(const struct cli *c, const json_t *o)
{
    struct pr_buf out = {0};
    unsigned long long n = cli_api_num(o, "reports");
    if (c->output == CLI_TABLE)
        pr_buf_printf(&out, "%llu %s %s\n", n, n == 1 ? "report" : "reports", cli_has(c, CLI_DRY_RUN) ? "would be sent" : "queued");
    else
        cli_api_dump(o, c->output != CLI_JSON, &out);
    return cli_print(&out);
}

int cli_cmd_tls_reports_send(struct cli *c)
{
    struct api a = {0};
    json_t *o = NULL, *body = c->n_args > 0 ? json_pack("{s:s}", "domain", c->args[0]) : json_object();
    int code = body == NULL ? cli_fail(CLI_USAGE, "the name is not valid UTF-8") : cli_api_init(&a, c);
    cli_api_add_wishes(c, body);
    if (code == CLI_OK)
        code = cli_api_one(&a, "POST", "/api/v2/tls-reports", body, &o);
    if (code == CLI_OK && cli_api_num(o, "reports") == 0)
        code = cli_fail(a.missing > 0 ? CLI_PARTIAL : CLI_NOTHING, "there are no sessions to report");
    if (code == CLI_OK)
        code = cli_api_end(&a, print_sent(c, o));
    json_decref(body);
    json_decref(o);
    cli_api_fini(&a);
    return code;
}
