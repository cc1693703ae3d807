/* GET /api/v2/events/stream: polls /api/v2/events on the client's behalf, so both have the same positions. */
#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "scheduler/api/routes/routes.h"

enum { POLL_MS = 300, KEEPALIVE_MS = 10000, BUSY_EVENTS = 50 /* more may be waiting */ };

struct cluster_stream {
    struct node *node;
    const struct pr_http_request *req;
    struct sched_api_pass pass;
    char *position;
    json_t *missing; /* as the client last heard */
    struct pr_buf unsent;
    pr_mono poll_at, keepalive_at;
};

static void write_data(const json_t *value, struct pr_buf *out)
{
    pr_buf_str(out, "data: ");
    pr_tree_write(value, out);
    pr_buf_char(out, '\n');
}

static void write_missing(struct cluster_stream *s, const json_t *page)
{
    json_t *missing = json_object();
    sched_merge_take(missing, page, "missing_nodes missing_shards");
    if (json_object_size(missing) > 0 && !json_equal(missing, s->missing)) {
        pr_buf_str(&s->unsent, "event: missing\n");
        write_data(missing, &s->unsent);
        (void)json_object_update(s->missing, missing);
    }
    json_decref(missing);
}

static void write_events(struct cluster_stream *s, const json_t *page)
{
    json_t *event;
    size_t i;
    json_array_foreach (json_object_get(page, "events"), i, event)
        write_data(event, &s->unsent);
    if (pr_tree_flag(page, "lost"))
        pr_buf_str(&s->unsent, "event: lost\ndata: {}\n\n");
    pr_free(s->position);
    s->position = pr_strdup(pr_tree_text(page, "next"));
    if (s->unsent.len > 0)
        pr_buf_printf(&s->unsent, "id: %s\n\n", s->position);
}

/* Returns the HTTP status. */
static unsigned poll_nodes(struct cluster_stream *s)
{
    struct pr_http_response answer = {.status = 200};
    struct pr_buf target = {0};
    sched_operation_target(PR_SLICE_LIT(API_V2 "events"), false, "after", s->position, &target);
    sched_survey_get(s->node, s->req, pr_buf_slice(&target), &answer);
    json_t *page = pr_tree_parse(pr_buf_slice(&answer.body));
    write_missing(s, page);
    if (answer.status == 200)
        write_events(s, page);
    bool busy = json_array_size(json_object_get(page, "events")) >= BUSY_EVENTS;
    s->poll_at = pr_mono_add(pr_clock_now().mono, busy ? 0 : POLL_MS);
    json_decref(page);
    pr_buf_fini(&answer.body);
    pr_buf_fini(&target);
    return answer.status;
}

static bool stream_next(void *data, struct pr_buf *out)
{
    struct cluster_stream *s = data;
    const pr_mono now = pr_clock_now().mono;
    if (!sched_api_pass_holds(s->node, &s->pass))
        return false;
    if (now.ms >= s->poll_at.ms) {
        unsigned ticket = sched_replicas_enter(&s->node->replicas);
        (void)poll_nodes(s);
        sched_replicas_leave(&s->node->replicas, ticket);
    }
    if (s->unsent.len == 0 && now.ms >= s->keepalive_at.ms)
        pr_buf_str(&s->unsent, ": here\n\n");
    if (s->unsent.len > 0)
        s->keepalive_at = pr_mono_add(now, KEEPALIVE_MS);
    pr_buf_add(out, pr_buf_slice(&s->unsent));
    pr_buf_clear(&s->unsent);
    return true;
}

static void stream_free(void *data)
{
    struct cluster_stream *s = data;
    sched_api_pass_fini(&s->pass);
    json_decref(s->missing);
    pr_buf_fini(&s->unsent);
    pr_free(s->position);
    pr_free(s);
}

/* The first poll comes before the response, so the client misses nothing that happens after that. */
struct pr_http_stream sched_survey_event_stream(struct node *n, const struct pr_http_request *req, const char *after)
{
    struct cluster_stream *s = pr_new(struct cluster_stream);
    *s = (struct cluster_stream){.node = n, .req = req, .position = pr_strdup(after)};
    s->missing = json_pack("{s:[], s:[]}", "missing_nodes", "missing_shards");
    sched_api_pass_init(&s->pass, req);
    if (poll_nodes(s) == 400) {
        s->position[0] = '\0';
        (void)poll_nodes(s);
    }
    return (struct pr_http_stream){stream_next, stream_free, s, .request = req};
}
