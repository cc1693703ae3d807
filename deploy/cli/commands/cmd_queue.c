/* cmd_queue.c - queue list, shape, flush. */
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/listing.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/client/message_filter.h"
#include "deploy/cli/client/unknown.h"
#include "deploy/cli/commands/override.h"

enum { SHAPE_TOP = 20, SHAPE_TOP_MAX = 100000 };

/* "in 4m10s", "now", "" */
static void due_cell(const json_t *m, struct pr_buf *out)
{
    if (strcmp(cli_api_str(m, "state"), "scheduled") == 0 && cli_api_num(m, "due_ms") > cli_wall_ms())
        cli_as_until(json_object_get(m, "due_ms"), out);
}

static void hop_cell(const json_t *to, struct pr_buf *out)
{
    pr_buf_str(out, cli_api_str(json_array_get(to, 0), "remote"));
}

static void reply_cell(const json_t *to, struct pr_buf *out)
{
    pr_buf_str(out, cli_api_str(json_array_get(to, 0), "diagnostic"));
}

static void recipient_cell(const json_t *to, struct pr_buf *out)
{
    pr_buf_str(out, cli_api_str(json_array_get(to, 0), "address"));
    if (json_array_size(to) > 1)
        pr_buf_printf(out, " (+%zu)", json_array_size(to) - 1);
}

static const struct cli_column columns[] = {
    {"ID", "id", cli_as_text},
    {"STATE", "state", cli_as_text},
    {">AGE", "arrival_ms", cli_as_age},
    {">SIZE", "size", cli_as_size},
    {">TRIES", "attempts", cli_as_number},
    {"NEXT", NULL, due_cell},
    {"+EXPIRES", "expiry_ms", cli_as_until},
    {"+TENANT", "tenant", cli_as_text},
    {"+CLIENT", "client_address", cli_as_text},
    {"+NEXT HOP", "recipients", hop_cell},
    {"SENDER", "sender", cli_as_sender},
    {"RECIPIENT", "recipients", recipient_cell},
    {"LAST REPLY", "recipients", reply_cell},
    {0},
};

static void say_none(const json_t *answer)
{
    (void)fputs(cli_lacks_shards(answer) ? "unknown: the shards that answer have none, but the others may\n" : "no messages\n",
                stderr);
}

static void say_how_many(const struct listing *l, const char *query, const json_t *answer)
{
    if (l->shown == 0)
        say_none(answer);
    else if (l->more && query[0] != '\0')
        (void)fprintf(stderr, "%llu messages shown, there are more (--limit)\n", (unsigned long long)l->shown);
    else if (l->total > l->shown && query[0] == '\0')
        (void)fprintf(stderr, "%llu of %llu messages shown, %llu more (--limit)\n", (unsigned long long)l->shown,
                      (unsigned long long)l->total, (unsigned long long)(l->total - l->shown));
}

static void show_message(const struct cli *c, const json_t *m, uint64_t n, struct cli_columns *t, struct pr_buf *out)
{
    if (c->output == CLI_TABLE)
        cli_columns_add(t, m);
    else if (c->output == CLI_JSON)
        cli_dump_list_row("messages", n, m, out);
    else if (c->output == CLI_JSONL)
        cli_dump_row_text(m, out);
    else
        pr_buf_printf(out, "%s\n", cli_api_str(m, "id"));
}

/* Fetches pages up to the limit. All but a table is printed page by page, because a queue may hold millions of messages. */
static int list_messages(const struct cli *c, struct api *a, const char *query)
{
    static const char *const of_table[] = {"id", "state", "arrival_ms", "size", "attempts", "due_ms", "expiry_ms", "tenant", "client_address",
                                           "sender", "recipients", NULL}, *const only_id[] = {"id", NULL};
    struct cli_columns t;
    struct listing l = {.members = c->output == CLI_TABLE ? of_table : c->output == CLI_JSON ? NULL : only_id};
    struct pr_buf out = {0};
    json_t *answer = json_object();
    int code = CLI_OK;
    cli_columns_init(&t, c, columns);
    do {
        json_t *page = NULL, *m;
        size_t i;
        uint64_t want = c->limit == 0 ? CLI_LISTING_PAGE : PR_MIN(c->limit - l.shown, (uint64_t)CLI_LISTING_PAGE);
        code = cli_listing_fetch(a, query, want, &l, &page);
        json_array_foreach(json_object_get(page, "messages"), i, m)
            show_message(c, m, l.shown++, &t, &out);
        cli_add_missing_shards(answer, page);
        json_decref(page);
        if (code == CLI_OK && c->output != CLI_TABLE)
            code = cli_print(&out);
    } while (code == CLI_OK && l.more && (c->limit == 0 || l.shown < c->limit));
    if (code == CLI_OK && c->output == CLI_JSON) {
        pr_tree_put(answer, "total", json_integer((json_int_t)l.total));
        cli_dump_list_end("messages", l.shown, answer, &out);
    } else if (code == CLI_OK && c->output == CLI_TABLE && l.shown > 0) {
        cli_table_print(&t.table, &out);
    }
    if (code == CLI_OK)
        code = cli_print(&out);
    if (code == CLI_OK)
        say_how_many(&l, query, answer);
    cli_table_fini(&t.table);
    json_decref(answer);
    pr_buf_fini(&l.cursor);
    pr_buf_fini(&out);
    return cli_api_end(a, code);
}

int cli_cmd_queue_list(struct cli *c)
{
    struct api a = {0};
    struct pr_buf query = {0};
    int code = cli_select_query(c, &query);
    if (code == CLI_OK)
        code = cli_api_init(&a, c);
    if (code == CLI_OK && c->variant == CLI_MAILQ)
        code = cli_listing_mailq(&a, pr_buf_cstr(&query), cli_has(c, CLI_LIMIT) ? c->limit : 0, false);
    else if (code == CLI_OK)
        code = list_messages(c, &a, pr_buf_cstr(&query));
    cli_api_fini(&a);
    pr_buf_fini(&query);
    return code;
}

/* Makes the column heads from the answer: the upper bound of each age. */
static void shape_heads(const json_t *ages, bool unread, char heads[CLI_COLUMNS_MAX][24], const char *headers[CLI_COLUMNS_MAX + 1])
{
    size_t n = PR_MIN(json_array_size(ages), (size_t)CLI_COLUMNS_MAX - 3);
    uint64_t last = 0;
    headers[0] = "DESTINATION";
    headers[1] = ">TOTAL";
    for (size_t i = 0; i < n; i++) {
        const json_t *b = json_array_get(ages, i);
        uint64_t le = cli_api_num(b, "le_min");
        if (le == 0)
            (void)snprintf(heads[i], sizeof heads[i], ">%llu+", (unsigned long long)last);
        else
            (void)snprintf(heads[i], sizeof heads[i], ">%llu", (unsigned long long)le);
        last = le;
        headers[i + 2] = heads[i];
    }
    headers[n + 2] = unread ? ">UNREAD" : NULL;
    headers[n + 3] = NULL;
}

static void shape_row(const json_t *d, struct cli_table *t)
{
    size_t i;
    json_t *bucket;
    cli_table_row(t);
    cli_table_cell(t, "%s", cli_api_str(d, "destination"));
    cli_table_cell(t, "%llu", (unsigned long long)cli_api_num(d, "total"));
    json_array_foreach(json_object_get(d, "ages"), i, bucket) if (i + 2 < t->n_columns)
        cli_table_cell(t, "%llu", (unsigned long long)cli_api_num(bucket, "count"));
    if (i + 2 < t->n_columns)
        cli_table_cell(t, "%llu", (unsigned long long)cli_api_num(d, "unread"));
}

static bool has_unread(const json_t *o)
{
    size_t i;
    json_t *d;
    json_array_foreach(json_object_get(o, "destinations"), i, d) if (cli_api_num(d, "unread") > 0)
        return true;
    return cli_api_num(json_object_get(o, "all"), "unread") > 0;
}

static void print_shape(const struct cli *c, const json_t *o, struct pr_buf *out)
{
    const json_t *list = json_object_get(o, "destinations"), *all = json_object_get(o, "all");
    char heads[CLI_COLUMNS_MAX][24];
    const char *headers[CLI_COLUMNS_MAX + 1];
    struct cli_table t;
    size_t i;
    json_t *d;
    bool with_headers = !cli_has(c, CLI_NO_HEADERS);
    if (json_array_size(list) == 0 && cli_api_num(all, "total") == 0) { /* a new leader knows the total first */
        say_none(o);
        return;
    }
    shape_heads(json_object_get(all != NULL ? all : json_array_get(list, 0), "ages"), has_unread(o), heads, headers);
    cli_table_init(&t, headers, with_headers);
    if (all != NULL)
        shape_row(all, &t);
    json_array_foreach(list, i, d)
        shape_row(d, &t);
    cli_table_row(&t);
    pr_buf_str(out, with_headers ? "messages by age in minutes\n" : "");
    cli_table_end(&t, out);
}

static int tell_if_partial(const struct cli *c, const json_t *o)
{
    (void)c;
    if (has_unread(o))
        (void)fprintf(stderr, "The queue is too long to read it all: the age of UNREAD mail is not known.\n");
    else if (json_is_false(json_object_get(o, "complete")))
        (void)fprintf(stderr, "Only a part of the queue was counted: a new leader is still counting. A million domains take it some minutes.\n");
    return CLI_OK;
}

int cli_cmd_queue_shape(struct cli *c)
{
    struct pr_buf path = {0};
    uint32_t top = cli_top(c, SHAPE_TOP);
    if (top == 0)
        return CLI_USAGE;
    pr_buf_printf(&path, "/api/v2/shape?top=%u", cli_has(c, CLI_TOP) ? top : PR_MIN(top, (uint32_t)SHAPE_TOP_MAX));
    const struct cli_view v = {.path = pr_buf_cstr(&path),
                               .rows = "destinations",
                               .name = "destination",
                               .print = print_shape,
                               .verdict = tell_if_partial};
    int code = cli_view(c, &v);
    pr_buf_fini(&path);
    return code;
}

static void say_due(const struct cli *c, const json_t *o, struct pr_buf *out)
{
    bool dry_run = cli_has(c, CLI_DRY_RUN);
    uint64_t n = cli_api_num(o, "messages");
    pr_buf_printf(out, "%llu message%s%s due now%s%s\n", (unsigned long long)n, n == 1 ? "" : "s",
                  dry_run ? " would be" : n == 1 ? " is" : " are", cli_lacks_shards(o) ? " in the shards that answer" : "",
                  dry_run ? "; nothing was changed" : "");
}

static int report_flush(const struct cli *c, struct api *a, const json_t *o)
{
    const char *asked = c->n_args > 0 ? c->args[0] : cli_has(c, CLI_CAMPAIGN) ? c->values[CLI_CAMPAIGN] : c->values[CLI_TENANT];
    uint64_t n = cli_api_num(o, "messages");
    int code = cli_show(c, o, NULL, say_due);
    if (json_object_get(o, "mx_unknown") != NULL)
        cli_note("warning: the MX hosts of %s are unknown, so a back-off of their provider or site stays in force", asked);
    if (code == CLI_OK && n == 0 && asked != NULL)
        code = c->n_args > 0 ? cli_none(o, "nothing waits for %s", asked) : cli_none(o, "nothing of %s waits", asked);
    code = cli_api_end(a, code);
    if (n > 0 && !cli_has(c, CLI_DRY_RUN))
        cli_say_suspensions(a, true); /* a flush does not end them */
    return code;
}

static int report_retry(const struct cli *c, struct api *a, const json_t *o)
{
    json_t *due = json_pack("{s:I}", "messages", (json_int_t)cli_api_num(o, cli_has(c, CLI_DRY_RUN) ? "matched" : "changed"));
    cli_add_missing_shards(due, o);
    int code = report_flush(c, a, due);
    json_decref(due);
    return code;
}

int cli_cmd_queue_flush(struct cli *c)
{
    json_t *filter = NULL;
    if (!cli_has(c, CLI_CAMPAIGN) && !cli_has(c, CLI_TENANT)) {
        json_t *destination = c->n_args > 0 ? json_string(c->args[0]) : json_null();
        return cli_post(c, "/api/v2/flush", json_pack("{s:o*}", "destination", destination), report_flush);
    }
    /* The mail of a campaign or tenant: its messages are chosen one by one. */
    PR_TRY(cli_select_filter(c, &filter));
    if (c->n_args > 0)
        (void)json_object_set_new(filter, "domain", json_string(c->args[0]));
    return cli_post(c, "/api/v2/actions", json_pack("{s:s, s:o}", "action", "retry", "filter", filter), report_retry);
}
