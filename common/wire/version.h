/* version.h - protocol versions and feature levels: which processes understand each other, and what the whole cluster can do.
 *
 * Every frame carries the protocol version. It changes when older processes would misunderstand new frames. HELLO and
 * HELLO_OK are read in any version, so that both sides can refuse a peer of an unknown version with a log line. So
 * their present fields must keep their place and meaning for ever.
 *
 * They also carry a feature level. It grows with each feature that must not be used before all members know it, such as
 * a new command in the log. The cluster works at a level that all its members have.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_WIRE_VERSION_H
#define PR_WIRE_VERSION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    WIRE_VERSION = 1,        /* the version that we send */
    WIRE_VERSION_OLDEST = 1, /* the oldest version that we accept */
    WIRE_FEATURE_LEVEL = 18,
};

/* Features that need a level. */
enum {
    WIRE_LEVEL_REPLACE = 2, /* queue: replacing a message's recipients, and returning mail on request */
    WIRE_LEVEL_LIMITS = 3,  /* temporary limits set by operators; an older leader would not know them and exceed them */
    WIRE_LEVEL_REQUEST = 4, /* queue: a token is stored with the fingerprint of its request */
    WIRE_LEVEL_WARMUP = 5,  /* scheduler: budgets of new sources; an older member would take the frames for those of Raft */
    WIRE_LEVEL_HELD = 5,    /* gate: what lanes may hold is recorded; after an older leader the records would not cover it */
    WIRE_LEVEL_CAMPAIGN = 6, /* queue: flows of campaigns; an older leader would take each for a tenant */
    WIRE_LEVEL_LOG = 7,      /* raft: several writes of the log at a time; older programs refuse such a log */
    WIRE_LEVEL_NOTES = 7,    /* queue: notes of ingress nodes */
    WIRE_LEVEL_ANYWHERE = 8, /* queue: times and priorities of mail, counts for TLS reports */
    WIRE_LEVEL_EVENTS = 9,   /* queue: the event log and the suppression lists */
    WIRE_LEVEL_ISOLATION = 10, /* scopes of back-offs, loans of allowances, repair of replicas */
    WIRE_LEVEL_TYPED_FRAMES = 11, /* frames between schedulers are protobuf messages with a type; commands may state a kind */
    WIRE_LEVEL_PLACEMENT = 12, /* a shard lives on some of the members, so no node may rely on having all of them */
    WIRE_LEVEL_PACKING = 13,   /* queue: packed chunks and their dictionaries; signatures kept for the next attempt */
    WIRE_LEVEL_CUSTOMERS = 14, /* queue: tenants, domains, credentials and webhooks as rows; the sender's data in envelopes */
    WIRE_LEVEL_STATISTICS = 15, /* queue: statistics, providers in events and their index; mail taken over from another MTA */
    WIRE_LEVEL_SERVICE = 16,    /* queue: shares, plans and the life cycle of tenants; erasure */
    WIRE_LEVEL_RECOVERY = 16,   /* fencing of machines, recovery of one shard, backups and their journal */
    WIRE_LEVEL_IDLE = 16,       /* bus: idle links send no heartbeats */
    WIRE_LEVEL_LINES = 16,      /* deliverer: jobs that must run one after the other */
    WIRE_LEVEL_REFUSALS = 17,   /* queue: events about refused mail and about limits */
    WIRE_LEVEL_OUTCOMES = 18,   /* queue: keys of mailings, stored templates, repairs from a backup */
};

bool pr_wire_version_supported(uint32_t version);

/* Returns the level at which the cluster works. present: its level so far, 0 in a new cluster; the level never decreases, because
 * data written at it stays. levels: the last one that each member sent; a 0 (member never heard) prevents any increase. */
uint32_t pr_wire_cluster_level(uint32_t present, const uint32_t *levels, size_t n);
/* May a member with that level join a cluster that works at `present`? */
bool pr_wire_level_admits(uint32_t present, uint32_t level);

#endif
