/* cmd_sources.c - sources. */
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/merged_list.h"

static void addresses(const json_t *s, struct pr_buf *out)
{
    const char *v4 = cli_api_str(s, "ipv4"), *v6 = cli_api_str(s, "ipv6"), *proxy = cli_api_str(s, "proxy");
    if (cli_api_str(s, "via")[0] != '\0')
        pr_buf_printf(out, "relay %s%s", cli_api_str(s, "via"), v4[0] != '\0' || v6[0] != '\0' ? " from " : "");
    pr_buf_printf(out, "%s%s%s%s%s", v4, v4[0] != '\0' && v6[0] != '\0' ? " " : "", v6, proxy[0] == '\0' ? "" : " through ", proxy);
}

/* The reason why no mail leaves from the source. */
static const char *why_not(const json_t *s)
{
    const char *state = cli_api_str(s, "state");
    return strcmp(state, "no deliverer") == 0 && cli_api_str(s, "proxy")[0] != '\0' ? "no deliverer reaches the proxy"
                                                                                    : state;
}

static void pools_cell(const json_t *pools, struct pr_buf *out)
{
    size_t i;
    json_t *x;
    json_array_foreach(pools, i, x)
        pr_buf_printf(out, cli_api_num(x, "weight") == 1 ? "%s%s" : "%s%s:%llu", i > 0 ? " " : "",
                      cli_api_str(x, "name"), (unsigned long long)cli_api_num(x, "weight"));
}

static void deliverers_cell(const json_t *s, struct pr_buf *out)
{
    bool suspended = strcmp(cli_api_str(s, "state"), "suspended") == 0;
    cli_join(suspended ? NULL : json_object_get(s, "deliverers"), " ", why_not(s), out);
    if (cli_api_str(s, "failure")[0] != '\0')
        pr_buf_printf(out, " (failing: %s)", cli_api_str(s, "failure"));
}

static const struct cli_column columns[] = {
    {"SOURCE", "source", cli_as_text},
    {"ADDRESSES", NULL, addresses},
    {"EHLO", "ehlo", cli_as_text},
    {"POOLS", "pools", pools_cell},
    {">CONNS", "connections", cli_as_number},
    {">WAITING", "waiting", cli_as_number},
    {"DELIVERERS", NULL, deliverers_cell},
    {0},
};

static void tomorrow_cell(const json_t *w, struct cli_table *t)
{
    unsigned long long needed = cli_api_num(w, "needed"), accepted = cli_api_num(w, "accepted");
    if (json_is_null(json_object_get(w, "budget")))
        cli_table_cell(t, "any");
    else if (json_is_true(json_object_get(w, "cap")))
        cli_table_cell(t, "the same: a daily cap");
    else if (cli_api_str(w, "paused")[0] != '\0')
        cli_table_cell(t, "the same, because of: %s", cli_api_str(w, "paused"));
    else if (accepted < needed)
        cli_table_cell(t, "more, if another %llu are accepted", needed - accepted);
    else
        cli_table_cell(t, "more");
}

static void budget_row(const json_t *s, const json_t *w, struct cli_table *t)
{
    bool over = json_is_null(json_object_get(w, "budget"));
    cli_table_row(t);
    cli_table_cell(t, "%s", cli_api_str(s, "source"));
    cli_table_cell(t, "%s", cli_api_str(w, "for"));
    cli_table_cell(t, "%llu", (unsigned long long)cli_api_num(w, "day"));
    if (over) {
        cli_table_cell(t, "any");
        cli_table_cell(t, "-");
    } else {
        cli_table_cell(t, "%llu", (unsigned long long)cli_api_num(w, "budget"));
        cli_table_cell(t, "%llu", (unsigned long long)cli_api_num(w, "used"));
    }
    tomorrow_cell(w, t);
}

/* What may leave from new sources today. */
static void print_budgets(const json_t *list, struct pr_buf *out)
{
    static const char *const headers[] = {"NEW SOURCE", "FOR", ">DAY", ">BUDGET", ">USED", "TOMORROW", NULL};
    struct cli_table t;
    size_t i, k, n = 0;
    json_t *s, *w;
    cli_table_init(&t, headers, true);
    json_array_foreach(list, i, s)
        json_array_foreach(json_object_get(s, "warmup"), k, w) {
            budget_row(s, w, &t);
            n++;
        }
    if (n > 0) {
        pr_buf_char(out, '\n');
        cli_table_print(&t, out);
    }
    cli_table_fini(&t);
}

static void print_sources(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    const json_t *list = json_object_get(answer, "sources");
    if (json_array_size(list) == 0) {
        (void)fprintf(stderr, "no sources: the system chooses where mail leaves from\n");
        return;
    }
    cli_columns_print(c, columns, list, out);
    if (!cli_has(c, CLI_NO_HEADERS))
        print_budgets(list, out);
}

static int cmd_sources_verdict(const struct cli *c, const json_t *answer)
{
    const json_t *list = json_object_get(answer, "sources");
    size_t i;
    json_t *s;
    (void)c;
    json_array_foreach(list, i, s)
        if (json_array_size(json_object_get(s, "deliverers")) == 0)
            return CLI_UNAVAILABLE;
    return CLI_OK;
}

int cli_cmd_sources(struct cli *c)
{
    const struct cli_view v = {.path = "/api/v2/sources",
                               .rows = "sources",
                               .rows_only = true,
                               .name = "source",
                               .print = print_sources,
                               .verdict = cmd_sources_verdict};
    return cli_view(c, &v);
}
