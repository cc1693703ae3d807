/* ENQUEUE, ENQUEUE_ACK, PART, PART_ACK. */
#include "common/base/alloc.h"
#include "common/mail/heard.h"
#include "common/wire/codec.h"

enum { GROUPS_MAX = 10000, NAME_MAX_LEN = 255 };

static void put_item(struct wire_encoder *e, const struct wire_enqueue_item *it, Postrider__EnqueueItem *p)
{
    p->token = pr_wire_put_token(&it->token);
    p->tenant = pb_from(it->tenant);
    p->pool = pb_from(it->pool);
    p->mail_class = it->class_;
    p->kind = it->kind;
    p->envelope = pb_from(it->envelope);
    p->n_groups = it->n_groups;
    p->groups = PB_ARRAY(e->arena, Postrider__EnqueueGroup, postrider__enqueue_group__init, it->n_groups);
    for (size_t i = 0; i < it->n_groups; i++) {
        p->groups[i]->domain = pb_from(it->groups[i].domain);
        p->groups[i]->encoded = pb_from(it->groups[i].encoded);
        p->groups[i]->n_rcpts = it->groups[i].n_rcpts;
    }
    p->body = pr_wire_put_payload(e, it->body);
    p->body_id = it->body_id;
    p->n_chunks = it->n_chunks;
    p->size_bytes = it->size_bytes;
    p->lifetime_ms = it->lifetime_ms;
    p->api = it->api;
    p->request = it->request;
    p->campaign = pb_from(it->campaign);
    p->hold = it->hold;
    p->heard = pb_from(it->heard);
    p->only_asks = it->only_asks;
    p->exempt = it->exempt;
    p->followers = it->followers;
    p->admitted = it->admitted;
    p->owners_since = it->owners_since;
    p->key_life = it->key_life;
    p->tokens = pb_from(it->tokens);
    p->packed_with = pb_from(it->packing.with);
    p->dictionary = pb_from(it->packing.dictionary);
}

static void enqueue_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    Postrider__Enqueue *p = frame->enqueue;
    p->shard = m->enqueue.shard;
    p->n_items = m->enqueue.n;
    p->items = PB_ARRAY(e->arena, Postrider__EnqueueItem, postrider__enqueue_item__init, m->enqueue.n);
    for (size_t i = 0; i < m->enqueue.n; i++)
        put_item(e, &m->enqueue.items[i], p->items[i]);
}

static int get_groups(struct wire_decoder *d, const Postrider__EnqueueItem *p, struct wire_enqueue_item *it)
{
    WIRE_CHECK((p->n_groups == 0) == (p->heard.len > 0 || p->only_asks) && p->n_groups <= GROUPS_MAX, PR_EPARSE);
    it->n_groups = p->n_groups;
    it->groups = pr_arena_alloc(d->arena, p->n_groups * sizeof *it->groups);
    for (size_t i = 0; i < p->n_groups; i++) {
        const Postrider__EnqueueGroup *g = p->groups[i];
        WIRE_CHECK(g->domain.len >= 1 && g->domain.len <= NAME_MAX_LEN + 2 && g->n_rcpts >= 1 &&
                       g->n_rcpts <= MAIL_GROUP_RCPTS_MAX,
                   PR_EPARSE);
        it->groups[i] = (struct wire_enqueue_group){pb_slice(g->domain), pb_slice(g->encoded), g->n_rcpts};
    }
    return 0;
}

static int get_item(struct wire_decoder *d, const Postrider__EnqueueItem *p, struct wire_enqueue_item *it)
{
    WIRE_TRY(pr_wire_get_token(p->token, &it->token));
    WIRE_TRY(pr_wire_get_payload(d, p->body, &it->body));
    WIRE_TRY(get_groups(d, p, it));
    WIRE_CHECK(p->mail_class < MAIL_CLASS_NR && p->tenant.len <= NAME_MAX_LEN && p->pool.len <= NAME_MAX_LEN &&
                   p->campaign.len <= NAME_MAX_LEN && p->kind < MAIL_KIND_NR,
               PR_EPARSE);
    /* Exactly one of inline body and parts; an empty message is inline with size 0. */
    WIRE_CHECK((p->body_id == 0) == (p->n_chunks == 0), PR_EPARSE);
    size_t size;
    WIRE_TRY(pr_wire_get_packing(p->packed_with, p->dictionary, &it->packing));
    WIRE_TRY(pr_wire_real_size(it->body, it->packing.with, &size));
    WIRE_CHECK(size == (p->body_id == 0 ? p->size_bytes : 0), PR_EPARSE);
    it->tenant = pb_slice(p->tenant);
    it->pool = pb_slice(p->pool);
    it->class_ = (enum mail_class)p->mail_class;
    it->kind = (enum mail_kind)p->kind;
    it->envelope = pb_slice(p->envelope);
    it->body_id = p->body_id;
    it->n_chunks = p->n_chunks;
    it->size_bytes = p->size_bytes;
    it->lifetime_ms = p->lifetime_ms;
    it->api = p->api;
    it->request = p->request;
    it->campaign = pb_slice(p->campaign);
    it->hold = p->hold;
    it->heard = pb_slice(p->heard);
    it->only_asks = p->only_asks;
    it->exempt = p->exempt;
    it->followers = p->followers;
    it->admitted = p->admitted;
    it->owners_since = p->owners_since;
    WIRE_CHECK(p->key_life < WIRE_KEY_LIFE_NR && p->tokens.len % sizeof it->token == 0, PR_EPARSE);
    it->key_life = (enum wire_key_life)p->key_life;
    it->tokens = pb_slice(p->tokens);
    WIRE_CHECK(it->heard.len == 0 || pr_mail_heard_valid(it->heard), PR_EPARSE);
    return 0;
}

static int enqueue_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__Enqueue *p = frame->enqueue;
    WIRE_CHECK(p->n_items <= WIRE_BATCH_MAX, PR_ETOOBIG);
    struct wire_enqueue_item *items = pr_arena_zalloc(d->arena, p->n_items * sizeof *items);
    for (size_t i = 0; i < p->n_items; i++)
        WIRE_TRY(get_item(d, p->items[i], &items[i]));
    m->enqueue = (struct wire_enqueue){p->shard, items, p->n_items};
    return 0;
}

static void ack_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    const struct wire_enqueue_ack *a = &m->enqueue_ack;
    Postrider__EnqueueAck *p = frame->enqueue_ack;
    p->shard = a->shard;
    p->acked_bytes = a->acked_bytes;
    p->n_items = a->n;
    p->items = PB_ARRAY(e->arena, Postrider__EnqueueAckItem, postrider__enqueue_ack_item__init, a->n);
    for (size_t i = 0; i < a->n; i++) {
        p->items[i]->token = pr_wire_put_token(&a->items[i].token);
        p->items[i]->cancelled = a->items[i].status == WIRE_ACK_CANCELLED;
        p->items[i]->status = p->items[i]->cancelled ? WIRE_ACK_INVALID : a->items[i].status;
        p->items[i]->msg_id = a->items[i].msg_id;
        p->items[i]->repeated = a->items[i].repeated;
        p->items[i]->found = pb_from(a->items[i].found);
        p->items[i]->uncertain = a->items[i].uncertain;
        const struct wire_backlog *b = &a->items[i].backlog;
        p->items[i]->backlog = b->id;
        p->items[i]->backlog_pool = b->pool;
        p->items[i]->waiting_here = b->here;
        p->items[i]->waiting_elsewhere = b->elsewhere;
        p->items[i]->room = b->room;
        p->items[i]->shared_room = b->shared_room;
    }
}

static int ack_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__EnqueueAck *p = frame->enqueue_ack;
    WIRE_CHECK(p->n_items <= WIRE_BATCH_MAX, PR_ETOOBIG);
    struct wire_enqueue_ack_item *items = pr_arena_alloc(d->arena, p->n_items * sizeof *items);
    for (size_t i = 0; i < p->n_items; i++) {
        WIRE_CHECK(p->items[i]->status < WIRE_ACK_NR, PR_EPARSE);
        items[i].status = p->items[i]->cancelled ? WIRE_ACK_CANCELLED : (enum wire_ack_status)p->items[i]->status;
        items[i].msg_id = p->items[i]->msg_id;
        items[i].repeated = p->items[i]->repeated;
        items[i].found = pb_slice(p->items[i]->found);
        items[i].uncertain = p->items[i]->uncertain;
        const Postrider__EnqueueAckItem *x = p->items[i];
        items[i].backlog = (struct wire_backlog){x->backlog,           x->backlog_pool, x->waiting_here,
                                                 x->waiting_elsewhere, x->room,         x->shared_room};
        WIRE_TRY(pr_wire_get_token(p->items[i]->token, &items[i].token));
    }
    m->enqueue_ack = (struct wire_enqueue_ack){p->shard, p->acked_bytes, items, p->n_items};
    return 0;
}

static void part_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    Postrider__Part *p = frame->part;
    p->shard = m->part.shard;
    p->token = pr_wire_put_token(&m->part.token);
    p->body_id = m->part.body_id;
    p->seq = m->part.seq;
    p->tenant = pb_from(m->part.tenant);
    p->packed_with = pb_from(m->part.packing.with);
    p->dictionary = pb_from(m->part.packing.dictionary);
    (void)pr_wire_put_payload(e, m->part.bytes);
}

static int part_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__Part *p = frame->part;
    WIRE_CHECK(d->payload.len >= 1 && d->payload.len <= WIRE_CHUNK_MAX, PR_EPARSE);
    WIRE_CHECK((p->body_id != 0 || p->seq == 0) && p->tenant.len <= NAME_MAX_LEN, PR_EPARSE);
    m->part = (struct wire_part){.shard = p->shard, .body_id = p->body_id, .seq = p->seq, .bytes = d->payload, .tenant = pb_slice(p->tenant)};
    size_t size;
    WIRE_TRY(pr_wire_get_packing(p->packed_with, p->dictionary, &m->part.packing));
    WIRE_TRY(pr_wire_real_size(d->payload, m->part.packing.with, &size));
    return pr_wire_get_token(p->token, &m->part.token);
}

static void part_ack_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    Postrider__PartAck *p = frame->part_ack;
    (void)e;
    p->shard = m->part_ack.shard;
    p->token = pr_wire_put_token(&m->part_ack.token);
    p->body_id = m->part_ack.body_id;
    p->seq = m->part_ack.seq;
    p->status = m->part_ack.status;
}

static int part_ack_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__PartAck *p = frame->part_ack;
    (void)d;
    WIRE_CHECK(p->status < WIRE_ACK_NR, PR_EPARSE);
    m->part_ack = (struct wire_part_ack){
        .shard = p->shard, .body_id = p->body_id, .seq = p->seq, .status = (enum wire_ack_status)p->status};
    return pr_wire_get_token(p->token, &m->part_ack.token);
}

const struct wire_codec pr_wire_codecs_enqueue[4] = {
    {WIRE_ENQUEUE, POSTRIDER__FRAME__BODY_ENQUEUE, enqueue_encode, enqueue_decode},
    {WIRE_ENQUEUE_ACK, POSTRIDER__FRAME__BODY_ENQUEUE_ACK, ack_encode, ack_decode},
    {WIRE_PART, POSTRIDER__FRAME__BODY_PART, part_encode, part_decode},
    {WIRE_PART_ACK, POSTRIDER__FRAME__BODY_PART_ACK, part_ack_encode, part_ack_decode},
};
