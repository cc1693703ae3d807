/* postrider stats, stats refusals */
#include "common/base/alloc.h"
#include "common/base/arena.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/output.h"
#include "deploy/cli/client/request.h"

enum { SPARK_WIDTH = 32, SPARK_ROWS_MAX = 200, GROUPS_MAX = 3, ROWS_MAX = 20000 };

static const struct column {
    const char *header, *field;
    bool wide;
    bool is_delay;
    const char *with_machines; /* its other field; such a column is shown only where mail is tracked */
} columns[] = {
    {">ACCEPTED", "accepted", false, false, NULL},
    {">DELIVERED", "delivered", false, false, NULL},
    {">DEFERRED", "deferred", false, false, NULL},
    {">BOUNCED", "bounced", false, false, NULL},
    {">BOUNCED-LATER", "bounced_later", true, false, NULL},
    {">EXPIRED", "expired", true, false, NULL},
    {">DELETED", "deleted", true, false, NULL},
    {">COMPLAINED", "complained", false, false, NULL},
    {">OPENED", "opened", false, false, "opened_with_machines"},
    {">CLICKED", "clicked", false, false, "clicked_with_machines"},
    {">UNSUBSCRIBED", "unsubscribed", true, false, NULL},
    {">SUPPRESSED", "suppressed", true, false, NULL},
    {">P50", "p50_ms", true, true, NULL},
    {">P95", "p95_ms", false, true, NULL},
    {">P99", "p99_ms", true, true, NULL},
    {">WAITING", "waiting", false, false, NULL},
    {">HELD-BACK", "held_back", false, false, NULL},
};

/* ---- asking ---- */

static int read_age(const struct cli *c, enum cli_option option, uint64_t *ret_s)
{
    uint64_t ms = 0;
    if (cli_has(c, option) && (!cli_parse_duration(c->values[option], &ms) || ms < 1000 || ms >= cli_wall_ms()))
        return cli_fail(CLI_USAGE, "--%s must be an age like 30m, 24h or 7d, not \"%s\"", cli_options[option].name,
                        c->values[option]);
    *ret_s = ms / 1000;
    return CLI_OK;
}

static int make_path(const struct cli *c, const char *route, uint64_t most, struct pr_buf *path)
{
    static const enum cli_option filters[] = {CLI_TENANT, CLI_PROVIDER, CLI_CAMPAIGN,
                                              CLI_SOURCE, CLI_DOMAIN,   CLI_CLASS};
    uint64_t since_s = 0, until_s = 0;
    if (read_age(c, CLI_SINCE, &since_s) != CLI_OK || read_age(c, CLI_UNTIL, &until_s) != CLI_OK)
        return CLI_USAGE;
    pr_buf_printf(path, "%s?limit=%llu", route, (unsigned long long)(c->limit == 0 ? most : PR_MIN(c->limit, most)));
    if (since_s > 0)
        pr_buf_printf(path, "&since_s=%llu", (unsigned long long)since_s);
    if (until_s > 0)
        pr_buf_printf(path, "&to=%llu", (unsigned long long)(cli_wall_ms() / 1000 - until_s));
    for (size_t i = 0; i < PR_ARRAY_LEN(filters); i++)
        cli_http_parameter(cli_options[filters[i]].name, c->values[filters[i]], path);
    return CLI_OK;
}

static void say_limits(const json_t *answer)
{
    if (cli_api_bool(answer, "sample_data"))
        cli_note("these figures include sample data");
    if (cli_api_bool(answer, "bounded"))
        cli_note("statistics.size was reached in this range: the smallest senders' mail is summed as (other)");
    if (cli_api_num(answer, "missed_events") > 0)
        cli_note("%llu events were dropped from the log before they were counted",
                 (unsigned long long)cli_api_num(answer, "missed_events"));
}

static void print_answer(const struct cli *c, const json_t *answer, const json_t *rows, cli_print_fn *print_table,
                         struct pr_buf *out)
{
    if (c->output == CLI_JSON)
        cli_api_dump(answer, false, out);
    else
        cli_dump_rows(c, rows, NULL, out);
    if (c->output != CLI_JSON)
        say_limits(answer);
    if (c->output != CLI_TABLE)
        return;
    if (!cli_has(c, CLI_NO_HEADERS))
        pr_buf_printf(out, "%s%.16s to %.16s UTC\n", json_array_size(rows) == 0 ? "Nothing from " : "",
                      cli_time(cli_api_num(answer, "from") * 1000).text,
                      cli_time(cli_api_num(answer, "to") * 1000).text);
    if (json_array_size(rows) > 0)
        print_table(c, answer, out);
    else if (cli_has(c, CLI_PROVIDER))
        cli_note("`postrider stats` lists the providers by name; Gmail is called google");
}

/* CSV has no place for what the figures lack, so that is asked for separately. */
static int fetch_csv(struct api *a, const struct cli *c, const char *path, struct pr_buf *out, json_t **ret_totals)
{
    struct pr_buf totals = {0};
    PR_TRY(cli_api_fetch(a, path, out));
    int code = make_path(c, "/api/v2/stats", 1, &totals);
    if (code == CLI_OK)
        code = cli_api_one(a, "GET", pr_buf_cstr(&totals), NULL, ret_totals);
    say_limits(*ret_totals);
    pr_buf_fini(&totals);
    return code;
}

static int show(const struct cli *c, struct pr_buf *path, const char *list, cli_print_fn *print_table)
{
    struct api a;
    struct pr_buf out = {0};
    json_t *answer = NULL;
    if (c->output == CLI_NAME)
        return cli_fail(CLI_USAGE, "statistics have no list of names: use -o json");
    int code = cli_api_init(&a, c);
    if (code != CLI_OK)
        return code;
    const bool csv = c->variant == CLI_CSV && c->output == CLI_TABLE;
    code = csv ? fetch_csv(&a, c, pr_buf_cstr(path), &out, &answer)
               : cli_api_one(&a, "GET", pr_buf_cstr(path), NULL, &answer);
    if (code == CLI_OK && !csv)
        print_answer(c, answer, json_object_get(answer, list), print_table, &out);
    if (code == CLI_OK)
        code = cli_print(&out);
    if (code == CLI_OK && cli_api_bool(answer, "behind"))
        code = cli_fail(CLI_PARTIAL, "no scheduler that answers is up to date, so the latest figures may be missing");
    pr_buf_fini(&out);
    json_decref(answer);
    cli_api_fini(&a);
    return code;
}

/* ---- figures ---- */

/* The oldest bar may have fewer points, and is scaled up. Only nothing at all is a dot. */
static void sparkline(struct cli_table *t, const json_t *series)
{
    static const char *const bars[] = {"·", "▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"};
    size_t n = json_array_size(series), each = PR_MAX((n + SPARK_WIDTH - 1) / SPARK_WIDTH, 1);
    uint64_t sums[SPARK_WIDTH] = {0}, most = 1;
    struct pr_buf line = {0};
    for (size_t i = 0; i < n; i++) {
        size_t points = PR_MIN(each, n - i / each * each);
        sums[i / each] += (uint64_t)json_integer_value(json_array_get(series, n - 1 - i)) * each / points;
        most = PR_MAX(most, sums[i / each]);
    }
    for (size_t i = (n + each - 1) / each; i-- > 0;)
        pr_buf_str(&line, bars[PR_MIN((sums[i] * 8 + most - 1) / most, 8)]);
    cli_table_cell(t, "%s", pr_buf_cstr(&line));
    pr_buf_fini(&line);
}

static bool is_by(const json_t *answer, const char *name)
{
    const json_t *groups = json_object_get(answer, "group");
    for (size_t i = 0; i < json_array_size(groups); i++)
        if (pr_slice_eq_str(pr_slice_str(json_string_value(json_array_get(groups, i))), name))
            return true;
    return false;
}

static bool is_shown(const struct cli *c, const json_t *answer, const struct column *column)
{
    const json_t *total = json_object_get(answer, "total");
    if (is_by(answer, "link"))
        return strcmp(column->field, "clicked") == 0;
    if (column->with_machines != NULL)
        return cli_api_num(total, "opened_with_machines") + cli_api_num(total, "clicked_with_machines") > 0;
    if (is_by(answer, "tag") && (strcmp(column->field, "waiting") == 0 || strcmp(column->field, "held_back") == 0))
        return false;
    return !column->wide || c->variant == CLI_WIDE;
}

/* figures: the totals, or the series of which `point` is shown. */
static void add_figures(const struct cli *c, struct cli_table *t, const json_t *answer, const json_t *figures,
                        size_t point)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(columns); i++) {
        const json_t *v = json_object_get(figures, cli_has(c, CLI_MACHINES) && columns[i].with_machines != NULL
                                                       ? columns[i].with_machines
                                                       : columns[i].field);
        v = json_is_array(v) ? json_array_get(v, point) : v;
        if (!is_shown(c, answer, &columns[i]))
            continue;
        if (v == NULL || columns[i].is_delay)
            cli_table_cell(t, "%s", json_is_integer(v) ? cli_duration((uint64_t)json_integer_value(v)).text : "-");
        else
            cli_table_cell(t, "%lld", (long long)json_integer_value(v));
    }
}

/* Without a row it begins the line of the total. */
static void begin_row(struct cli_table *t, const json_t *groups, const json_t *row)
{
    cli_table_row(t);
    for (size_t i = 0; i < PR_MIN(json_array_size(groups), GROUPS_MAX); i++) {
        const char *name = row == NULL
                               ? "(all)"
                               : cli_api_str(json_object_get(row, "key"), json_string_value(json_array_get(groups, i)));
        cli_table_cell(t, "%s", name[0] == '\0' ? "-" : name);
    }
}

static const char *header_of(struct pr_arena *arena, const char *word, const char *suffix)
{
    struct pr_buf b = {0};
    for (; word != NULL && *word != '\0'; word++)
        pr_buf_char(&b, pr_upper(*word));
    pr_buf_str(&b, suffix);
    return pr_arena_take_cstr(arena, &b);
}

static void print_figures(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    const json_t *groups = json_object_get(answer, "group"), *times = json_object_get(answer, "times"),
                 *rows = json_object_get(answer, "rows");
    const char *headers[CLI_COLUMNS_MAX] = {0}, *drawn = c->values[CLI_SORT_BY];
    bool by_time = times != NULL && cli_has(c, CLI_STEP);
    struct pr_arena arena = {0};
    struct cli_table t;
    size_t n = 0;
    if (drawn == NULL || json_object_get(json_object_get(json_array_get(rows, 0), "series"), drawn) == NULL)
        drawn = is_by(answer, "link") ? "clicked" : "delivered";
    for (; n < PR_MIN(json_array_size(groups), GROUPS_MAX); n++)
        headers[n] = header_of(&arena, json_string_value(json_array_get(groups, n)), "");
    if (by_time)
        headers[n++] = "TIME";
    for (size_t i = 0; i < PR_ARRAY_LEN(columns); i++)
        if (is_shown(c, answer, &columns[i]))
            headers[n++] = columns[i].header;
    headers[n] = times == NULL || by_time ? NULL : header_of(&arena, drawn, " OVER TIME");
    cli_table_init(&t, headers, !cli_has(c, CLI_NO_HEADERS));
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i), *series = json_object_get(row, "series");
        for (size_t k = 0; k < (by_time ? json_array_size(times) : 1); k++) {
            begin_row(&t, groups, row);
            if (by_time)
                cli_table_cell(&t, "%.16s",
                               cli_time((uint64_t)json_integer_value(json_array_get(times, k)) * 1000).text);
            add_figures(c, &t, answer, by_time ? series : json_object_get(row, "total"), k);
        }
        if (headers[n] != NULL)
            sparkline(&t, json_object_get(series, drawn));
    }
    /* A recipient may count under several tags or links. */
    if (!by_time && json_array_size(rows) > 1 && !is_by(answer, "tag") && !is_by(answer, "link")) {
        begin_row(&t, groups, NULL);
        add_figures(c, &t, answer, json_object_get(answer, "total"), 0);
        cli_table_row(&t); /* completes it: it has no sparkline */
    }
    cli_table_end(&t, out);
    pr_arena_fini(&arena);
}

int cli_cmd_stats(struct cli *c)
{
    struct pr_buf path = {0};
    bool draws = c->output == CLI_TABLE && c->variant != CLI_CSV && c->limit > 0 && c->limit <= SPARK_ROWS_MAX;
    const char *by = cli_has(c, CLI_BY) ? c->values[CLI_BY] : "provider";
    if (cli_has(c, CLI_MACHINES) && (cli_has(c, CLI_STEP) || c->variant == CLI_CSV))
        return cli_fail(CLI_USAGE, "--machines is for a table of totals: leave out --step and -o csv");
    int code = make_path(c, "/api/v2/stats", ROWS_MAX, &path);
    cli_http_parameter("group", strcmp(by, "none") == 0 ? NULL : by, &path);
    cli_http_parameter("sort", c->values[CLI_SORT_BY], &path);
    cli_http_parameter("step", draws && !cli_has(c, CLI_STEP) ? "auto" : c->values[CLI_STEP], &path);
    cli_http_parameter("format", c->variant == CLI_CSV ? "csv" : NULL, &path);
    if (code == CLI_OK)
        code = show(c, &path, "rows", print_figures);
    pr_buf_fini(&path);
    return code;
}

/* ---- refusals ---- */

static void print_refusals(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    static const char *const headers[] = {"PROVIDER", ">DEFERRED", ">BOUNCED", "CLASS", "FIRST", "LAST", "REPLY", NULL};
    const json_t *rows = json_object_get(answer, "refusals");
    struct cli_table t;
    cli_table_init(&t, headers, !cli_has(c, CLI_NO_HEADERS));
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const char *provider = cli_api_str(row, "provider");
        cli_table_row(&t);
        cli_table_cell(&t, "%s", provider[0] == '\0' ? "-" : provider);
        cli_table_cell(&t, "%llu", (unsigned long long)cli_api_num(row, "deferred"));
        cli_table_cell(&t, "%llu", (unsigned long long)cli_api_num(row, "bounced"));
        cli_table_cell(&t, "%s", cli_api_str(row, "failure"));
        cli_table_cell(&t, "%.16s", cli_time(cli_api_num(row, "first") * 1000).text);
        cli_table_cell(&t, "%.16s", cli_time(cli_api_num(row, "last") * 1000).text);
        cli_table_cell(&t, "%s", cli_api_str(row, "text"));
    }
    cli_table_end(&t, out);
}

int cli_cmd_stats_refusals(struct cli *c)
{
    struct pr_buf path = {0};
    int code = make_path(c, "/api/v2/stats/refusals", ROWS_MAX, &path);
    if (code == CLI_OK)
        code = show(c, &path, "refusals", print_refusals);
    pr_buf_fini(&path);
    return code;
}
