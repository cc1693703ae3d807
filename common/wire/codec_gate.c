/* GATE_REQ, GATE_GRANT, and the shard whose gate keeps a destination's limits. */
#include "common/base/alloc.h"
#include "common/wire/codec.h"

enum { DESTINATION_MAX = 512, ERROR_MAX = 1024 };

uint32_t pr_wire_gate_shard(struct pr_slice destination, uint32_t n_shards)
{
    uint32_t h = 2166136261u;
    for (size_t i = 0; i < destination.len; i++)
        h = (h ^ (unsigned char)destination.ptr[i]) * 16777619u;
    return n_shards == 0 ? 0 : h % n_shards;
}

static Postrider__GateGroup **groups_encode(struct wire_encoder *e, struct gate_groups groups, size_t *ret_n)
{
    Postrider__GateGroup **p = PB_ARRAY(e->arena, Postrider__GateGroup, postrider__gate_group__init, groups.n);
    for (size_t i = 0; i < groups.n; i++) {
        p[i]->name = pb_from(pr_slice_str(groups.items[i].name));
        p[i]->ok = groups.items[i].ok;
        p[i]->throttled = groups.items[i].throttled;
        p[i]->deferred = groups.items[i].deferred;
        p[i]->per_hour = groups.items[i].per_hour;
    }
    *ret_n = groups.n;
    return p;
}

static struct gate_groups groups_decode(struct wire_decoder *d, Postrider__GateGroup **p, size_t n)
{
    struct gate_groups groups = {.n = PR_MIN(n, (size_t)GATE_GROUPS_MAX)};
    groups.items = pr_arena_alloc(d->arena, groups.n * sizeof *groups.items);
    for (size_t i = 0; i < groups.n; i++) {
        groups.items[i] = (struct gate_group){"", p[i]->ok, p[i]->throttled, p[i]->deferred, p[i]->per_hour};
        if (p[i]->name.len > 0)
            memcpy(groups.items[i].name, p[i]->name.data, PR_MIN(p[i]->name.len, (size_t)GATE_GROUP_NAME_SIZE - 1));
    }
    return groups;
}

static void req_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    const struct wire_gate_req *r = &m->gate_req;
    Postrider__GateReq *p = frame->gate_req;
    p->shard = r->shard;
    p->gate_epoch = r->gate_epoch;
    p->t_seq = r->t_seq;
    p->full = r->full;
    p->n_items = r->n;
    p->items = PB_ARRAY(e->arena, Postrider__GateWant, postrider__gate_want__init, r->n);
    for (size_t i = 0; i < r->n; i++) {
        const struct gate_want *w = &r->items[i];
        p->items[i]->destination = pb_from(w->destination);
        p->items[i]->pool = pb_from(w->pool);
        p->items[i]->open = w->open;
        p->items[i]->wants = w->wants;
        p->items[i]->acked_seq = w->acked_seq;
        p->items[i]->ok = w->ok;
        p->items[i]->site_failures = w->site_failures;
        p->items[i]->last_error = pb_from(pr_slice_head(w->last_error, ERROR_MAX));
        p->items[i]->silence_ms = w->silence_ms;
        p->items[i]->reach = w->reach;
        p->items[i]->silence_all = w->silence_all;
        p->items[i]->urgent = w->urgent;
        p->items[i]->openings = w->openings;
        p->items[i]->accepted = w->accepted + 1;
        p->items[i]->refused = w->pushback.refused;
        p->items[i]->throttled = w->pushback.throttled;
        p->items[i]->deferred = w->pushback.deferred;
        p->items[i]->exempt = w->pushback.exempt;
        p->items[i]->message_ms = w->pushback.message_ms;
        p->items[i]->cuts = w->pushback.cuts;
        p->items[i]->cut_after = w->pushback.cut_after;
        p->items[i]->timed = w->pushback.timed;
        p->items[i]->delays = w->pushback.delays;
        p->items[i]->busy = w->pushback.busy;
        p->items[i]->answered = w->pushback.answered;
        p->items[i]->groups = groups_encode(e, w->pushback.groups, &p->items[i]->n_groups);
    }
}

static int req_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__GateReq *p = frame->gate_req;
    WIRE_CHECK(p->n_items <= WIRE_BATCH_MAX, PR_ETOOBIG);
    WIRE_CHECK(p->shard < WIRE_HOMES_MAX, PR_EPARSE);
    struct gate_want *items = pr_arena_alloc(d->arena, p->n_items * sizeof *items);
    for (size_t i = 0; i < p->n_items; i++) {
        const Postrider__GateWant *w = p->items[i];
        WIRE_CHECK(w->destination.len >= 1 && w->destination.len <= DESTINATION_MAX && w->last_error.len <= ERROR_MAX,
                   PR_EPARSE);
        items[i] = (struct gate_want){
            .destination = pb_slice(w->destination),
            .pool = pb_slice(w->pool),
            .open = w->open,
            .wants = w->wants,
            .acked_seq = w->acked_seq,
            .ok = w->ok,
            .site_failures = w->site_failures,
            .last_error = pb_slice(w->last_error),
            .silence_ms = w->silence_ms,
            .reach = w->reach < MAIL_REACH_NR ? (enum mail_reach)w->reach : MAIL_REACH_FAILING,
            .silence_all = w->silence_all,
            .urgent = w->urgent,
            .openings = w->openings,
            .accepted = w->accepted - (w->accepted > 0),
            .pushback = {w->refused, w->throttled, w->deferred, w->exempt, w->message_ms,
                         w->cuts, w->cut_after, w->timed, w->delays, w->busy, groups_decode(d, w->groups, w->n_groups),
                         w->answered},
        };
    }
    m->gate_req = (struct wire_gate_req){p->shard, p->gate_epoch, p->t_seq, p->full, items, p->n_items};
    return 0;
}

static void grant_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    const struct wire_gate_grant *g = &m->gate_grant;
    Postrider__GateGrant *p = frame->gate_grant;
    p->shard = g->shard;
    p->gate_epoch = g->gate_epoch;
    p->t_seq = g->t_seq;
    p->ttl_ms = g->ttl_ms;
    p->n_items = g->n;
    p->items = PB_ARRAY(e->arena, Postrider__GateSlot, postrider__gate_slot__init, g->n);
    for (size_t i = 0; i < g->n; i++) {
        const struct gate_slot *s = &g->items[i];
        p->items[i]->destination = pb_from(s->destination);
        p->items[i]->pool = pb_from(s->pool);
        p->items[i]->seq = s->seq;
        p->items[i]->slots = s->slots;
        p->items[i]->messages_per_connection = s->messages_per_connection;
        p->items[i]->recipients_per_message = s->recipients_per_message;
        p->items[i]->standing = s->standing;
        p->items[i]->rate_count = s->rate_count;
        p->items[i]->rate_per_ms = s->rate_per_ms;
        p->items[i]->idle_ms = s->idle_ms;
        p->items[i]->withheld = s->withheld;
        p->items[i]->others_work = s->others_work;
        p->items[i]->open_every_us = s->openings.every_us;
        p->items[i]->openings = s->openings.turns;
        p->items[i]->open_in_ms = s->openings.first_in_ms;
        p->items[i]->groups = groups_encode(e, s->groups, &p->items[i]->n_groups);
    }
}

static int grant_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__GateGrant *p = frame->gate_grant;
    WIRE_CHECK(p->n_items <= WIRE_BATCH_MAX, PR_ETOOBIG);
    WIRE_CHECK(p->shard < WIRE_HOMES_MAX, PR_EPARSE);
    struct gate_slot *items = pr_arena_alloc(d->arena, p->n_items * sizeof *items);
    for (size_t i = 0; i < p->n_items; i++) {
        const Postrider__GateSlot *s = p->items[i];
        WIRE_CHECK(s->destination.len >= 1 && s->destination.len <= DESTINATION_MAX, PR_EPARSE);
        items[i] = (struct gate_slot){
            .destination = pb_slice(s->destination),
            .pool = pb_slice(s->pool),
            .seq = s->seq,
            .slots = s->slots,
            .messages_per_connection = s->messages_per_connection,
            .recipients_per_message = s->recipients_per_message,
            .standing = s->standing < MAIL_STANDING_NR ? (enum mail_standing)s->standing : MAIL_STANDING_ALONE,
            .rate_count = s->rate_count,
            .rate_per_ms = s->rate_per_ms,
            .idle_ms = s->idle_ms,
            .withheld = s->withheld,
            .others_work = s->others_work,
            .openings = {s->open_every_us, s->openings, s->open_in_ms},
            .groups = groups_decode(d, s->groups, s->n_groups),
        };
    }
    m->gate_grant = (struct wire_gate_grant){p->shard, p->gate_epoch, p->t_seq, p->ttl_ms, items, p->n_items};
    return 0;
}

const struct wire_codec pr_wire_codecs_gate[2] = {
    {WIRE_GATE_REQ, POSTRIDER__FRAME__BODY_GATE_REQ, req_encode, req_decode},
    {WIRE_GATE_GRANT, POSTRIDER__FRAME__BODY_GATE_GRANT, grant_encode, grant_decode},
};
