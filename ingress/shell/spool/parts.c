/* Sends a large body ahead of its envelope, as parts in order on the bulk lane, SPOOL_PARTS_MAX of an upload at a time.
 *
 *   1. Part 0 goes alone, because its answer gives the id of the body. The others follow.
 *   2. An answer OK frees the part. The shard keeps the order, so it refuses all parts after a refused one. After a
 *      refusal nothing is sent until every part under way is answered; then sending continues with the first part not
 *      yet stored.
 *   3. A new leader, a new link to the same one, a bulk socket that it does not know, or silence counts as a refusal of
 *      all parts under way. The shard recognises by its number a part that it has stored already.
 *   4. After SPOOL_PARTS_TROUBLE_MS without progress the body is lost: the client gets 451, and the queue deletes the
 *      parts. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/sys/clock.h"
#include "ingress/shell/spool/spool_internal.h"

static unsigned in_flight(const struct upload *u)
{
    unsigned n = 0;
    for (unsigned i = 0; i < u->n_parts; i++)
        n += u->parts[i].sent;
    return n;
}

static void in_trouble(struct upload *u, pr_mono now)
{
    if (!u->trouble)
        u->retry_at = pr_mono_add(now, SPOOL_PART_RETRY_MS);
    u->trouble = true;
    if (u->trouble_since.ms == 0)
        u->trouble_since = now;
}

static bool send_part(struct upload *u, struct spool_link *leader, struct part *p)
{
    struct wire_msg m = {.type = WIRE_PART,
                         .part = {.shard = u->item.shard,
                                  .token = u->token,
                                  .body_id = u->body_id,
                                  .seq = p->seq,
                                  .bytes = p->content->bytes}};
    return ing_link_send_shared(leader, true, &m, p->content);
}

static void send_parts(struct upload *u)
{
    struct spool *sp = u->spool;
    pr_mono now = pr_clock_now().mono;
    if (u->trouble)
        return;
    if (u->item.shard == ING_NO_SHARD)
        u->item.shard = ing_book_pick(&sp->book, PR_MAX(u->size_hint, (uint64_t)WIRE_CHUNK_MAX), now);
    struct spool_link *leader = u->item.shard == ING_NO_SHARD ? NULL : ing_spool_leader(sp, u->item.shard);
    if (leader == NULL || !leader->bulk_up) {
        in_trouble(u, now);
        return;
    }
    if (in_flight(u) == 0) {
        u->parts_node = leader->node;
        u->parts_session = sp->book.session[leader->node];
    }
    for (unsigned i = 0; i < u->n_parts; i++) {
        struct part *p = &u->parts[i];
        if (p->sent)
            continue;
        if (u->body_id == 0 && p->seq > 0)
            return;
        if (!send_part(u, leader, p)) {
            in_trouble(u, now);
            return;
        }
        p->sent = true;
        u->part_sign = now;
    }
}

void ing_parts_add(struct upload *u, struct pr_buf *bytes)
{
    pr_assert(u->n_parts < PR_ARRAY_LEN(u->parts));
    budget_force(u->spool->o.budget, bytes->len);
    u->held += bytes->len;
    u->parts[u->n_parts++] = (struct part){.content = pr_shared_of_buf(bytes), .seq = u->next_seq++};
    if (!pr_list_linked(&u->parts_link))
        pr_list_push_back(&u->spool->with_parts, &u->parts_link);
    send_parts(u);
}

static void drop_first(struct upload *u)
{
    struct part *p = &u->parts[0];
    budget_give(u->spool->o.budget, p->content->bytes.len);
    u->held -= p->content->bytes.len;
    pr_shared_unref(p->content);
    u->n_parts--;
    memmove(u->parts, u->parts + 1, u->n_parts * sizeof *p);
    if (u->n_parts == 0)
        pr_list_remove(&u->parts_link);
}

void ing_parts_free(struct upload *u)
{
    while (u->n_parts > 0)
        drop_first(u);
}

/* Tells the owner of an open upload, who then aborts it; ends a committed upload. */
static void lose(struct upload *u, enum ing_spool_status status)
{
    if (u->state == UPLOAD_OPEN)
        u->ops->lost(u->owner, status);
    else
        ing_upload_finish(u, status, 0);
}

static void part_stored(struct upload *u)
{
    drop_first(u);
    u->trouble_since.ms = 0;
    send_parts(u);
    if (u->state == UPLOAD_PARTS && u->n_parts == 0) {
        ing_batch_add(u);
    } else if (u->wants_space && u->n_parts < SPOOL_PARTS_MAX) {
        u->wants_space = false;
        u->ops->space(u->owner);
    }
}

static void part_refused(struct upload *u, struct part *p, enum wire_ack_status status)
{
    bool first = p == &u->parts[0];
    p->sent = false;
    if (status == WIRE_ACK_FULL) {
        lose(u, ING_SPOOL_DISK_FULL);
    } else if (status == WIRE_ACK_INVALID && first && !u->trouble) {
        lose(u, ING_SPOOL_INVALID);
    } else {
        if (u->body_id == 0 && !u->bound)
            u->item.shard = ING_NO_SHARD; /* the shard has stored nothing of it, so any other shard will do */
        in_trouble(u, pr_clock_now().mono);
    }
}

void ing_parts_on_ack(struct spool_link *from, const struct wire_part_ack *ack)
{
    struct upload *u = ing_spool_find(from->spool, &ack->token);
    unsigned i = 0;
    if (u == NULL || ack->shard != u->item.shard)
        return;
    if (ack->status != WIRE_ACK_OK && from->node != u->parts_node)
        return; /* from a leader that was replaced */
    if (ack->status == WIRE_ACK_NOT_LEADER || ack->status == WIRE_ACK_UNKNOWN)
        ing_shards_refused(&from->spool->book.shards, from->node, ack->shard);
    u->part_sign = pr_clock_now().mono;
    while (i < u->n_parts && u->parts[i].seq != ack->seq)
        i++;
    if (i == u->n_parts || (u->body_id != 0 && ack->body_id != u->body_id && ack->status == WIRE_ACK_OK))
        return; /* answer to a part that was sent twice */
    if (ack->status != WIRE_ACK_OK) {
        if (u->parts[i].sent)
            part_refused(u, &u->parts[i], ack->status);
    } else if (i == 0) {
        u->body_id = ack->body_id;
        part_stored(u);
    }
}

static void tick_one(struct upload *u, pr_mono now)
{
    if (in_flight(u) > 0 && pr_mono_since(now, u->part_sign) > SPOOL_PART_SILENT_MS) {
        for (unsigned i = 0; i < u->n_parts; i++)
            u->parts[i].sent = false;
        in_trouble(u, now);
    }
    if (!u->trouble || in_flight(u) > 0 || now.ms < u->retry_at.ms)
        return;
    if (pr_mono_since(now, u->trouble_since) > SPOOL_PARTS_TROUBLE_MS) {
        lose(u, ING_SPOOL_UNAVAILABLE);
        return;
    }
    u->trouble = false;
    send_parts(u);
}

void ing_parts_tick(struct spool *sp, pr_mono now)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &sp->with_parts)
        tick_one(pr_list_entry(it, struct upload, parts_link), now);
}

static void send_all_again(struct upload *u, pr_mono now)
{
    for (unsigned i = 0; i < u->n_parts; i++)
        u->parts[i].sent = false;
    in_trouble(u, now);
    u->retry_at = now;
}

/* Marks parts under way to a former leader as not sent; the tick sends them again. */
void ing_parts_follow(struct spool *sp, pr_mono now)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &sp->with_parts) {
        struct upload *u = pr_list_entry(it, struct upload, parts_link);
        const struct spool_link *leader = u->item.shard == ING_NO_SHARD ? NULL : ing_spool_leader(sp, u->item.shard);
        if (leader == NULL || (u->parts_node == leader->node && u->parts_session == sp->book.session[leader->node]))
            continue;
        send_all_again(u, now);
    }
}

void ing_parts_on_bulk(struct spool_link *l, bool up)
{
    struct pr_list *it, *tmp;
    pr_mono now = pr_clock_now().mono;
    pr_list_foreach(it, tmp, &l->spool->with_parts) {
        struct upload *u = pr_list_entry(it, struct upload, parts_link);
        bool ours = u->item.shard != ING_NO_SHARD && ing_spool_leader(l->spool, u->item.shard) == l;
        if (ours && !up) {
            send_all_again(u, now);
        } else if (ours && u->trouble && in_flight(u) == 0) {
            u->trouble = false;
            send_parts(u);
        }
    }
}
