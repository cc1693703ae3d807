/* postrider rates: shows the counts behind ingress.rates, over all nodes, and resets one. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/merged_list.h"

enum { TOP = 20 };
static const uint32_t ASKED_MAX = 1000;

static void amount(const json_t *o, const char *key, struct pr_buf *out)
{
    pr_buf_clear(out);
    if (strcmp(cli_api_str(o, "limit"), "bytes") == 0)
        cli_format_size(cli_api_num(o, key), out);
    else
        pr_buf_u64(out, cli_api_num(o, key));
}

static void print_rates(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    static const char *const columns[] = {"LIMIT", "BY", "WHO", ">USED", ">OF", "RATE", ">REFUSED", NULL};
    struct cli_table t;
    struct pr_buf text = {0};
    size_t i;
    json_t *o;
    cli_table_init(&t, columns, !cli_has(c, CLI_NO_HEADERS));
    json_array_foreach(json_object_get(answer, "rates"), i, o) {
        cli_table_row(&t);
        cli_table_cell(&t, "%s", cli_api_str(o, "limit"));
        cli_table_cell(&t, "%s", cli_api_str(o, "by"));
        cli_table_cell(&t, "%s", cli_api_str(o, "who"));
        amount(o, "used", &text);
        cli_table_cell(&t, "%s", pr_buf_cstr(&text));
        amount(o, "burst", &text);
        cli_table_cell(&t, "%s", pr_buf_cstr(&text));
        amount(o, "count", &text);
        cli_table_cell(&t, "%s/%s", pr_buf_cstr(&text), cli_duration(cli_api_num(o, "per_ms")).text);
        cli_table_cell(&t, "%llu", (unsigned long long)cli_api_num(o, "refused"));
    }
    cli_table_end(&t, out);
    pr_buf_fini(&text);
}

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
                               .print = print_rates};
    int code = cli_view(c, &v);
    pr_buf_fini(&path);
    return code;
}

int cli_cmd_rates_reset(struct cli *c)
{
    struct api a = {0};
    struct pr_buf name = {0};
    json_t *o = NULL;
    pr_buf_printf(&name, "%s %s %s", c->args[0], c->args[1], c->args[2]);
    json_t *body = json_pack("{s:s}", "reset", pr_buf_cstr(&name));
    int code = body == NULL ? cli_fail(CLI_USAGE, "the name is not valid UTF-8") : cli_api_init(&a, c);
    cli_api_add_wishes(c, body);
    if (code == CLI_OK)
        code = cli_api_one(&a, "POST", "/api/v2/rates", body, &o);
    if (code == CLI_OK && cli_api_num(o, "reset") == 0)
        code = cli_fail(a.missing > 0 ? CLI_PARTIAL : CLI_NOTHING, "there is no counter %s", pr_buf_cstr(&name));
    if (code == CLI_OK && cli_has(c, CLI_DRY_RUN))
        cli_note("the counter would be reset; nothing was changed");
    if (code == CLI_OK)
        code = cli_api_end(&a, code);
    json_decref(body);
    json_decref(o);
    cli_api_fini(&a);
    pr_buf_fini(&name);
    return code;
}
