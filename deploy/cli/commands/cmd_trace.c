/* cmd_trace.c - msg trace: shows what happened to a message, even after it has left the queue. Every node that has led
 * its shard remembers a part of its history. The event log adds what
 * none of them remembers. */
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/event_text.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/log_search.h"
#include "deploy/cli/client/merged_list.h"

enum { SAME_MS = 1000 /* memory and log take their times apart */, SHOWN_RCPTS = 20 };

static void print_events(const json_t *list, struct pr_buf *out)
{
    uint64_t began = cli_api_num(json_array_get(list, 0), "at_ms");
    size_t i;
    json_t *e;
    json_array_foreach(list, i, e) {
        cli_format_time(cli_api_num(e, "at_ms"), out);
        pr_buf_printf(out, "  +%-7s %-10s ", cli_duration(cli_api_num(e, "at_ms") - began).text, cli_event_word(e));
        cli_event_text(e, out);
        pr_buf_char(out, '\n');
    }
}

/* Says which parts are missing. */
static void say_what_is_missing(const struct api *a, const json_t *o, const struct cli_search *s)
{
    const json_t *list = json_object_get(o, "events");
    if (cli_api_bool(o, "unknown")) {
        cli_note("its present state is unknown, because a shard has no leader: try again");
        return;
    }
    if ((json_array_size(list) > 0 && cli_api_bool(o, "begins")) || (s->on && !s->whole))
        return;
    struct cli_short since = cli_time(s->on ? s->since_ms : cli_api_num(o, "since_ms"));
    if (json_array_size(list) == 0)
        (void)fprintf(stderr, "nothing is remembered of this message; ");
    else
        (void)fprintf(stderr, "the beginning is not remembered any more; ");
    if (s->on)
        (void)fprintf(stderr, "the event log has what has happened since %s UTC\n", since.text);
    else
        (void)fprintf(stderr, "the scheduler%s what has happened since %s UTC (admin.history)\n",
                      a->config->cluster.n_nodes > 1 ? "s know" : " knows", since.text);
    if (json_array_size(list) == 0)
        (void)fprintf(stderr, "`postrider msg find` looks for recipients, senders and Message-IDs\n");
}

static int fetch(struct api *a, const char *id, json_t **ret)
{
    struct pr_buf path = {0};
    pr_buf_str(&path, "/api/v2/messages/");
    pr_percent_encode(pr_slice_str(id), &path);
    pr_buf_str(&path, "/trace");
    int code = cli_api_one(a, "GET", pr_buf_cstr(&path), NULL, ret);
    pr_buf_fini(&path);
    return code;
}

/* Returns the queue id that belongs to a Message-ID, or to the id of a Received field. Only the node that accepted the
 * message knows these. If several messages match, it is the latest. NULL: `asked` is a queue id, which all nodes know. */
static const char *queue_id_of(const char *asked, const json_t *answer)
{
    const char *found = NULL;
    size_t i;
    json_t *e;
    json_array_foreach(json_object_get(answer, "events"), i, e) if (strcmp(cli_api_str(e, "event"), "received") == 0)
        found = cli_api_str(e, "id");
    return found == NULL || pr_slice_ieq_str(pr_slice_str(found), asked) ? NULL : found;
}

/* ---- events of the log, in the form of the remembered ones ---- */

static json_t *as_remembered(const json_t *e)
{
    static const char *const kinds[][4] = {
        {"accepted", "received"},                     {"deferred", "reply", "outcome", "temp"},
        {"delivered", "reply", "outcome", "delivered"}, {"bounced", "reply", "outcome", "perm"},
        {"expired", "reply", "outcome", "expired"},
    };
    static const char *const members[][2] = {{"id", "id"},         {"at_ms", "at_ms"},       {"sender", "sender"}, {"size", "size"},
                                             {"code", "code"},     {"enhanced", "enhanced"}, {"reply", "text"},    {"remote", "remote"},
                                             {"reason", "reason"}, {"failure", "failure"},   {"client", "client_address"},
                                             {"resend_of", "resend_of"}, {"url", "url"}, {"machine", "machine"}};
    bool suppressed = strcmp(cli_api_str(e, "event"), "deleted") == 0 && json_object_get(e, "cause") != NULL;
    json_t *r = json_pack("{s:s}", "event", cli_api_str(e, "event"));
    for (size_t i = 0; i < PR_ARRAY_LEN(kinds); i++) {
        if (strcmp(cli_api_str(e, "event"), kinds[i][0]) != 0)
            continue;
        (void)json_object_set_new(r, "event", json_string(kinds[i][1]));
        if (kinds[i][2] != NULL)
            (void)json_object_set_new(r, kinds[i][2], json_string(kinds[i][3]));
    }
    for (size_t i = 0; i < PR_ARRAY_LEN(members); i++)
        (void)json_object_set(r, members[i][1], json_object_get(e, members[i][0]));
    if (suppressed)
        (void)json_object_update_new(r, json_pack("{s:s,s:s,s:s}", "event", "reply", "outcome", "suppressed", "text", cli_api_str(e, "reason")));
    return r;
}

/* Recipients to whom the same happened at the same time share an event. data: the events so far, newest first. */
static bool on_logged(void *data, json_t *e)
{
    static const char *const same[] = {"event", "outcome", "text", "reason", "remote", "url", "machine"};
    json_t *r = as_remembered(e), *last = json_array_get(data, json_array_size(data) - 1);
    bool joins = last != NULL && cli_api_num(last, "at_ms") == cli_api_num(r, "at_ms");
    for (size_t i = 0; i < PR_ARRAY_LEN(same); i++)
        joins = joins && strcmp(cli_api_str(last, same[i]), cli_api_str(r, same[i])) == 0;
    if (!joins) {
        (void)json_object_set_new(r, "recipients", json_array());
        (void)json_array_append(data, last = r);
    }
    json_decref(r);
    json_t *recipients = json_object_get(last, "recipients");
    (void)json_array_insert_new(recipients, 0, json_string(cli_api_str(e, "recipient")));
    pr_tree_cut(recipients, SHOWN_RCPTS);
    (void)json_object_set_new(last, "recipient_count", json_integer((json_int_t)cli_api_num(last, "recipient_count") + 1));
    return true;
}

static bool is_remembered(const json_t *remembered, const json_t *e)
{
    /* What the log calls it, and the operators' acts that cause it. */
    static const char *const acts[][2] = {{"held", "hold"},      {"released", "release"}, {"deleted", "delete"},   {"bounced", "bounce"},
                                          {"deleted", "redirect"}, {"received", "redirect"}, {"deleted", "requeue"}, {"received", "requeue"}};
    const char *word = cli_event_word(e);
    size_t i;
    json_t *m;
    json_array_foreach(remembered, i, m) {
        uint64_t a = cli_api_num(m, "at_ms"), b = cli_api_num(e, "at_ms");
        bool alike = strcmp(cli_event_word(m), word) == 0;
        if (alike && strcmp(word, "received") == 0)
            return true;
        for (size_t k = 0; k < PR_ARRAY_LEN(acts); k++)
            alike = alike || (strcmp(word, acts[k][0]) == 0 && strcmp(cli_event_word(m), acts[k][1]) == 0);
        if (alike && PR_MAX(a, b) - PR_MIN(a, b) <= SAME_MS)
            return true;
    }
    return false;
}

static bool on_first(void *data, json_t *e)
{
    pr_buf_str(data, cli_api_str(e, "id"));
    return false;
}

/* asked: as the user wrote it; o: what the nodes remember, and afterwards the whole history. */
static struct cli_search add_logged(const struct api *a, const char *asked, json_t *o)
{
    json_t *remembered = json_object_get(o, "events"), *logged = json_array(), *added = json_array();
    struct pr_buf query = {0}, id = {0};
    struct cli_search s = {.on = false};
    pr_buf_str(&id, cli_api_str(json_array_get(remembered, 0), "id"));
    if (id.len == 0 && strchr(asked, '@') != NULL) {
        pr_buf_str(&query, "limit=1&message_id=");
        pr_percent_encode(pr_slice_str(asked), &query);
        s = cli_search_log(a, pr_buf_cstr(&query), on_first, &id);
    } else if (id.len == 0) {
        pr_buf_str(&id, asked);
    }
    if (id.len > 0) {
        pr_buf_clear(&query);
        pr_buf_str(&query, "limit=1000&id=");
        pr_percent_encode(pr_buf_slice(&id), &query);
        s = cli_search_log(a, pr_buf_cstr(&query), on_logged, logged);
    }
    for (size_t i = json_array_size(logged); i-- > 0;) {
        json_t *e = json_array_get(logged, i);
        if (!is_remembered(remembered, e))
            (void)json_array_append(added, e);
        if (strcmp(cli_api_str(e, "event"), "received") == 0)
            (void)json_object_set_new(o, "begins", json_true());
    }
    (void)json_array_extend(remembered, added);
    pr_tree_sort(remembered, pr_tree_by_members, "at_ms");
    json_decref(added);
    json_decref(logged);
    pr_buf_fini(&query);
    pr_buf_fini(&id);
    return s;
}

int cli_cmd_msg_trace(struct cli *c)
{
    struct api a = {0};
    json_t *o = NULL;
    struct pr_buf out = {0};
    int code = c->args[0][0] == '\0' ? cli_fail(CLI_USAGE, "the id is empty") : cli_api_init(&a, c);
    if (code == CLI_OK)
        code = fetch(&a, c->args[0], &o);
    const char *id = queue_id_of(c->args[0], o);
    if (code == CLI_OK && id != NULL) {
        json_t *first = o;
        a.missing = 0; /* the next call counts them again */
        code = fetch(&a, id, &o);
        json_decref(first);
    }
    if (code == CLI_OK) {
        struct cli_search s = add_logged(&a, c->args[0], o);
        if (c->output == CLI_TABLE)
            print_events(json_object_get(o, "events"), &out);
        else if (c->output != CLI_NAME)
            cli_api_dump(o, c->output == CLI_JSONL, &out);
        else if (json_array_size(json_object_get(o, "events")) > 0)
            pr_buf_printf(&out, "%s\n", cli_api_str(json_array_get(json_object_get(o, "events"), 0), "id"));
        code = cli_print(&out);
        cli_search_end(&s, &a);
        a.missing += cli_api_bool(o, "unknown");
        say_what_is_missing(&a, o, &s);
        if (code == CLI_OK && json_array_size(json_object_get(o, "events")) == 0)
            code = CLI_NOTHING;
        code = cli_api_end(&a, code);
    }
    json_decref(o);
    cli_api_fini(&a);
    return code;
}
