/* cmd_top.c - top: shows rates, the queue and the busiest destinations, updated regularly. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/screen.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/pace.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/client/unknown.h"

enum { EVERY_MS = 2000, ROWS_DEFAULT = 20, ROWS_MAX = 10000, HEAD_LINES = 6 };

/* live: errors would disappear with the next update, so the head shows the number of missing nodes instead. */
static int gather(struct api *a, size_t rows, bool live, json_t **ret, unsigned *ret_silent)
{
    json_t *status = NULL, *flow = NULL, *destinations = NULL;
    char busiest[64];
    (void)snprintf(busiest, sizeof busiest, "/api/v2/destinations?top=%zu", PR_MIN(rows, (size_t)ROWS_MAX));
    a->missing = 0;
    a->quiet = live;
    int code = cli_api_one(a, "GET", "/api/v2/status", NULL, &status);
    unsigned missing = a->missing;
    *ret_silent = (unsigned)json_array_size(json_object_get(status, "missing_nodes"));
    a->quiet = true; /* the errors would be the same again */
    if (code == CLI_OK)
        code = cli_api_one(a, "GET", "/api/v2/flow", NULL, &flow);
    if (code == CLI_OK)
        code = cli_api_one(a, "GET", busiest, NULL, &destinations);
    if (code == CLI_OK)
        *ret = json_pack("{s:b, s:O, s:O, s:O}", "ready", cli_api_bool(status, "ready"), "queue",
                         json_object_get(status, "queue"), "rates", json_object_get(flow, "rates"), "destinations",
                         json_object_get(destinations, "destinations"));
    if (code == CLI_OK)
        cli_add_missing_shards(*ret, status);
    json_decref(status);
    json_decref(flow);
    json_decref(destinations);
    a->missing = missing;
    return code;
}

static double rate(const json_t *o, const char *key)
{
    return json_number_value(json_object_get(json_object_get(o, "rates"), key));
}

static void print_screen(const json_t *o, unsigned missing, struct pr_buf *out)
{
    static const char *const headers[] = {"DESTINATION", ">WAITING", ">INFLIGHT", ">CONNS", "STATE", "WHY", NULL};
    const json_t *q = json_object_get(o, "queue");
    struct cli_table t;
    size_t i;
    json_t *d;
    pr_buf_printf(out, "%s UTC  %s", cli_time(cli_wall_ms()).text, cli_api_bool(o, "ready") ? "ready" : "NOT READY");
    if (missing > 0)
        pr_buf_printf(out, ", WITHOUT %u node%s that gave no answer", missing, missing == 1 ? "" : "s");
    pr_buf_char(out, '\n');
    pr_buf_printf(out, "per second  %.1f accepted, %.1f delivered, %.1f deferred, %.1f failed\n", rate(o, "accepted"),
                  rate(o, "delivered"), rate(o, "deferred"), rate(o, "failed"));
    pr_buf_printf(out, "queue       %llu messages: %llu ready, %llu scheduled, %llu in flight, %llu held%s\n\n",
                  (unsigned long long)cli_api_num(q, "messages"), (unsigned long long)cli_api_num(q, "ready"),
                  (unsigned long long)cli_api_num(q, "scheduled"), (unsigned long long)cli_api_num(q, "inflight"),
                  (unsigned long long)cli_api_num(q, "held"),
                  cli_api_bool(o, "ready") && !cli_lacks_shards(o) ? "" : ", in the shards that have a leader");
    cli_table_init(&t, headers, true);
    json_array_foreach(json_object_get(o, "destinations"), i, d) {
        cli_table_row(&t);
        cli_table_cell(&t, "%s", cli_api_str(d, "destination"));
        cli_table_cell(&t, "%llu", (unsigned long long)(cli_api_destination_ready(d) + cli_api_num(d, "scheduled")));
        cli_table_cell(&t, "%llu", (unsigned long long)cli_api_destination_inflight(d));
        cli_table_cell(&t, "%llu/%llu", (unsigned long long)cli_api_num(d, "connections"),
                       (unsigned long long)cli_api_destination_limit(d));
        cli_table_cell(&t, "%s", cli_api_destination_state(d));
        cli_table_cell(&t, "%s", cli_api_str(d, "why"));
    }
    cli_table_end(&t, out);
}

static int show(const struct cli *c, const json_t *o, unsigned missing, bool live, size_t columns)
{
    struct pr_buf text = {0}, out = {0};
    if (c->output == CLI_NAME)
        cli_dump_rows(c, json_object_get(o, "destinations"), "destination", &text);
    else if (c->output != CLI_TABLE)
        cli_api_dump(o, c->output == CLI_JSONL, &text);
    else
        print_screen(o, missing, &text);
    if (live)
        cli_paint(pr_buf_slice(&text), columns, SIZE_MAX, &out);
    else
        pr_buf_add(&out, pr_buf_slice(&text));
    int code = cli_print(&out);
    pr_buf_fini(&text);
    return code;
}

int cli_cmd_top(struct cli *c)
{
    struct api a = {0};
    size_t lines = 0, columns = 0;
    bool terminal = cli_screen_size(&lines, &columns) && lines > HEAD_LINES + 2;
    bool live = terminal && c->output == CLI_TABLE && !cli_has(c, CLI_ONCE);
    size_t rows = live ? lines - HEAD_LINES : ROWS_DEFAULT;
    uint64_t until = c->timeout_ms == 0 ? UINT64_MAX : cli_now_ms() + c->timeout_ms;
    rows = cli_top(c, (uint32_t)rows);
    if (rows == 0)
        return CLI_USAGE;
    int code = cli_api_init(&a, c);
    for (bool again = true; code == CLI_OK && again;) {
        json_t *o = NULL;
        unsigned silent;
        code = gather(&a, rows, live, &o, &silent);
        if (code == CLI_OK)
            code = show(c, o, silent, live, columns);
        else if (live)
            (void)cli_fail(code, "no scheduler answers: see postrider status");
        json_decref(o);
        again = !cli_has(c, CLI_ONCE) && cli_now_ms() < until;
        if (code == CLI_OK && again)
            cli_sleep_ms(EVERY_MS);
    }
    code = cli_api_end(&a, code);
    cli_api_fini(&a);
    return code;
}
