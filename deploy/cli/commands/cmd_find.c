/* cmd_find.c - msg find: finds messages by sender, recipient, Message-ID or campaign, also after they have left the queue. The event
 * log has them while it is on; and each node remembers the messages that arrived while it led their shards. */
#include <stdio.h>
#include <string.h>

#include "common/base/scan.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/listing.h"
#include "deploy/cli/client/log_search.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/client/unknown.h"

enum { AT_MOST = 1000, LOGGED_MAX = 100000, SHOWN_RCPTS = 20, CLOCKS_APART_MS = 1000 };
enum { LISTED_PER_REQUEST = 50 }; /* so many messages of a listing cost as much as a request for one */

static void forget_deferral(json_t *m)
{
    (void)json_object_del(m, "reply");
    (void)json_object_del(m, "failure");
}

static bool is_queued(struct api *a, const char *id)
{
    char path[64];
    json_t *found = NULL;
    (void)snprintf(path, sizeof path, "/api/v2/messages/%.20s", id);
    bool is = cli_api_one(a, "GET", path, NULL, &found) == CLI_OK;
    json_decref(found);
    return is;
}

/* Sets the state of a message whose shard has had another leader since. Only the nodes that led the shard know how it ended. */
static void complete(struct api *a, json_t *m)
{
    struct pr_buf path = {0};
    json_t *o = NULL, *e;
    size_t i;
    const char *how = NULL;
    pr_buf_printf(&path, "/api/v2/messages/%s/trace", cli_api_str(m, "id"));
    (void)cli_api_one(a, "GET", pr_buf_cstr(&path), NULL, &o);
    json_array_foreach(json_object_get(o, "events"), i, e) how =
        strcmp(cli_api_str(e, "event"), "gone") == 0 ? cli_api_str(e, "how") : how;
    if (how != NULL)
        forget_deferral(m);
    else
        how = !cli_api_bool(o, "unknown") && is_queued(a, cli_api_str(m, "id")) ? "queued" : "unknown";
    pr_tree_put(m, "state", json_string(how));
    json_decref(o);
    pr_buf_fini(&path);
}

static bool is_known(const char *state) { return state[0] != '\0' && strcmp(state, "unknown") != 0; }

static void prepare(const struct cli *c, json_t *rows)
{
    struct api a = {0};
    bool ready = false;
    size_t i;
    json_t *m;
    pr_tree_sort(rows, pr_tree_by_members, "-at_ms");
    while (c->limit > 0 && json_array_size(rows) > c->limit)
        (void)json_array_remove(rows, json_array_size(rows) - 1);
    json_array_foreach(rows, i, m) {
        if (is_known(cli_api_str(m, "state")))
            continue;
        if (!ready && cli_api_init(&a, c) != CLI_OK)
            break;
        ready = a.quiet = true;
        complete(&a, m);
    }
    cli_api_fini(&a);
}

static void recipient_cell(const json_t *m, struct pr_buf *out)
{
    cli_as_text(json_array_get(json_object_get(m, "recipients"), 0), out);
    if (cli_api_num(m, "recipient_count") > 1)
        pr_buf_printf(out, " (+%llu)", (unsigned long long)cli_api_num(m, "recipient_count") - 1);
}

static const struct cli_column columns[] = {
    {"ID", "id", cli_as_text},
    {"CAME IN (UTC)", "at_ms", cli_as_time},
    {"SENDER", "sender", cli_as_sender},
    {"RECIPIENT", NULL, recipient_cell},
    {"STATE", "state", cli_as_text},
    {"REPLY", "reply", cli_as_text},
    {0},
};

static void print(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    if (json_array_size(json_object_get(answer, "messages")) > 0)
        cli_columns_print(c, columns, json_object_get(answer, "messages"), out);
}

static int cmd_find_verdict(const struct cli *c, const json_t *answer)
{
    size_t shown = json_array_size(json_object_get(answer, "messages"));
    const json_t *log = json_object_get(answer, "log");
    struct cli_short since = cli_time(cli_api_num(log != NULL ? log : answer, "since_ms"));
    if (cli_log_aged_ms(log) != 0 && cli_log_expects_all(c) && !cli_api_bool(log, "more"))
        return cli_log_fail_aged(cli_log_aged_ms(log));
    if (shown == 0 && log == NULL && cli_lacks_shards(answer))
        return cli_none(answer, "no match");
    if (shown == 0 && log == NULL)
        (void)fprintf(stderr, "no match in the history, which starts at %s UTC (admin.history)\n", since.text);
    else if (shown == 0 && cli_api_bool(log, "whole"))
        (void)fprintf(stderr, "none is in the event log since %s UTC\n", since.text);
    else if (cli_api_bool(log, "more"))
        (void)fprintf(stderr, "%zu messages shown, and there are more (--limit)\n", shown);
    else if (cli_api_num(answer, "total") > shown && c->limit == 0)
        cli_note("%zu of %llu messages shown, the latest ones: a node lists no more at once. Look for fewer, with --recipient or --sender",
                 shown, (unsigned long long)cli_api_num(answer, "total"));
    else if (cli_api_num(answer, "total") > shown)
        (void)fprintf(stderr, "%zu of %llu messages shown (--limit)\n", shown,
                      (unsigned long long)cli_api_num(answer, "total"));
    return shown == 0 ? CLI_NOTHING : CLI_OK;
}

/* ---- messages from the events of their recipients ---- */

struct logged {
    json_t *rows;   /* by queue id */
    json_t *places; /* the recipients whose latest event has been seen */
    size_t most;
    size_t to_filters; /* rows that will probably be left out */
    bool more, refused;
};

/* Of the states of a message's recipients, the one with the highest rank is shown. */
static size_t rank_of(const char *state)
{
    static const char *const states[] = {"", "delivered", "suppressed", "deleted", "expired", "bounced", "bounced_later", "complained"};
    return pr_name_index(pr_slice_str(state), states, PR_ARRAY_LEN(states)); /* the highest for all events of a recipient that still waits */
}

static json_t *reply_of(const json_t *e)
{
    struct pr_buf text = {0};
    pr_buf_printf(&text, "%s%s", cli_api_str(e, "reply"), cli_api_str(e, "reason"));
    if (text.len == 0 && cli_api_num(e, "code") != 0)
        pr_buf_printf(&text, "%llu %s", (unsigned long long)cli_api_num(e, "code"), cli_api_str(e, "enhanced"));
    else if (text.len == 0)
        pr_buf_str(&text, cli_api_str(e, "enhanced")); /* all that some reports say */
    if (cli_api_str(e, "remote")[0] != '\0')
        pr_buf_printf(&text, " (%s)", cli_api_str(e, "remote"));
    json_t *reply = json_string(pr_buf_cstr(&text));
    pr_buf_fini(&text);
    return reply;
}

static void add_recipient(json_t *row, const json_t *e)
{
    const char *kind = json_object_get(e, "cause") != NULL ? "suppressed" : cli_api_str(e, "event");
    json_t *recipients = json_object_get(row, "recipients");
    (void)json_array_insert_new(recipients, 0, json_string(cli_api_str(e, "recipient")));
    pr_tree_cut(recipients, SHOWN_RCPTS);
    (void)json_object_set_new(row, "recipient_count", json_integer((json_int_t)cli_api_num(row, "recipient_count") + 1));
    if (rank_of(kind) <= rank_of(cli_api_str(row, "state")))
        return;
    (void)json_object_set_new(row, "state", json_string(rank_of(kind) == rank_of("queued") ? "queued" : kind));
    (void)json_object_set_new(row, "reply", reply_of(e));
    if (json_object_set(row, "failure", json_object_get(e, "failure")) != 0)
        (void)json_object_del(row, "failure");
}

static bool on_logged(void *data, json_t *e)
{
    static const char *const copied[] = {"id", "sender", "size", "tenant", "campaign", "filter"};
    struct logged *l = data;
    const char *id = cli_api_str(e, "id"), *kind = cli_api_str(e, "event");
    char place[64];
    if (strcmp(kind, "refused") == 0) {
        l->refused = true;
        return true;
    }
    if (strcmp(kind, "replied") == 0 || strcmp(kind, "unsubscribed") == 0 || strstr(kind, "suppressed") != NULL ||
        json_object_get(e, "domain") != NULL || json_object_get(e, "first") != NULL)
        return true; /* they do not change what became of the mail */
    json_t *row = json_object_get(l->rows, id);
    l->more = row == NULL && json_object_size(l->rows) >= l->most + PR_MIN(l->to_filters, l->most);
    if (l->more)
        return false;
    if (row == NULL) {
        l->to_filters += json_object_get(e, "filter") != NULL && strcmp(kind, "delivered") == 0;
        row = json_pack("{s:I,s:[]}", "at_ms", (json_int_t)cli_api_num(e, "received_ms"), "recipients");
        (void)json_object_set_new(l->rows, id, row);
    }
    for (size_t i = 0; i < PR_ARRAY_LEN(copied); i++)
        (void)json_object_set(row, copied[i], json_object_get(e, copied[i]));
    if (cli_api_str(e, "message_id")[0] != '\0')
        (void)json_object_set_new(row, "message_id", json_sprintf("<%s>", cli_api_str(e, "message_id")));
    (void)snprintf(place, sizeof place, "%.20s %.20s", id, cli_api_str(e, "place"));
    if (json_object_get(l->places, place) == NULL)
        add_recipient(row, e);
    (void)json_object_set_new(l->places, place, json_true());
    return true;
}

/* Mail that has come back from a content filter is shown once, under its new id. What a filter has kept stays in the list. */
static void add_logged(const struct logged *l, json_t *rows)
{
    json_t *back = json_object(), *m;
    const char *id;
    json_object_foreach(l->rows, id, m)
        if (json_object_get(m, "filter") == NULL && cli_api_str(m, "message_id")[0] != '\0' &&
            cli_api_num(m, "at_ms") > cli_api_num(back, cli_api_str(m, "message_id")))
            (void)json_object_set(back, cli_api_str(m, "message_id"), json_object_get(m, "at_ms"));
    json_object_foreach(l->rows, id, m)
        if (json_object_get(m, "filter") == NULL || strcmp(cli_api_str(m, "state"), "delivered") != 0 ||
            cli_api_num(back, cli_api_str(m, "message_id")) + CLOCKS_APART_MS < cli_api_num(m, "at_ms"))
            (void)json_array_append(rows, m);
    json_decref(back);
}

/* A follower's log may be behind what a leader remembers. For an unknown state, complete() asks again. */
static void add_remembered(json_t *row, json_t *remembered)
{
    const char *state = cli_api_str(remembered, "state");
    if (strcmp(cli_api_str(row, "state"), "queued") == 0 && strcmp(state, "queued") != 0) {
        (void)json_object_del(row, "state");
        if (is_known(state))
            forget_deferral(row);
    }
    (void)json_object_update_missing(row, remembered);
}

/* The log's rows take the place of the remembered ones, which add what only they know. */
static void join(json_t *answer, const struct logged *l, const struct cli_search *s, uint64_t since_ms)
{
    json_t *rows = json_array(), *m;
    size_t i;
    json_array_foreach(json_object_get(answer, "messages"), i, m)
        if (json_object_get(l->rows, cli_api_str(m, "id")) != NULL)
            add_remembered(json_object_get(l->rows, cli_api_str(m, "id")), m);
        else if (!l->more && cli_api_num(m, "at_ms") >= since_ms)
            (void)json_array_append(rows, m);
    add_logged(l, rows);
    if (s->on || since_ms > 0 || json_array_size(rows) > cli_api_num(answer, "total"))
        (void)json_object_set_new(answer, "total", json_integer((json_int_t)json_array_size(rows)));
    (void)json_object_set_new(answer, "messages", rows);
    if (s->on)
        (void)json_object_set_new(answer, "log", json_pack("{s:I,s:b,s:b}", "since_ms", (json_int_t)s->since_ms, "whole", s->whole, "more", l->more));
    if (s->on && s->aged_ms != 0)
        (void)json_object_update_new(json_object_get(answer, "log"), json_pack("{s:b,s:I}", "aged", true, "whole_ms", (json_int_t)s->aged_ms));
}

struct unsure {
    json_t *rows; /* by queue id */
    size_t listed;
};

static int strike_off(void *data, const json_t *message)
{
    struct unsure *u = data;
    (void)json_object_del(u->rows, cli_api_str(message, "id"));
    return ++u->listed < LISTED_PER_REQUEST * json_object_size(u->rows) + CLI_LISTING_PAGE ? CLI_OK : CLI_NOTHING;
}

/* Goes on while that is cheaper than asking for each of the rest. */
static void strike_off_listed(struct api *a, const struct cli *c, struct unsure *u)
{
    struct pr_buf query = {0};
    cli_http_parameter("campaign", c->values[CLI_CAMPAIGN], &query);
    cli_http_parameter("tenant", c->values[CLI_TENANT], &query);
    cli_http_parameter("domain", c->values[CLI_DOMAIN], &query);
    cli_http_parameter("sender", c->values[CLI_SENDER], &query);
    (void)cli_listing_each(a, pr_buf_cstr(&query), PR_TREE_MEMBERS("id"), strike_off, u);
    pr_buf_fini(&query);
}

/* A restore or a repair ends mail without an event. What a scheduler remembers is newer than that. */
static void check_queued(struct api *a, const struct cli *c, const struct logged *l, const json_t *remembered)
{
    struct unsure u = {.rows = json_object()};
    json_t *m;
    const char *id;
    size_t i;
    json_object_foreach(l->rows, id, m)
        if (strcmp(cli_api_str(m, "state"), "queued") == 0)
            (void)json_object_set(u.rows, id, m);
    json_array_foreach(remembered, i, m)
        (void)json_object_del(u.rows, cli_api_str(m, "id"));
    a->quiet = a->may_lack = true;
    if (json_object_size(u.rows) * LISTED_PER_REQUEST > CLI_LISTING_PAGE)
        strike_off_listed(a, c, &u);
    json_object_foreach(u.rows, id, m)
        if (!is_queued(a, id))
            (void)json_object_set_new(m, "state", json_string("unknown"));
    a->quiet = a->may_lack = false;
    json_decref(u.rows);
}

static int query_of(const struct cli *c, struct pr_buf *out)
{
    PR_TRY(cli_log_filter(c, out));
    return out->len > 0 ? CLI_OK
                        : cli_fail(CLI_USAGE, "say what to look for: --recipient, --domain, --sender, --message-id, --campaign or --tenant");
}

static int cmd_find_fetch(struct api *a, const struct cli *c, json_t **ret)
{
    struct pr_buf query = {0}, path = {0};
    size_t all = c->variant == CLI_CSV ? SIZE_MAX : LOGGED_MAX;
    struct logged l = {.rows = json_object(), .places = json_object(), .most = c->limit == 0 ? all : (size_t)c->limit};
    uint64_t ago_ms = 0, now_ms = cli_wall_ms();
    int code = query_of(c, &query);
    if (code == CLI_OK && cli_has(c, CLI_SINCE) && (!cli_parse_duration(c->values[CLI_SINCE], &ago_ms) || ago_ms < 1000))
        code = cli_fail(CLI_USAGE, "--since must be a time of at least a second, like 2h, not \"%s\"", c->values[CLI_SINCE]);
    /* `all`: more than the limit of the API, which only --limit may lower then. */
    pr_buf_printf(&path, "/api/v2/history?limit=%llu%s%s", c->limit == 0 ? AT_MOST : (unsigned long long)PR_MIN(c->limit, (uint64_t)AT_MOST),
                  c->limit == 0 || c->limit > AT_MOST ? "&all=1" : "", pr_buf_cstr(&query));
    if (code == CLI_OK)
        code = cli_api_one(a, "GET", pr_buf_cstr(&path), NULL, ret);
    if (code == CLI_OK) {
        if (ago_ms > 0)
            pr_buf_printf(&query, "&since_s=%llu", (unsigned long long)PR_MIN(ago_ms / 1000, (uint64_t)UINT32_MAX));
        pr_buf_printf(&query, "&limit=%zu", PR_MIN(3 * PR_MIN(l.most, (size_t)AT_MOST) + SHOWN_RCPTS, (size_t)AT_MOST));
        struct cli_search s = cli_search_log(a, pr_buf_cstr(&query) + 1, on_logged, &l);
        check_queued(a, c, &l, json_object_get(*ret, "messages"));
        join(*ret, &l, &s, ago_ms == 0 ? 0 : now_ms - PR_MIN(now_ms, ago_ms));
        cli_search_end(&s, a);
    }
    if (l.refused)
        cli_note("mail to this recipient was also refused: `postrider msg find ADDRESS` lists it");
    json_decref(l.rows);
    json_decref(l.places);
    pr_buf_fini(&query);
    pr_buf_fini(&path);
    return code;
}

int cli_cmd_msg_find(struct cli *c)
{
    if (c->n_args > 0 || cli_has(c, CLI_OUTCOME) || cli_has(c, CLI_UNTIL))
        return cli_cmd_msg_find_mail(c);
    const struct cli_view v = {
        .fetch = cmd_find_fetch, .rows = "messages", .name = "id", .prepare = prepare, .print = print, .verdict = cmd_find_verdict};
    struct pr_buf query = {0};
    int code = query_of(c, &query); /* a wrong command line is told even without a configuration */
    pr_buf_fini(&query);
    return code == CLI_OK ? cli_view(c, &v) : code;
}
