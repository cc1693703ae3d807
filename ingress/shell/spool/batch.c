/* Hand-overs to the queue. Messages gathered in one loop turn for a shard go to its leader in a few ENQUEUE messages,
 * and the answers end the uploads. The book decides where each message goes and when it is sent again, always with its
 * token. An upload ends early when its owner stops waiting.
 *
 * A large content leaves alone and is not copied: the bus and the upload share it, because it may be needed again. */
#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "ingress/shell/spool/backlogs.h"
#include "ingress/shell/spool/spool_internal.h"
#include "ingress/shell/spool/token_lookup.h"

static struct upload *upload_of(struct ing_item *it)
{
    return pr_container_of(it, struct upload, item);
}

void ing_batch_add(struct upload *u)
{
    struct spool *sp = u->spool;
    u->state = UPLOAD_BOOKED;
    u->item.rooted = u->parts.body_id != 0 || u->bound;
    u->item.no_mail = u->meta.tells;
    ing_shares_book(u);
    ing_book_add(&sp->book, &u->item, pr_clock_now().mono);
    sp->dirty = true;
}

/* ---- sending ---- */

static void fill_item(struct upload *u, struct pr_arena *arena, struct wire_enqueue_item *it, pr_mono now)
{
    const char *meta = u->meta.bytes.ptr;
    if (u->meta.looks_up) {
        ing_token_lookup_fill(u, it);
        return;
    }
    if (u->meta.tells) {
        *it = (struct wire_enqueue_item){.token = u->token, .class_ = MAIL_CLASS_TRANSACTIONAL, .heard = pr_buf_slice(&u->meta.bytes)};
        return;
    }
    if (u->item.asking) {
        *it = (struct wire_enqueue_item){
            .token = u->token, .request = u->request, .key_life = u->key_life, .only_asks = true};
        if (u->key_life == WIRE_KEY_READER) {
            it->tenant = pr_slice(meta + u->meta.tenant_at, u->meta.tenant_len);
            it->campaign = pr_slice(meta + u->meta.campaign_at, u->meta.campaign_len);
        }
        return;
    }
    *it = (struct wire_enqueue_item){
        .token = u->token,
        .request = u->request,
        .key_life = u->key_life,
        .owners_since = ing_book_vouches(&u->spool->book, &u->item) ? u->spool->layout.key_owners.since : 0,
        .tenant = pr_slice(meta + u->meta.tenant_at, u->meta.tenant_len),
        .pool = pr_slice(meta + u->meta.pool_at, u->meta.pool_len),
        .campaign = pr_slice(meta + u->meta.campaign_at, u->meta.campaign_len),
        .class_ = u->meta.class_,
        .api = u->meta.api,
        .hold = u->meta.hold,
        .exempt = u->share.exempt,
        .followers = u->share.followers,
        .admitted = u->share.admitted,
        .envelope = pr_slice(meta, u->meta.envelope_len),
        .groups = pr_arena_alloc(arena, u->meta.n_groups * sizeof *it->groups),
        .n_groups = u->meta.n_groups,
        .body = u->large != NULL ? u->large->bytes : pr_buf_slice(&u->body),
        .packing = ing_packing_send(&u->spool->packing, &u->packing.body, u->item.shard, now),
        .body_id = u->parts.body_id,
        .n_chunks = u->parts.body_id == 0 ? 0 : u->parts.next_seq,
        .size_bytes = u->item.bytes,
        .kind = u->meta.kind,
        .lifetime_ms = pr_mail_kind(u->meta.kind)->lifetime_ms,
    };
    for (size_t i = 0; i < u->meta.n_groups; i++) {
        const struct upload_group *g = &u->meta.groups[i];
        it->groups[i] = (struct wire_enqueue_group){.domain = pr_slice(meta + g->domain_at, g->domain_len),
                                                    .encoded = pr_slice(meta + g->encoded_at, g->encoded_len),
                                                    .n_rcpts = g->n_rcpts};
    }
}

/* Fills one message with as many items as fit, or with a large one alone (*ret_large); returns their number. */
static size_t gather(struct ing_book *b, uint32_t shard, struct pr_arena *arena, struct wire_enqueue_item *items,
                     size_t *ret_bytes, struct upload **ret_large)
{
    size_t n = 0, bytes = 0;
    pr_mono now = pr_clock_now().mono;
    struct ing_item *it;
    while (n < SPOOL_BATCH_ITEMS && (it = ing_book_head(b, shard)) != NULL) {
        struct upload *u = upload_of(it);
        if (!it->asking) /* beside a huge envelope the frame has no room for a dictionary */
            ing_upload_fit(u, u->meta.bytes.len > SPOOL_BATCH_BYTES ? ING_NO_SHARD : shard);
        size_t size = u->body.len + u->meta.bytes.len;
        if (n > 0 && (bytes + size > SPOOL_BATCH_BYTES || u->large != NULL))
            break;
        fill_item(u, arena, &items[n], now);
        bytes += size + items[n++].packing.dictionary.len;
        ing_book_sent(b, it, now);
        if (u->large != NULL && !it->asking) {
            *ret_large = u;
            break;
        }
    }
    *ret_bytes = bytes;
    return n;
}

/* False: the leader cannot be reached. */
static bool send_batch(struct spool *sp, struct pr_link *leader, uint32_t shard)
{
    struct pr_arena arena = {NULL, 0, 0};
    struct pr_buf payload = {NULL, 0, 0};
    struct wire_enqueue_item *items = pr_arena_alloc(&arena, SPOOL_BATCH_ITEMS * sizeof *items);
    struct upload *large = NULL;
    size_t bytes, n = gather(&sp->book, shard, &arena, items, &bytes, &large);
    struct wire_msg m = {.type = WIRE_ENQUEUE, .enqueue = {.shard = shard, .items = items, .n = n}};
    bool ok;
    if (large != NULL) {
        ok = pr_link_send_shared(leader, false, &m, large->large);
    } else {
        (void)pr_buf_reserve(&payload, bytes);
        ok = pr_link_send(leader, false, &m, &payload);
    }
    if (!ok)
        ing_book_unsent(&sp->book, shard, n);
    pr_buf_fini(&payload);
    pr_arena_fini(&arena);
    return ok;
}

void ing_batch_flush(struct spool *sp)
{
    sp->dirty = false;
    for (uint32_t shard = 0; shard < sp->book.shards.n; shard++)
        while (ing_book_head(&sp->book, shard) != NULL) {
            struct pr_link *leader = ing_spool_leader(sp, shard);
            if (!send_batch(sp, leader, shard))
                pr_link_lose(leader, PR_LINK_DISCONNECTED); /* the node leads nothing now, so the head becomes NULL */
        }
}

/* ---- answers ---- */

static const enum ing_answer answers[WIRE_ACK_NR] = {
    [WIRE_ACK_OK] = ING_ANSWER_OK,           [WIRE_ACK_NOT_LEADER] = ING_ANSWER_NOT_LEADER,
    [WIRE_ACK_BUSY] = ING_ANSWER_BUSY,       [WIRE_ACK_FULL] = ING_ANSWER_FULL,
    [WIRE_ACK_UNKNOWN] = ING_ANSWER_UNKNOWN, [WIRE_ACK_INVALID] = ING_ANSWER_INVALID,
    [WIRE_ACK_TAKEN] = ING_ANSWER_TAKEN,     [WIRE_ACK_ELSEWHERE] = ING_ANSWER_ELSEWHERE,
    [WIRE_ACK_NO_DICTIONARY] = ING_ANSWER_NO_DICTIONARY,
    [WIRE_ACK_OVER_SHARE] = ING_ANSWER_OVER_SHARE, [WIRE_ACK_QUEUE_LIMIT] = ING_ANSWER_QUEUE_LIMIT,
    [WIRE_ACK_SLOW_DOWN] = ING_ANSWER_SLOW_DOWN,
    [WIRE_ACK_CANCELLED] = ING_ANSWER_INVALID,
};

static void finish(struct upload *u, enum ing_fate verdict, uint64_t msg_id, enum ing_spool_status if_stored)
{
    static const enum ing_spool_status statuses[] = {
        [ING_FATE_STORED] = ING_SPOOL_OK,           [ING_FATE_UNAVAILABLE] = ING_SPOOL_UNAVAILABLE,
        [ING_FATE_FULL] = ING_SPOOL_DISK_FULL,      [ING_FATE_INVALID] = ING_SPOOL_INVALID,
        [ING_FATE_UNKNOWN] = ING_SPOOL_UNKNOWN,     [ING_FATE_TAKEN] = ING_SPOOL_TAKEN,
        [ING_FATE_OVER_SHARE] = ING_SPOOL_OVER_SHARE, [ING_FATE_QUEUE_LIMIT] = ING_SPOOL_QUEUE_LIMIT,
    };
    ing_shares_hear(u, statuses[verdict]);
    if (verdict != ING_FATE_WAIT)
        ing_upload_finish(u, verdict == ING_FATE_STORED ? if_stored : statuses[verdict], msg_id);
}

/* If an answer was lost, the queue may know the message from this very upload. Its id begins with the time of storing. */
static bool was_imported_before(const struct upload *u, const struct wire_enqueue_ack_item *a)
{
    enum { ID_TIME_SHIFT = 22, CLOCKS_DIFFER_MS = 5000 };
    if (!a->repeated || !u->meta.imported)
        return false;
    uint64_t began_ms = pr_clock_now().wall.ms - (pr_clock_us() - u->committed_us) / 1000;
    return !u->item.maybe_stored || (a->msg_id >> ID_TIME_SHIFT) + CLOCKS_DIFFER_MS < began_ms;
}

static enum ing_spool_status stored_as(const struct upload *u, uint32_t shard, const struct wire_enqueue_ack_item *a,
                                       pr_mono now)
{
    if (was_imported_before(u, a))
        return ING_SPOOL_KNOWN;
    return ing_backlogs_hear(u->spool->backlogs, shard, &a->backlog, now) ? ING_SPOOL_MAY_EXPIRE : ING_SPOOL_OK;
}

void ing_batch_on_ack(struct spool *sp, const struct pr_link *from, const struct wire_enqueue_ack *ack)
{
    pr_mono now = pr_clock_now().mono;
    for (size_t i = 0; i < ack->n; i++) {
        const struct wire_enqueue_ack_item *a = &ack->items[i];
        struct upload *u = ing_spool_find(sp, &a->token);
        if (u != NULL && a->status == WIRE_ACK_NO_DICTIONARY)
            u->packing.body.missed++;
        if (u != NULL && u->meta.looks_up)
            ing_token_lookup_hear(u, a);
        if (u == NULL)
            continue;
        enum ing_fate fate = ing_book_answer(&sp->book, &u->item, from->node, ack->shard, answers[a->status], now);
        if (fate == ING_FATE_INVALID && a->status == WIRE_ACK_CANCELLED)
            ing_upload_finish(u, ING_SPOOL_CANCELLED, 0);
        else
            finish(u, fate, a->msg_id, stored_as(u, ack->shard, a, now));
    }
    sp->dirty = true;
}

void ing_batch_give_up(struct spool *sp, pr_mono now)
{
    enum ing_fate fate;
    for (struct ing_item *it; (it = ing_book_give_up(&sp->book, now, &fate)) != NULL;)
        finish(upload_of(it), fate, 0, ING_SPOOL_OK);
}
