/* Every node knows the positions of all consumers; only the one where a consumer runs knows its errors, and can move it. */
#include "scheduler/api/api_consumers.h"

#include <inttypes.h>
#include <jansson.h>

#include "common/base/alloc.h"
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/api/api.h"

struct listing {
    const struct node *node;
    struct pr_buf *out;
    const char *between;
};

static void write_position(const char *key, const struct event_position *p, struct pr_buf *b)
{
    pr_buf_printf(b, "\"%s\":\"", key);
    sched_position_format(p, b);
    pr_buf_char(b, '"');
}

static void on_consumer(void *data, const struct consumer_status *s)
{
    static const char *const types[PR_CONSUMER_TYPE_NR] = {"file", "webhook", "kafka"};
    struct listing *l = data;
    struct pr_buf *b = l->out;
    pr_buf_printf(b, "%s{\"name\":", l->between);
    pr_buf_json(b, pr_slice_str(s->name));
    pr_buf_printf(b, ",\"type\":\"%s\",\"target\":", types[s->type]);
    pr_buf_json(b, pr_slice_str(s->target));
    pr_buf_printf(b, ",\"state\":\"%s\",\"shard\":%u,", !s->here ? "elsewhere" : s->failing ? "failing" : "running", s->home);
    write_position("position", &s->position, b);
    pr_buf_printf(b, ",\"behind\":%" PRIu64 ",\"lag_ms\":%" PRIu64 ",\"missed\":%" PRIu64, s->behind, s->lag_ms, s->missed);
    if (s->here) {
        pr_buf_printf(b, ",\"sent\":%" PRIu64 ",\"failures\":%" PRIu64 ",\"node\":", s->counts.sent, s->counts.failures);
        pr_buf_json(b, pr_slice_str(l->node->node_id));
    }
    if (s->here && s->error_ms != 0) {
        pr_buf_printf(b, ",\"error_ms\":%" PRIu64 ",\"error\":", s->error_ms);
        pr_buf_json(b, pr_slice_str(s->error));
    }
    pr_buf_char(b, '}');
    l->between = ",";
}

void sched_api_consumers(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    (void)req;
    pr_buf_str(&out->body, "{\"consumers\":[");
    sched_consumers_each(n->consumers, on_consumer, &(struct listing){n, &out->body, ""});
    pr_buf_str(&out->body, "]}\n");
}

/* ---- moving one ---- */

/* PR_EPARSE; PR_ERANGE: beyond the end of the log, where it would skip events that are yet to come. */
static int wanted_position(struct event_shards shards, const json_t *body, struct event_position *ret)
{
    const char *to = sched_api_text(body, "to");
    const json_t *ago = json_object_get(body, "ago_ms");
    struct event_position oldest, newest;
    if (ago != NULL)
        return json_is_integer(ago) && json_integer_value(ago) >= 0 && to[0] == '\0' ? sched_position_ago(shards, (uint64_t)json_integer_value(ago), ret) : PR_EPARSE;
    if (strcmp(to, "oldest") == 0 || strcmp(to, "now") == 0)
        return sched_position_edge(shards, strcmp(to, "oldest") == 0, ret);
    PR_TRY(sched_position_parse(pr_slice_str(to), shards.n, ret));
    PR_TRY(sched_position_edge(shards, true, &oldest));
    PR_TRY(sched_position_edge(shards, false, &newest));
    for (uint32_t i = 0; i < shards.n; i++) {
        if (ret->next[i] > newest.next[i])
            return PR_ERANGE;
        ret->next[i] = PR_MAX(ret->next[i], oldest.next[i]);
    }
    return 0;
}

static void write_move(const struct event_position *from, const struct event_position *to, struct pr_buf *b)
{
    uint64_t skipped = 0, repeated = 0;
    for (uint32_t i = 0; i < from->n && i < to->n; i++) {
        skipped += to->next[i] - PR_MIN(from->next[i], to->next[i]);
        repeated += from->next[i] - PR_MIN(from->next[i], to->next[i]);
    }
    pr_buf_char(b, '{');
    write_position("before", from, b);
    pr_buf_char(b, ',');
    write_position("position", to, b);
    pr_buf_printf(b, ",\"skipped\":%" PRIu64 ",\"repeated\":%" PRIu64 "}\n", skipped, repeated);
}

static void move(struct node *n, const struct pr_http_request *req, const json_t *body, const char *name, struct pr_http_response *out)
{
    struct event_shards shards = sched_node_shards(n);
    uint32_t home = sched_position_home(name, shards.n);
    bool dry_run = json_is_true(json_object_get(body, "dry_run"));
    struct event_position from, to;
    int rc = sched_api_holds(n, home) ? wanted_position(shards, body, &to) : PR_ENOTLEADER;
    if (sched_position_read(shards.items[home], name, &from) != 0)
        from.n = 0;
    if (rc == 0 && !dry_run)
        rc = sched_consumers_move(n->consumers, name, &to);
    if (rc == 0)
        write_move(&from, &to, &out->body);
    else if (rc == PR_EPARSE)
        pr_http_error(out, 400, "invalid", "the place is oldest, now, a time ago, or a position with one number for each of the %u shards", shards.n);
    else if (rc == PR_ERANGE)
        pr_http_error(out, 400, "invalid", "this position is beyond the end of the log");
    else if (rc == PR_ENOTLEADER && n->join != NULL)
        sched_api_say_leader(n, home, out);
    else
        sched_api_error_reply(out, rc);
    if (rc == 0 && !dry_run) {
        struct pr_buf target = {0};
        pr_buf_printf(&target, "%s from ", name);
        sched_position_format(&from, &target);
        pr_buf_str(&target, " to ");
        sched_position_format(&to, &target);
        sched_api_audit(n, req, "move consumer", pr_buf_slice(&target), pr_slice_str(sched_api_text(body, "reason")), out->status);
        pr_buf_fini(&target);
    }
}

void sched_api_consumer_move(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    json_t *body = sched_api_read_json(req, "name to ago_ms dry_run reason", out);
    if (body == NULL)
        return;
    const char *name = sched_api_text(body, "name");
    if (name[0] == '\0')
        pr_http_error(out, 400, "invalid", "like {\"name\": \"billing\", \"to\": \"oldest\"}");
    else if (n->consumers == NULL)
        sched_api_error_reply(out, PR_EAGAIN);
    else if (sched_consumers_move(n->consumers, name, NULL) != 0)
        pr_http_error(out, 404, "not_found", "events.consumers has no consumer of this name");
    else
        move(n, req, body, name, out);
    json_decref(body);
}
