/* What lanes are told of the shards, and the shards of lanes. This node has a replica of some shards only. */
#include "common/base/alloc.h"
#include "common/wire/cluster.h"
#include "scheduler/bus/bus_server_internal.h"

_Static_assert((int)WIRE_SHARDS_MAX == (int)PR_BITS_MAX, "sets of shards");

struct bus_shards {
    struct wire_shard_state of[WIRE_SHARDS_MAX], told[WIRE_SHARDS_MAX];
    struct pr_bits led;
    struct pr_bits absent;     /* gone, or started and not yet told of the lanes */
    struct wire_layout layout; /* the newest that a replica has reported */
    struct wire_customers_state customers;
    char zone[WIRE_ZONE_MAX + 1];
};

void sched_bus_shards_configure(struct bus_shards *t, const struct pr_config *config)
{
    const char *zone = config->cluster.zone;
    for (size_t i = 0; zone == NULL && config->cluster.node != NULL && i < config->cluster.n_nodes; i++)
        if (strcmp(config->cluster.nodes[i].name, config->cluster.node) == 0)
            zone = config->cluster.nodes[i].zone;
    (void)snprintf(t->zone, sizeof t->zone, "%s", zone == NULL ? "" : zone);
}

struct bus_shards *sched_bus_shards_new(const struct pr_config *config)
{
    struct bus_shards *t = pr_new(struct bus_shards);
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++)
        t->of[s].shard = s;
    sched_bus_shards_configure(t, config);
    return t;
}

/* True: lanes should hear of it at once. Other changes wait for the next tick, because there may be thousands. */
static bool note_customers(struct bus_server *b, const struct wire_customers_state *now)
{
    const struct wire_customers_state was = b->shards->customers;
    b->shards->customers = *now;
    if (was.revision != now->revision) {
        b->next_hello = (pr_mono){0};
        b->news_due = true;
    }
    return was.usable != now->usable || was.kinds != now->kinds;
}

bool sched_bus_shards_note(struct bus_server *b, const struct bus_post *state)
{
    struct bus_shards *t = b->shards;
    const struct wire_shard_state *s = &state->state, was = t->of[s->shard];
    bool keys_move = state->layout.key_owners.since > t->layout.key_owners.since;
    bool customers = s->shard == 0 && note_customers(b, &state->customers);
    if (state->layout.revision > t->layout.revision) {
        t->layout = state->layout;
        b->news_due = true;
    }
    t->of[s->shard] = *s;
    (s->leader ? pr_bits_add : pr_bits_remove)(&t->led, s->shard);
    return keys_move || was.leader != s->leader || was.term != s->term || was.admission != s->admission ||
           was.closed != s->closed || was.packs != s->packs || customers;
}

void sched_bus_shards_absent(struct bus_server *b, uint32_t shard, bool absent)
{
    (absent ? pr_bits_add : pr_bits_remove)(&b->shards->absent, shard);
}

/* Until a shard accepts posts and knows the lanes, none is told that it leads. Otherwise messages for it would be lost:
 * an ingress would wait until it times out, and a deliverer, whose inventory comes only once, would get no slots. */
void sched_bus_shards_describe(struct bus_server *b, const struct lane *to, struct wire_hello_ok *h)
{
    struct bus_shards *t = b->shards;
    h->shards = t->told;
    h->n_shards = b->n_homes;
    for (uint32_t s = 0; s < b->n_homes; s++)
        t->told[s] = b->open && !pr_bits_has(&t->absent, s) ? t->of[s] : (struct wire_shard_state){.shard = s};
    if (to == NULL || !b->open)
        return;
    h->zone = pr_slice_str(t->zone);
    h->layout = t->layout;
    h->customers = t->customers;
    h->further = t->told + b->n_homes;
    for (uint32_t s = b->n_homes; (s = pr_bits_next(&t->led, s)) < WIRE_SHARDS_MAX; s++)
        if (!pr_bits_has(&t->absent, s))
            h->further[h->n_further++] = t->of[s];
}

/* ---- posts to shards ---- */

/* As a follower does. Other frames get no answer from one. */
static void answer_for_absent(struct bus_server *b, uint32_t shard, struct sched_shard_post *item)
{
    const struct wire_msg *m = &item->msg;
    struct wire_msg answer = {.type = WIRE_NONE};
    if (m->type == WIRE_ENQUEUE) {
        struct wire_enqueue_ack_item *acks = pr_arena_alloc(&item->arena, m->enqueue.n * sizeof *acks);
        for (size_t i = 0; i < m->enqueue.n; i++)
            acks[i] = (struct wire_enqueue_ack_item){m->enqueue.items[i].token, .status = WIRE_ACK_NOT_LEADER};
        answer = (struct wire_msg){.type = WIRE_ENQUEUE_ACK, .enqueue_ack = {shard, 0, acks, m->enqueue.n}};
    } else if (m->type == WIRE_PART) {
        answer.type = WIRE_PART_ACK;
        answer.part_ack =
            (struct wire_part_ack){shard, m->part.token, m->part.body_id, m->part.seq, WIRE_ACK_NOT_LEADER};
    } else if (m->type == WIRE_BODY_GET) {
        const struct wire_body_get *g = &m->body_get;
        answer.type = WIRE_BODY_CHUNK;
        answer.body_chunk = (struct wire_body_chunk){
            .shard = shard, .msg_id = g->msg_id, .body_id = g->body_id, .seq = g->seq, .dictionary = g->dictionary};
    } else {
        return;
    }
    struct bus_post *post = sched_bus_post_new(BUS_POST_SEND);
    sched_bus_post_add(post, &item->from, &answer);
    sched_bus_send_all(b, post);
}

void sched_bus_to_shard(struct bus_server *b, uint32_t shard, struct sched_shard_post *item)
{
    if (b->open && shard < WIRE_SHARDS_MAX && b->o.to_shard(b->o.data, shard, item) == 0)
        return;
    if (item->kind == SHARD_POST_MSG)
        answer_for_absent(b, shard, item);
    sched_shard_post_free(item);
}

void sched_bus_tell_shard(struct bus_server *b, uint32_t shard, const struct lane *l, enum shard_post_kind kind)
{
    struct sched_shard_post *item = pr_new(struct sched_shard_post);
    item->kind = kind;
    item->lane = l->facts;
    sched_bus_to_shard(b, shard, item);
}

void sched_bus_tell_shards(struct bus_server *b, const struct lane *l, enum shard_post_kind kind)
{
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++)
        sched_bus_tell_shard(b, s, l, kind);
}
