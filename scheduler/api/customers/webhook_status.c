/* webhook_status.c - how a tenant's webhook is doing. Each node knows that for the shards that it leads. */
#include "scheduler/api/customers/webhook_status.h"

#include <stdio.h>

#include "common/base/json.h"
#include "common/sys/clock.h"
#include "scheduler/api/customers/reply.h"
#include "scheduler/api/log/log_parts.h"
#include "scheduler/events/event_json.h"
#include "scheduler/events/event_traits.h"
#include "scheduler/events/follower.h"
#include "scheduler/events/webhooks/webhooks.h"

struct standing {
    struct fanout_status sum;
    struct pr_buf listed; /* events that are set aside, as elements of a JSON list */
    bool failing;         /* on one node at least */
    struct pr_bits missing;
};

struct listing {
    const struct pr_replies *rules;
    const struct fanout_listed *one;
    struct pr_buf *out;
};

static enum log_verdict on_event(void *data, const struct shard_log *log, const struct event *e)
{
    const struct listing *l = data;
    struct pr_buf event = {0};
    const struct event shown = sched_event_for_tenant(e);
    sched_event_json(l->rules, log->shard, &shown, &event);
    pr_json(l->out, J_OBJECT(NULL, J_UINT("refused_ms", l->one->refused.ms), J_RAW("event", pr_buf_slice(&event))));
    pr_buf_fini(&event);
    return LOG_FULL;
}

static void list_set_aside(struct node *n, const struct fanout_status *s, struct pr_buf *out)
{
    enum { EVENT_BYTES = 128 << 10 };
    struct pr_replies *rules = s->n_listed == 0 ? NULL : sched_api_rules(n);
    for (size_t i = 0; i < s->n_listed; i++) {
        struct listing l = {rules, &s->listed[i], out};
        uint64_t next = l.one->number;
        struct log_step step = {.take = on_event, .data = &l, .max_bytes = EVENT_BYTES, .until = next + 1};
        if (sched_follow_log(&step, &n->replicas, l.one->shard, &next) != 0)
            break;
    }
    pr_replies_free(rules);
}

static void write_part(struct node *n, const struct fanout_status *s, struct pr_buf *out)
{
    struct pr_buf listed = {0};
    const uint64_t numbers[] = {s->success.ms, s->failure.ms, s->behind_since.ms, s->dropped_at.ms, s->dropped};
    for (size_t i = 0; i < PR_ARRAY_LEN(numbers); i++)
        pr_buf_le64(out, numbers[i]);
    pr_buf_len16(out, pr_slice_str(s->error));
    pr_buf_le64(out, s->set_aside);
    list_set_aside(n, s, &listed);
    pr_buf_len32(out, pr_buf_slice(&listed));
    pr_buf_fini(&listed);
}

static bool read_part(struct pr_slice in, struct fanout_status *ret, struct pr_buf *listed)
{
    struct pr_slice error, events;
    if (pr_get_le64(&in, &ret->success.ms) != 0 || pr_get_le64(&in, &ret->failure.ms) != 0 ||
        pr_get_le64(&in, &ret->behind_since.ms) != 0 || pr_get_le64(&in, &ret->dropped_at.ms) != 0 ||
        pr_get_le64(&in, &ret->dropped) != 0 || pr_get_len16(&in, &error) != 0 ||
        pr_get_le64(&in, &ret->set_aside) != 0 || pr_get_len32(&in, &events) != 0)
        return false;
    (void)snprintf(ret->error, sizeof ret->error, "%.*s", PR_SLICE_ARG(error));
    if (events.len > 0)
        pr_json(listed, J_RAW(NULL, events));
    return true;
}

static void add_part(struct standing *s, const struct fanout_status *part)
{
    struct fanout_status *sum = &s->sum;
    bool behind = part->behind_since.ms != 0;
    if (part->failure.ms > sum->failure.ms) {
        sum->failure = part->failure;
        memcpy(sum->error, part->error, sizeof sum->error);
    }
    if (behind && (sum->behind_since.ms == 0 || part->behind_since.ms < sum->behind_since.ms))
        sum->behind_since = part->behind_since;
    sum->success.ms = PR_MAX(sum->success.ms, part->success.ms);
    sum->dropped_at.ms = PR_MAX(sum->dropped_at.ms, part->dropped_at.ms);
    sum->dropped += part->dropped;
    sum->set_aside += part->set_aside;
    s->failing = s->failing || (behind && part->failure.ms > part->success.ms);
}

static struct standing gather(struct node *n, const struct pr_http_request *req, const struct cust_object *o)
{
    struct gather_wish wish = {.target = pr_http_target(req)};
    struct pr_bits retired = sched_api_retired(n), here = sched_log_shards_below(n->replicas.end);
    struct standing s = {.failing = false};
    struct fanout_status part;
    struct gathered others;
    sched_webhooks_status(n->webhooks, o, &here, &part);
    add_part(&s, &part);
    list_set_aside(n, &part, &s.listed);
    for (uint32_t i = 0; i < n->replicas.end; i++)
        if (!pr_bits_has(&here, i) && !pr_bits_has(&retired, i))
            pr_bits_add(&wish.shards, i);
    sched_gather_shards(n, req, &wish, &others);
    s.missing = others.missing;
    for (size_t i = 0; i < others.n; i++) {
        const struct http_answer *answer = &others.parts[i]->pending.answer;
        if (read_part(pr_buf_slice(&answer->body), &part, &s.listed))
            add_part(&s, &part);
        else
            pr_bits_add_all(&s.missing, &answer->shards);
    }
    sched_gather_fini(&others);
    return s;
}

static const char *state_of(const struct pr_config *config, const struct cust_object *o, const struct standing *s)
{
    if (!pr_config_events_on(config))
        return "no_event_log";
    if (o->as_webhook.paused)
        return "paused";
    if (s->sum.behind_since.ms != 0)
        return s->failing ? "failing" : "behind";
    return memcmp(&s->missing, &(struct pr_bits){0}, sizeof s->missing) == 0 ? "ok" : "unknown";
}

#define J_TIME(key, time) J_OR_NULL((time).ms != 0, J_UINT(key, (time).ms))

static void answer_caller(struct customer_call *c, const struct pr_http_request *req, const struct cust_object *o,
                          struct pr_buf *out)
{
    struct standing s = gather(c->node, req, o);
    uint64_t now_ms = pr_clock_now().wall.ms, since_ms = s.sum.behind_since.ms;
    pr_json(out, J_OPEN_OBJECT(NULL), J_SLICE("name", o->name), J_STR("state", state_of(c->config, o, &s)),
            J_UINT("lag_ms", since_ms == 0 ? 0 : now_ms - PR_MIN(since_ms, now_ms)),
            J_TIME("success_ms", s.sum.success), J_TIME("failure_ms", s.sum.failure),
            J_OR_NULL(s.sum.failure.ms != 0, J_STR("error", s.sum.error)), J_UINT("dropped", s.sum.dropped),
            J_TIME("dropped_ms", s.sum.dropped_at), J_UINT("set_aside", s.sum.set_aside),
            J_ARRAY("set_aside_events", J_RAW(NULL, pr_buf_slice(&s.listed))));
    pr_buf_fini(&s.listed);
    sched_log_write_missing(&s.missing, out);
    pr_json(out, J_CLOSE_OBJECT, J_END_LINE);
}

static void answer_node(struct node *n, const struct cust_object *o, struct pr_bits shards,
                        struct pr_http_response *out)
{
    struct fanout_status part;
    sched_webhooks_status(n->webhooks, o, &shards, &part);
    write_part(n, &part, &out->body);
    out->content_type = "application/octet-stream";
    sched_gather_say_covered(&shards, n->replicas.end, out);
}

void sched_api_webhook_status(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct customer_call c;
    struct cust_object o;
    struct pr_bits asked;
    const char *place;
    sched_customer_call_init(&c, data, req);
    c.name.len -= strlen("/status");
    int rc = sched_customer_named(&c, &o, &place);
    if (rc == 0 && sched_gather_is_asked(req, &asked))
        answer_node(c.node, &o, asked, out);
    else if (rc == 0)
        answer_caller(&c, req, &o, &out->body);
    else if (rc != PR_ENOTFOUND)
        sched_api_customer_error(rc, out);
    else if (!sched_customers_are_fresh(c.node->customers))
        sched_api_customer_error(PR_EAGAIN, out);
    else
        pr_http_error(out, 404, "not_found", "there is no such webhook");
    sched_customer_call_fini(&c);
}
