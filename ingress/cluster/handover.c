#include "ingress/cluster/handover.h"

#include "common/base/assert.h"

void ing_book_init(struct ing_book *b, uint64_t seed)
{
    *b = (struct ing_book){.n = 0};
    ing_shards_init(&b->shards);
    ing_picker_init(&b->picker, seed);
    pr_list_init(&b->homeless);
    for (size_t s = 0; s < ING_SHARDS_MAX; s++) {
        pr_list_init(&b->lanes[s].queue);
        pr_list_init(&b->lanes[s].sent);
        b->lanes[s].node = ING_NO_NODE;
    }
}

void ing_item_init(struct ing_item *it)
{
    *it = (struct ing_item){.shard = ING_NO_SHARD, .asked = ING_NO_SHARD, .node = ING_NO_NODE};
    pr_list_init(&it->link);
}

/* Only the shard that the message is bound to can take it. */
static bool is_bound(const struct ing_item *it)
{
    return it->maybe_stored || it->rooted;
}

enum ing_intake ing_book_intake(const struct ing_book *b)
{
    return ing_intake(b->shards.views, b->shards.n);
}

static void look_at(struct ing_book *b, size_t shard, pr_mono now)
{
    const struct ing_lane *l = &b->lanes[shard];
    struct ing_shard_view *v = &b->shards.views[shard];
    v->waiting = l->queue_bytes + l->sent_bytes;
    v->n_waiting = l->n;
    v->silent_ms = pr_list_empty(&l->sent) ? 0 : pr_mono_since(now, pr_list_entry(l->sent.next, struct ing_item, link)->sent);
}

uint32_t ing_book_pick(struct ing_book *b, uint64_t bytes, pr_mono now)
{
    size_t s = b->picker.favourite;
    if (s != SIZE_MAX) {
        look_at(b, s, now);
        if (ing_pick_again(&b->picker, &b->shards.views[s], bytes, now))
            return (uint32_t)s;
    }
    for (s = 0; s < b->shards.n; s++)
        look_at(b, s, now);
    s = ing_pick_shard(&b->picker, b->shards.views, b->shards.n, bytes, now);
    return s == SIZE_MAX ? ING_NO_SHARD : (uint32_t)s;
}

static void unlink_item(struct ing_book *b, struct ing_item *it)
{
    pr_list_remove(&it->link);
    if (it->state == ING_ITEM_SENT)
        b->lanes[it->shard].sent_bytes -= it->bytes;
    else if (it->state == ING_ITEM_QUEUED)
        b->lanes[it->shard].queue_bytes -= it->bytes;
    if (it->state == ING_ITEM_SENT || it->state == ING_ITEM_QUEUED)
        b->lanes[it->shard].n--;
    it->state = ING_ITEM_AWAY;
}

/* Where a keyed message goes next, unless it may be stored where it is. */
static uint32_t next_for_key(const struct ing_book *b, const struct ing_item *it, bool *ret_asking)
{
    struct ing_key_route r = b->key_route(it);
    *ret_asking = r.former != r.owner && it->asked != r.former;
    uint32_t shard = *ret_asking ? r.former : it->rooted ? it->root : r.owner;
    return shard < b->shards.n ? shard : ING_NO_SHARD;
}

/* The next tick finds it a shard. */
static void park(struct ing_book *b, struct ing_item *it)
{
    it->state = ING_ITEM_HOMELESS;
    pr_list_push_back(&b->homeless, &it->link);
}

static void queue_item(struct ing_book *b, struct ing_item *it)
{
    it->state = ING_ITEM_QUEUED;
    if (it->overtakes)
        pr_list_push_front(&b->lanes[it->shard].queue, &it->link);
    else
        pr_list_push_back(&b->lanes[it->shard].queue, &it->link);
    b->lanes[it->shard].queue_bytes += it->bytes;
    b->lanes[it->shard].n++;
}

static void link_item(struct ing_book *b, struct ing_item *it, pr_mono now)
{
    if (it->keyed && !it->maybe_stored)
        it->shard = next_for_key(b, it, &it->asking);
    else if (!is_bound(it))
        it->shard = ing_book_pick(b, it->bytes, now);
    if (it->shard == ING_NO_SHARD)
        park(b, it);
    else
        queue_item(b, it);
}

static void again(struct ing_book *b, struct ing_item *it, pr_mono now)
{
    unlink_item(b, it);
    b->resent++;
    link_item(b, it, now);
}

void ing_book_add(struct ing_book *b, struct ing_item *it, pr_mono now)
{
    pr_assert(it->state == ING_ITEM_AWAY);
    it->root = it->shard;
    link_item(b, it, now);
    b->n++;
}

void ing_book_remove(struct ing_book *b, struct ing_item *it)
{
    if (it->state == ING_ITEM_AWAY)
        return;
    unlink_item(b, it);
    b->n--;
}

/* ---- nodes ---- */

/* Queues again what was sent to a former leader or over a lost link, because only the present leader will answer. Sent
 * items stay with their shard, so again() needs no present time to pick another. */
static void follow_leader(struct ing_book *b, size_t shard)
{
    struct ing_lane *l = &b->lanes[shard];
    struct pr_list *it, *tmp;
    uint32_t leader = b->shards.leader[shard];
    if (leader == ING_NO_NODE || (l->node == leader && l->session == b->session[leader]))
        return;
    l->node = leader;
    l->session = b->session[leader];
    pr_list_foreach(it, tmp, &l->sent) {
        struct ing_item *item = pr_list_entry(it, struct ing_item, link);
        item->maybe_stored = !item->asking;
        again(b, item, item->sent);
    }
}

void ing_book_up(struct ing_book *b, uint32_t node)
{
    pr_assert(node < ING_NODES_MAX);
    b->session[node]++;
}

void ing_book_down(struct ing_book *b, uint32_t node, bool restarted)
{
    ing_shards_down(&b->shards, node, restarted);
    for (size_t s = 0; s < b->shards.n; s++)
        follow_leader(b, s);
}

void ing_book_say(struct ing_book *b, uint32_t node, const struct ing_word *words, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        ing_shards_say(&b->shards, node, &words[i]);
        if (words[i].shard < ING_SHARDS_MAX)
            follow_leader(b, words[i].shard);
    }
}

/* ---- sending ---- */

struct ing_item *ing_book_head(const struct ing_book *b, uint32_t shard)
{
    const struct ing_lane *l = &b->lanes[shard];
    if (pr_list_empty(&l->queue) || b->shards.leader[shard] == ING_NO_NODE)
        return NULL;
    struct ing_item *it = pr_list_entry(l->queue.next, struct ing_item, link);
    /* one message is always sent, however large */
    bool fits = l->sent_bytes == 0 || l->sent_bytes + it->bytes <= b->shards.views[shard].window_left;
    return fits || it->overtakes ? it : NULL;
}

bool ing_book_vouches(const struct ing_book *b, const struct ing_item *it)
{
    if (!it->keyed)
        return false;
    struct ing_key_route r = b->key_route(it);
    return it->shard == r.owner && (r.former == r.owner || it->asked == r.former);
}

void ing_book_sent(struct ing_book *b, struct ing_item *it, pr_mono now)
{
    struct ing_lane *l = &b->lanes[it->shard];
    pr_assert(it->state == ING_ITEM_QUEUED && l->node != ING_NO_NODE && b->shards.leader[it->shard] == l->node);
    unlink_item(b, it);
    it->state = ING_ITEM_SENT;
    it->node = l->node;
    it->sent = now;
    pr_list_push_back(&l->sent, &it->link);
    l->sent_bytes += it->bytes;
    l->n++;
}

void ing_book_unsent(struct ing_book *b, uint32_t shard, size_t n)
{
    struct ing_lane *l = &b->lanes[shard];
    for (; n > 0; n--) {
        struct ing_item *it = pr_list_entry(l->sent.prev, struct ing_item, link);
        unlink_item(b, it);
        it->state = ING_ITEM_QUEUED;
        pr_list_push_front(&l->queue, &it->link);
        l->queue_bytes += it->bytes;
        l->n++;
    }
}

/* ---- answers ---- */

static enum ing_fate end(struct ing_book *b, struct ing_item *it, enum ing_fate v)
{
    ing_book_remove(b, it);
    return v;
}

/* The shard and this lane have not heard of the same change yet. */
static enum ing_fate wait_for_news(struct ing_book *b, struct ing_item *it)
{
    unlink_item(b, it);
    park(b, it);
    return ING_FATE_WAIT;
}

static enum ing_fate on_elsewhere(struct ing_book *b, struct ing_item *it, pr_mono now)
{
    it->maybe_stored = false;
    if (it->asking) {
        it->asked = it->shard;
        unlink_item(b, it);
        link_item(b, it, now);
        return ING_FATE_WAIT;
    }
    if (it->keyed && (!it->rooted || b->key_route(it).owner == it->root))
        return wait_for_news(b, it);
    if (it->rooted)
        return end(b, it, ING_FATE_UNAVAILABLE);
    ing_shards_closed(&b->shards, it->shard);
    again(b, it, now);
    return ING_FATE_WAIT;
}

static enum ing_fate on_busy(struct ing_book *b, struct ing_item *it, pr_mono now)
{
    if (it->asking && it->rooted && it->root != it->shard)
        return wait_for_news(b, it);
    if (it->asking) { /* it has not heard of the move, so it still takes the message */
        unlink_item(b, it);
        it->asking = false;
        queue_item(b, it);
        return ING_FATE_WAIT;
    }
    if (!it->no_mail)
        ing_shards_busy(&b->shards, it->shard);
    if (it->maybe_stored)
        return ING_FATE_WAIT; /* an earlier hand-over may be in the queue: ask again later */
    if (it->rooted || it->keyed || ++it->busy >= ING_TRIES || ing_book_intake(b) != ING_INTAKE_OPEN)
        return end(b, it, ING_FATE_UNAVAILABLE);
    again(b, it, now);
    return ING_FATE_WAIT;
}

enum ing_fate ing_book_answer(struct ing_book *b, struct ing_item *it, uint32_t node, uint32_t shard,
                                 enum ing_answer answer, pr_mono now)
{
    if (it->shard != shard || it->state == ING_ITEM_AWAY || it->state == ING_ITEM_HOMELESS)
        return ING_FATE_WAIT;
    if (answer == ING_ANSWER_OK)
        return end(b, it, ING_FATE_STORED);
    if (it->state != ING_ITEM_SENT || it->node != node)
        return ING_FATE_WAIT;
    switch (answer) {
    case ING_ANSWER_OK:
    case ING_ANSWER_NOT_LEADER:
    case ING_ANSWER_UNKNOWN:
        it->maybe_stored = it->maybe_stored || (answer == ING_ANSWER_UNKNOWN && !it->asking);
        ing_shards_refused(&b->shards, node, shard);
        again(b, it, now);
        follow_leader(b, shard);
        return ING_FATE_WAIT;
    case ING_ANSWER_NO_DICTIONARY:
        unlink_item(b, it);
        queue_item(b, it);
        return ING_FATE_WAIT;
    case ING_ANSWER_BUSY:
        return on_busy(b, it, now);
    case ING_ANSWER_ELSEWHERE:
        return on_elsewhere(b, it, now);
    case ING_ANSWER_FULL:
        return end(b, it, it->maybe_stored ? ING_FATE_UNKNOWN : ING_FATE_FULL);
    case ING_ANSWER_SLOW_DOWN:
    case ING_ANSWER_OVER_SHARE:
        if (answer == ING_ANSWER_SLOW_DOWN && ++it->slowed < ING_SLOW_DOWNS)
            return wait_for_news(b, it);
        return end(b, it, it->maybe_stored ? ING_FATE_UNKNOWN : ING_FATE_OVER_SHARE);
    case ING_ANSWER_QUEUE_LIMIT:
        return end(b, it, it->maybe_stored ? ING_FATE_UNKNOWN : ING_FATE_QUEUE_LIMIT);
    case ING_ANSWER_INVALID:
        return end(b, it, it->maybe_stored ? ING_FATE_UNKNOWN : ING_FATE_INVALID);
    case ING_ANSWER_TAKEN: /* so no earlier hand-over of this one was stored either */
        return end(b, it, ING_FATE_TAKEN);
    }
    pr_unreachable();
}

/* ---- time ---- */

static void resend_silent(struct ing_book *b, struct ing_lane *l, pr_mono now)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &l->sent) {
        struct ing_item *item = pr_list_entry(it, struct ing_item, link);
        if (pr_mono_since(now, item->sent) < ING_RESEND_MS)
            return;
        item->maybe_stored = !item->asking;
        again(b, item, now);
    }
}

static bool can_move(const struct ing_book *b, const struct ing_item *it, bool open)
{
    bool asking = false;
    if (it->keyed && !it->maybe_stored)
        return next_for_key(b, it, &asking) != it->shard;
    return open && !is_bound(it);
}

/* Messages that are not bound to a shard without a leader move to another shard. */
static void move_elsewhere(struct ing_book *b, struct ing_lane *l, bool open, pr_mono now)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &l->queue) {
        struct ing_item *item = pr_list_entry(it, struct ing_item, link);
        if (!can_move(b, item, open))
            continue;
        unlink_item(b, item);
        link_item(b, item, now);
    }
}

void ing_book_tick(struct ing_book *b, pr_mono now)
{
    bool open = ing_book_intake(b) == ING_INTAKE_OPEN;
    for (size_t s = 0; s < b->shards.n; s++) {
        pr_mono *since = &b->lanes[s].alone_since;
        if (!open || b->shards.leader[s] != ING_NO_NODE)
            *since = (pr_mono){0};
        else if (since->ms == 0)
            *since = now;
    }
    for (size_t s = 0; b->n > 0 && s < b->shards.n; s++) {
        resend_silent(b, &b->lanes[s], now);
        if (b->shards.leader[s] == ING_NO_NODE)
            move_elsewhere(b, &b->lanes[s], open, now);
    }
    /* Those that find no shard come back at the end. */
    for (const struct pr_list *last = b->homeless.prev, *node = &b->homeless; node != last;) {
        struct ing_item *item = pr_list_entry(b->homeless.next, struct ing_item, link);
        node = &item->link;
        unlink_item(b, item);
        link_item(b, item, now);
    }
}

bool ing_book_is_lost(const struct ing_book *b, uint32_t shard, pr_mono now)
{
    if (shard >= b->shards.n || b->shards.leader[shard] != ING_NO_NODE)
        return false;
    return b->lanes[shard].alone_since.ms != 0 && pr_mono_since(now, b->lanes[shard].alone_since) >= ING_LOST_MS;
}

static struct ing_item *first_keyed(const struct pr_list *items)
{
    for (struct pr_list *at = items->next; at != items; at = at->next)
        if (pr_list_entry(at, struct ing_item, link)->keyed)
            return pr_list_entry(at, struct ing_item, link);
    return NULL;
}

struct ing_item *ing_book_give_up(struct ing_book *b, pr_mono now, enum ing_fate *ret_fate)
{
    for (uint32_t s = 0; b->n > 0 && s < b->shards.n; s++) {
        if (!ing_book_is_lost(b, s, now))
            continue;
        struct ing_item *it = first_keyed(&b->lanes[s].queue);
        if (it == NULL) /* one that was sent comes back there when its time is over */
            continue;
        *ret_fate = end(b, it, it->maybe_stored ? ING_FATE_UNKNOWN : ING_FATE_UNAVAILABLE);
        return it;
    }
    return NULL;
}
