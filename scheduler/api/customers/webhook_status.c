/* webhook_status.c - how a tenant's webhook is doing. Each node knows that for the shards that it leads. */
#include "scheduler/api/customers/webhook_status.h"

#include <stdio.h>

#include "common/base/json.h"
#include "common/sys/clock.h"
#include "scheduler/api/customers/reply.h"
#include "scheduler/api/log/log_parts.h"
#include "scheduler/events/webhooks/webhooks.h"

struct standing {
    struct fanout_status sum;
    bool failing; /* on one node at least */
    struct pr_bits missing;
};

static void write_part(const struct fanout_status *s, struct pr_buf *out)
{
    const uint64_t numbers[] = {s->success.ms, s->failure.ms, s->behind_since.ms, s->dropped_at.ms, s->dropped};
    for (size_t i = 0; i < PR_ARRAY_LEN(numbers); i++)
        pr_buf_le64(out, numbers[i]);
    pr_buf_len16(out, pr_slice_str(s->error));
}

static bool read_part(struct pr_slice in, struct fanout_status *ret)
{
    struct pr_slice error;
    if (pr_get_le64(&in, &ret->success.ms) != 0 || pr_get_le64(&in, &ret->failure.ms) != 0 ||
        pr_get_le64(&in, &ret->behind_since.ms) != 0 || pr_get_le64(&in, &ret->dropped_at.ms) != 0 ||
        pr_get_le64(&in, &ret->dropped) != 0 || pr_get_len16(&in, &error) != 0)
        return false;
    (void)snprintf(ret->error, sizeof ret->error, "%.*s", PR_SLICE_ARG(error));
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
    for (uint32_t i = 0; i < n->replicas.end; i++)
        if (!pr_bits_has(&here, i) && !pr_bits_has(&retired, i))
            pr_bits_add(&wish.shards, i);
    sched_gather_shards(n, req, &wish, &others);
    s.missing = others.missing;
    for (size_t i = 0; i < others.n; i++) {
        const struct http_answer *answer = &others.parts[i]->pending.answer;
        if (read_part(pr_buf_slice(&answer->body), &part))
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
    const struct standing s = gather(c->node, req, o);
    uint64_t now_ms = pr_clock_now().wall.ms, since_ms = s.sum.behind_since.ms;
    pr_json(out, J_OPEN_OBJECT(NULL), J_SLICE("name", o->name), J_STR("state", state_of(c->config, o, &s)),
            J_UINT("lag_ms", since_ms == 0 ? 0 : now_ms - PR_MIN(since_ms, now_ms)),
            J_TIME("success_ms", s.sum.success), J_TIME("failure_ms", s.sum.failure),
            J_OR_NULL(s.sum.failure.ms != 0, J_STR("error", s.sum.error)), J_UINT("dropped", s.sum.dropped),
            J_TIME("dropped_ms", s.sum.dropped_at));
    sched_log_write_missing(&s.missing, out);
    pr_json(out, J_CLOSE_OBJECT, J_END_LINE);
}

static void answer_node(struct node *n, const struct cust_object *o, struct pr_bits shards,
                        struct pr_http_response *out)
{
    struct fanout_status part;
    sched_webhooks_status(n->webhooks, o, &shards, &part);
    write_part(&part, &out->body);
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
