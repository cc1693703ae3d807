/* JOIN, JOIN_OK, and the record of the cluster's members. */
#include "common/wire/cluster.h"
#include "common/wire/codec.h"
#include "common/wire/key_owners.h"
#include "queue.pb-c.h"

/* Members and nodes that want to join have the same fields for name and addresses, but protobuf-c has a separate type for each. */
#define PLACE_PUT(p, from)                              \
    do {                                                \
        (p)->name = pb_from((from)->name);              \
        (p)->incarnation = (from)->incarnation;         \
        (p)->address = pb_from((from)->address);        \
        (p)->bulk_address = pb_from((from)->bulk_address); \
        (p)->peer_address = pb_from((from)->peer_address); \
        (p)->admin = pb_from((from)->admin);            \
        (p)->key = pb_from((from)->key);                \
    } while (0)
#define PLACE_FITS(p)                                                                                                          \
    ((p)->name.len > 0 && fits((p)->name, WIRE_NODE_NAME_MAX) && fits((p)->key, WIRE_KEY_MAX) && fits((p)->address, WIRE_ADDRESS_MAX) && \
     fits((p)->bulk_address, WIRE_ADDRESS_MAX) && fits((p)->peer_address, WIRE_ADDRESS_MAX) && fits((p)->admin, WIRE_ADDRESS_MAX))
#define PLACE_OF(p)                                                                                                             \
    .name = pb_slice((p)->name), .incarnation = (p)->incarnation, .address = pb_slice((p)->address),                            \
    .bulk_address = pb_slice((p)->bulk_address), .peer_address = pb_slice((p)->peer_address), .admin = pb_slice((p)->admin),      \
    .key = pb_slice((p)->key)

static bool fits(pb_bytes b, size_t max)
{
    return b.len <= max;
}

static void place_encode(struct pr_arena *arena, const struct wire_place *place, Postrider__ShardPlace *p)
{
    p->life = place->life;
    p->sealed = place->sealed;
    p->life_since = place->life_since;
    p->since = place->since;
    p->leader = place->leader;
    p->n_replicas = place->n;
    p->replicas = pr_arena_alloc(arena, place->n * sizeof *p->replicas);
    for (size_t i = 0; i < place->n; i++) {
        p->replicas[i] = place->replicas[i].id;
        p->going |= (uint32_t)place->replicas[i].going << i;
    }
    p->n_founders = place->n_founders;
    p->founders = place->founders;
}

static int place_decode(struct pr_arena *arena, const Postrider__ShardPlace *p, struct wire_place *ret)
{
    WIRE_CHECK(p->life < WIRE_SHARD_LIFE_NR && p->n_replicas <= WIRE_REPLICAS_MAX && p->n_founders <= WIRE_REPLICAS_MAX, PR_EPARSE);
    *ret = (struct wire_place){.life = (enum wire_shard_life)p->life,
                               .sealed = p->sealed,
                               .life_since = p->life_since,
                               .since = p->since,
                               .leader = p->leader,
                               .replicas = pr_arena_alloc(arena, p->n_replicas * sizeof *ret->replicas),
                               .n = p->n_replicas,
                               .founders = p->founders,
                               .n_founders = p->n_founders};
    for (size_t i = 0; i < p->n_replicas; i++) {
        ret->replicas[i] = (struct wire_replica){p->replicas[i], (p->going >> i & 1) != 0};
        WIRE_CHECK(pr_wire_member_of(p->replicas[i]) != 0, PR_EPARSE);
        for (size_t j = 0; j < i; j++)
            WIRE_CHECK(pr_wire_member_of(p->replicas[j]) != pr_wire_member_of(p->replicas[i]), PR_EPARSE);
    }
    return 0;
}

static void access_encode(struct pr_arena *arena, const struct wire_cluster *c, Postrider__ClusterRecord *p)
{
    p->n_tokens = c->n_tokens;
    p->tokens = PB_ARRAY(arena, Postrider__JoinToken, postrider__join_token__init, c->n_tokens);
    for (size_t i = 0; i < c->n_tokens; i++) {
        p->tokens[i]->hash = pb_from(pr_slice(c->tokens[i].hash, WIRE_JOIN_HASH_BYTES));
        p->tokens[i]->roles = c->tokens[i].roles;
        p->tokens[i]->expires_ms = c->tokens[i].expires_ms;
        p->tokens[i]->uses = c->tokens[i].uses;
    }
    p->n_keys = c->n_keys;
    p->keys = PB_ARRAY(arena, Postrider__AdmittedKey, postrider__admitted_key__init, c->n_keys);
    for (size_t i = 0; i < c->n_keys; i++) {
        p->keys[i]->key = pb_from(c->keys[i].key);
        p->keys[i]->role = c->keys[i].role;
        p->keys[i]->node = pb_from(c->keys[i].node);
        p->keys[i]->at_ms = c->keys[i].at_ms;
        p->keys[i]->token = c->keys[i].token;
    }
}

static int access_decode(struct pr_arena *arena, const Postrider__ClusterRecord *p, struct wire_cluster *c)
{
    WIRE_CHECK(p->n_tokens <= WIRE_JOIN_TOKENS_MAX && p->n_keys <= WIRE_ADMITTED_MAX, PR_EPARSE);
    c->n_tokens = p->n_tokens;
    c->tokens = pr_arena_alloc(arena, p->n_tokens * sizeof *c->tokens);
    for (size_t i = 0; i < p->n_tokens; i++) {
        const Postrider__JoinToken *t = p->tokens[i];
        WIRE_CHECK(t->hash.len == WIRE_JOIN_HASH_BYTES, PR_EPARSE);
        c->tokens[i] = (struct wire_join_token){.roles = t->roles, .uses = t->uses, .expires_ms = t->expires_ms};
        memcpy(c->tokens[i].hash, t->hash.data, WIRE_JOIN_HASH_BYTES);
    }
    c->n_keys = p->n_keys;
    c->keys = pr_arena_alloc(arena, p->n_keys * sizeof *c->keys);
    for (size_t i = 0; i < p->n_keys; i++) {
        const Postrider__AdmittedKey *k = p->keys[i];
        WIRE_CHECK(fits(k->key, WIRE_KEY_MAX) && fits(k->node, WIRE_NODE_NAME_MAX), PR_EPARSE);
        c->keys[i] = (struct wire_admitted){pb_slice(k->key), pb_slice(k->node), k->role, k->at_ms, k->token};
    }
    return 0;
}

static void recoveries_encode(struct pr_arena *arena, const struct wire_cluster *c, Postrider__ClusterRecord *p)
{
    p->n_recoveries = c->n_recoveries;
    p->recoveries = PB_ARRAY(arena, Postrider__ShardRecovery, postrider__shard_recovery__init, c->n_recoveries);
    for (size_t i = 0; i < c->n_recoveries; i++) {
        const struct wire_recovery *r = &c->recoveries[i];
        p->recoveries[i]->shard = r->shard;
        p->recoveries[i]->generation = r->generation;
        p->recoveries[i]->member = r->member;
        p->recoveries[i]->term = r->term;
        p->recoveries[i]->at_ms = r->at_ms;
        p->recoveries[i]->spent_ms = r->spent_ms;
        p->recoveries[i]->minority = r->minority;
        p->recoveries[i]->abandoned = r->abandoned;
        p->recoveries[i]->stale = r->stale;
    }
}

static int recoveries_decode(struct pr_arena *arena, const Postrider__ClusterRecord *p, struct wire_cluster *c)
{
    WIRE_CHECK(p->n_recoveries <= WIRE_SHARDS_MAX, PR_EPARSE);
    c->recoveries = pr_arena_alloc(arena, p->n_recoveries * sizeof *c->recoveries);
    for (size_t i = 0; i < p->n_recoveries; i++) {
        const Postrider__ShardRecovery *r = p->recoveries[i];
        WIRE_CHECK(r->shard < pr_wire_shards_end(c) && pr_wire_recovery_of(c, r->shard) == NULL, PR_EPARSE);
        WIRE_CHECK(r->generation != 0 && r->generation <= UINT32_MAX && r->member != 0 && r->member <= UINT32_MAX, PR_EPARSE);
        c->recoveries[c->n_recoveries++] =
            (struct wire_recovery){r->shard, r->generation, r->member, r->term, r->at_ms, r->spent_ms, r->abandoned,
                                   r->stale, r->minority};
    }
    return 0;
}

void pr_wire_cluster_encode(const struct wire_cluster *c, struct pr_buf *out)
{
    struct pr_arena arena = {0};
    Postrider__ClusterRecord p = POSTRIDER__CLUSTER_RECORD__INIT;
    p.cluster_id = c->cluster_id;
    p.revision = c->revision;
    p.next_id = c->next_id;
    p.n_homes = c->n_homes;
    p.feature_level = c->feature_level;
    p.n_members = c->n;
    p.members = PB_ARRAY(&arena, Postrider__ClusterMember, postrider__cluster_member__init, c->n);
    for (size_t i = 0; i < c->n; i++) {
        const struct wire_member *m = &c->members[i];
        p.members[i]->id = m->id;
        p.members[i]->voter = m->voter;
        p.members[i]->founder = m->founder;
        p.members[i]->drained = m->drained;
        p.members[i]->leaving = m->leaving;
        p.members[i]->standby = m->standby;
        p.members[i]->zone = pb_from(m->zone);
        PLACE_PUT(p.members[i], m);
    }
    p.n_preferred = c->n_preferred;
    p.preferred = c->preferred;
    p.copies = c->copies;
    p.stand_ins = c->stand_ins;
    p.key_owners = pb_from(pr_wire_key_owners_encode(&c->key_owners, &arena));
    p.n_places = c->n_places;
    p.places = PB_ARRAY(&arena, Postrider__ShardPlace, postrider__shard_place__init, c->n_places);
    for (size_t i = 0; i < c->n_places; i++)
        place_encode(&arena, &c->places[i], p.places[i]);
    access_encode(&arena, c, &p);
    recoveries_encode(&arena, c, &p);
    pr_wire_pack(&p.base, out);
    pr_arena_fini(&arena);
}

static int member_decode(const Postrider__ClusterMember *p, struct wire_member *ret)
{
    WIRE_CHECK(p->id != 0 && p->id <= UINT32_MAX && PLACE_FITS(p) && fits(p->zone, WIRE_ZONE_MAX), PR_EPARSE);
    *ret = (struct wire_member){
        .id = p->id,
        .voter = p->voter,
        .founder = p->founder,
        .drained = p->drained,
        .leaving = p->leaving,
        .standby = p->standby,
        .zone = pb_slice(p->zone),
        PLACE_OF(p),
    };
    return 0;
}

int pr_wire_cluster_decode(struct pr_slice in, struct pr_arena *arena, struct wire_cluster *ret)
{
    ProtobufCAllocator allocator = pr_wire_allocator(arena);
    WIRE_CHECK(in.len <= WIRE_RECORD_MAX, PR_ETOOBIG);
    const Postrider__ClusterRecord *p = postrider__cluster_record__unpack(&allocator, in.len, (const uint8_t *)in.ptr);
    WIRE_CHECK(p != NULL && p->cluster_id != 0 && p->n_members <= WIRE_MEMBERS_MAX, PR_EPARSE);
    WIRE_CHECK(p->n_homes >= 1 && p->n_homes <= WIRE_HOMES_MAX && p->n_preferred <= WIRE_SHARDS_MAX, PR_EPARSE);
    WIRE_CHECK(p->n_places == 0 || (p->n_places >= p->n_homes && p->n_places <= WIRE_SHARDS_MAX), PR_EPARSE);
    WIRE_CHECK(p->copies <= 5, PR_EPARSE);
    struct wire_cluster c = {
        .cluster_id = p->cluster_id,
        .revision = p->revision,
        .next_id = p->next_id,
        .n_homes = p->n_homes,
        .feature_level = p->feature_level,
        .members = pr_arena_alloc(arena, p->n_members * sizeof *c.members),
        .n = p->n_members,
        .preferred = p->preferred,
        .n_preferred = p->n_preferred,
        .copies = p->copies,
        .stand_ins = p->stand_ins != 0,
        .places = pr_arena_alloc(arena, p->n_places * sizeof *c.places),
        .n_places = p->n_places,
    };
    WIRE_TRY(pr_wire_key_owners_decode(pb_slice(p->key_owners), &c.key_owners));
    for (size_t i = 0; i < p->n_places; i++)
        WIRE_TRY(place_decode(arena, p->places[i], &c.places[i]));
    for (size_t i = 0; i < p->n_members; i++) {
        WIRE_TRY(member_decode(p->members[i], &c.members[i]));
        WIRE_CHECK(c.members[i].id < c.next_id, PR_EPARSE);
        for (size_t j = 0; j < i; j++)
            WIRE_CHECK(c.members[j].id != c.members[i].id && !pr_slice_eq(c.members[j].name, c.members[i].name), PR_EPARSE);
    }
    WIRE_TRY(access_decode(arena, p, &c));
    WIRE_TRY(recoveries_decode(arena, p, &c));
    *ret = c;
    return 0;
}

static Postrider__Run *run_encode(struct wire_encoder *e, const struct wire_run *run)
{
    if (run->boot_id == 0)
        return NULL;
    Postrider__Run *p = PB_ARRAY(e->arena, Postrider__Run, postrider__run__init, 1)[0];
    p->boot_id = run->boot_id;
    p->start = run->start;
    p->count = run->count;
    p->fenced = run->fenced;
    return p;
}

static struct wire_run run_decode(const Postrider__Run *p)
{
    if (p == NULL || p->boot_id == 0)
        return (struct wire_run){.boot_id = 0};
    return (struct wire_run){p->boot_id, p->start, p->count, p->fenced};
}

static void join_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    const struct wire_join *j = &m->join;
    Postrider__Join *p = frame->join;
    PLACE_PUT(p, j);
    p->run = run_encode(e, &j->run);
    p->cluster_id = j->cluster_id;
    p->id = j->id;
    p->list_hash = j->list_hash;
    p->feature_level = j->feature_level;
    p->zone = pb_from(j->zone);
    p->revision = j->revision;
}

static int join_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__Join *p = frame->join;
    (void)d;
    WIRE_CHECK(p->incarnation != 0 && PLACE_FITS(p) && fits(p->zone, WIRE_ZONE_MAX), PR_EPARSE);
    m->join = (struct wire_join){
        PLACE_OF(p),
        .run = run_decode(p->run),
        .cluster_id = p->cluster_id,
        .id = p->id,
        .list_hash = p->list_hash,
        .feature_level = p->feature_level,
        .zone = pb_slice(p->zone),
        .revision = p->revision,
    };
    return 0;
}

static void join_ok_encode(struct wire_encoder *e, const struct wire_msg *m, Postrider__Frame *frame)
{
    const struct wire_join_ok *j = &m->join_ok;
    Postrider__JoinOk *p = frame->join_ok;
    p->run = run_encode(e, &j->run);
    p->seen = run_encode(e, &j->seen);
    p->name = pb_from(j->name);
    p->incarnation = j->incarnation;
    p->list_hash = j->list_hash;
    p->verdict = j->verdict;
    p->your_id = j->your_id;
    p->record = pb_from(j->record);
    p->revision = j->revision;
    p->zone = pb_from(j->zone);
    p->feature_level = j->feature_level;
}

static int join_ok_decode(struct wire_decoder *d, const Postrider__Frame *frame, struct wire_msg *m)
{
    const Postrider__JoinOk *p = frame->join_ok;
    (void)d;
    WIRE_CHECK(p->name.len > 0 && fits(p->name, WIRE_NODE_NAME_MAX) && p->incarnation != 0, PR_EPARSE);
    WIRE_CHECK(p->verdict < WIRE_JOIN_NR && fits(p->record, WIRE_RECORD_MAX) && fits(p->zone, WIRE_ZONE_MAX), PR_EPARSE);
    bool placed = p->verdict == WIRE_JOIN_MEMBER || p->verdict == WIRE_JOIN_ADDED;
    WIRE_CHECK(placed == (p->your_id != 0), PR_EPARSE);
    m->join_ok = (struct wire_join_ok){
        .name = pb_slice(p->name),
        .incarnation = p->incarnation,
        .list_hash = p->list_hash,
        .verdict = (enum wire_join_verdict)p->verdict,
        .your_id = p->your_id,
        .run = run_decode(p->run),
        .seen = run_decode(p->seen),
        .record = pb_slice(p->record),
        .revision = p->revision,
        .zone = pb_slice(p->zone),
        .feature_level = p->feature_level,
    };
    return 0;
}

const struct wire_codec pr_wire_codecs_cluster[2] = {
    {WIRE_JOIN, POSTRIDER__FRAME__BODY_JOIN, join_encode, join_decode},
    {WIRE_JOIN_OK, POSTRIDER__FRAME__BODY_JOIN_OK, join_ok_encode, join_ok_decode},
};
