/* Sends a large body ahead of its envelope, as parts in order on the bulk lane, SPOOL_PARTS_MAX of an upload at a time.
 *
 *   1. Part 0 goes alone, because its answer gives the id of the body. The others follow.
 *   2. An answer OK frees the part. The shard keeps the order, so it refuses all parts after a refused one. After a
 *      refusal nothing is sent until every part under way is answered; then sending continues with the first part not
 *      yet stored.
 *   3. A new leader, a new link to the same one, a bulk socket that it does not know, or silence counts as a refusal of
 *      all parts under way. The shard recognises by its number a part that it has stored already.
 *   4. After SPOOL_PARTS_TROUBLE_MS without progress the body is lost: the client gets 451, and the queue deletes the
 *      parts.
 *   5. If the shard lacks the dictionary of a packed part, the parts go again with their dictionaries at the next tick. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/sys/clock.h"
#include "ingress/shell/spool/spool_internal.h"

static unsigned in_flight(const struct upload *u)
{
    unsigned n = 0;
    for (unsigned i = 0; i < u->parts.n; i++)
        n += u->parts.list[i].sent;
    return n;
}

static void in_trouble(struct upload *u, pr_mono now)
{
    if (!u->parts.trouble)
        u->parts.retry_at = pr_mono_add(now, SPOOL_PART_RETRY_MS);
    u->parts.trouble = true;
    if (u->parts.trouble_since.ms == 0)
        u->parts.trouble_since = now;
}

static void set_content(struct upload *u, struct part *p, struct pr_buf *bytes)
{
    if (p->content != NULL)
        ing_upload_release(u, p->content->bytes.len);
    pr_shared_unref(p->content);
    ing_upload_hold(u, bytes->len);
    p->content = pr_shared_of_buf(bytes);
}

static bool send_part(struct upload *u, struct pr_link *leader, struct part *p, pr_mono now)
{
    struct packing *packing = &u->spool->packing;
    struct pr_buf plain;
    if (ing_packing_undo(packing, &p->packed, u->item.shard, p->content->bytes, &plain))
        set_content(u, p, &plain);
    struct wire_msg m = {.type = WIRE_PART,
                         .part = {.shard = u->item.shard,
                                  .token = u->token,
                                  .body_id = u->parts.body_id,
                                  .seq = p->seq,
                                  .tenant = pr_buf_slice(&u->share.tenant),
                                  .bytes = p->content->bytes,
                                  .packing = ing_packing_send(packing, &p->packed, u->item.shard, now)}};
    return pr_link_send_shared(leader, true, &m, p->content);
}

static void send_parts(struct upload *u)
{
    struct spool *sp = u->spool;
    pr_mono now = pr_clock_now().mono;
    if (u->parts.trouble)
        return;
    if (u->item.keyed && u->parts.body_id == 0 && in_flight(u) == 0)
        u->item.shard = ing_spool_key_route(&u->item).owner;
    if (u->item.shard == ING_NO_SHARD)
        u->item.shard = ing_book_pick(&sp->book, PR_MAX(u->pipeline.context.size_hint, (uint64_t)WIRE_CHUNK_MAX), now);
    struct pr_link *leader = u->item.shard == ING_NO_SHARD ? NULL : ing_spool_leader(sp, u->item.shard);
    if (leader == NULL || !leader->bulk_up) {
        in_trouble(u, now);
        return;
    }
    if (in_flight(u) == 0) {
        u->parts.node = leader->node;
        u->parts.session = sp->book.session[leader->node];
    }
    for (unsigned i = 0; i < u->parts.n; i++) {
        struct part *p = &u->parts.list[i];
        if (p->sent)
            continue;
        if (u->parts.body_id == 0 && p->seq > 0)
            return;
        if (!send_part(u, leader, p, now)) {
            in_trouble(u, now);
            return;
        }
        p->sent = true;
        u->parts.last_sign = now;
    }
}

void ing_parts_add(struct upload *u, struct pr_buf *bytes)
{
    pr_assert(u->parts.n < PR_ARRAY_LEN(u->parts.list));
    struct part *p = &u->parts.list[u->parts.n++];
    struct pr_buf packed;
    *p = (struct part){.seq = u->parts.next_seq++};
    bool is_packed = p->seq < PACK_CHUNKS_MAX &&
                     ing_packing_pack(&u->spool->packing, pr_buf_slice(&u->packing.scope), pr_buf_slice(bytes), &p->packed, &packed);
    set_content(u, p, is_packed ? &packed : bytes);
    pr_buf_fini(bytes);
    if (p->seq == 0)
        u->facts.top_packed = is_packed;
    if (!pr_list_linked(&u->parts.link))
        pr_list_push_back(&u->spool->with_parts, &u->parts.link);
    send_parts(u);
}

static void drop_first(struct upload *u)
{
    struct part *p = &u->parts.list[0];
    ing_upload_release(u, p->content->bytes.len);
    pr_shared_unref(p->content);
    ing_packing_release(&u->spool->packing, &p->packed);
    u->parts.n--;
    memmove(u->parts.list, u->parts.list + 1, u->parts.n * sizeof *p);
    if (u->parts.n == 0)
        pr_list_remove(&u->parts.link);
}

void ing_parts_free(struct upload *u)
{
    while (u->parts.n > 0)
        drop_first(u);
}

static void part_stored(struct upload *u)
{
    drop_first(u);
    u->parts.trouble_since = u->parts.trouble ? pr_clock_now().mono : (pr_mono){0}; /* a refusal may overtake this answer */
    send_parts(u);
    if (u->state == UPLOAD_PARTS && u->parts.n == 0) {
        ing_batch_add(u);
    } else if (u->parts.wants_space && u->parts.n < SPOOL_PARTS_MAX) {
        u->parts.wants_space = false;
        ing_stage_space(u);
    }
}

static void part_refused(struct upload *u, struct part *p, enum wire_ack_status status)
{
    bool first = p == &u->parts.list[0];
    p->sent = false;
    if (status == WIRE_ACK_FULL) {
        ing_upload_lose(u, ING_SPOOL_DISK_FULL);
    } else if (status == WIRE_ACK_OVER_SHARE || status == WIRE_ACK_QUEUE_LIMIT) {
        enum ing_spool_status why = status == WIRE_ACK_OVER_SHARE ? ING_SPOOL_OVER_SHARE : ING_SPOOL_QUEUE_LIMIT;
        ing_shares_hear(u, why);
        ing_upload_lose(u, why);
    } else if (status == WIRE_ACK_INVALID && first && !u->parts.trouble) {
        ing_upload_lose(u, ING_SPOOL_INVALID);
    } else if (status == WIRE_ACK_NO_DICTIONARY) {
        p->packed.missed++;
        for (struct part *later = p + 1; later < u->parts.list + u->parts.n; later++)
            later->packed.suspected = true;
        in_trouble(u, pr_clock_now().mono);
        u->parts.retry_at = u->parts.trouble_since;
    } else {
        if (u->parts.body_id == 0 && !u->bound)
            u->item.shard = ING_NO_SHARD; /* the shard has stored nothing of it, so any other shard will do */
        in_trouble(u, pr_clock_now().mono);
    }
}

void ing_parts_on_ack(struct spool *sp, const struct pr_link *from, const struct wire_part_ack *ack)
{
    struct upload *u = ing_spool_find(sp, &ack->token);
    unsigned i = 0;
    if (u == NULL || ack->shard != u->item.shard)
        return;
    if (ack->status != WIRE_ACK_OK && from->node != u->parts.node)
        return; /* from a leader that was replaced */
    if (ack->status == WIRE_ACK_NOT_LEADER || ack->status == WIRE_ACK_UNKNOWN)
        ing_shards_refused(&sp->book.shards, from->node, ack->shard);
    if (ack->status == WIRE_ACK_ELSEWHERE)
        ing_shards_closed(&sp->book.shards, ack->shard);
    u->parts.last_sign = pr_clock_now().mono;
    while (i < u->parts.n && u->parts.list[i].seq != ack->seq)
        i++;
    if (i == u->parts.n || (u->parts.body_id != 0 && ack->body_id != u->parts.body_id && ack->status == WIRE_ACK_OK))
        return; /* answer to a part that was sent twice */
    if (ack->status != WIRE_ACK_OK) {
        if (u->parts.list[i].sent)
            part_refused(u, &u->parts.list[i], ack->status);
    } else if (i == 0) {
        u->parts.body_id = ack->body_id;
        part_stored(u);
    }
}

static void tick_one(struct upload *u, pr_mono now)
{
    if (in_flight(u) > 0 && pr_mono_since(now, u->parts.last_sign) > SPOOL_PART_SILENT_MS) {
        for (unsigned i = 0; i < u->parts.n; i++)
            u->parts.list[i].sent = false;
        in_trouble(u, now);
    }
    if (!u->parts.trouble || in_flight(u) > 0 || now.ms < u->parts.retry_at.ms)
        return;
    if (pr_mono_since(now, u->parts.trouble_since) > SPOOL_PARTS_TROUBLE_MS ||
        (u->item.keyed && ing_book_is_lost(&u->spool->book, u->item.shard, now))) {
        ing_upload_lose(u, ING_SPOOL_UNAVAILABLE);
        return;
    }
    u->parts.trouble = false;
    send_parts(u);
}

void ing_parts_tick(struct spool *sp, pr_mono now)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &sp->with_parts)
        tick_one(pr_list_entry(it, struct upload, parts.link), now);
}

static void send_all_again(struct upload *u, pr_mono now)
{
    for (unsigned i = 0; i < u->parts.n; i++)
        u->parts.list[i].sent = false;
    in_trouble(u, now);
    u->parts.retry_at = now;
}

/* Marks parts under way to a former leader as not sent; the tick sends them again. */
void ing_parts_follow(struct spool *sp, pr_mono now)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &sp->with_parts) {
        struct upload *u = pr_list_entry(it, struct upload, parts.link);
        const struct pr_link *leader = u->item.shard == ING_NO_SHARD ? NULL : ing_spool_leader(sp, u->item.shard);
        if (leader == NULL || (u->parts.node == leader->node && u->parts.session == sp->book.session[leader->node]))
            continue;
        send_all_again(u, now);
    }
}

void ing_parts_on_bulk(struct spool *sp, const struct pr_link *l)
{
    struct pr_list *it, *tmp;
    pr_mono now = pr_clock_now().mono;
    pr_list_foreach(it, tmp, &sp->with_parts) {
        struct upload *u = pr_list_entry(it, struct upload, parts.link);
        bool ours = u->item.shard != ING_NO_SHARD && ing_spool_leader(sp, u->item.shard) == l;
        if (ours && !l->bulk_up) {
            send_all_again(u, now);
        } else if (ours && u->parts.trouble && in_flight(u) == 0) {
            u->parts.trouble = false;
            send_parts(u);
        }
    }
}
