/* RATE_REQ, RATE_GRANT. Amounts are limited so that their sums and products fit into 64 bits. */
#include "common/base/alloc.h"
#include "common/wire/codec.h"

static const uint64_t amount_max = UINT64_C(1) << 52, period_max = UINT64_C(1) << 36;

static void req_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    const struct wire_rate_req *r = &m->rate_req;
    Postrider__RateReq *p = frame->rate_req;
    p->shard = r->shard;
    p->term = r->term;
    p->asked_ms = r->asked_ms;
    p->monthly = r->monthly;
    p->n_items = r->n;
    p->items = PB_ARRAY(e->arena, Postrider__RateItem, postrider__rate_item__init, r->n);
    for (size_t i = 0; i < r->n; i++) {
        const struct wire_rate_item *it = &r->items[i];
        p->items[i]->name = pb_from(it->name);
        p->items[i]->count = it->count;
        p->items[i]->per_ms = it->per_ms;
        p->items[i]->burst = it->burst;
        p->items[i]->first = it->first;
        p->items[i]->all = it->all;
        p->items[i]->ahead = it->ahead;
        p->items[i]->asks = it->asks;
        p->items[i]->back = it->back;
        p->items[i]->refused = it->refused;
        p->items[i]->level = it->level;
    }
}

static bool item_valid(const Postrider__RateItem *p)
{
    const uint64_t amounts[] = {p->count, p->burst, p->first, p->all, p->ahead, p->back, p->refused, p->level};
    for (size_t i = 0; i < PR_ARRAY_LEN(amounts); i++)
        if (amounts[i] > amount_max)
            return false;
    return p->name.len >= 1 && p->name.len <= WIRE_RATE_NAME_MAX && p->count > 0 && p->burst > 0 && p->per_ms > 0 &&
           p->per_ms <= period_max && p->first <= p->all;
}

static int req_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__RateReq *p = frame->rate_req;
    WIRE_CHECK(p->n_items <= WIRE_BATCH_MAX, PR_ETOOBIG);
    WIRE_CHECK(p->shard < WIRE_HOMES_MAX, PR_EPARSE);
    struct wire_rate_item *items = pr_arena_alloc(d->arena, p->n_items * sizeof *items);
    for (size_t i = 0; i < p->n_items; i++) {
        const Postrider__RateItem *it = p->items[i];
        WIRE_CHECK(item_valid(it), PR_EPARSE);
        items[i] = (struct wire_rate_item){
            .name = pb_slice(it->name),
            .count = it->count,
            .per_ms = it->per_ms,
            .burst = it->burst,
            .first = it->first,
            .all = it->all,
            .ahead = it->ahead,
            .asks = it->asks,
            .back = it->back,
            .refused = it->refused,
            .level = it->level,
        };
    }
    m->rate_req = (struct wire_rate_req){p->shard, p->term, p->asked_ms, items, p->n_items, p->monthly != 0};
    return 0;
}

static void grant_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    const struct wire_rate_grant *g = &m->rate_grant;
    Postrider__RateGrant *p = frame->rate_grant;
    p->shard = g->shard;
    p->term = g->term;
    p->asked_ms = g->asked_ms;
    p->n_items = g->n;
    p->items = PB_ARRAY(e->arena, Postrider__RateShare, postrider__rate_share__init, g->n);
    for (size_t i = 0; i < g->n; i++) {
        p->items[i]->name = pb_from(g->items[i].name);
        p->items[i]->granted = g->items[i].granted;
        p->items[i]->wait_ms = g->items[i].wait_ms;
        p->items[i]->level = g->items[i].level;
    }
}

static int grant_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__RateGrant *p = frame->rate_grant;
    WIRE_CHECK(p->n_items <= WIRE_BATCH_MAX, PR_ETOOBIG);
    WIRE_CHECK(p->shard < WIRE_HOMES_MAX, PR_EPARSE);
    struct wire_rate_share *items = pr_arena_alloc(d->arena, p->n_items * sizeof *items);
    for (size_t i = 0; i < p->n_items; i++) {
        const Postrider__RateShare *s = p->items[i];
        WIRE_CHECK(s->name.len >= 1 && s->name.len <= WIRE_RATE_NAME_MAX && s->granted <= amount_max && s->level <= amount_max * 2,
                   PR_EPARSE);
        items[i] = (struct wire_rate_share){pb_slice(s->name), s->granted, s->wait_ms, s->level};
    }
    m->rate_grant = (struct wire_rate_grant){p->shard, p->term, p->asked_ms, items, p->n_items};
    return 0;
}

const struct wire_codec pr_wire_codecs_rate[2] = {
    {WIRE_RATE_REQ, POSTRIDER__FRAME__BODY_RATE_REQ, req_encode, req_decode},
    {WIRE_RATE_GRANT, POSTRIDER__FRAME__BODY_RATE_GRANT, grant_encode, grant_decode},
};
