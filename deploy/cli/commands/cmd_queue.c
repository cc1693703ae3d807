/* cmd_queue.c - queue list, shape, flush. */
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/listing.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/client/message_filter.h"
#include "deploy/cli/commands/override.h"

enum { PAGE = 500, SHAPE_TOP = 20 };

static void age_cell(struct cli_table *t, uint64_t since_wall_ms)
{
    uint64_t now = cli_wall_ms();
    cli_table_cell(t, "%s", cli_duration(now > since_wall_ms ? now - since_wall_ms : 0).text);
}

/* "in 4m10s", "now", "" */
static void due_cell(struct cli_table *t, const json_t *m)
{
    uint64_t at = cli_api_num(m, "due_ms"), now = cli_wall_ms();
    if (strcmp(cli_api_str(m, "state"), "scheduled") == 0 && at > now)
        cli_table_cell(t, "in %s", cli_duration(at - now).text);
    else
        cli_table_cell(t, "%s", "");
}

static void expiry_cell(struct cli_table *t, const json_t *m)
{
    uint64_t at = cli_api_num(m, "expiry_ms"), now = cli_wall_ms();
    cli_table_cell(t, "in %s", cli_duration(at > now ? at - now : 0).text);
}

static void message_row(const json_t *m, bool wide, struct cli_table *t)
{
    const json_t *recipients = json_object_get(m, "recipients"), *r = json_array_get(recipients, 0);
    size_t n = json_array_size(recipients);
    cli_table_row(t);
    cli_table_cell(t, "%s", cli_api_str(m, "id"));
    cli_table_cell(t, "%s", cli_api_str(m, "state"));
    age_cell(t, cli_api_num(m, "arrival_ms"));
    cli_table_cell(t, "%s", cli_size(cli_api_num(m, "size")).text);
    cli_table_cell(t, "%llu", (unsigned long long)cli_api_num(m, "attempts"));
    due_cell(t, m);
    if (wide) {
        expiry_cell(t, m);
        cli_table_cell(t, "%s", cli_api_str(m, "tenant"));
        cli_table_cell(t, "%s", cli_api_str(m, "client_address"));
        cli_table_cell(t, "%s", cli_api_str(r, "remote"));
    }
    cli_table_cell(t, "<%s>", cli_api_str(m, "sender"));
    if (n > 1)
        cli_table_cell(t, "%s (+%zu)", cli_api_str(r, "address"), n - 1);
    else
        cli_table_cell(t, "%s", cli_api_str(r, "address"));
    cli_table_cell(t, "%s", cli_api_str(r, "diagnostic"));
}

static void emit_page(const struct cli *c, const json_t *messages, struct cli_table *t, json_t *all, struct pr_buf *out)
{
    size_t i;
    json_t *m;
    json_array_foreach(messages, i, m) {
        if (c->output == CLI_TABLE)
            message_row(m, c->variant == CLI_WIDE, t);
        else if (c->output == CLI_JSON)
            (void)json_array_append(all, m);
        else if (c->output == CLI_JSONL)
            cli_api_dump(m, true, out);
        else
            pr_buf_printf(out, "%s\n", cli_api_str(m, "id"));
    }
}

static void say_how_many(const struct listing *l, const char *query)
{
    if (l->shown == 0)
        (void)fprintf(stderr, "no messages\n");
    else if (l->more && query[0] != '\0')
        (void)fprintf(stderr, "%llu messages shown, there are more (--limit)\n", (unsigned long long)l->shown);
    else if (l->total > l->shown && query[0] == '\0')
        (void)fprintf(stderr, "%llu of %llu messages shown, %llu more (--limit)\n", (unsigned long long)l->shown,
                      (unsigned long long)l->total, (unsigned long long)(l->total - l->shown));
}

/* Fetches pages up to the limit. JSON lines are printed page by page, because a queue may hold millions of messages. */
static int list_messages(const struct cli *c, struct api *a, const char *query)
{
    static const char *const headers[] = {"ID",   "STATE",  ">AGE",      ">SIZE",      ">TRIES",
                                          "NEXT", "SENDER", "RECIPIENT", "LAST REPLY", NULL};
    static const char *const wide[] = {"ID",      "STATE",  ">AGE",   ">SIZE",    ">TRIES", "NEXT",
                                       "EXPIRES", "TENANT", "CLIENT", "NEXT HOP", "SENDER", "RECIPIENT", "LAST REPLY", NULL};
    struct cli_table t;
    struct listing l = {0};
    struct pr_buf out = {0};
    json_t *all = json_array();
    int code = CLI_OK;
    cli_table_init(&t, c->variant == CLI_WIDE ? wide : headers, !cli_has(c, CLI_NO_HEADERS));
    do {
        json_t *page = NULL;
        uint64_t want = c->limit == 0 ? PAGE : PR_MIN(c->limit - l.shown, (uint64_t)PAGE);
        code = cli_listing_fetch(a, query, want, &l, &page);
        const json_t *messages = json_object_get(page, "messages");
        emit_page(c, messages, &t, all, &out);
        l.shown += json_array_size(messages);
        json_decref(page);
        if (code == CLI_OK && c->output != CLI_TABLE)
            code = cli_print(&out);
    } while (code == CLI_OK && l.more && (c->limit == 0 || l.shown < c->limit));
    if (code == CLI_OK && c->output == CLI_JSON) {
        json_t *o = json_pack("{s:O, s:I}", "messages", all, "total", (json_int_t)l.total);
        cli_api_dump(o, false, &out);
        json_decref(o);
    } else if (code == CLI_OK && c->output == CLI_TABLE && l.shown > 0) {
        cli_table_print(&t, &out);
    }
    if (code == CLI_OK)
        code = cli_print(&out);
    if (code == CLI_OK)
        say_how_many(&l, query);
    cli_table_fini(&t);
    json_decref(all);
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
        (void)fprintf(stderr, "no messages\n");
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
    pr_buf_printf(&path, "/api/v2/shape?top=%u", top);
    const struct cli_view v = {.path = pr_buf_cstr(&path),
                               .rows = "destinations",
                               .name = "destination",
                               .print = print_shape,
                               .verdict = tell_if_partial};
    int code = cli_view(c, &v);
    pr_buf_fini(&path);
    return code;
}

/* The mail of a campaign or tenant: its messages are chosen one by one. */
static int flush_marked(const struct cli *c, struct api *a, json_t *body, json_t **ret)
{
    json_t *filter = NULL, *o = NULL;
    int code = cli_select_filter(c, &filter);
    if (code != CLI_OK)
        return code;
    if (c->n_args > 0)
        (void)json_object_set_new(filter, "domain", json_string(c->args[0]));
    (void)json_object_set_new(body, "action", json_string("retry"));
    (void)json_object_set_new(body, "filter", filter);
    code = cli_api_one(a, "POST", "/api/v2/actions", body, &o);
    *ret = json_pack("{s:I}", "messages", (json_int_t)cli_api_num(o, cli_has(c, CLI_DRY_RUN) ? "matched" : "changed"));
    json_decref(o);
    return code;
}

static int flush(const struct cli *c, struct api *a, json_t *body, json_t **ret)
{
    if (cli_has(c, CLI_CAMPAIGN) || cli_has(c, CLI_TENANT))
        return flush_marked(c, a, body, ret);
    (void)json_object_set_new(body, "destination", c->n_args > 0 ? json_string(c->args[0]) : json_null());
    return cli_api_one(a, "POST", "/api/v2/flush", body, ret);
}

int cli_cmd_queue_flush(struct cli *c)
{
    struct api a = {0};
    json_t *o = NULL, *body = json_object();
    bool dry_run = cli_has(c, CLI_DRY_RUN);
    const char *asked = c->n_args > 0 ? c->args[0] : cli_has(c, CLI_CAMPAIGN) ? c->values[CLI_CAMPAIGN] : c->values[CLI_TENANT];
    cli_api_add_wishes(c, body);
    int code = cli_api_init(&a, c);
    if (code == CLI_OK)
        code = flush(c, &a, body, &o);
    if (code == CLI_OK) {
        struct pr_buf out = {0};
        uint64_t n = cli_api_num(o, "messages");
        if (c->output == CLI_TABLE)
            pr_buf_printf(&out, "%llu message%s%s due now%s\n", (unsigned long long)n, n == 1 ? "" : "s",
                          dry_run ? " would be" : n == 1 ? " is" : " are", dry_run ? "; nothing was changed" : "");
        else
            cli_api_dump(o, c->output == CLI_JSONL, &out);
        code = cli_print(&out);
        if (code == CLI_OK && n == 0 && asked != NULL)
            code = c->n_args > 0 ? cli_fail(CLI_NOTHING, "nothing waits for %s", asked)
                                 : cli_fail(CLI_NOTHING, "nothing of %s waits", asked);
        code = cli_api_end(&a, code);
        if (n > 0 && !dry_run)
            cli_say_suspensions(&a, true); /* a flush does not end them */
    }
    json_decref(o);
    json_decref(body);
    cli_api_fini(&a);
    return code;
}
