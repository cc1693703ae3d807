/* GET /api/v1/log/search: the events of the mail that matches, newest first; GET /api/v2/mail has rows in their place.
 * A request reads a bounded part of
 * the logs and says where to go on. Numbers are the same in all replicas: any node can continue what another has begun. */

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/sys/clock.h"
#include "scheduler/api/log/log_age.h"
#include "scheduler/api/log/mail_rows.h"
#include "scheduler/events/retention.h"
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/api/api.h"
#include "scheduler/api/log/log_filter.h"
#include "scheduler/api/log/log_parts.h"
#include "scheduler/events/event_json.h"
#include "scheduler/events/position.h"

enum {
    LIMIT = 200,
    WINDOW = 2048,      /* events of one shard that are read together */
    SCAN_MAX = 200000,  /* and in one request */
    ROW_COST = 200,     /* as so many counts the search for an outcome */
};

struct wanted {
    struct node *node;
    struct event_position from; /* 0: the newest */
    struct log_filter filter;
    uint32_t shard; /* of filter.msg_id */
    uint32_t limit, scan, since_s;
    const struct mail_search *mail; /* NULL: events are wanted */
};

/* One shard's log, read backwards. */
struct track {
    const struct wanted *wanted;
    uint32_t shard;
    const struct pr_replies *rules;
    struct stage *stage;
    struct index_walk walk;
    uint64_t low, until; /* the numbers [low, until) are still to be read */
    uint64_t until_ms;   /* none of them is newer */
    bool on, behind;
    uint64_t since_ms;   /* from then on it lacks nothing */
    uint64_t whole_ms;   /* log_age.h */
    struct pr_buf items;
    uint32_t n;
    struct hit {
        uint64_t number, time_ms;
    } hits[WINDOW]; /* of the last window and not yet written, oldest first */
};

static int move_to(struct track *t, uint64_t until)
{
    struct event_mark at = {0};
    until = t->until = pr_index_walk_back(&t->walk, false, t->low, until);
    int rc = until > t->low ? pr_events_mark(t->stage, EVENT_BY_NUMBER, until - 1, &at) : 0;
    t->until_ms = at.time_ms;
    return rc;
}

static bool on_candidate(void *data, const struct event *e)
{
    struct track *t = data;
    const struct log_filter *f = &t->wanted->filter;
    bool of_mail = e->msg_id != 0 || (e->kind == MAIL_EVENT_REFUSED && (f->kinds != 0 || f->recipient.len > 0));
    if (of_mail && sched_log_filter_matches(f, t->rules, e) &&
        (f->msg_id == 0 || pr_event_message_shard(e, t->shard) == t->wanted->shard))
        t->hits[t->n++] = (struct hit){e->number, e->time_ms};
    return true;
}

static int read_window(struct track *t, uint64_t size)
{
    uint64_t from = t->until - size;
    struct event_query q = sched_log_filter_query(&t->wanted->filter);
    q.from = from;
    q.until = t->until;
    q.max_bytes = SIZE_MAX;
    PR_TRY(pr_events_read(t->stage, &q, on_candidate, t));
    if (q.missed > 0) /* retention has come this far meanwhile */
        t->low = from;
    return move_to(t, from);
}

struct writer {
    struct track *track;
    struct pr_buf json;
    uint32_t n;
};

static bool on_hit(void *data, const struct event *e)
{
    struct writer *w = data;
    uint64_t at_ms = e->time_ms;
    pr_buf_clear(&w->json);
    const struct track *t = w->track;
    if (t->wanted->filter.counted && sched_log_is_repeat(t->wanted->node->replicas.of[t->shard], e))
        return false;
    if (t->wanted->mail == NULL) {
        uint64_t made_ms = e->msg_id != 0 ? e->msg_id >> CMD_ID_TIME_SHIFT : at_ms;
        sched_event_json(t->rules, t->shard, e, &w->json);
        w->json.len--; /* the object goes on */
        pr_json(&w->json, J_UINT("at_ms", at_ms), J_UINT("received_ms", e->received_ms != 0 ? e->received_ms : made_ms),
                J_CLOSE_OBJECT);
    } else if (!sched_mail_row(t->wanted->mail, t->wanted->node->replicas.of[t->shard], t->shard, e, &w->json)) {
        return false;
    }
    sched_log_item_add(&(struct log_item){e->number, at_ms, pr_buf_slice(&w->json)}, &w->track->items);
    w->n++;
    return false;
}

static uint64_t next_time(const struct track *t) { return t->n > 0 ? t->hits[t->n - 1].time_ms : t->until_ms; }

/* The shard that may have the newest event of those not yet written; NULL: all are done. */
static struct track *newest_of(struct track *tracks, uint32_t n)
{
    struct track *best = NULL;
    for (struct track *t = tracks; t < tracks + n; t++)
        if ((t->n > 0 || t->until > t->low) && (best == NULL || next_time(t) > next_time(best)))
            best = t;
    return best;
}

static int write_events(const struct wanted *wanted, struct track *tracks, uint32_t n, struct writer *w)
{
    uint64_t left = wanted->scan;
    for (struct track *t; w->n < wanted->limit && (t = newest_of(tracks, n)) != NULL;) {
        if (t->n > 0) {
            uint64_t number = t->hits[--t->n].number;
            struct event_query q = {.from = number, .until = number + 1, .max_bytes = 1};
            w->track = t;
            left -= wanted->mail == NULL ? 0 : PR_MIN(left, (uint64_t)ROW_COST);
            PR_TRY(pr_events_read(t->stage, &q, on_hit, w));
        } else if (left > 0) {
            uint64_t size = PR_MIN(PR_MIN(left, (uint64_t)WINDOW), t->until - t->low);
            size = t->until - pr_index_walk_back(&t->walk, true, t->until - size, t->until);
            left -= size;
            PR_TRY(read_window(t, size));
        } else {
            break;
        }
    }
    return 0;
}

static int begin_track(struct track *t)
{
    const struct wanted *w = t->wanted;
    struct shard_log log = sched_shard_log(&w->node->replicas, t->shard);
    uint64_t until = w->from.next[t->shard];
    struct event_head head;
    struct event_mark at;
    t->stage = log.stage;
    PR_TRY(pr_events_head(t->stage, &head));
    PR_TRY(pr_events_mark(t->stage, EVENT_BY_NUMBER, head.first, &at));
    uint64_t now_ms = (uint64_t)((int64_t)pr_clock_now().wall.ms - log.ahead_ms);
    uint64_t kept_ms;
    PR_TRY(sched_events_dropped_until(log, &head, &kept_ms));
    PR_TRY(sched_log_whole_ms(log, &head, &t->whole_ms));
    uint64_t asked_ms = w->since_s == 0 ? 0 : now_ms - PR_MIN(now_ms, (uint64_t)w->since_s * 1000);
    t->on = head.on;
    t->behind = until > head.next || sched_log_is_behind(w->node, t->shard);
    t->since_ms = PR_MAX(PR_MAX(kept_ms, asked_ms), head.on ? head.since_ms : now_ms);
    uint64_t from_ms = PR_MAX(asked_ms, w->filter.msg_id >> CMD_ID_TIME_SHIFT);
    if (from_ms > 0)
        PR_TRY(pr_events_mark(t->stage, EVENT_BY_TIME, from_ms, &at));
    t->low = at.number;
    t->since_ms = PR_MAX(t->since_ms, w->filter.from_ms);
    t->walk = sched_log_filter_walk(&w->filter, w->node->replicas.of[t->shard]);
    t->walk.head = head;
    until = until == 0 ? head.next : PR_MIN(until, head.next);
    PR_TRY(sched_log_filter_range(&w->filter, log, &t->low, &until));
    return move_to(t, until);
}

/* The numbers in front of a shard's events. Behind these it goes on at RESUME; if there is MORE, none of that is newer than REST_MS. */
enum { FOUND_RESUME, FOUND_MORE, FOUND_REST_MS, FOUND_ON, FOUND_BEHIND, FOUND_SINCE_MS, FOUND_WHOLE_MS, FOUND_NR };

static void add_part(const struct track *t, struct pr_buf *out)
{
    const uint64_t numbers[FOUND_NR] = {
        t->n > 0 ? t->hits[t->n - 1].number + 1 : t->until, t->n > 0 || t->until > t->low, next_time(t), t->on, t->behind, t->since_ms,
        t->whole_ms};
    sched_log_part_add(t->shard, numbers, FOUND_NR, pr_buf_slice(&t->items), out);
}

static int search(void *data, const struct pr_bits *shards, struct pr_buf *out)
{
    const struct wanted *wanted = data;
    uint32_t n = 0;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        n += pr_bits_has(shards, i);
    struct track *tracks = pr_calloc(n + 1, sizeof *tracks), *t = tracks;
    int rc = 0;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX && rc == 0; i++) {
        if (!pr_bits_has(shards, i))
            continue;
        t->wanted = wanted;
        t->shard = i;
        rc = begin_track(t++);
    }
    if (rc == 0 && newest_of(tracks, n) != NULL) {
        struct pr_replies *rules = sched_api_rules(wanted->node);
        struct writer w = {.n = 0};
        for (t = tracks; t < tracks + n; t++)
            t->rules = rules;
        rc = write_events(wanted, tracks, n, &w);
        pr_buf_fini(&w.json);
        pr_replies_free(rules);
    }
    for (t = tracks; t < tracks + n; t++) {
        if (rc == 0)
            add_part(t, out);
        pr_buf_fini(&t->items);
    }
    pr_free(tracks);
    return rc;
}

/* ---- the parts of all nodes in one page ---- */

struct found {
    uint64_t numbers[FOUND_NR];
    struct log_item next;
    struct pr_slice rest;
};

static uint64_t found_time(const struct found *f) { return f->next.number != 0 ? f->next.time_ms : f->numbers[FOUND_REST_MS]; }

static struct found *newest_found(struct found *all, uint32_t n)
{
    struct found *best = NULL;
    for (struct found *f = all; f < all + n; f++)
        if ((f->next.number != 0 || f->numbers[FOUND_MORE] != 0) && (best == NULL || found_time(f) > found_time(best)))
            best = f;
    return best;
}

/* A shard that is missing keeps its place, but does not keep the search going. */
static void write_page(const struct wanted *w, const struct pr_http_request *req, const struct log_parts *parts, struct pr_buf *out)
{
    struct event_position at = w->from;
    struct found *all = pr_calloc(at.n, sizeof *all), *f;
    uint64_t since_ms = 0, whole_ms = 0;
    bool on = false, behind = false;
    for (uint32_t i = 0; i < at.n; i++) {
        all[i].rest = sched_log_part_open(parts->of[i], all[i].numbers, FOUND_NR);
        all[i].next = sched_log_item_next(&all[i].rest);
        on = on || all[i].numbers[FOUND_ON] != 0 || pr_bits_has(&parts->missing, i);
        behind = behind || all[i].numbers[FOUND_BEHIND] != 0 || pr_bits_has(&parts->missing, i);
        since_ms = PR_MAX(since_ms, all[i].numbers[FOUND_SINCE_MS]);
        whole_ms = PR_MAX(whole_ms, all[i].numbers[FOUND_WHOLE_MS]);
    }
    pr_json(out, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY(w->mail != NULL ? "mail" : "events"));
    for (uint32_t i = 0; (f = newest_found(all, at.n)) != NULL && f->next.number != 0 && i < w->limit; i++) {
        pr_json(out, J_IF(i > 0, J_BREAK), J_RAW(NULL, f->next.json));
        f->next = sched_log_item_next(&f->rest);
    }
    pr_json(out, J_CLOSE_ARRAY, J_BOOL("on", on), J_BOOL("behind", behind), J_UINT("since_ms", since_ms),
            J_UINT("searched_ms", f == NULL ? since_ms : found_time(f)));
    sched_log_write_missing(&parts->missing, out);
    sched_log_write_aged(w->node, req, &w->filter, whole_ms, out);
    size_t begin = pr_json_begin_string(out, "next");
    for (uint32_t i = 0; i < at.n; i++)
        if (!pr_bits_has(&parts->missing, i))
            at.next[i] = all[i].next.number != 0 ? all[i].next.number + 1 : PR_MAX(all[i].numbers[FOUND_RESUME], (uint64_t)1);
    if (f != NULL)
        sched_position_format(&at, out);
    pr_json_end_string(out, begin);
    pr_free(all);
}

static int add_context(const struct wanted *w, const struct pr_http_request *req, struct pr_buf *out)
{
    pr_json(out, J_BOOL("refusals", true));
    if (w->filter.recipient.len == 0) {
        pr_json(out, J_OPEN_ARRAY("suppressions"), J_CLOSE_ARRAY);
        return 0;
    }
    return sched_api_suppressions_of(w->node, req, w->filter.recipient, out);
}

static void answer(struct wanted *w, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct log_reader reader = {search, w};
    struct log_parts parts;
    if (sched_log_parts_serve(w->node, req, reader, out))
        return;
    struct pr_bits shards = sched_log_shards_below(w->from.n), own = {0};
    if (w->filter.msg_id != 0) {
        pr_bits_add(&own, w->shard);
        pr_bits_add(&own, pr_wire_heir(w->shard, w->node->replicas.homes));
        pr_bits_keep(&shards, &own);
    }
    struct pr_slice target = w->mail != NULL ? pr_http_target(req) : (struct pr_slice){0};
    int rc = sched_log_parts_read(w->node, req, target, reader, shards, &parts);
    if (rc == 0)
        write_page(w, req, &parts, &out->body);
    if (rc == 0 && w->mail != NULL)
        rc = add_context(w, req, &out->body);
    if (rc == 0)
        pr_json(&out->body, J_CLOSE_OBJECT, J_END_LINE);
    else
        sched_api_error_reply(out, rc);
    sched_log_parts_fini(&parts);
}

static void serve(struct node *n, const struct mail_search *mail, const struct pr_http_request *req,
                  struct pr_http_response *out)
{
    struct pr_slice id = pr_slice_str(pr_http_query(req, "id")), cursor = pr_slice_str(pr_http_query(req, "cursor"));
    struct wanted w = {
        .node = n,
        .from = {.n = n->replicas.end},
        .limit = sched_api_number(req, "limit", LIMIT),
        .scan = sched_api_number(req, "scan", SCAN_MAX),
        .since_s = sched_api_number(req, "since_s", 0),
        .mail = mail,
    };
    if (w.from.n == 0) {
        sched_api_error_reply(out, PR_EUNAVAIL);
        return;
    }
    if (!sched_log_filter_read(n, req, "bad_query", &w.filter, out) ||
        (id.len > 0 && sched_api_parse_id(n, id, &w.shard, &w.filter.msg_id, out) != 0))
        return;
    if (w.since_s == 0 && pr_http_query(req, "since_s") != NULL) {
        pr_http_error(out, 400, "bad_query", "since_s must be at least 1");
        return;
    }
    if (w.filter.msg_id == 0 && !w.filter.any) {
        pr_http_error(out, 400, "bad_query", "say what to look for, such as recipient, message_id, campaign, provider or id");
        return;
    }
    if (cursor.len > 0 && sched_log_parse_position(n, cursor, &w.from) != 0) {
        pr_http_error(out, 400, "bad_query", "cursor is the \"next\" of an earlier answer");
        return;
    }
    if (mail != NULL)
        w.filter.kinds = 1U << MAIL_EVENT_ACCEPTED | 1U << MAIL_EVENT_REFUSED;
    answer(&w, req, out);
}

void sched_api_log_search(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    serve(data, NULL, req, out);
}

void sched_api_mail(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct mail_search mail;
    if (sched_mail_search_read(data, req, &mail, out))
        serve(data, &mail, req, out);
}
