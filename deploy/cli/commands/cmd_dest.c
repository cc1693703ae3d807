/* cmd_dest.c - dest list, show. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/client/pace.h"
#include "deploy/cli/client/wait.h"
#include "deploy/cli/commands/override.h"

static void state_text(const json_t *d, struct pr_buf *out)
{
    uint64_t until = cli_api_num(d, "suspended_until_ms"), now = cli_wall_ms();
    pr_buf_str(out, cli_api_destination_state(d));
    if (until > now) {
        pr_buf_str(out, " for ");
        cli_format_duration(until - now, out);
    }
}

static void dest_row(const json_t *d, bool wide, struct cli_table *t)
{
    struct pr_buf state = {0};
    state_text(d, &state);
    cli_table_row(t);
    cli_table_cell(t, "%s", cli_api_str(d, "destination"));
    cli_table_cell(t, "%llu", (unsigned long long)cli_api_destination_ready(d));
    cli_table_cell(t, "%llu", (unsigned long long)cli_api_num(d, "scheduled"));
    cli_table_cell(t, "%llu", (unsigned long long)cli_api_destination_inflight(d));
    cli_table_cell(t, "%llu/%llu", (unsigned long long)cli_api_num(d, "connections"),
                   (unsigned long long)cli_api_destination_limit(d));
    if (wide)
        cli_table_cell(t, "%s", cli_api_str(d, "outcomes"));
    cli_table_cell(t, "%s", pr_buf_cstr(&state));
    cli_table_cell(t, "%s", cli_api_str(d, "why"));
    pr_buf_fini(&state);
}

static void print_list(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    static const char *const headers[] = {"DESTINATION", ">READY", ">SCHEDULED", ">INFLIGHT", ">CONNS", "STATE", "WHY", NULL};
    /* LATEST shows the last attempts: d delivered, t deferred, p refused permanently, a aborted, u unknown. */
    static const char *const more[] = {"DESTINATION", ">READY", ">SCHEDULED", ">INFLIGHT", ">CONNS", "LATEST", "STATE", "WHY", NULL};
    bool wide = c->variant == CLI_WIDE;
    const json_t *list = json_object_get(answer, "destinations");
    size_t total = (size_t)cli_api_num(answer, "total"), n = json_array_size(list);
    size_t shown = c->limit == 0 ? n : PR_MIN(n, (size_t)c->limit);
    struct cli_table t;
    cli_table_init(&t, wide ? more : headers, !cli_has(c, CLI_NO_HEADERS));
    for (size_t i = 0; i < shown; i++)
        dest_row(json_array_get(list, i), wide, &t);
    cli_table_end(&t, out);
    if (total == 0 && shown > 0)
        (void)fprintf(stderr, "%zu destinations shown, %s (--limit 0: all)\n", shown,
                      cli_has(c, CLI_SORT_BY) ? "of up to 10000 with most mail" : "those with most mail; there are more");
    else if (total > shown)
        (void)fprintf(stderr, "%zu of %zu destinations shown (--limit)\n", shown, total);
}

static int by_mail(const json_t *a, const json_t *b, const char *then)
{
    uint64_t m = cli_api_destination_ready(a) + cli_api_num(a, "scheduled") + cli_api_destination_inflight(a),
             n = cli_api_destination_ready(b) + cli_api_num(b, "scheduled") + cli_api_destination_inflight(b);
    return m != n ? (m < n) - (m > n) : pr_tree_by_members(a, b, then);
}

/* total 0: unknown, because there are too many to look at all. */
static int fetch_list(struct api *a, const struct cli *c, json_t **ret)
{
    enum { FEW = 1000, PAGE = 10000 };
    bool limited = c->limit > 0 && c->limit <= PAGE && (c->output == CLI_TABLE || cli_has(c, CLI_LIMIT));
    bool few = !limited || (c->limit <= FEW && !cli_has(c, CLI_SORT_BY));
    PR_TRY(cli_api_one(a, "GET", few ? "/api/v2/destinations?top=1000" : "/api/v2/destinations?top=10000", NULL, ret));
    if (cli_api_bool(*ret, "more") && limited && json_array_size(json_object_get(*ret, "destinations")) >= c->limit)
        return CLI_OK;
    if (cli_api_bool(*ret, "more")) {
        json_decref(*ret);
        PR_TRY(cli_api_pages(a, "/api/v2/destinations?top=10000&cursor=", "destinations", SIZE_MAX, ret));
        pr_tree_sort(json_object_get(*ret, "destinations"), by_mail, "destination");
    }
    pr_tree_put(*ret, "total", json_integer((json_int_t)json_array_size(json_object_get(*ret, "destinations"))));
    return CLI_OK;
}

int cli_cmd_dest_list(struct cli *c)
{
    const struct cli_view v = {
        .fetch = fetch_list, .rows = "destinations", .rows_only = true, .name = "destination", .print = print_list};
    return cli_view(c, &v);
}

/* ---- show ---- */

static void print_replies(const json_t *d, struct pr_buf *out)
{
    static const char *const headers[] = {"LAST", ">TIMES", "OUTCOME", "REPLY", NULL};
    const json_t *list = json_object_get(d, "replies");
    struct cli_table t;
    size_t i;
    json_t *r;
    if (json_array_size(list) == 0)
        return;
    cli_table_init(&t, headers, true);
    json_array_foreach(list, i, r) {
        uint64_t now = cli_wall_ms(), at = cli_api_num(r, "at_ms");
        cli_table_row(&t);
        cli_table_cell(&t, "%s ago", cli_duration(now > at ? now - at : 0).text);
        cli_table_cell(&t, "%llu", (unsigned long long)cli_api_num(r, "count"));
        cli_table_cell(&t, "%s", cli_api_str(r, "outcome"));
        /* Deliverers do not send the text of a success. */
        if (cli_api_str(r, "text")[0] != '\0')
            cli_table_cell(&t, "%s", cli_api_str(r, "text"));
        else
            cli_table_cell(&t, "%llu", (unsigned long long)cli_api_num(r, "code"));
    }
    pr_buf_char(out, '\n');
    cli_table_end(&t, out);
}

static void print_overrides(const json_t *d, struct pr_buf *out)
{
    size_t i;
    json_t *o;
    json_array_foreach(json_object_get(d, "overrides"), i, o) {
        struct pr_buf text = {0};
        cli_override_limits(o, &text);
        pr_buf_printf(&text, "; set by %s%s%s, ends ", cli_api_str(o, "by"),
                      cli_api_str(o, "reason")[0] == '\0' ? "" : ": ", cli_api_str(o, "reason"));
        cli_override_end(o, &text);
        cli_field("override", pr_buf_cstr(&text), out);
        pr_buf_fini(&text);
    }
}

static void print_silences(const json_t *d, struct pr_buf *out)
{
    size_t i;
    json_t *s;
    json_array_foreach(json_object_get(d, "silences"), i, s) {
        struct pr_buf text = {0};
        pr_buf_printf(&text, "%s%s%s, ", cli_api_str(s, "about"), cli_api_str(s, "name")[0] == '\0' ? "" : " ", cli_api_str(s, "name"));
        if (json_object_get(s, "rate") != NULL)
            pr_buf_printf(&text, "at most %s, ", cli_api_str(s, "rate"));
        pr_buf_str(&text, "ends ");
        cli_as_until(json_object_get(s, "until_ms"), &text);
        pr_buf_printf(&text, "; rule %s: %s", cli_api_str(s, "rule"), cli_api_str(s, "reply"));
        cli_field("silence", pr_buf_cstr(&text), out);
        pr_buf_fini(&text);
    }
    json_array_foreach(json_object_get(d, "pauses"), i, s) {
        struct pr_buf text = {0};
        pr_buf_printf(&text, "%s; next probe ", cli_api_str(s, "text"));
        cli_as_until(json_object_get(s, "next_probe_ms"), &text);
        cli_field("pause", pr_buf_cstr(&text), out);
        pr_buf_fini(&text);
    }
}

static void on_fact(void *out, const char *what, const char *value) { cli_field(what, value, out); }

static void print_destination(const struct cli *c, const json_t *d, struct pr_buf *out)
{
    struct pr_buf text = {0};
    cli_field("destination", cli_api_str(d, "destination"), out);
    if (cli_api_num(json_object_get(d, "wait"), "messages") > 0)
        cli_wait_print(json_object_get(d, "wait"), out);
    else
        cli_field("why", cli_api_str(d, "why"), out);
    state_text(d, &text);
    cli_field("state", pr_buf_cstr(&text), out);
    pr_buf_printf(out, "%-12s%llu ready, %llu scheduled, %llu in flight", "waiting", (unsigned long long)cli_api_num(d, "ready"),
                  (unsigned long long)cli_api_num(d, "scheduled"), (unsigned long long)cli_api_destination_inflight(d));
    if (cli_api_num(d, "suspended") > 0)
        pr_buf_printf(out, ", %llu suspended by tenant or source", (unsigned long long)cli_api_num(d, "suspended"));
    pr_buf_char(out, '\n');
    pr_buf_printf(out, "%-12s%llu of %llu\n", "connections", (unsigned long long)cli_api_num(d, "connections"),
                  (unsigned long long)cli_api_destination_limit(d));
    cli_pace_facts(d, 0, on_fact, out);
    print_silences(d, out);
    print_overrides(d, out);
    cli_pace_table(d, (size_t)c->limit, out);
    print_replies(d, out);
    pr_buf_fini(&text);
}

static int fetch_destination(struct api *a, const struct cli *c, json_t **ret)
{
    struct pr_buf path = {0};
    pr_buf_str(&path, "/api/v2/destinations/");
    pr_percent_encode(pr_slice_str(c->args[0]), &path);
    int code = cli_api_one(a, "GET", pr_buf_cstr(&path), NULL, ret);
    if (code == CLI_OK && c->output == CLI_TABLE)
        pr_tree_put(*ret, "wait", cli_wait_about(a, "destination", cli_api_str(*ret, "destination")));
    pr_buf_fini(&path);
    return code;
}

int cli_cmd_dest_show(struct cli *c)
{
    const struct cli_view v = {.fetch = fetch_destination, .name = "destination", .print = print_destination};
    return c->args[0][0] == '\0' ? cli_fail(CLI_USAGE, "the name of the destination is empty") : cli_view(c, &v);
}
