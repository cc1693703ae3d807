/* postrider tls reports, tls send-reports: the counts for TLS reports, over all nodes. */
#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/client/unknown.h"

enum { TOP = 100 };
static const uint32_t ASKED_MAX = 100000; /* from each shard */

static void prepare(const struct cli *c, json_t *list)
{
    pr_tree_cut(list, cli_top(c, TOP));
}

static void to_cell(const json_t *uris, struct pr_buf *out) { cli_join(uris, ",", "not known", out); }

static const struct cli_column columns[] = {
    {"DAY", "day", cli_as_text},
    {"DOMAIN", "domain", cli_as_text},
    {">SUCCESSES", "successes", cli_as_number},
    {">FAILURES", "failures", cli_as_number},
    {">REPORTED", "reported", cli_as_number},
    {"TO", "to", to_cell},
    {0},
};

int cli_cmd_tls_reports(struct cli *c)
{
    struct pr_buf path = {0};
    uint32_t top = cli_top(c, TOP);
    if (top == 0)
        return CLI_USAGE;
    pr_buf_printf(&path, "/api/v2/tls-reports?limit=%u", PR_MIN(top, ASKED_MAX));
    cli_http_parameter("domain", c->n_args > 0 ? c->args[0] : NULL, &path);
    const struct cli_view v = {.path = pr_buf_cstr(&path),
                               .rows = "reports",
                               .name = "domain",
                               .rows_only = true,
                               .prepare = prepare,
                               .columns = columns};
    int code = cli_view(c, &v);
    pr_buf_fini(&path);
    return code;
}

static int print_sent(const struct cli *c, struct api *a, const json_t *o)
{
    (void)a;
    struct pr_buf out = {0};
    unsigned long long n = cli_api_num(o, "reports");
    if (n == 0)
        return cli_none(o, "there are no sessions to report");
    if (c->output == CLI_TABLE)
        pr_buf_printf(&out, "%llu %s %s\n", n, n == 1 ? "report" : "reports", cli_has(c, CLI_DRY_RUN) ? "would be sent" : "queued");
    else
        cli_api_dump(o, c->output != CLI_JSON, &out);
    return cli_print(&out);
}

int cli_cmd_tls_reports_send(struct cli *c)
{
    json_t *body = c->n_args > 0 ? json_pack("{s:s}", "domain", c->args[0]) : json_object();
    return cli_post(c, "/api/v2/tls-reports", body, print_sent);
}
