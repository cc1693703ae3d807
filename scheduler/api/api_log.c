/* GET /api/v1/log: the events of all shards from a position on, oldest first. Any node answers, from its own replicas. */
#include "common/base/alloc.h"
#include "common/base/json.h"
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/api/api.h"
#include "scheduler/events/event_json.h"
#include "scheduler/events/position.h"

enum { LIMIT = 1000, LIMIT_MAX = 10000, SCAN_BYTES = 16 * 1024 * 1024 /* of a shard for one request */ };

struct wish {
    struct event_position at;
    uint32_t limit;
    unsigned kinds;
    struct pr_slice tenant, campaign;
    const struct pr_replies *rules;
};

/* What one shard has to offer. */
struct offer {
    const struct wish *wish;
    uint32_t shard;
    struct event_query query;
    struct offered {
        uint64_t number, time_ms;
        size_t end; /* in `text` */
    } *items;
    uint32_t n, taken;
    struct pr_buf text;
};

static bool on_event(void *data, const struct event *e)
{
    struct offer *o = data;
    const struct wish *w = o->wish;
    if ((w->tenant.len > 0 && !pr_slice_eq(w->tenant, e->envelope->tenant)) ||
        (w->campaign.len > 0 && !pr_slice_eq(w->campaign, e->envelope->campaign)))
        return true;
    sched_event_json(w->rules, o->shard, e, &o->text);
    pr_json(&o->text, J_END_LINE);
    o->items[o->n++] = (struct offered){e->number, e->time_ms, o->text.len};
    return o->n < w->limit;
}

static struct offer *oldest_of(struct offer *offers, uint32_t n)
{
    struct offer *best = NULL;
    for (struct offer *o = offers; o < offers + n; o++)
        if (o->taken < o->n && (best == NULL || o->items[o->taken].time_ms < best->items[best->taken].time_ms))
            best = o;
    return best;
}

static void write_page(struct wish *w, struct offer *offers, struct pr_buf *out)
{
    uint64_t missed = 0;
    bool more = false;
    struct offer *o;
    pr_json(out, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("events"));
    for (uint32_t i = 0; i < w->limit && (o = oldest_of(offers, w->at.n)) != NULL; i++) {
        size_t begin = o->taken == 0 ? 0 : o->items[o->taken - 1].end;
        struct pr_slice line = pr_slice(o->text.ptr + begin, o->items[o->taken++].end - begin - 1);
        pr_json(out, J_IF(i > 0, J_BREAK), J_RAW(NULL, line));
    }
    for (o = offers; o < offers + w->at.n; o++) {
        w->at.next[o->shard] = o->taken < o->n ? o->items[o->taken].number : o->query.from;
        more = more || o->taken < o->n || o->query.more;
        missed += o->query.missed;
    }
    pr_json(out, J_CLOSE_ARRAY);
    size_t position = pr_json_begin_string(out, "position");
    sched_position_format(&w->at, out);
    pr_json_end_string(out, position);
    pr_json(out, J_BOOL("more", more), J_UINT("missed", missed), J_CLOSE_OBJECT, J_END_LINE);
}

static int read_page(struct replicas *shards, struct wish *w, struct pr_buf *out)
{
    struct offer *offers = pr_calloc(w->at.n, sizeof *offers);
    int rc = 0;
    for (uint32_t i = 0; i < w->at.n && rc == 0; i++) {
        struct offer *o = &offers[i];
        *o = (struct offer){.wish = w, .shard = i, .items = pr_malloc(w->limit * sizeof *o->items)};
        o->query = (struct event_query){
            .from = w->at.next[i], .max_bytes = SCAN_BYTES, .kinds = w->kinds, .needle = w->campaign.len > 0 ? w->campaign : w->tenant};
        if (sched_replicas_has(shards, i))
            rc = pr_events_read(sched_shard_stage(shards->of[i]), &o->query, on_event, o);
    }
    if (rc == 0)
        write_page(w, offers, out);
    for (uint32_t i = 0; i < w->at.n; i++) {
        pr_free(offers[i].items);
        pr_buf_fini(&offers[i].text);
    }
    pr_free(offers);
    return rc;
}

/* These two return false after an error reply. */
static bool read_position(struct replicas *shards, const struct pr_http_request *req, struct event_position *ret, struct pr_http_response *out)
{
    const char *text = pr_http_query(req, "position"), *since = pr_http_query(req, "since_s");
    struct pr_slice position = pr_slice_str(text == NULL ? "oldest" : text);
    bool oldest = pr_slice_eq_str(position, "oldest"), edge = oldest || pr_slice_eq_str(position, "now");
    uint64_t ago_s = 0;
    if (since != NULL && (text != NULL || pr_parse_u64(pr_slice_str(since), UINT32_MAX, &ago_s) != 0)) {
        pr_http_error(out, 400, "invalid", "since_s is a number of seconds, in the place of position");
        return false;
    }
    if (!edge && sched_position_parse(position, shards->end, ret) != 0) {
        pr_http_error(out, 400, "invalid", "position is oldest, now, or that of an earlier answer: a number for each of the %u shards, with dots "
                                           "between them", shards->end);
        return false;
    }
    int rc = since != NULL ? sched_position_ago(shards, ago_s * 1000, ret) : edge ? sched_position_edge(shards, oldest, ret) : 0;
    if (rc != 0)
        sched_api_error_reply(out, rc);
    return rc == 0;
}

static bool read_filter(const struct pr_http_request *req, struct wish *w, struct pr_http_response *out)
{
    w->tenant = pr_slice_str(pr_http_query(req, "tenant"));
    w->campaign = pr_slice_str(pr_http_query(req, "campaign"));
    if (!sched_api_number(req, "limit", LIMIT_MAX, &w->limit, "invalid", out))
        return false;
    for (struct pr_slice rest = pr_slice_str(pr_http_query(req, "event")); rest.len > 0;) {
        enum mail_event kind = pr_mail_event_named(pr_slice_trim(pr_slice_cut(rest, ',', &rest)));
        w->kinds |= 1U << kind;
    }
    if (w->kinds < 1U << MAIL_EVENT_NR)
        return true;
    struct pr_buf names = {0};
    for (enum mail_event e = 0; e < MAIL_EVENT_NR; e++)
        pr_buf_printf(&names, "%s%s", e == 0 ? "" : ", ", pr_mail_event_names[e]);
    pr_http_error(out, 400, "invalid", "the kinds of events are %s", pr_buf_cstr(&names));
    pr_buf_fini(&names);
    return false;
}

bool sched_api_has_log(struct node *n, struct pr_http_response *out)
{
    struct replicas *shards = &n->replicas;
    struct pr_config *config = sched_node_config(n);
    bool has = pr_config_events_on(config);
    pr_config_unref(config);
    for (uint32_t i = 0; i < shards->end && !has; i++) {
        struct event_head head;
        has = sched_replicas_has(shards, i) && (pr_events_head(sched_shard_stage(shards->of[i]), &head) != 0 || head.on || head.first < head.next);
    }
    if (shards->end == 0)
        sched_api_error_reply(out, PR_EUNAVAIL);
    else if (!has)
        pr_http_error(out, 404, "no_event_log", "the event log is off: set events.enabled: true and reload");
    return has && shards->end > 0;
}

void sched_api_log(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct wish w = {.limit = LIMIT};
    if (!sched_api_has_log(n, out) || !read_filter(req, &w, out) || !read_position(&n->replicas, req, &w.at, out))
        return;
    struct pr_replies *rules = sched_api_rules(n);
    w.rules = rules;
    int rc = read_page(&n->replicas, &w, &out->body);
    if (rc != 0)
        sched_api_error_reply(out, rc);
    pr_replies_free(rules);
}
