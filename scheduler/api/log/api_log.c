/* GET /api/v1/log: the events of all shards from a position on, oldest first. Any node answers. */
#include "common/base/alloc.h"
#include "common/base/json.h"
#include "scheduler/api/log/log_age.h"
#include "scheduler/events/event_traits.h"
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/api/api.h"
#include "scheduler/api/log/log_filter.h"
#include "scheduler/api/log/log_parts.h"
#include "scheduler/events/event_json.h"
#include "scheduler/events/position.h"

enum { LIMIT = 1000, SCAN_MAX = 50000 /* events of a shard for one request */ };
enum { SHARE_MIN = 100, SHARES = 4 }; /* many shards together offer only so many times the limit */
enum { PORTIONS = 16 };               /* of the limit, for a shard that can be asked again at little cost */

struct wish {
    struct node *node;
    struct event_position at;
    bool now; /* `at` is then what a shard keeps that cannot be asked */
    bool begins; /* at the oldest event or at a time; after a position, `missed` says what is gone */
    uint32_t limit;
    struct log_filter filter;
    bool explain;
    bool in_order; /* no later page has an older event, unless it is written later */
    bool pages;    /* we write the page, and not another node */
    struct pr_bits here; /* the shards that we have read ourselves */
};

/* ---- what one shard has to offer ---- */

/* The numbers in front of its events. CUT: it has more for this page than its share. */
enum { OFFER_FROM, OFFER_END, OFFER_RESUME, OFFER_MORE, OFFER_CUT, OFFER_MISSED, OFFER_WHOLE_MS, OFFER_BEHIND, OFFER_NR };

struct offering {
    const struct wish *wish;
    const struct pr_replies *rules;
    uint32_t shard, share, n;
    struct pr_buf json, items;
};

static bool on_event(void *data, const struct event *e)
{
    struct offering *o = data;
    const struct wish *w = o->wish;
    if ((w->filter.kinds == 0 && (MAIL_EVENTS_USUAL >> e->kind & 1) == 0) || !sched_log_filter_matches(&w->filter, o->rules, e))
        return true;
    if (w->filter.counted && sched_log_is_repeat(w->node->replicas.of[o->shard], e))
        return true;
    pr_buf_clear(&o->json);
    const struct event shown = w->filter.by_tenant ? sched_event_for_tenant(e) : *e;
    sched_event_json(o->rules, o->shard, &shown, &o->json);
    if (w->explain)
        sched_event_json_treatment(o->rules, e, &o->json);
    sched_log_item_add(&(struct log_item){e->number, e->time_ms, pr_buf_slice(&o->json)}, &o->items);
    return ++o->n < o->share;
}

static int offer(struct offering *o, struct pr_buf *out)
{
    const struct wish *w = o->wish;
    struct shard_log log = sched_shard_log(&w->node->replicas, o->shard);
    struct event_query q = sched_log_filter_query(&w->filter);
    struct index_walk walk = sched_log_filter_walk(&w->filter, w->node->replicas.of[o->shard]);
    struct event_head head;
    uint64_t whole_ms;
    PR_TRY(sched_position_resolve(log, w->at.next[o->shard], &q.from));
    PR_TRY(pr_events_head(log.stage, &head));
    PR_TRY(sched_log_whole_ms(log, &head, &whole_ms));
    q.from = w->now ? head.next : q.from;
    uint64_t from = PR_MAX(q.from, head.first);
    o->n = 0;
    pr_buf_clear(&o->items);
    q.until = head.next;
    PR_TRY(sched_log_filter_range(&w->filter, log, &q.from, &q.until));
    PR_TRY(pr_index_walk_read(&walk, log.stage, &q, SCAN_MAX, on_event, o));
    const uint64_t numbers[OFFER_NR] = {from, head.next, q.from, q.more, q.more && o->n == o->share, q.missed, whole_ms,
                                        sched_log_is_behind(w->node, o->shard)};
    sched_log_part_add(o->shard, numbers, OFFER_NR, pr_buf_slice(&o->items), out);
    return 0;
}

static int make_offers(void *data, const struct pr_bits *shards, struct pr_buf *out)
{
    struct wish *w = data;
    struct pr_replies *rules = sched_api_rules(w->node);
    struct offering o = {.wish = w, .rules = rules, .share = w->limit};
    int failure = 0;
    if (sched_node_has_places(w->node))
        o.share = PR_MIN(w->limit, PR_MAX((uint32_t)SHARE_MIN, SHARES * w->limit / w->at.n));
    if (w->pages)
        o.share = PR_MIN(o.share, PR_MAX((uint32_t)SHARE_MIN, w->limit / PORTIONS));
    for (o.shard = 0; o.shard < WIRE_SHARDS_MAX; o.shard++) {
        int rc = pr_bits_has(shards, o.shard) ? offer(&o, out) : 0;
        failure = rc != 0 ? rc : failure;
        if (rc == 0 && pr_bits_has(shards, o.shard))
            pr_bits_add(&w->here, o.shard);
    }
    pr_buf_fini(&o.json);
    pr_buf_fini(&o.items);
    pr_replies_free(rules);
    return failure;
}

/* ---- a page of them ---- */

struct offer {
    uint64_t numbers[OFFER_NR];
    struct log_item next;
    struct pr_slice rest;
    struct pr_buf refill;
};

/* Replaces an offer that has been used up by the shard's next one. So few events are formatted that the page has no room for. */
static void refill(const struct wish *w, uint32_t shard, struct offer *o)
{
    if (o->numbers[OFFER_CUT] == 0 || !pr_bits_has(&w->here, shard) || o->numbers[OFFER_RESUME] - o->numbers[OFFER_FROM] >= SCAN_MAX)
        return;
    struct wish rest = *w;
    struct pr_bits only = {0};
    uint64_t numbers[OFFER_NR];
    pr_bits_add(&only, shard);
    rest.at.next[shard] = o->numbers[OFFER_RESUME];
    pr_buf_clear(&o->refill);
    if (make_offers(&rest, &only, &o->refill) != 0)
        return;
    o->rest = sched_log_part_open(pr_slice_from(pr_buf_slice(&o->refill), LOG_PART_HEAD), numbers, OFFER_NR);
    o->next = sched_log_item_next(&o->rest);
    o->numbers[OFFER_MISSED] += numbers[OFFER_MISSED];
    for (unsigned i = OFFER_RESUME; i <= OFFER_CUT; i++)
        o->numbers[i] = numbers[i];
}

/* True: the shard may have an event that belongs before those of the others. */
static bool holds_up(const struct wish *w, const struct offer *o)
{
    return o->next.number == 0 && o->numbers[w->in_order ? OFFER_MORE : OFFER_CUT] != 0;
}

static struct offer *oldest_of(struct offer *offers, uint32_t n)
{
    struct offer *best = NULL;
    for (struct offer *o = offers; o < offers + n; o++)
        if (o->next.number != 0 && (best == NULL || o->next.time_ms < best->next.time_ms))
            best = o;
    return best;
}

static void write_page(struct wish *w, const struct pr_http_request *req, const struct log_parts *parts, struct pr_buf *out)
{
    struct offer *offers = pr_calloc(w->at.n, sizeof *offers), *o;
    uint64_t missed = 0, whole_ms = 0;
    bool more = false, cut = false, behind = false;
    for (uint32_t i = 0; i < w->at.n; i++) {
        offers[i].rest = sched_log_part_open(parts->of[i], offers[i].numbers, OFFER_NR);
        offers[i].next = sched_log_item_next(&offers[i].rest);
    }
    for (o = offers; o < offers + w->at.n; o++)
        cut = cut || holds_up(w, o);
    pr_json(out, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("events"));
    for (uint32_t i = 0; i < w->limit && !cut && (o = oldest_of(offers, w->at.n)) != NULL; i++) {
        pr_json(out, J_IF(i > 0, J_BREAK), J_RAW(NULL, o->next.json));
        o->next = sched_log_item_next(&o->rest);
        if (o->next.number == 0 && i + 1 < w->limit)
            refill(w, (uint32_t)(o - offers), o);
        cut = holds_up(w, o);
    }
    for (uint32_t i = 0; i < w->at.n; i++) {
        o = &offers[i];
        if (pr_bits_has(&parts->have, i))
            w->at.next[i] = o->next.number != 0 ? o->next.number : o->numbers[OFFER_RESUME];
        more = more || o->next.number != 0 || o->numbers[OFFER_MORE] != 0;
        behind = behind || o->numbers[OFFER_BEHIND] != 0;
        missed += o->numbers[OFFER_MISSED];
        whole_ms = PR_MAX(whole_ms, o->numbers[OFFER_WHOLE_MS]);
        pr_buf_fini(&o->refill);
    }
    pr_json(out, J_CLOSE_ARRAY);
    size_t position = pr_json_begin_string(out, "position");
    sched_position_format(&w->at, out);
    pr_json_end_string(out, position);
    sched_log_write_missing(&parts->missing, out);
    sched_log_write_aged(w->node, req, &w->filter, w->begins ? whole_ms : 0, out);
    pr_json(out, J_IF(behind, J_BOOL("behind", true)), J_BOOL("more", more), J_UINT("missed", missed), J_CLOSE_OBJECT, J_END_LINE);
    pr_free(offers);
}

int sched_log_resolve(struct node *n, const struct pr_http_request *req, bool now, struct event_position *p, struct pr_bits *ret_missing)
{
    struct wish w = {.node = n, .at = *p, .now = now, .limit = 1};
    struct pr_buf target = {0};
    struct log_parts parts;
    pr_buf_str(&target, now ? "/api/v1/log?limit=1&position=now" : "/api/v1/log?limit=1&position=");
    if (!now)
        sched_position_format(p, &target);
    int rc = sched_log_parts_read(n, req, pr_buf_slice(&target), (struct log_reader){make_offers, &w}, sched_log_shards_below(p->n), &parts);
    for (uint32_t i = 0; rc == 0 && i < p->n; i++) {
        uint64_t numbers[OFFER_NR];
        if (!pr_bits_has(&parts.have, i))
            continue;
        (void)sched_log_part_open(parts.of[i], numbers, OFFER_NR);
        p->next[i] = numbers[OFFER_FROM];
        rc = numbers[OFFER_FROM] > numbers[OFFER_END] ? PR_ERANGE : 0;
    }
    *ret_missing = parts.missing;
    sched_log_parts_fini(&parts);
    pr_buf_fini(&target);
    return rc;
}

/* ---- the request ---- */

/* These two return false after an error reply. */
static bool read_position(const struct pr_http_request *req, struct wish *w, struct pr_http_response *out)
{
    const char *text = pr_http_query(req, "position"), *since = pr_http_query(req, "since_s");
    struct pr_slice position = pr_slice_str(text == NULL ? "oldest" : text);
    uint32_t end = w->node->replicas.end;
    uint64_t ago_s = sched_api_number(req, "since_s", 0);
    if (since != NULL && text != NULL) {
        pr_http_error(out, 400, "invalid", "since_s excludes position");
        return false;
    }
    w->now = pr_slice_eq_str(position, "now");
    w->begins = pr_slice_eq_str(position, "oldest");
    if (since != NULL || w->now) {
        w->at = sched_position_ago(end, ago_s * 1000);
    } else if (pr_slice_eq_str(position, "oldest")) {
        w->at = sched_position_all(end, POSITION_OLDEST);
    } else if (sched_log_parse_position(w->node, position, &w->at) != 0) {
        pr_http_error(out, 400, "invalid", "position must be oldest, now, or that of an earlier answer: a number for each of the %u shards, with dots "
                                           "between them", end);
        return false;
    }
    return true;
}

static bool read_filter(const struct pr_http_request *req, struct wish *w, struct pr_http_response *out)
{
    w->explain = pr_slice_eq_str(pr_slice_str(pr_http_query(req, "explain")), "true");
    w->in_order = pr_slice_eq_str(pr_slice_str(pr_http_query(req, "in_order")), "true");
    w->limit = sched_api_number(req, "limit", w->limit);
    return sched_log_filter_read(w->node, req, "invalid", &w->filter, out);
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
    struct wish w = {.node = n, .limit = LIMIT};
    const struct log_reader reader = {make_offers, &w};
    struct log_parts parts;
    if (!sched_api_has_log(n, out) || !read_filter(req, &w, out) || !read_position(req, &w, out) || sched_log_parts_serve(n, req, reader, out))
        return;
    w.pages = true;
    int rc = sched_log_parts_read(n, req, (struct pr_slice){0}, reader, sched_log_shards_below(w.at.n), &parts);
    if (rc == 0)
        write_page(&w, req, &parts, &out->body);
    else
        sched_api_error_reply(out, rc);
    sched_log_parts_fini(&parts);
}
