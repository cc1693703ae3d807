/* postrider consumers: how far each consumer of events has come, and moves one. */
#include <inttypes.h>
#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/log_search.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/client/unknown.h"

static void prepare(const struct cli *c, json_t *list)
{
    size_t i;
    json_t *o;
    (void)c;
    json_array_foreach(list, i, o) {
        struct pr_buf text = {0};
        pr_buf_printf(&text, "the figures of %s leave it out", cli_api_str(o, "name"));
        cli_note_missing_shards(json_object_get(o, "missing_shards"), pr_buf_cstr(&text));
        pr_buf_fini(&text);
    }
}

static void node_cell(const json_t *o, struct pr_buf *out)
{
    cli_as_text_or_dash(json_object_get(o, "node"), out);
    if (json_object_get(o, "nodes") != NULL)
        pr_buf_printf(out, ",+%zu", json_array_size(json_object_get(o, "nodes")) - 1);
}

static void error_cell(const json_t *o, struct pr_buf *out)
{
    if (json_object_get(o, "error") == NULL)
        pr_buf_char(out, '-');
    else
        pr_buf_printf(out, "%s %s", cli_time(cli_api_num(o, "error_ms")).text, cli_api_str(o, "error"));
}

static const struct cli_column columns[] = {
    {"NAME", "name", cli_as_text},
    {"TYPE", "type", cli_as_text},
    {"STATE", "state", cli_as_text},
    {"NODE", NULL, node_cell},
    {">BEHIND", "behind", cli_as_number},
    {">LAG", "lag_ms", cli_as_seconds},
    {">MISSED", "missed", cli_as_number},
    {"POSITION", "position", cli_as_text_or_dash},
    {"+TARGET", "target", cli_as_text},
    {"LAST ERROR", NULL, error_cell},
    {0},
};

static int judge(const struct cli *c, const json_t *answer)
{
    const json_t *list = json_object_get(answer, "consumers");
    (void)c;
    for (size_t i = 0; i < json_array_size(list); i++)
        if (cli_lacks_shards(json_array_get(list, i)))
            return CLI_PARTIAL;
    return CLI_OK;
}

int cli_cmd_consumers(struct cli *c)
{
    const struct cli_view v = {
        .path = "/api/v2/consumers", .rows = "consumers", .name = "name", .rows_only = true, .prepare = prepare, .columns = columns,
        .verdict = judge};
    return cli_view(c, &v);
}

static int print_move(const struct cli *c, struct api *a, const json_t *o)
{
    (void)a;
    struct pr_buf out = {0};
    bool dry_run = cli_has(c, CLI_DRY_RUN);
    if (c->output == CLI_JSON || c->output == CLI_JSONL)
        cli_api_dump(o, c->output == CLI_JSONL, &out);
    else
        pr_buf_printf(&out, "%s %s from %s to %s: %" PRIu64 " events to repeat, %" PRIu64 " skipped\n", c->args[0], dry_run ? "would move" : "moved",
                      cli_api_str(o, "before"), cli_api_str(o, "position"), cli_api_num(o, "repeated"), cli_api_num(o, "skipped"));
    cli_note_missing_shards(json_object_get(o, "missing_shards"), "it is not counted, and follows a move when it is back");
    return cli_print(&out);
}

int cli_cmd_consumers_move(struct cli *c)
{
    const char *place = c->args[1];
    uint64_t ago_ms;
    bool ago = place[strspn(place, "0123456789.")] != '\0' && cli_parse_duration(place, &ago_ms);
    json_t *body = ago ? json_pack("{s:s,s:I}", "name", c->args[0], "ago_ms", (json_int_t)ago_ms) : json_pack("{s:s,s:s}", "name", c->args[0], "to", place);
    return cli_post(c, "/api/v2/consumers", body, print_move);
}
