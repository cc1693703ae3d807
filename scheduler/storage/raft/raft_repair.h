/* raft_repair.h - the part of a Raft host that replaces a damaged store (raft_repair.c). Private to the host. */
#ifndef PR_RAFT_RAFT_REPAIR_H
#define PR_RAFT_RAFT_REPAIR_H

#include "scheduler/storage/store/kv.h"

struct raft_host;

/* A committed entry. libraft owns its bytes, and keeps them until the next snapshot. */
struct repair_entry {
    uint64_t index, term;
    struct pr_slice bytes;
};

struct raft_repair {
    struct repair_entry *entries; /* while the store is not sound: all commands after the index `from` */
    size_t n, cap;
    uint64_t from, bytes;
    bool keeping;
    bool resigning;            /* the owner was told that on_follower follows */
    uint64_t led_term, led_ms; /* the last term that this node has won, and when */
    unsigned attempts, asked;  /* members are asked in turn */
    bool alone_at_start;       /* the log names no other voter */
};

enum kv_health pr_raft_repair_health(const struct raft_host *h);
enum kv_health pr_raft_repair_health_of(struct raft_host *h, uint64_t node);
static inline bool pr_raft_repair_is_lost(const struct raft_host *h) { return pr_raft_repair_health(h) == KV_LOST; }

/* The state machine could not read or write. If the store is damaged, its state is given up; otherwise this is fatal.
 */
void pr_raft_repair_failed(struct raft_host *h, const char *text);
/* During the start: the state does not fit the log. True: it is given up, because other members have one. */
bool pr_raft_repair_replaces(struct raft_host *h, const char *why);

/* May this node, if libraft lets it lead, serve its owner? */
bool pr_raft_repair_may_serve(struct raft_host *h);
/* In each turn of the loop. */
void pr_raft_repair_turn(struct raft_host *h);

/* Call it with each committed command. */
void pr_raft_repair_keep(struct raft_host *h, uint64_t index, uint64_t term, struct pr_slice bytes);
/* True: no snapshot may be taken, because the log is needed after the checkpoint that comes. */
bool pr_raft_repair_needs_log(const struct raft_host *h);
/* True: so much log is kept that no more may be accepted. */
bool pr_raft_repair_is_full(const struct raft_host *h);
/* libraft may drop the entries up to this index. */
void pr_raft_repair_restart(struct raft_host *h, uint64_t index);
void pr_raft_repair_fini(struct raft_host *h);

#endif
