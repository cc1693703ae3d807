#include "deploy/cli/customers/erase.h"

#include <inttypes.h>

#include "deploy/cli/client/merged_list.h"

#define ERASURES CLI_API_V2 "erasures"
enum { LOOK_MS = 250, TOP = 20 };

static void as_state(const json_t *o, struct pr_buf *out)
{
    bool erased = cli_api_num(o, "erased_ms") != 0;
    uint64_t left = cli_api_num(o, erased ? "nodes_left" : "shards_left");
    pr_buf_printf(out, "%s%s", cli_api_str(o, "state"), cli_api_bool(o, "dry_run") ? " (dry run)" : "");
    if (left > 0)
        pr_buf_printf(out, ", %" PRIu64 " %s%s left", left, erased ? "node" : "shard", left == 1 ? "" : "s");
}

static const struct cli_column columns[] = {
    {"ID", "id", cli_as_text},
    {"KIND", "kind", cli_as_text},
    {"TENANT", "tenant", cli_as_text_or_dash},
    {">AGE", "ordered_ms", cli_as_age},
    {">RECIPIENTS", "recipients", cli_as_number},
    {">KEPT", "kept_messages", cli_as_number},
    {">FINISHED", "finished_messages", cli_as_number},
    {">EVENTS", "events", cli_as_number},
    {">DICTIONARIES", "dictionaries", cli_as_number},
    {">SUPPRESSIONS", "suppressions", cli_as_number},
    {"STATE", NULL, as_state},
    {0},
};

static void print(const struct cli *c, const json_t *o, struct pr_buf *out)
{
    json_t *rows = json_pack("[O]", o);
    cli_columns_print(c, columns, rows, out);
    json_decref(rows);
}

static int fetch(struct api *a, const char *id, json_t **ret)
{
    struct pr_buf path = {0};
    pr_buf_str(&path, ERASURES "/");
    pr_percent_encode(pr_slice_str(id), &path);
    int code = cli_api_one(a, "GET", pr_buf_cstr(&path), NULL, ret);
    pr_buf_fini(&path);
    return code;
}

static void explain(const json_t *o)
{
    if (cli_api_num(o, "kept_messages") > 0)
        cli_note("KEPT messages name the address in their content, and stay until their other recipients have them");
    if (cli_api_bool(o, "dry_run"))
        cli_note("nothing was changed");
    else
        cli_note("the address has left the disks when `postrider erasure show %s` says done", cli_api_str(o, "id"));
}

static int follow(const struct cli *c, struct api *a, const json_t *order)
{
    const char *id = cli_api_str(order, "id");
    json_t *o = json_deep_copy(order);
    int code = CLI_OK;
    for (uint64_t told = 0; code == CLI_OK && !cli_has(c, CLI_NO_WAIT) && cli_api_num(o, "erased_ms") == 0;) {
        uint64_t left = cli_api_num(o, "shards_left");
        if (left != told && left > 0)
            cli_note("erasure %s: searching %" PRIu64 " shard%s", id, left, left == 1 ? "" : "s");
        told = left;
        cli_sleep_ms(LOOK_MS);
        json_decref(o);
        o = NULL;
        code = fetch(a, id, &o);
    }
    if (code == CLI_OK) {
        code = cli_show(c, o, id, print);
        explain(o);
    }
    json_decref(o);
    return code;
}

int cli_cmd_erase(struct cli *c)
{
    if (!cli_has(c, CLI_YES) && !cli_has(c, CLI_DRY_RUN)) {
        if (!cli_interactive())
            return cli_fail(CLI_USAGE, "an erasure cannot be undone: add --yes, or try it with --dry-run");
        if (!cli_confirm(cli_has(c, CLI_TENANT) ? "Erase this address and its waiting mail?"
                                                : "Erase this address and its waiting mail, for all tenants?"))
            return cli_fail(CLI_NOTHING, "nothing was changed");
    }
    return cli_post(c, ERASURES, json_pack("{s:s, s:s*}", "address", c->args[0], "tenant", c->values[CLI_TENANT]),
                    follow);
}

static int fetch_one(struct api *a, const struct cli *c, json_t **ret) { return fetch(a, c->args[0], ret); }

int cli_cmd_erasure_show(struct cli *c)
{
    return cli_view(c, &(struct cli_view){.fetch = fetch_one, .name = "id", .print = print});
}

static int fetch_all(struct api *a, const struct cli *c, json_t **ret)
{
    struct pr_buf path = {0};
    pr_buf_str(&path, ERASURES "?limit=1000");
    cli_http_parameter("tenant", c->values[CLI_TENANT], &path);
    int code = cli_api_pages(a, pr_buf_cstr(&path), "erasures", cli_top(c, TOP), ret);
    pr_buf_fini(&path);
    return code;
}

int cli_cmd_erasure_list(struct cli *c)
{
    const struct cli_view v = {.fetch = fetch_all,
                               .rows = "erasures",
                               .name = "id",
                               .rows_only = true,
                               .columns = columns,
                               .none = "there are no erasures"};
    return cli_top(c, TOP) == 0 ? CLI_USAGE : cli_view(c, &v);
}
