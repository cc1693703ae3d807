/* node_report.h - what each scheduler tells all others about itself and the shards that it leads (proto/peer.proto).
 *
 * Borrows: the decoded array is in the arena. Thread: any. Errors: PR_EPARSE. */
#ifndef PR_WIRE_NODE_REPORT_H
#define PR_WIRE_NODE_REPORT_H

#include "common/mail/timeliness.h"
#include "common/wire/cluster.h"

enum { WIRE_TO_KEYRING = 0xfffe }; /* like WIRE_TO_NODE, for master keys (common/customers/master_key.h) */
enum { WIRE_TO_NODE = 0xffff };    /* in place of a shard's number, in the header of such a frame */

struct wire_replica_report {
    uint64_t id;
    bool votes;
    bool heard;   /* its leader has heard of it lately */
    bool current; /* it has the log, or nearly */
};

/* A shard as its leader sees it. */
struct wire_shard_report {
    uint32_t shard;
    uint64_t term;
    uint64_t revision; /* of the record that it has applied */
    uint64_t messages, bytes;
    struct mail_timeliness timeliness;
    bool may_seal, may_retire;                              /* scheduler/shard/cluster/shard_life.c */
    bool changing;                                          /* a change of its members is not committed yet */
    struct wire_replica_report replicas[WIRE_REPLICAS_MAX]; /* of shard 0: the voters */
    size_t n;
};

/* What the sender promises the receiver (scheduler/state/leases.h). The sets have one bit for each home. */
struct wire_promise {
    uint64_t stamp;         /* the sender's process and time; 0: it promises nothing */
    uint64_t echo;          /* the last stamp that it has from the receiver */
    uint64_t doubts;        /* their gates get no lease */
    uint64_t taken;         /* it has backed a stand-in, which may still have something lent */
    uint64_t backs;         /* the receiver may stand in */
    uint64_t lends;         /* the sender stands in */
    uint64_t keys_revision; /* shards with an older record get no lease for their keys */
    bool keys_settled;      /* nor do they have one left */
};

/* A replica that knows no leader. */
struct wire_unled_report {
    struct wire_shard_report shard; /* term, messages, and the voters of its group */
    uint64_t replica;
    uint64_t last_term, last_index; /* the end of its log */
    bool damaged;                   /* its store cannot be used */
};

/* The delays of a scheduler, and why it is on probation (scheduler/node/slow_watch.h). */
enum wire_slow { WIRE_SLOW_NO, WIRE_SLOW_DISK, WIRE_SLOW_STALLS, WIRE_SLOW_NR };
struct wire_node_delays {
    uint32_t disk_ms, stall_ms;
    enum wire_slow slow;
};

struct wire_node_report {
    uint64_t free_bytes;
    unsigned admission; /* as in wire_shard_state */
    bool nearly_full;   /* it should get no more replicas */
    struct wire_shard_report *led;
    size_t n;
    struct wire_promise promise;
    struct wire_node_delays delays;
    /* For scheduler/member/recovery.h. */
    struct wire_unled_report *unled;
    size_t n_unled;
    uint64_t recovered;     /* the generation of the latest recovery that it knows */
    bool returning;         /* it was away, and may have missed one */
    struct pr_slice record; /* the cluster's, for a node that has missed one; mostly empty */
};

void pr_wire_node_report_encode(const struct wire_node_report *r, struct pr_buf *out);
PR_MUST_USE int pr_wire_node_report_decode(struct pr_slice in, struct pr_arena *arena, struct wire_node_report *ret);

#endif
