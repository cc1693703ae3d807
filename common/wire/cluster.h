/* cluster.h - the cluster's record: its members, and where each shard lives (proto/queue.proto). Shard 0 has the
 * original; every other shard has a copy, and acts on that. scheduler/member/README.md explains it.
 *
 * Borrows: decoded slices and arrays are in the arena. Thread: any. Errors: PR_EPARSE, PR_ETOOBIG. */
#ifndef PR_WIRE_CLUSTER_H
#define PR_WIRE_CLUSTER_H

#include "common/wire/messages.h"

enum {
    WIRE_MEMBERS_MAX = 128,
    WIRE_REPLICAS_MAX = 16, /* in one place, with those that are going */
    WIRE_ZONE_MAX = 63,
    WIRE_JOIN_TOKENS_MAX = 64,
    WIRE_JOIN_HASH_BYTES = 32,
    WIRE_ADMITTED_MAX = 1024,
    WIRE_RECORD_MAX = 512 * 1024,
};

struct wire_member {
    uint64_t id; /* > 0, never used again */
    struct pr_slice name;
    bool voter;           /* in shard 0, and in all shards of a record without places */
    bool founder;         /* a member from the start: shard 0's group was created with it */
    bool drained;         /* should not lead a shard if another member can */
    bool leaving;         /* removed; it is forgotten and refused as soon as no group counts its vote */
    bool standby;         /* an operator wants it without a vote, so it gets no replica but that of shard 0 */
    uint64_t incarnation; /* random id of its data directory: a node with another directory is another member */
    struct pr_slice address, bulk_address, peer_address, admin, key; /* as given by the node or by the join list */
    struct pr_slice zone;                                            /* empty: none */
};

/* A replica's Raft id is its member's id with a generation: the revision of the record that put it there or recovered
 * its shard, or 0. A replica that is deleted and comes back has forgotten its votes, so it must be somebody else. */
static inline uint64_t pr_wire_replica_id(uint64_t member, uint64_t generation) { return generation << 32 | member; }
static inline uint64_t pr_wire_member_of(uint64_t replica) { return replica & UINT32_MAX; }
static inline uint64_t pr_wire_generation_of(uint64_t replica) { return replica >> 32; }

struct wire_replica {
    uint64_t id;
    bool going; /* the group is to drop it; its node keeps it until the record drops it too */
};

enum wire_shard_life {
    WIRE_SHARD_OPEN,
    WIRE_SHARD_CLOSED,  /* takes no new mail */
    WIRE_SHARD_RETIRED, /* has no replicas */
    WIRE_SHARD_LIFE_NR,
};

/* Where a shard lives. Shard 0 lists no replicas, because every member has one. */
struct wire_place {
    enum wire_shard_life life;
    bool sealed;         /* closed or retired, and its heir takes what is heard about its mail */
    uint64_t life_since; /* the revision that last changed these two */
    uint64_t since;      /* the revision that last changed its replicas */
    uint64_t leader;     /* the member that should lead it; 0: any */
    struct wire_replica *replicas;
    size_t n;
    uint64_t *founders; /* the replicas that its group begins with; each of them creates it so */
    size_t n_founders;
};

/* The latest new start of a shard that had lost its majority (scheduler/member/recovery.h). */
struct wire_recovery {
    uint32_t shard;
    uint64_t generation; /* the revision that ordered it; replicas of an earlier one belong to the old group */
    uint64_t member;     /* the only voter that the new group begins with */
    uint64_t term;       /* that it begins with */
    uint64_t at_ms;
    uint64_t spent_ms; /* its quotas count as used up in the period that has this time; 0: in none */
    bool abandoned;    /* it begins empty */
    bool stale;        /* its state may lack more than the last moments of the old group */
    bool minority;     /* most members are lost, so the others need no leases from them */
};

/* With it machines may join: common/join/token.h. */
struct wire_join_token {
    uint8_t hash[WIRE_JOIN_HASH_BYTES];
    uint32_t roles; /* one bit for each enum pr_role */
    uint32_t uses;  /* that are left */
    uint64_t expires_ms;
};

/* A key that has joined. That of a scheduler is here only until it is a member's. */
struct wire_admitted {
    struct pr_slice key, node;
    uint32_t role;
    uint64_t at_ms;
    uint64_t token; /* the id of the token; 0: a join secret */
};

struct wire_cluster {
    uint64_t cluster_id;    /* random, chosen once */
    uint64_t revision;      /* increases with each change */
    uint64_t next_id;       /* higher than every id ever given */
    uint32_t n_homes;       /* the shards of the first start; names are hashed over them, so this never changes */
    uint32_t feature_level; /* version.h: a level that all members have reached; never decreases */
    struct wire_member *members;
    size_t n;
    uint64_t *preferred; /* for each shard the leader that an operator chose, or 0; n_preferred may be less */
    size_t n_preferred;
    uint32_t copies;           /* queue.copies as it is in force; 0: the planner has not run yet */
    struct wire_place *places; /* by number of the shard */
    size_t n_places;           /* 0: there are only the homes, and each lives on every member; else >= n_homes */
    bool stand_ins;            /* others may keep the limits of a home without a leader; never cleared */
    struct wire_key_owners key_owners;
    struct wire_join_token *tokens;
    size_t n_tokens;
    struct wire_admitted *keys;
    size_t n_keys;
    struct wire_recovery *recoveries; /* at most one for each shard */
    size_t n_recoveries;
};

/* NULL: the shard has never been recovered. */
static inline const struct wire_recovery *pr_wire_recovery_of(const struct wire_cluster *c, uint32_t shard)
{
    for (size_t i = 0; i < c->n_recoveries; i++)
        if (c->recoveries[i].shard == shard)
            return &c->recoveries[i];
    return NULL;
}

/* The numbers of all shards are below this. */
static inline uint32_t pr_wire_shards_end(const struct wire_cluster *c)
{
    return c->n_places > 0 ? (uint32_t)c->n_places : c->n_homes;
}

/* The shard that answers for a sealed one. It is a home, and homes never retire. */
static inline uint32_t pr_wire_heir(uint32_t shard, uint32_t n_homes) { return shard % n_homes; }

void pr_wire_cluster_encode(const struct wire_cluster *c, struct pr_buf *out);
PR_MUST_USE int pr_wire_cluster_decode(struct pr_slice in, struct pr_arena *arena, struct wire_cluster *ret);

static inline bool pr_wire_is_minority(const struct wire_cluster *c)
{
    for (size_t i = 0; i < c->n_recoveries; i++)
        if (c->recoveries[i].minority)
            return true;
    return false;
}

#endif
