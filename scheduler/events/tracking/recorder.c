#include "scheduler/events/tracking/recorder.h"

#include "common/base/alloc.h"
#include "common/mail/mentions.h"
#include "common/mail/mime/signers.h"
#include "common/sys/clock.h"
#include "scheduler/events/follower.h"
#include "scheduler/events/tracking/reader_log.h"
#include "scheduler/shard/reports/inbox.h"
#include "scheduler/shard/writes.h"
#include "scheduler/storage/event_index/walk.h"

enum { BATCH_BYTES = 16 << 10, COMMAND_BYTES = MAIL_HEARD_BYTES_MAX / 2, COMMIT_MS = 3000, BUSY_MS = 100 };

struct recorder {
    struct event_node node;
    struct follower follower;
};

struct recipient {
    struct mail_heard facts; /* without a recipient: the log does not know the message */
    struct reader_log log;
    struct pr_arena *arena;
};

static void take_facts(struct recipient *r, const struct event *e)
{
    const struct mail_envelope *v = e->envelope;
    struct mail_heard *h = &r->facts;
    *h = (struct mail_heard){.msg_id = e->msg_id,
                             .group = e->group,
                             .recipient = e->recipient,
                             .orcpt = e->orcpt,
                             .sender = v->sender,
                             .tenant = v->tenant,
                             .campaign = v->campaign,
                             .list = v->list,
                             .message_id = v->message_id,
                             .class_ = v->class_,
                             .data = v->data,
                             .source = e->source,
                             .delivered_to = e->remote,
                             .signers = pr_mail_signers_stored(v->signers).len > 0 ? v->signers : PR_SLICE_LIT("")};
    struct pr_slice *const texts[] = {&h->recipient, &h->orcpt,  &h->sender,       &h->tenant,
                                      &h->campaign,  &h->list,   &h->message_id,   &h->data.metadata,
                                      &h->data.tags, &h->source, &h->delivered_to, &h->signers};
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        *texts[i] = pr_arena_dup(r->arena, *texts[i]);
    r->log.delivered_ms = e->kind == MAIL_EVENT_DELIVERED ? e->time_ms : 0;
    r->log.is_transactional = v->class_ == MAIL_CLASS_TRANSACTIONAL;
}

static bool on_event(void *data, const struct event *e)
{
    struct recipient *r = data;
    if (e->group != r->facts.group || e->former_shard != 0)
        return true;
    if (pr_mail_event_is_read(e->kind))
        sched_reader_log_note(&r->log, &(struct mail_heard){e->kind, .time_ms = e->heard_ms, .code = e->marks,
                                                            .diagnostic = e->diagnostic});
    else if (r->log.delivered_ms == 0)
        take_facts(r, e);
    return true;
}

/* A message from before the log's first event is not searched for: that would read the whole index. */
static void search(struct shard *s, struct recipient *r)
{
    struct stage *log = sched_shard_stage(s);
    struct event_head head;
    struct event_mark at;
    if (pr_events_head(log, &head) != 0 ||
        pr_events_mark(log, EVENT_BY_TIME, r->facts.msg_id >> CMD_ID_TIME_SHIFT, &at) != 0 ||
        (head.dropped > 0 && at.number <= head.first))
        return;
    struct event_query q = {.from = at.number,
                            .msg_id = r->facts.msg_id,
                            .kinds = 1U << MAIL_EVENT_ACCEPTED | 1U << MAIL_EVENT_DELIVERED | MAIL_EVENTS_READ};
    struct index_walk walk = {.index = sched_shard_event_index(s),
                              .query.keys = {{pr_index_key_of_number(INDEX_QUEUE_ID, q.msg_id)}, 1}};
    if (pr_index_walk_read(&walk, log, &q, INDEX_SEGMENT, on_event, r) != 0 || pr_mail_is_masked(r->facts.recipient))
        r->facts.recipient.len = 0;
}

/* known: by message and group. It also has what the log is about to get. */
static struct recipient *recipient_of(struct shard *s, const struct mail_heard *h, struct pr_map *known,
                                      struct pr_arena *arena)
{
    const uint64_t key[] = {h->msg_id, h->group};
    struct recipient *r = pr_map_get_str(known, pr_slice(key, sizeof key));
    if (r == NULL) {
        r = pr_arena_zalloc(arena, sizeof *r);
        r->facts = (struct mail_heard){.msg_id = h->msg_id, .group = h->group};
        r->arena = arena;
        search(s, r);
        (void)pr_map_put_str(known, pr_slice(key, sizeof key), r);
    }
    return r;
}

static void commit(struct recorder *x, uint32_t shard, struct pr_buf *events)
{
    struct cmd c = {.type = CMD_HEARD, .heard.items = pr_buf_slice(events)};
    pr_random_bytes(c.heard.token.bytes, sizeof c.heard.token.bytes);
    if (events->len > 0)
        (void)!sched_write(x->node.writes, shard, &c, COMMIT_MS, NULL);
    pr_buf_clear(events);
}

static void record(struct recorder *x, uint32_t shard, struct pr_slice items)
{
    struct shard *s = x->node.shards->of[shard];
    struct pr_arena arena = {0};
    struct pr_map known = {0};
    struct pr_buf events = {0};
    for (struct mail_heard told; !x->follower.stopping && pr_mail_heard_next(&items, &told) == 0;) {
        struct recipient *r = recipient_of(s, &told, &known, &arena);
        struct mail_heard h = r->facts;
        h.kind = told.kind;
        h.code = told.code;
        h.diagnostic = told.diagnostic;
        h.time_ms = told.time_ms - (uint64_t)sched_shard_ahead_ms(s);
        if (h.recipient.len > 0 && pr_mail_event_is_read(h.kind) && sched_reader_log_admit(&r->log, &h))
            pr_mail_heard_encode(&h, &events);
        if (events.len >= COMMAND_BYTES)
            commit(x, shard, &events);
    }
    commit(x, shard, &events);
    pr_buf_fini(&events);
    pr_map_fini(&known);
    pr_arena_fini(&arena);
}

static uint64_t work(void *data)
{
    struct recorder *x = data;
    const pr_mono began = pr_clock_now().mono;
    struct pr_buf items = {0};
    bool any = false;
    REPLICAS_EACH (i, x->node.shards) {
        sched_inbox_take(sched_shard_inbox(x->node.shards->of[i]), BATCH_BYTES, &items);
        record(x, i, pr_buf_slice(&items));
        any = any || items.len > 0;
    }
    pr_buf_fini(&items);
    return any ? 1 + PR_MIN(pr_mono_since(pr_clock_now().mono, began), (uint64_t)BUSY_MS) : FOLLOWER_IDLE_MS;
}

void sched_recorder_tend(struct recorder **x, struct event_node node)
{
    static const struct follower_ops ops = {.thread_name = "opens-clicks", .read = work};
    bool any = false;
    REPLICAS_EACH (i, node.shards)
        any = any || !sched_inbox_is_empty(sched_shard_inbox(node.shards->of[i]));
    if (!any)
        return;
    if (*x == NULL) {
        *x = pr_new(struct recorder);
        (*x)->node = node;
        sched_follower_init(&(*x)->follower, &ops, *x, node.shards);
    }
    if (sched_follower_tend(&(*x)->follower, NULL, true))
        sched_follower_wake(&(*x)->follower);
}

void sched_recorder_stop(struct recorder *x)
{
    if (x == NULL)
        return;
    sched_follower_fini(&x->follower);
    pr_free(x);
}
