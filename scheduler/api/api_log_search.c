/* GET /api/v1/log/search: the events of the mail that matches, newest first. There is no index, so a request reads a bounded part of
 * the logs and says where to go on. Numbers are the same in all replicas: any node can continue what another has begun. */

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/mail/address.h"
#include "common/sys/clock.h"
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/api/api.h"
#include "scheduler/events/event_json.h"
#include "scheduler/events/position.h"

enum {
    LIMIT = 200, LIMIT_MAX = 1000,
    WINDOW = 2048,      /* events of one shard that are read together */
    SCAN_MAX = 200000,  /* and in one request */
    LAG_MAX = 1000,     /* log entries by which a follower may be behind while mail flows */
};

struct wanted {
    struct pr_slice recipient, domain, sender, message_id, tenant, campaign; /* empty: any */
    uint32_t shard;
    uint64_t msg_id; /* 0: any */
    uint32_t limit, scan, since_s;
};

/* One shard's log, read backwards. */
struct track {
    const struct wanted *wanted;
    uint32_t shard;
    struct stage *stage;
    int64_t ahead_ms;
    uint64_t low, until; /* the numbers [low, until) are still to be read */
    uint64_t until_ms;   /* none of them is newer */
    uint32_t n;
    struct hit {
        uint64_t number, time_ms;
    } hits[WINDOW]; /* of the last window and not yet written, oldest first */
};

static struct pr_slice bare(struct pr_slice s)
{
    return s.len > 2 && s.ptr[0] == '<' && s.ptr[s.len - 1] == '>' ? pr_slice(s.ptr + 1, s.len - 2) : s;
}

static bool is_match(const struct wanted *w, const struct event *e)
{
    const struct mail_envelope *v = e->envelope;
    struct pr_slice original, domain = pr_slice_from(e->recipient, pr_slice_rfind(e->recipient, '@') + 1);
    (void)pr_slice_cut(e->orcpt, ';', &original);
    return e->msg_id != 0 &&
           (w->recipient.len == 0 || sched_api_same_address(e->recipient, w->recipient) || sched_api_same_address(original, w->recipient)) &&
           (w->domain.len == 0 || pr_mail_domain_eq(domain, w->domain)) &&
           (w->sender.len == 0 || sched_api_same_address(v->sender, w->sender)) &&
           (w->message_id.len == 0 || pr_slice_ieq(v->message_id, w->message_id)) &&
           (w->tenant.len == 0 || pr_slice_eq(v->tenant, w->tenant)) && (w->campaign.len == 0 || pr_slice_eq(v->campaign, w->campaign));
}

/* The longest text that every match has as it is. Domains have many spellings, and the default tenant is not stored. */
static struct pr_slice needle_of(const struct wanted *w)
{
    struct pr_slice recipient = bare(w->recipient), sender = bare(w->sender), best = {0};
    const struct pr_slice texts[] = {
        pr_slice_head(recipient, pr_slice_rfind(recipient, '@')),
        pr_slice_head(sender, pr_slice_eq_str(sender, "<>") ? 0 : pr_slice_rfind(sender, '@')),
        pr_slice_head(w->tenant, pr_slice_eq_str(w->tenant, "default") ? 0 : SIZE_MAX),
        w->message_id,
        w->campaign,
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        best = texts[i].len > best.len ? texts[i] : best;
    return best;
}

static uint64_t wall_of(const struct track *t, uint64_t stored_ms) { return (uint64_t)((int64_t)stored_ms + t->ahead_ms); }

static int move_to(struct track *t, uint64_t until)
{
    struct event_mark at = {0};
    t->until = until;
    int rc = until > t->low ? pr_events_mark(t->stage, EVENT_BY_NUMBER, until - 1, &at) : 0;
    t->until_ms = wall_of(t, at.time_ms);
    return rc;
}

static bool on_candidate(void *data, const struct event *e)
{
    struct track *t = data;
    if (is_match(t->wanted, e))
        t->hits[t->n++] = (struct hit){e->number, wall_of(t, e->time_ms)};
    return true;
}

static int read_window(struct track *t, uint64_t size)
{
    uint64_t from = t->until - size;
    struct event_query q = {.from = from, .until = t->until, .msg_id = t->wanted->msg_id, .needle = needle_of(t->wanted), .more = true};
    while (q.more)
        PR_TRY(pr_events_read(t->stage, &q, on_candidate, t));
    if (q.missed > 0) /* retention has come this far meanwhile */
        t->low = from;
    return move_to(t, from);
}

struct writer {
    const struct pr_replies *rules;
    const struct track *track;
    struct pr_buf *out;
    uint32_t n;
};

static bool on_hit(void *data, const struct event *e)
{
    struct writer *w = data;
    pr_json(w->out, J_IF(w->n++ > 0, J_BREAK));
    sched_event_json(w->rules, w->track->shard, e, w->out);
    w->out->len--; /* the object goes on */
    pr_json(w->out, J_UINT("at_ms", wall_of(w->track, e->time_ms)),
            J_UINT("received_ms", wall_of(w->track, e->received_ms != 0 ? e->received_ms : e->msg_id >> CMD_ID_TIME_SHIFT)), J_CLOSE_OBJECT);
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
            PR_TRY(pr_events_read(t->stage, &q, on_hit, w));
        } else if (left > 0) {
            uint64_t size = PR_MIN(PR_MIN(left, (uint64_t)WINDOW), t->until - t->low);
            left -= size;
            PR_TRY(read_window(t, size));
        } else {
            break;
        }
    }
    return 0;
}

static bool is_behind(struct node *n, uint32_t shard)
{
    struct sched_shard_view v;
    sched_shard_view(n->replicas.of[shard], &v);
    return !sched_api_holds(n, shard) && (v.leader_id == 0 || v.raft.group_commit > v.applied + LAG_MAX);
}

struct coverage {
    bool on, behind;
    uint64_t since_ms; /* from then on the logs lack nothing */
};

/* until: 0 for the newest. */
static int begin_track(struct node *n, struct track *t, uint64_t until, struct coverage *c)
{
    const struct wanted *w = t->wanted;
    struct event_head head;
    struct event_mark at;
    if (!sched_replicas_has(&n->replicas, t->shard)) {
        c->behind = true;
        return 0;
    }
    t->stage = sched_shard_stage(n->replicas.of[t->shard]);
    t->ahead_ms = sched_shard_ahead_ms(n->replicas.of[t->shard]);
    PR_TRY(pr_events_head(t->stage, &head));
    t->low = t->until = 1;
    if (w->msg_id != 0 && w->shard != t->shard)
        return 0;
    PR_TRY(pr_events_mark(t->stage, EVENT_BY_NUMBER, head.first, &at));
    uint64_t now_ms = (uint64_t)((int64_t)pr_clock_now().wall.ms - t->ahead_ms);
    uint64_t kept_ms = head.first == 1 ? 0 : at.time_ms != 0 ? at.time_ms : now_ms;
    uint64_t asked_ms = w->since_s == 0 ? 0 : now_ms - PR_MIN(now_ms, (uint64_t)w->since_s * 1000);
    c->on = c->on || head.on;
    c->behind = c->behind || until > head.next || is_behind(n, t->shard);
    c->since_ms = PR_MAX(c->since_ms, wall_of(t, PR_MAX(PR_MAX(kept_ms, asked_ms), head.on ? head.since_ms : now_ms)));
    uint64_t from_ms = PR_MAX(asked_ms, w->msg_id >> CMD_ID_TIME_SHIFT);
    if (from_ms > 0)
        PR_TRY(pr_events_mark(t->stage, EVENT_BY_TIME, from_ms, &at));
    t->low = at.number;
    return move_to(t, until == 0 ? head.next : PR_MIN(until, head.next));
}

static void write_end(struct track *tracks, uint32_t n, const struct coverage *c, struct pr_buf *out)
{
    const struct track *next = newest_of(tracks, n);
    struct event_position at = {.n = n};
    pr_json(out, J_CLOSE_ARRAY, J_BOOL("on", c->on), J_BOOL("behind", c->behind), J_UINT("since_ms", c->since_ms),
            J_UINT("searched_ms", next == NULL ? c->since_ms : next_time(next)));
    size_t begin = pr_json_begin_string(out, "next");
    for (uint32_t i = 0; i < n; i++)
        at.next[i] = tracks[i].n > 0 ? tracks[i].hits[tracks[i].n - 1].number + 1 : tracks[i].until;
    if (next != NULL)
        sched_position_format(&at, out);
    pr_json_end_string(out, begin);
    pr_json(out, J_CLOSE_OBJECT, J_END_LINE);
}

static int search(struct node *n, const struct wanted *wanted, const struct event_position *from, struct pr_buf *out)
{
    struct track *tracks = pr_calloc(from->n, sizeof *tracks);
    struct coverage c = {0};
    int rc = 0;
    for (uint32_t i = 0; i < from->n && rc == 0; i++) {
        tracks[i].wanted = wanted;
        tracks[i].shard = i;
        rc = begin_track(n, &tracks[i], from->next[i], &c);
    }
    pr_json(out, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("events"));
    if (rc == 0 && newest_of(tracks, from->n) != NULL) {
        struct pr_replies *rules = sched_api_rules(n);
        rc = write_events(wanted, tracks, from->n, &(struct writer){.rules = rules, .out = out});
        pr_replies_free(rules);
    }
    write_end(tracks, from->n, &c, out);
    pr_free(tracks);
    return rc;
}

void sched_api_log_search(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct event_position from = {.n = n->replicas.end};
    struct pr_slice id = pr_slice_str(pr_http_query(req, "id")), cursor = pr_slice_str(pr_http_query(req, "cursor"));
    struct wanted w = {
        .recipient = pr_slice_str(pr_http_query(req, "recipient")),
        .domain = pr_slice_str(pr_http_query(req, "domain")),
        .sender = pr_slice_str(pr_http_query(req, "sender")),
        .message_id = bare(pr_slice_str(pr_http_query(req, "message_id"))),
        .tenant = pr_slice_str(pr_http_query(req, "tenant")),
        .campaign = pr_slice_str(pr_http_query(req, "campaign")),
        .limit = LIMIT,
        .scan = SCAN_MAX,
    };
    if (from.n == 0) {
        sched_api_error_reply(out, PR_EUNAVAIL);
        return;
    }
    if (!sched_api_number(req, "limit", LIMIT_MAX, &w.limit, "bad_query", out) ||
        !sched_api_number(req, "scan", SCAN_MAX, &w.scan, "bad_query", out) ||
        !sched_api_number(req, "since_s", UINT32_MAX, &w.since_s, "bad_query", out) ||
        (id.len > 0 && sched_api_parse_id(n, id, &w.shard, &w.msg_id, out) != 0))
        return;
    if (w.msg_id == 0 && w.recipient.len + w.domain.len + w.sender.len + w.message_id.len + w.tenant.len + w.campaign.len == 0) {
        pr_http_error(out, 400, "bad_query", "recipient, domain, sender, message_id, tenant, campaign or id says what is looked for");
        return;
    }
    if (cursor.len > 0 && sched_position_parse(cursor, from.n, &from) != 0) {
        pr_http_error(out, 400, "bad_query", "cursor is the \"next\" of an earlier answer");
        return;
    }
    int rc = search(n, &w, &from, &out->body);
    if (rc != 0) {
        pr_buf_clear(&out->body);
        sched_api_error_reply(out, rc);
    }
}
