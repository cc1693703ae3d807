/* postrider rates: shows the counts behind ingress.rates, over all nodes, and resets one. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/client/unknown.h"

enum { TOP = 20 };
static const uint32_t ASKED_MAX = 100000;

static void amount(const json_t *o, const char *key, struct pr_buf *out)
{
    if (strcmp(cli_api_str(o, "limit"), "bytes") == 0)
        cli_format_size(cli_api_num(o, key), out);
    else
        pr_buf_u64(out, cli_api_num(o, key));
}

static void used_cell(const json_t *o, struct pr_buf *out) { amount(o, "used", out); }
static void burst_cell(const json_t *o, struct pr_buf *out) { amount(o, "burst", out); }

static void rate_cell(const json_t *o, struct pr_buf *out)
{
    amount(o, "count", out);
    pr_buf_printf(out, "/%s", cli_duration(cli_api_num(o, "per_ms")).text);
}

static const struct cli_column columns[] = {
    {"LIMIT", "limit", cli_as_text},
    {"BY", "by", cli_as_text},
    {"WHO", "who", cli_as_text},
    {">USED", NULL, used_cell},
    {">OF", NULL, burst_cell},
    {"RATE", NULL, rate_cell},
    {">REFUSED", "refused", cli_as_number},
    {0},
};

int cli_cmd_rates(struct cli *c)
{
    static const char *const limits[] = {"messages", "recipients", "connections", "bytes"};
    static const char *const sides[] = {"client", "sender", "sender_domain", "login", "tenant"};
    struct pr_buf path = {0};
    uint32_t top = cli_top(c, TOP);
    if (top == 0)
        return CLI_USAGE;
    if (c->n_args > 0 && pr_name_index(pr_slice_str(c->args[0]), limits, PR_ARRAY_LEN(limits)) == PR_ARRAY_LEN(limits))
        return cli_fail(CLI_USAGE, "the limit is messages, recipients, connections or bytes, not \"%s\"", c->args[0]);
    if (c->n_args > 1 && pr_name_index(pr_slice_str(c->args[1]), sides, PR_ARRAY_LEN(sides)) == PR_ARRAY_LEN(sides))
        return cli_fail(CLI_USAGE, "limits are by client, sender, sender_domain, login or tenant, not by \"%s\"", c->args[1]);
    pr_buf_printf(&path, "/api/v2/rates?top=%u", PR_MIN(top, ASKED_MAX));
    if (c->n_args > 0)
        pr_buf_printf(&path, "&limit=%s", c->args[0]);
    if (c->n_args > 1)
        pr_buf_printf(&path, "&by=%s", c->args[1]);
    const struct cli_view v = {.path = pr_buf_cstr(&path),
                               .rows = "rates",
                               .name = "who",
                               .rows_only = true,
                               .columns = columns};
    int code = cli_view(c, &v);
    pr_buf_fini(&path);
    return code;
}

static int report(const struct cli *c, struct api *a, const json_t *o)
{
    (void)a;
    if (cli_api_num(o, "reset") == 0)
        return cli_none(o, "there is no counter %s %s %s", c->args[0], c->args[1], c->args[2]);
    if (cli_has(c, CLI_DRY_RUN))
        cli_note("the counter would be reset; nothing was changed");
    return CLI_OK;
}

int cli_cmd_rates_reset(struct cli *c)
{
    json_t *name = json_sprintf("%s %s %s", c->args[0], c->args[1], c->args[2]);
    return cli_post(c, "/api/v2/rates", json_pack("{s:o}", "reset", name), report);
}
