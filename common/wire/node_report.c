#include "common/wire/node_report.h"

#include "common/wire/codec.h"
#include "peer.pb-c.h"

enum { REPORT_MAX = 128 * 1024 + WIRE_RECORD_MAX };

static void put_shard(struct pr_arena *arena, const struct wire_shard_report *s, Postrider__ShardReport *p)
{
    p->shard = s->shard;
    p->term = s->term;
    p->revision = s->revision;
    p->messages = s->messages;
    p->bytes = s->bytes;
    p->may_seal = s->may_seal;
    p->may_retire = s->may_retire;
    p->changing = s->changing;
    p->n_on_time = p->n_late = MAIL_PERIOD_NR;
    p->on_time = (uint64_t *)(uintptr_t)s->timeliness.on_time;
    p->late = (uint64_t *)(uintptr_t)s->timeliness.late;
    p->late_waiting = s->timeliness.waiting;
    p->n_replicas = s->n;
    p->replicas = PB_ARRAY(arena, Postrider__ReplicaReport, postrider__replica_report__init, s->n);
    for (size_t i = 0; i < s->n; i++) {
        p->replicas[i]->id = s->replicas[i].id;
        p->replicas[i]->votes = s->replicas[i].votes;
        p->replicas[i]->heard = s->replicas[i].heard;
        p->replicas[i]->current = s->replicas[i].current;
    }
}

static Postrider__Promise put_promise(const struct wire_promise *t)
{
    Postrider__Promise p = POSTRIDER__PROMISE__INIT;
    p.stamp = t->stamp;
    p.echo = t->echo;
    p.doubts = t->doubts;
    p.taken = t->taken;
    p.backs = t->backs;
    p.lends = t->lends;
    p.keys_revision = t->keys_revision;
    p.keys_settled = t->keys_settled;
    return p;
}

void pr_wire_node_report_encode(const struct wire_node_report *r, struct pr_buf *out)
{
    struct pr_arena arena = {0};
    Postrider__NodeReport p = POSTRIDER__NODE_REPORT__INIT;
    p.free_bytes = r->free_bytes;
    p.admission = r->admission;
    p.nearly_full = r->nearly_full;
    p.disk_ms = r->delays.disk_ms;
    p.stall_ms = r->delays.stall_ms;
    p.slow = r->delays.slow;
    Postrider__Promise promise = put_promise(&r->promise);
    p.promise = r->promise.stamp == 0 ? NULL : &promise;
    p.n_led = r->n;
    p.led = PB_ARRAY(&arena, Postrider__ShardReport, postrider__shard_report__init, r->n);
    for (size_t i = 0; i < r->n; i++)
        put_shard(&arena, &r->led[i], p.led[i]);
    p.n_unled = r->n_unled;
    p.unled = PB_ARRAY(&arena, Postrider__ShardReport, postrider__shard_report__init, r->n_unled);
    for (size_t i = 0; i < r->n_unled; i++) {
        put_shard(&arena, &r->unled[i].shard, p.unled[i]);
        p.unled[i]->replica = r->unled[i].replica;
        p.unled[i]->last_term = r->unled[i].last_term;
        p.unled[i]->last_index = r->unled[i].last_index;
        p.unled[i]->damaged = r->unled[i].damaged;
    }
    p.recovered = r->recovered;
    p.returning = r->returning;
    p.record = pb_from(r->record);
    pr_wire_pack(&p.base, out);
    pr_arena_fini(&arena);
}

static int get_shard(const Postrider__ShardReport *p, struct wire_shard_report *ret)
{
    WIRE_CHECK(p->shard < WIRE_SHARDS_MAX && p->n_replicas <= WIRE_REPLICAS_MAX, PR_EPARSE);
    *ret = (struct wire_shard_report){.shard = p->shard,
                                      .term = p->term,
                                      .revision = p->revision,
                                      .messages = p->messages,
                                      .bytes = p->bytes,
                                      .may_seal = p->may_seal,
                                      .may_retire = p->may_retire,
                                      .changing = p->changing,
                                      .n = p->n_replicas};
    ret->timeliness.waiting = p->late_waiting;
    for (size_t i = 0; i < MAIL_PERIOD_NR && i < p->n_on_time && i < p->n_late; i++) {
        ret->timeliness.on_time[i] = p->on_time[i];
        ret->timeliness.late[i] = p->late[i];
    }
    for (size_t i = 0; i < p->n_replicas; i++) {
        const Postrider__ReplicaReport *x = p->replicas[i];
        ret->replicas[i] = (struct wire_replica_report){x->id, x->votes, x->heard, x->current};
    }
    return 0;
}

int pr_wire_node_report_decode(struct pr_slice in, struct pr_arena *arena, struct wire_node_report *ret)
{
    ProtobufCAllocator allocator = pr_wire_allocator(arena);
    WIRE_CHECK(in.len <= REPORT_MAX, PR_EPARSE);
    const Postrider__NodeReport *p = postrider__node_report__unpack(&allocator, in.len, (const uint8_t *)in.ptr);
    WIRE_CHECK(p != NULL && p->n_led <= WIRE_SHARDS_MAX && p->n_unled <= WIRE_SHARDS_MAX, PR_EPARSE);
    struct wire_node_report r = {.free_bytes = p->free_bytes,
                                 .admission = p->admission,
                                 .nearly_full = p->nearly_full,
                                 .led = pr_arena_alloc(arena, p->n_led * sizeof *r.led),
                                 .n = p->n_led,
                                 .unled = pr_arena_alloc(arena, p->n_unled * sizeof *r.unled),
                                 .n_unled = p->n_unled,
                                 .recovered = p->recovered,
                                 .returning = p->returning,
                                 .record = pb_slice(p->record)};
    for (size_t i = 0; i < r.n_unled; i++) {
        const Postrider__ShardReport *u = p->unled[i];
        r.unled[i] = (struct wire_unled_report){
            .replica = u->replica, .last_term = u->last_term, .last_index = u->last_index, .damaged = u->damaged};
        WIRE_TRY(get_shard(u, &r.unled[i].shard));
    }
    for (size_t i = 0; i < r.n; i++)
        WIRE_TRY(get_shard(p->led[i], &r.led[i]));
    enum wire_slow slow = p->slow < WIRE_SLOW_NR ? (enum wire_slow)p->slow : WIRE_SLOW_STALLS;
    r.delays = (struct wire_node_delays){p->disk_ms, p->stall_ms, slow};
    const Postrider__Promise *t = p->promise;
    if (t != NULL)
        r.promise = (struct wire_promise){t->stamp, t->echo,  t->doubts,        t->taken,
                                          t->backs, t->lends, t->keys_revision, t->keys_settled};
    *ret = r;
    return 0;
}
