/* postrider consumers: how far each consumer of events has come, and moves one. */
#include <inttypes.h>
#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/log_search.h"
#include "deploy/cli/client/merged_list.h"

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

static void add_row(const struct cli *c, const json_t *o, struct cli_table *t)
{
    struct pr_buf text = {0};
    cli_table_row(t);
    cli_table_cell(t, "%s", cli_api_str(o, "name"));
    cli_table_cell(t, "%s", cli_api_str(o, "type"));
    cli_table_cell(t, "%s", cli_api_str(o, "state"));
    if (json_object_get(o, "nodes") != NULL)
        cli_table_cell(t, "%s,+%zu", cli_api_str(o, "node"), json_array_size(json_object_get(o, "nodes")) - 1);
    else
        cli_table_cell(t, "%s", json_object_get(o, "node") == NULL ? "-" : cli_api_str(o, "node"));
    cli_table_cell(t, "%" PRIu64, cli_api_num(o, "behind"));
    cli_format_duration(cli_api_num(o, "lag_ms") / 1000 * 1000, &text);
    cli_table_cell(t, "%s", pr_buf_cstr(&text));
    cli_table_cell(t, "%" PRIu64, cli_api_num(o, "missed"));
    cli_table_cell(t, "%s", cli_api_str(o, "position")[0] == '\0' ? "-" : cli_api_str(o, "position"));
    if (c->variant == CLI_WIDE)
        cli_table_cell(t, "%s", cli_api_str(o, "target"));
    pr_buf_clear(&text);
    if (json_object_get(o, "error") != NULL) {
        cli_format_time(cli_api_num(o, "error_ms"), &text);
        pr_buf_printf(&text, " %s", cli_api_str(o, "error"));
    }
    cli_table_cell(t, "%s", text.len == 0 ? "-" : pr_buf_cstr(&text));
    pr_buf_fini(&text);
}

static void print_consumers(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    static const char *const plain[] = {"NAME", "TYPE", "STATE", "NODE", ">BEHIND", ">LAG", ">MISSED", "POSITION", "LAST ERROR", NULL};
    static const char *const wide[] = {"NAME", "TYPE", "STATE", "NODE", ">BEHIND", ">LAG", ">MISSED", "POSITION", "TARGET", "LAST ERROR", NULL};
    struct cli_table t;
    size_t i;
    json_t *o;
    cli_table_init(&t, c->variant == CLI_WIDE ? wide : plain, !cli_has(c, CLI_NO_HEADERS));
    json_array_foreach(json_object_get(answer, "consumers"), i, o)
        add_row(c, o, &t);
    cli_table_end(&t, out);
}

int cli_cmd_consumers(struct cli *c)
{
    const struct cli_view v = {
        .path = "/api/v2/consumers", .rows = "consumers", .name = "name", .rows_only = true, .prepare = prepare, .print = print_consumers};
    return cli_view(c, &v);
}

static int print_move(const struct cli *c, const json_t *o)
{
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
    struct api a = {0};
    const char *place = c->args[1];
    uint64_t ago_ms;
    bool ago = place[strspn(place, "0123456789.")] != '\0' && cli_parse_duration(place, &ago_ms);
    json_t *o = NULL, *body = ago ? json_pack("{s:s,s:I}", "name", c->args[0], "ago_ms", (json_int_t)ago_ms) : json_pack("{s:s,s:s}", "name", c->args[0], "to", place);
    if (body == NULL)
        return cli_fail(CLI_USAGE, "the name is not valid UTF-8");
    int code = cli_api_init(&a, c);
    cli_api_add_wishes(c, body);
    if (code == CLI_OK)
        code = cli_api_one(&a, "POST", "/api/v1/consumers", body, &o);
    if (code == CLI_OK)
        code = print_move(c, o);
    json_decref(body);
    json_decref(o);
    cli_api_fini(&a);
    return code;
}
