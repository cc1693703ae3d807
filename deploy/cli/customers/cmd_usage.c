/* postrider tenant usage */
#include "common/conf/parse/value.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/client/merged_list.h"

enum { PAGE_MAX = 1000 };

static void write_path(const struct cli *c, const char *format, struct pr_buf *out)
{
    pr_buf_printf(out, CLI_API_V2 "usage?format=%s", format);
    cli_http_parameter("tenant", c->n_args > 0 ? c->args[0] : NULL, out);
    cli_http_parameter("month", c->values[CLI_MONTH], out);
}

static int fetch(struct api *a, const struct cli *c, json_t **ret)
{
    struct pr_buf path = {0};
    bool all = c->limit == 0 || (c->output != CLI_TABLE && !cli_has(c, CLI_LIMIT));
    write_path(c, "json", &path);
    pr_buf_printf(&path, "&limit=%u", all || c->limit > PAGE_MAX ? (unsigned)PAGE_MAX : (unsigned)c->limit);
    int code = cli_api_pages(a, pr_buf_cstr(&path), "usage", all ? SIZE_MAX : (size_t)c->limit, ret);
    pr_buf_fini(&path);
    if (code == CLI_OK && cli_api_str(*ret, "incomplete")[0] != '\0')
        cli_note("the totals may be too low: %s", cli_api_str(*ret, "incomplete"));
    return code;
}

static void as_tenant(const json_t *row, struct pr_buf *out)
{
    pr_buf_printf(out, "%s%s", cli_api_str(row, "tenant"), cli_api_bool(row, "deleted") ? " (deleted)" : "");
}

static void write_use(const json_t *use, cli_cell_fn *cell, struct pr_buf *out)
{
    (use == NULL ? cli_as_text_or_dash : cell)(json_object_get(use, "used"), out);
    if (cli_api_num(use, "limit") == 0)
        return;
    pr_buf_str(out, " of ");
    if (cli_api_num(use, "per_ms") == 0)
        cell(json_object_get(use, "limit"), out);
    else
        pr_conf_rate_text(&(struct pr_rate){cli_api_num(use, "limit"), cli_api_num(use, "per_ms")}, out);
}

static void as_count(const json_t *use, struct pr_buf *out) { write_use(use, cli_as_number, out); }
static void as_bytes(const json_t *use, struct pr_buf *out) { write_use(use, cli_as_size, out); }
static void as_quota(const json_t *use, struct pr_buf *out)
{
    as_count(cli_api_num(use, "limit") == 0 ? NULL : use, out);
}

static void print(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    static const struct cli_column columns[] = {
        {"TENANT", NULL, as_tenant},
        {"+ID", "id", cli_as_text_or_dash},
        {">ACCEPTED", "accepted", cli_as_number},
        {"+>SIZE", "bytes", cli_as_size},
        {">DELIVERED", "delivered", cli_as_number},
        {"+>BOUNCED", "bounced", cli_as_number},
        {">MONTHLY QUOTA", "monthly_quota", as_quota},
        {">QUOTA", "quota", as_quota},
        {">INTAKE", "intake_rate", as_quota},
        {">QUEUED", "queue_messages", as_count},
        {">QUEUE SIZE", "queue_size", as_bytes},
        {0},
    };
    json_t *rows = json_object_get(answer, "usage"), *row;
    size_t i;
    json_array_foreach (rows, i, row)
        (void)json_object_update(row, json_object_get(row, "limits"));
    if (!cli_has(c, CLI_NO_HEADERS))
        pr_buf_printf(out, "%s (%s), %s\n", cli_api_str(answer, "month"), cli_api_str(answer, "time_zone"),
                      cli_api_bool(answer, "final") ? "final" : "provisional");
    cli_columns_print(c, columns, rows, out);
    if (cli_api_str(answer, "next")[0] != '\0')
        cli_note("there are more tenants: --limit 0 shows all");
}

static int print_csv(const struct cli *c)
{
    struct api a = {0};
    struct pr_buf path = {0}, out = {0};
    write_path(c, "csv", &path);
    int code = cli_api_init(&a, c);
    if (code == CLI_OK)
        code = cli_api_fetch(&a, pr_buf_cstr(&path), &out);
    if (code == CLI_OK)
        code = cli_print(&out);
    pr_buf_fini(&out);
    pr_buf_fini(&path);
    cli_api_fini(&a);
    return code;
}

int cli_cmd_usage(struct cli *c)
{
    static const struct cli_view view = {.fetch = fetch, .rows = "usage", .name = "tenant", .print = print};
    return c->variant == CLI_CSV ? print_csv(c) : cli_view(c, &view);
}
