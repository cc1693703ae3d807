/* DEMAND, CREDIT, JOB, RETURN, RESULT_ACK, CANCEL, BODY_GET, BODY_CHUNK. */
#include "common/base/alloc.h"
#include "common/pack/pack.h"
#include "common/wire/codec.h"
#include "common/wire/unsent.h"

enum { DESTINATION_MAX = 512, HOSTS_MAX = 64 };

static void demand_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    Postrider__Demand *p = frame->demand;
    p->shard = m->demand.shard;
    p->term = m->demand.term;
    p->n_items = m->demand.n;
    p->items = PB_ARRAY(e->arena, Postrider__DemandItem, postrider__demand_item__init, m->demand.n);
    for (size_t i = 0; i < m->demand.n; i++) {
        const struct wire_demand_item *it = &m->demand.items[i];
        p->items[i]->destination = pb_from(it->destination);
        p->items[i]->pool = pb_from(it->pool);
        p->items[i]->backlog = it->backlog;
        p->items[i]->weight = it->weight;
        p->items[i]->urgent = it->urgent;
        p->items[i]->asks_why = it->asks_why;
        p->items[i]->mailing = it->mailing;
    }
    p->n_find = m->demand.n_find;
    p->find = pr_arena_alloc(e->arena, (m->demand.n_find + 1) * sizeof *p->find);
    for (size_t i = 0; i < m->demand.n_find; i++)
        p->find[i] = pb_from(m->demand.find[i]);
    p->n_silences = m->demand.n_silences;
    p->silences = pr_wire_put_silences(e->arena, m->demand.silences, m->demand.n_silences);
}

static int demand_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__Demand *p = frame->demand;
    WIRE_CHECK(p->n_items <= WIRE_BATCH_MAX && p->n_find <= WIRE_BATCH_MAX, PR_ETOOBIG);
    struct wire_demand_item *items = pr_arena_alloc(d->arena, p->n_items * sizeof *items);
    struct pr_slice *find = pr_arena_alloc(d->arena, (p->n_find + 1) * sizeof *find);
    for (size_t i = 0; i < p->n_find; i++) {
        WIRE_CHECK(p->find[i].len >= 1 && p->find[i].len <= DESTINATION_MAX, PR_EPARSE);
        find[i] = pb_slice(p->find[i]);
    }
    for (size_t i = 0; i < p->n_items; i++) {
        const Postrider__DemandItem *it = p->items[i];
        WIRE_CHECK(it->destination.len >= 1 && it->destination.len <= DESTINATION_MAX, PR_EPARSE);
        items[i] = (struct wire_demand_item){pb_slice(it->destination), pb_slice(it->pool), it->backlog, it->weight,
                                             it->urgent, it->asks_why, it->mailing};
    }
    m->demand = (struct wire_demand){.shard = p->shard, .term = p->term, .items = items, .n = p->n_items, .find = find, .n_find = p->n_find};
    return pr_wire_get_silences(d->arena, p->silences, p->n_silences, &m->demand.silences, &m->demand.n_silences);
}

static void put_sites(struct wire_encoder *e, const struct wire_credit *c, Postrider__Credit *p)
{
    p->n_sites = c->n_sites;
    p->sites = PB_ARRAY(e->arena, Postrider__Site, postrider__site__init, c->n_sites);
    for (size_t i = 0; i < c->n_sites; i++) {
        const struct wire_site *s = &c->sites[i];
        p->sites[i]->domain = pb_from(s->domain);
        p->sites[i]->provider = pb_from(s->provider);
        p->sites[i]->ttl_s = s->ttl_s;
        p->sites[i]->n_hosts = s->n_hosts;
        p->sites[i]->hosts = pr_arena_alloc(e->arena, (s->n_hosts + 1) * sizeof *p->sites[i]->hosts);
        for (size_t k = 0; k < s->n_hosts; k++)
            p->sites[i]->hosts[k] = pb_from(s->hosts[k]);
    }
}

static int get_sites(struct wire_decoder *d, const Postrider__Credit *p, struct wire_credit *c)
{
    WIRE_CHECK(p->n_sites <= WIRE_BATCH_MAX, PR_ETOOBIG);
    c->n_sites = p->n_sites;
    c->sites = pr_arena_alloc(d->arena, (p->n_sites + 1) * sizeof *c->sites);
    for (size_t i = 0; i < p->n_sites; i++) {
        const Postrider__Site *s = p->sites[i];
        WIRE_CHECK(s->domain.len >= 1 && s->domain.len <= DESTINATION_MAX && s->n_hosts <= HOSTS_MAX, PR_EPARSE);
        struct pr_slice *hosts = pr_arena_alloc(d->arena, (s->n_hosts + 1) * sizeof *hosts);
        for (size_t k = 0; k < s->n_hosts; k++) {
            WIRE_CHECK(s->hosts[k].len >= 1 && s->hosts[k].len <= DESTINATION_MAX, PR_EPARSE);
            hosts[k] = pb_slice(s->hosts[k]);
        }
        c->sites[i] = (struct wire_site){pb_slice(s->domain), hosts, s->n_hosts, s->ttl_s, pb_slice(s->provider)};
    }
    return 0;
}

static void credit_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    Postrider__Credit *p = frame->credit;
    p->shard = m->credit.shard;
    p->term = m->credit.term;
    p->n_items = m->credit.n;
    p->items = PB_ARRAY(e->arena, Postrider__CreditItem, postrider__credit_item__init, m->credit.n);
    for (size_t i = 0; i < m->credit.n; i++) {
        p->items[i]->destination = pb_from(m->credit.items[i].destination);
        p->items[i]->pool = pb_from(m->credit.items[i].pool);
        p->items[i]->jobs_allowed = m->credit.items[i].jobs_allowed;
        p->items[i]->explained = m->credit.items[i].explained;
        p->items[i]->declined = m->credit.items[i].declined;
        p->items[i]->has_rate = m->credit.items[i].has_rate;
    }
    put_sites(e, &m->credit, p);
    p->n_silences = m->credit.n_silences;
    p->silences = pr_wire_put_silences(e->arena, m->credit.silences, m->credit.n_silences);
}

static int credit_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__Credit *p = frame->credit;
    WIRE_CHECK(p->n_items <= WIRE_BATCH_MAX, PR_ETOOBIG);
    struct wire_credit_item *items = pr_arena_alloc(d->arena, p->n_items * sizeof *items);
    for (size_t i = 0; i < p->n_items; i++) {
        const Postrider__CreditItem *it = p->items[i];
        WIRE_CHECK(it->destination.len >= 1 && it->destination.len <= DESTINATION_MAX, PR_EPARSE);
        items[i] = (struct wire_credit_item){pb_slice(it->destination), pb_slice(it->pool), it->jobs_allowed, it->explained, it->declined,
                                             it->has_rate};
    }
    m->credit = (struct wire_credit){.shard = p->shard, .term = p->term, .items = items, .n = p->n_items};
    WIRE_TRY(get_sites(d, p, &m->credit));
    return pr_wire_get_silences(d->arena, p->silences, p->n_silences, &m->credit.silences, &m->credit.n_silences);
}

static void put_job(struct wire_encoder *e, const struct wire_job *j, Postrider__Job *p)
{
    p->msg_id = j->msg_id;
    p->group = j->group;
    p->attempt_id = j->attempt_id;
    p->attempt = j->attempt;
    p->destination = pb_from(j->destination);
    p->pool = pb_from(j->pool);
    p->envelope = pb_from(j->envelope);
    p->recipients = pb_from(j->recipients);
    p->size_bytes = j->size_bytes;
    p->body_id = j->body_id;
    p->n_chunks = j->n_chunks;
    p->body = pr_wire_put_payload(e, j->body);
    p->site = pb_from(j->site);
    p->alone = j->alone;
    p->line = j->line;
    p->shared = j->shared;
    p->packed_with = pb_from(j->packed_with);
    p->signed_before = pb_from(j->signed_before);
}

static void jobs_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    Postrider__Jobs *p = frame->jobs;
    p->shard = m->jobs.shard;
    p->term = m->jobs.term;
    p->n_items = m->jobs.n;
    p->items = PB_ARRAY(e->arena, Postrider__Job, postrider__job__init, m->jobs.n);
    for (size_t i = 0; i < m->jobs.n; i++)
        put_job(e, &m->jobs.items[i], p->items[i]);
}

static int get_job(struct wire_decoder *d, const Postrider__Job *p, struct wire_job *j)
{
    WIRE_CHECK(p->msg_id != 0 && p->attempt_id != 0 && p->group <= UINT16_MAX, PR_EPARSE);
    WIRE_CHECK(p->destination.len >= 1 && p->destination.len <= DESTINATION_MAX, PR_EPARSE);
    *j = (struct wire_job){
        .msg_id = p->msg_id,
        .group = p->group,
        .attempt_id = p->attempt_id,
        .attempt = p->attempt,
        .destination = pb_slice(p->destination),
        .pool = pb_slice(p->pool),
        .envelope = pb_slice(p->envelope),
        .recipients = pb_slice(p->recipients),
        .size_bytes = p->size_bytes,
        .body_id = p->body_id,
        .n_chunks = p->n_chunks,
        .site = pb_slice(p->site),
        .alone = p->alone,
        .line = p->line,
        .shared = p->shared,
        .packed_with = pb_slice(p->packed_with),
        .signed_before = pb_slice(p->signed_before),
    };
    WIRE_TRY(pr_wire_get_payload(d, p->body, &j->body));
    WIRE_CHECK(j->packed_with.len % PACK_ID_LEN == 0, PR_EPARSE);
    /* A packed body is judged when it is unpacked: one that is damaged must not cost the other jobs of the frame. */
    WIRE_CHECK(j->body.len == 0 || j->packed_with.len > 0 || j->body.len == j->size_bytes, PR_EPARSE);
    return 0;
}

static int jobs_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__Jobs *p = frame->jobs;
    WIRE_CHECK(p->n_items <= WIRE_BATCH_MAX, PR_ETOOBIG);
    struct wire_job *items = pr_arena_alloc(d->arena, p->n_items * sizeof *items);
    for (size_t i = 0; i < p->n_items; i++)
        WIRE_TRY(get_job(d, p->items[i], &items[i]));
    m->jobs = (struct wire_jobs){p->shard, p->term, items, p->n_items};
    return 0;
}

/* pr_wire_decode would need the payload, which the failed send has freed. */
bool pr_wire_unsent_jobs(struct pr_slice header, struct pr_arena *arena, struct wire_msg *ret)
{
    ProtobufCAllocator allocator = pr_wire_allocator(arena);
    const Postrider__Frame *frame = postrider__frame__unpack(&allocator, header.len, (const uint8_t *)header.ptr);
    if (frame == NULL || frame->body_case != POSTRIDER__FRAME__BODY_JOBS)
        return false;
    const Postrider__Jobs *p = frame->jobs;
    struct wire_attempt_ref *refs = pr_arena_alloc(arena, p->n_items * sizeof *refs);
    for (size_t i = 0; i < p->n_items; i++)
        refs[i] = (struct wire_attempt_ref){p->items[i]->msg_id, p->items[i]->group, p->items[i]->attempt_id};
    *ret = (struct wire_msg){.type = WIRE_RETURN, .return_ = {p->shard, p->term, WIRE_RETURN_DRAINING, refs, p->n_items}};
    return true;
}

static void return_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    Postrider__Return *p = frame->return_jobs;
    p->shard = m->return_.shard;
    p->term = m->return_.term;
    p->reason = m->return_.reason;
    p->n_items = m->return_.n;
    p->items = pr_wire_put_refs(e->arena, m->return_.items, m->return_.n);
}

static int return_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__Return *p = frame->return_jobs;
    WIRE_CHECK(p->reason < WIRE_RETURN_NR, PR_EPARSE);
    m->return_ = (struct wire_return){
        .shard = p->shard, .term = p->term, .reason = (enum wire_return_reason)p->reason, .n = p->n_items};
    return pr_wire_get_refs(d->arena, p->items, p->n_items, &m->return_.items);
}

/* RESULT_ACK and CANCEL have the same type, and the same place in the frame. */
static void refs_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    Postrider__Refs *p = frame->cancel;
    p->unless_begun = m->refs.unless_begun;
    p->goodbye = m->refs.goodbye;
    p->shard = m->refs.shard;
    p->term = m->refs.term;
    p->n_items = m->refs.n;
    p->items = pr_wire_put_refs(e->arena, m->refs.items, m->refs.n);
}

static int refs_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__Refs *p = frame->cancel;
    m->refs = (struct wire_refs){
        .shard = p->shard, .term = p->term, .n = p->n_items, .unless_begun = p->unless_begun, .goodbye = p->goodbye};
    return pr_wire_get_refs(d->arena, p->items, p->n_items, &m->refs.items);
}

static void body_get_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    Postrider__BodyGet *p = frame->body_get;
    (void)e;
    p->shard = m->body_get.shard;
    p->msg_id = m->body_get.msg_id;
    p->body_id = m->body_get.body_id;
    p->seq = m->body_get.seq;
    p->as_stored = m->body_get.as_stored;
    p->dictionary = pb_from(m->body_get.dictionary);
}

static int body_get_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__BodyGet *p = frame->body_get;
    (void)d;
    m->body_get = (struct wire_body_get){.shard = p->shard, .msg_id = p->msg_id, .body_id = p->body_id, .seq = p->seq, .as_stored = p->as_stored};
    return pr_wire_get_pack_id(p->dictionary, &m->body_get.dictionary);
}

static void body_chunk_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    Postrider__BodyChunk *p = frame->body_chunk;
    p->shard = m->body_chunk.shard;
    p->msg_id = m->body_chunk.msg_id;
    p->body_id = m->body_chunk.body_id;
    p->seq = m->body_chunk.seq;
    p->found = m->body_chunk.found;
    p->packed_with = pb_from(m->body_chunk.packed_with);
    p->dictionary = pb_from(m->body_chunk.dictionary);
    (void)pr_wire_put_payload(e, m->body_chunk.bytes);
}

static int body_chunk_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__BodyChunk *p = frame->body_chunk;
    WIRE_CHECK(d->payload.len <= (p->dictionary.len > 0 ? (size_t)PACK_PACKED_MAX : (size_t)WIRE_CHUNK_MAX), PR_ETOOBIG);
    m->body_chunk = (struct wire_body_chunk){
        .shard = p->shard, .msg_id = p->msg_id, .body_id = p->body_id, .seq = p->seq, .found = p->found, .bytes = d->payload};
    WIRE_TRY(pr_wire_get_pack_id(p->packed_with, &m->body_chunk.packed_with));
    return pr_wire_get_pack_id(p->dictionary, &m->body_chunk.dictionary);
}

const struct wire_codec pr_wire_codecs_job[8] = {
    {WIRE_DEMAND, POSTRIDER__FRAME__BODY_DEMAND, demand_encode, demand_decode},
    {WIRE_CREDIT, POSTRIDER__FRAME__BODY_CREDIT, credit_encode, credit_decode},
    {WIRE_JOB, POSTRIDER__FRAME__BODY_JOBS, jobs_encode, jobs_decode},
    {WIRE_RETURN, POSTRIDER__FRAME__BODY_RETURN_JOBS, return_encode, return_decode},
    {WIRE_RESULT_ACK, POSTRIDER__FRAME__BODY_RESULT_ACK, refs_encode, refs_decode},
    {WIRE_CANCEL, POSTRIDER__FRAME__BODY_CANCEL, refs_encode, refs_decode},
    {WIRE_BODY_GET, POSTRIDER__FRAME__BODY_BODY_GET, body_get_encode, body_get_decode},
    {WIRE_BODY_CHUNK, POSTRIDER__FRAME__BODY_BODY_CHUNK, body_chunk_encode, body_chunk_decode},
};
