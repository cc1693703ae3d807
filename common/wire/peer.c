#include "common/wire/peer.h"

#include "common/wire/codec.h"
#include "peer.pb-c.h"

enum { DECODED_MAX = 256 * 1024 * 1024, DAY_MS = 24 * 3600 * 1000 };

static void put_ask(struct pr_arena *arena, const struct quota_ask *a, Postrider__QuotaAsk *p)
{
    *p = (Postrider__QuotaAsk){.base = p->base,
                               .keeper = a->keeper,
                               .epoch = a->epoch,
                               .shard = a->shard,
                               .session = a->session,
                               .seq = a->seq,
                               .n_items = a->n,
                               .sent_ms = a->sent.ms,
                               .complaint = pb_from(a->complaint)};
    p->items = PB_ARRAY(arena, Postrider__QuotaAskItem, postrider__quota_ask_item__init, a->n);
    for (size_t i = 0; i < a->n; i++) {
        const struct quota_ask_item *it = &a->items[i];
        const struct sched_quota *q = &it->limit;
        *p->items[i] = (Postrider__QuotaAskItem){.base = p->items[i]->base,
                                                 .name = pb_from(it->name),
                                                 .serial = it->serial,
                                                 .connections = q->connections,
                                                 .rate_count = q->rate_count,
                                                 .rate_per_ms = q->rate_per_ms,
                                                 .budget = q->budget,
                                                 .budget_ms = q->budget_ms,
                                                 .reserve = q->reserve,
                                                 .calendar = q->calendar,
                                                 .reserve_if_used = q->reserve_if_used,
                                                 .mail_class = it->class_,
                                                 .busy = it->busy,
                                                 .spare = it->spare,
                                                 .want = it->want,
                                                 .seen = it->seen,
                                                 .back = it->back,
                                                 .empty = it->empty,
                                                 .gone = it->gone,
                                                 .ahead = it->ahead,
                                                 .accepted = it->accepted};
    }
}

static void put_grant(struct pr_arena *arena, const struct quota_grant *g, Postrider__QuotaGrant *p)
{
    *p = (Postrider__QuotaGrant){.base = p->base,
                                 .keeper = g->keeper,
                                 .epoch = g->epoch,
                                 .shard = g->shard,
                                 .session = g->session,
                                 .seq = g->seq,
                                 .n_items = g->n,
                                 .asked_ms = g->asked.ms};
    p->items = PB_ARRAY(arena, Postrider__QuotaGrantItem, postrider__quota_grant_item__init, g->n);
    for (size_t i = 0; i < g->n; i++) {
        const struct quota_grant_item *it = &g->items[i];
        *p->items[i] = (Postrider__QuotaGrantItem){p->items[i]->base, it->serial, it->total, it->use_ms,
                                                   it->empty,         it->recall, it->plenty};
    }
}

static void put_write(const struct wire_peer_write *w, Postrider__PeerWrite *p)
{
    *p = (Postrider__PeerWrite){p->base, w->origin,   w->boot_id,        w->serial, w->oldest,
                                w->term, w->any_term, pb_from(w->entry), w->awaited};
}

static void put_written(const struct wire_peer_written *w, Postrider__PeerWritten *p)
{
    *p = (Postrider__PeerWritten){p->base, w->origin,  w->boot_id, w->serial, w->shard,
                                  w->term, w->outcome, w->index,   w->changed};
}

void pr_wire_peer_encode(const struct wire_peer_msg *m, struct pr_buf *out)
{
    Postrider__PeerFrame frame = POSTRIDER__PEER_FRAME__INIT;
    Postrider__PeerClock clock = POSTRIDER__PEER_CLOCK__INIT;
    Postrider__QuotaAsk ask = POSTRIDER__QUOTA_ASK__INIT;
    Postrider__QuotaGrant grant = POSTRIDER__QUOTA_GRANT__INIT;
    Postrider__PeerWrite write = POSTRIDER__PEER_WRITE__INIT;
    Postrider__PeerWritten written = POSTRIDER__PEER_WRITTEN__INIT;
    struct pr_arena arena = {0};
    frame.relayed = m->relayed;
    switch (m->type) {
    case WIRE_PEER_CLOCK:
        frame.body_case = POSTRIDER__PEER_FRAME__BODY_CLOCK;
        frame.clock = &clock;
        clock.wall_ms = m->clock.wall.ms;
        clock.lacks_rows = m->clock.lacks_rows;
        clock.disk_full = m->clock.disk_full;
        clock.counts_lanes = m->clock.counts_lanes;
        clock.lanes = m->clock.lanes;
        break;
    case WIRE_PEER_QUOTA_ASK:
        frame.body_case = POSTRIDER__PEER_FRAME__BODY_QUOTA_ASK;
        frame.quota_ask = &ask;
        put_ask(&arena, &m->ask, &ask);
        break;
    case WIRE_PEER_QUOTA_GRANT:
        frame.body_case = POSTRIDER__PEER_FRAME__BODY_QUOTA_GRANT;
        frame.quota_grant = &grant;
        put_grant(&arena, &m->grant, &grant);
        break;
    case WIRE_PEER_WRITE:
        frame.body_case = POSTRIDER__PEER_FRAME__BODY_WRITE;
        frame.write = &write;
        put_write(&m->write, &write);
        break;
    case WIRE_PEER_WRITTEN:
        frame.body_case = POSTRIDER__PEER_FRAME__BODY_WRITTEN;
        frame.written = &written;
        put_written(&m->written, &written);
        break;
    }
    pr_wire_pack(&frame.base, out);
    pr_arena_fini(&arena);
}

static int get_ask(struct pr_arena *arena, const Postrider__QuotaAsk *p, struct wire_peer_msg *m)
{
    struct quota_ask_item *items = pr_arena_alloc(arena, p->n_items * sizeof *items);
    for (size_t i = 0; i < p->n_items; i++) {
        const Postrider__QuotaAskItem *x = p->items[i];
        WIRE_CHECK(x->mail_class < MAIL_CLASS_NR && x->name.len <= UINT16_MAX, PR_EPARSE);
        const struct sched_quota limit = {x->connections, x->rate_count, x->rate_per_ms, x->budget,
                                          x->budget_ms,   x->reserve,    x->calendar,    x->reserve_if_used};
        items[i] = (struct quota_ask_item){pb_slice(x->name), x->serial, limit,   (enum mail_class)x->mail_class,
                                           x->busy,           x->spare,  x->want, x->seen,
                                           x->back,           x->empty,  x->gone, x->ahead,
                                           x->accepted};
    }
    m->type = WIRE_PEER_QUOTA_ASK;
    m->ask = (struct quota_ask){
        p->keeper, p->epoch, p->shard, p->session, p->seq, items, p->n_items, {p->sent_ms}, pb_slice(p->complaint)};
    return 0;
}

static void get_grant(struct pr_arena *arena, const Postrider__QuotaGrant *p, struct wire_peer_msg *m)
{
    struct quota_grant_item *items = pr_arena_alloc(arena, p->n_items * sizeof *items);
    for (size_t i = 0; i < p->n_items; i++) {
        const Postrider__QuotaGrantItem *x = p->items[i];
        items[i] = (struct quota_grant_item){x->serial, x->total, x->use_ms, x->empty, x->recall, x->plenty};
    }
    m->type = WIRE_PEER_QUOTA_GRANT;
    m->grant =
        (struct quota_grant){p->keeper, p->epoch, p->shard, p->session, p->seq, items, p->n_items, {p->asked_ms}};
}

static void get_write(const Postrider__PeerWrite *p, struct wire_peer_msg *m)
{
    m->type = WIRE_PEER_WRITE;
    m->write = (struct wire_peer_write){p->origin, p->boot_id,  p->serial,          p->oldest,
                                        p->term,   p->any_term, pb_slice(p->entry), p->awaited};
}

static int get_written(const Postrider__PeerWritten *p, struct wire_peer_msg *m)
{
    WIRE_CHECK(p->outcome < WIRE_WRITTEN_NR, PR_EVERSION);
    m->type = WIRE_PEER_WRITTEN;
    m->written = (struct wire_peer_written){p->origin, p->boot_id, p->serial,
                                            p->shard,  p->term,    (enum wire_written_outcome)p->outcome,
                                            p->index,  p->changed};
    return 0;
}

/* An item of two octets takes a hundred when it is decoded. */
static void *bounded_alloc(void *arena, size_t size)
{
    return ((struct pr_arena *)arena)->size_bytes + size > DECODED_MAX ? NULL : pr_arena_alloc(arena, size);
}

static int decode(struct pr_slice frame, struct pr_arena *arena, struct wire_peer_msg *m)
{
    ProtobufCAllocator allocator = pr_wire_allocator(arena);
    allocator.alloc = bounded_alloc;
    const Postrider__PeerFrame *p = postrider__peer_frame__unpack(&allocator, frame.len, (const uint8_t *)frame.ptr);
    WIRE_CHECK(p != NULL, PR_EPARSE);
    *m = (struct wire_peer_msg){.type = WIRE_PEER_CLOCK, .relayed = p->relayed};
    if (p->body_case == POSTRIDER__PEER_FRAME__BODY_CLOCK)
        m->clock = (struct wire_peer_clock){
            {p->clock->wall_ms}, p->clock->lacks_rows, p->clock->disk_full, p->clock->counts_lanes, p->clock->lanes};
    else if (p->body_case == POSTRIDER__PEER_FRAME__BODY_QUOTA_GRANT)
        get_grant(arena, p->quota_grant, m);
    else if (p->body_case == POSTRIDER__PEER_FRAME__BODY_WRITE)
        get_write(p->write, m);
    else if (p->body_case == POSTRIDER__PEER_FRAME__BODY_WRITTEN)
        return get_written(p->written, m);
    else
        return p->body_case == POSTRIDER__PEER_FRAME__BODY_QUOTA_ASK ? get_ask(arena, p->quota_ask, m) : PR_EVERSION;
    return 0;
}

int pr_wire_peer_decode(struct pr_slice frame, struct pr_arena *arena, struct wire_peer_msg *ret)
{
    WIRE_TRY(decode(frame, arena, ret));
    for (size_t i = 0; ret->type == WIRE_PEER_QUOTA_ASK && i < ret->ask.n; i++) {
        const struct sched_quota *q = &ret->ask.items[i].limit;
        WIRE_CHECK((q->rate_count == 0 || q->rate_per_ms != 0) && (q->budget == 0 || q->budget_ms != 0), PR_EPARSE);
        WIRE_CHECK(!q->calendar || q->budget_ms == DAY_MS, PR_EPARSE);
    }
    return 0;
}
