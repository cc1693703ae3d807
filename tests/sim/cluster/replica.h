/* replica.h - shared by raft_host.c (the groups) and disks.c (what survives their processes). */
#ifndef SIM_CLUSTER_REPLICA_H
#define SIM_CLUSTER_REPLICA_H

#include "scheduler/storage/raft/raft_host.h"
#include "scheduler/storage/store/kv.h"
#include "world.h"

struct image {
    struct kv *kv;
    uint64_t index, term;
};

struct replica {
    struct world *w;
    unsigned node;
    uint32_t shard;
    struct rm_disk disk;
    struct kv *kv;
    struct kv_ops kv_ops;      /* the store's, except that closing keeps the content, and images can be installed */
    struct kv *arriving;       /* an image that is being installed */
    struct pr_buf old_applied; /* applied index of the checkpoint before the last */
    struct pr_buf last_applied;
    struct raft_host *host;    /* NULL: the process is down */
    bool image_coming;
    /* damage.c */
    int (*sound_get)(struct kv *kv, enum kv_cf cf, struct pr_slice key, struct pr_buf *out);
    bool resigning;
};

struct proposal {
    struct pr_list link;
    uint64_t index, term;
    struct rm_bytes *bytes; /* while waiting */
    raft_host_done_fn on_done;
    void *data;
};

struct raft_host {
    struct replica *r;
    struct proc *proc;
    uv_loop_t *loop;
    struct fsm *fsm;
    struct raft_host_callbacks callbacks;
    struct rm rm;
    uint64_t applied, led_term, armed_us;
    bool calls, changed, follower_late;
    struct pr_list waiting, proposals;
    uint32_t inflight;
    struct fsm_effects effects;
    bool syncing;
    uint64_t sync_index, sync_term;
    uint64_t next_spill_us;
    uint64_t generation, store_needs; /* as in scheduler/storage/raft/raft_internal.h */
};

struct committed {
    uint64_t term, hash;
};
struct raft_world {
    struct replica replicas[NODES_MAX][SHARDS_MAX];
    struct committed *committed[SHARDS_MAX];
    uint64_t n_committed[SHARDS_MAX], cap_committed[SHARDS_MAX];
    struct pr_map leaders[SHARDS_MAX]; /* term -> node + 1 */
    uint64_t slow_us[NODES_MAX];
    bool full[NODES_MAX];
};

/* disks.c. At "sim/NODE/SHARD/..."; what a crash of the machine leaves; an image for a follower that is behind the log. */
struct replica *replica_at(const char *dir);
void replica_checkpoint(struct replica *r);
void replica_need_image(void *data, unsigned to);

/* damage.c: no body of this replica can be read until it is rebuilt. */
void replica_damage(struct replica *r);

/* raft_host.c: its clock; sets the timer of what is due next; a message comes in. */
uint64_t host_local_ms(const struct raft_host *h);
void host_arm(struct raft_host *h);
void host_arrive(struct world *w, void *ptr, uint64_t value);

#endif
