#include "scheduler/shard/mail/shard_acks.h"

#include "common/base/alloc.h"
#include "scheduler/shard/mail/shard_backlog.h"
#include "scheduler/shard/shard_parts.h"

/* For one lane, sent together at the end of the turn. */
struct ack_list {
    struct peer peer;
    SHARD_ARRAY(struct wire_enqueue_ack_item) acks;
    uint64_t bytes;
};

struct shard_acks {
    SHARD_ARRAY(struct ack_list) lists;
    uint64_t bytes;         /* acknowledged so far, for windows */
    uint64_t told_revision; /* of the record */
};

enum wire_ack_status sched_shard_ack_of_error(int error)
{
    return error == PR_ENOSPC       ? WIRE_ACK_FULL
           : error == PR_ENOTLEADER ? WIRE_ACK_NOT_LEADER
           : error == PR_EUNKNOWN   ? WIRE_ACK_UNKNOWN
                                    : WIRE_ACK_BUSY;
}

static bool peer_eq(const struct peer *a, const struct peer *b)
{
    return a->bulk == b->bulk && a->routing_len == b->routing_len &&
           memcmp(a->routing, b->routing, a->routing_len) == 0;
}

static struct ack_list *acks_of(struct shard_acks *e, const struct peer *to)
{
    for (size_t i = 0; i < e->lists.n; i++)
        if (peer_eq(&e->lists.items[i].peer, to))
            return &e->lists.items[i];
    struct ack_list *a = SHARD_APPEND(e->lists);
    *a = (struct ack_list){.peer = *to};
    return a;
}

void sched_shard_acknowledge(struct shard *s, const struct shard_asker *to, enum wire_ack_status status,
                             uint64_t msg_id)
{
    struct ack_list *a = acks_of(s->acks, &to->peer);
    *SHARD_APPEND(a->acks) = (struct wire_enqueue_ack_item){to->token, status, msg_id, .repeated = to->repeats};
    a->bytes += to->size_bytes;
}

void sched_shard_acknowledge_now(struct shard *s, const struct peer *to, struct wire_enqueue_ack_item *ack)
{
    const struct wire_msg m = {.type = WIRE_ENQUEUE_ACK, .enqueue_ack = {s->o.id, s->acks->bytes, ack, 1}};
    sched_bus_post_add(sched_shard_out(s), to, &m);
}

static void flush_acks(struct shard *s)
{
    struct shard_acks *e = s->acks;
    for (size_t i = 0; i < e->lists.n; i++) {
        struct ack_list *a = &e->lists.items[i];
        e->bytes += a->bytes;
        for (size_t k = 0; k < a->acks.n; k++)
            sched_shard_backlog_add(s, &a->acks.items[k]);
        for (size_t at = 0; at < a->acks.n; at += WIRE_BATCH_MAX) {
            struct wire_msg m = {
                .type = WIRE_ENQUEUE_ACK,
                .enqueue_ack = {s->o.id, e->bytes, a->acks.items + at, PR_MIN(a->acks.n - at, (size_t)WIRE_BATCH_MAX)}};
            sched_bus_post_add(sched_shard_out(s), &a->peer, &m);
        }
        pr_free(a->acks.items);
    }
    e->lists.n = 0;
}

/* An ingress that is turned away waits for the news. */
static void tell_changes(struct shard *s)
{
    if (s->map == NULL || s->map->c.revision == s->acks->told_revision)
        return;
    s->acks->told_revision = s->map->c.revision;
    sched_shard_tell_bus_state(s);
}

static void fini(struct shard *s)
{
    for (size_t i = 0; i < s->acks->lists.n; i++)
        pr_free(s->acks->lists.items[i].acks.items);
    pr_free(s->acks->lists.items);
}

const struct shard_part sched_shard_acks_part = {SHARD_STATE(acks), .fini = fini, .flush = flush_acks,
                                                 .turn = tell_changes};
