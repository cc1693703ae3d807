/* Every node knows the positions of all consumers; only the one where a consumer runs knows its errors, and can move it. */

#include <jansson.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "scheduler/api/api.h"

struct listing {
    const struct node *node;
    struct pr_buf *out;
};

static void write_position(const char *key, const struct event_position *p, struct pr_buf *b)
{
    size_t begin = pr_json_begin_string(b, key);
    sched_position_format(p, b);
    pr_json_end_string(b, begin);
}

static void on_consumer(void *data, const struct consumer_status *s)
{
    static const char *const types[PR_CONSUMER_TYPE_NR] = {"file", "webhook", "kafka"};
    struct listing *l = data;
    struct pr_buf *b = l->out;
    pr_json(b, J_OPEN_OBJECT(NULL), J_STR("name", s->name), J_STR("type", types[s->type]), J_STR("target", s->target),
            J_STR("state", !s->here ? "elsewhere" : s->failing ? "failing" : "running"), J_UINT("shard", s->home));
    write_position("position", &s->position, b);
    pr_json(b, J_UINT("behind", s->behind), J_UINT("lag_ms", s->lag_ms), J_UINT("missed", s->missed));
    if (s->here)
        pr_json(b, J_UINT("sent", s->counts.sent), J_UINT("failures", s->counts.failures), J_STR("node", l->node->node_id));
    if (s->here && s->error_ms != 0)
        pr_json(b, J_UINT("error_ms", s->error_ms), J_STR("error", s->error));
    pr_json(b, J_CLOSE_OBJECT);
}

void sched_api_consumers(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    (void)req;
    pr_json(&out->body, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("consumers"));
    sched_consumers_each(n->consumers, on_consumer, &(struct listing){n, &out->body});
    pr_json(&out->body, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
}

/* ---- moving one ---- */

/* PR_EPARSE; PR_ERANGE: beyond the end of the log, where it would skip events that are yet to come. */
static int wanted_position(struct replicas *shards, const json_t *body, struct event_position *ret)
{
    const char *to = sched_api_text(body, "to");
    const json_t *ago = json_object_get(body, "ago_ms");
    struct event_position oldest, newest;
    if (ago != NULL)
        return json_is_integer(ago) && json_integer_value(ago) >= 0 && to[0] == '\0' ? sched_position_ago(shards, (uint64_t)json_integer_value(ago), ret) : PR_EPARSE;
    if (strcmp(to, "oldest") == 0 || strcmp(to, "now") == 0)
        return sched_position_edge(shards, strcmp(to, "oldest") == 0, ret);
    PR_TRY(sched_position_parse(pr_slice_str(to), shards->end, ret));
    PR_TRY(sched_position_edge(shards, true, &oldest));
    PR_TRY(sched_position_edge(shards, false, &newest));
    for (uint32_t i = 0; i < shards->end; i++) {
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
    pr_json(b, J_OPEN_OBJECT(NULL));
    write_position("before", from, b);
    write_position("position", to, b);
    pr_json(b, J_UINT("skipped", skipped), J_UINT("repeated", repeated), J_CLOSE_OBJECT, J_END_LINE);
}

static void move(struct node *n, const struct pr_http_request *req, const json_t *body, const char *name, struct pr_http_response *out)
{
    struct replicas *shards = &n->replicas;
    uint32_t home = sched_position_home(name, shards->homes);
    bool dry_run = json_is_true(json_object_get(body, "dry_run"));
    struct event_position from, to;
    int rc = sched_api_holds(n, home) ? wanted_position(shards, body, &to) : PR_ENOTLEADER;
    if (!sched_replicas_has(shards, home) || sched_position_read(shards->of[home], name, &from) != 0)
        from.n = 0;
    if (rc == 0 && !dry_run)
        rc = sched_consumers_move(n->consumers, name, &to);
    if (rc == 0)
        write_move(&from, &to, &out->body);
    else if (rc == PR_EPARSE)
        pr_http_error(out, 400, "invalid", "the place is oldest, now, a time ago, or a position with one number for each of the %u shards", shards->end);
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
