/* A replica whose files of bodies cannot be read. The shard's part is the real one. What
 * scheduler/storage/raft/raft_repair.c does is modelled: the replica hands over when its shard has told it of a failed
 * read, and is rebuilt a little later. */
#include "replica.h"

enum { LOOK_US = 1000, REBUILD_US = 5000000 };

static int get_but_bodies(struct kv *kv, enum kv_cf cf, struct pr_slice key, struct pr_buf *out)
{
    const struct replica *r = pr_container_of(kv->ops, struct replica, kv_ops);
    if (cf != KV_BODY)
        return r->sound_get(kv, cf, key, out);
    atomic_store(&kv->health, KV_DAMAGED);
    return PR_ECORRUPT;
}

void replica_damage(struct replica *r)
{
    struct fsm *fsm = r->host->fsm;
    pr_stage_set_log(pr_fsm_stage(fsm), &(struct stage_log){.from = UINT64_MAX});
    if (pr_fsm_spill(fsm) != 0)
        broken("spill: %s", pr_fsm_error(fsm));
    r->sound_get = r->kv_ops.get;
    r->kv_ops.get = get_but_bodies;
}

static void rebuilt(struct world *w, void *ptr, uint64_t value)
{
    struct replica *r = ptr;
    (void)w;
    (void)value;
    r->kv_ops.get = r->sound_get;
    atomic_store(&r->kv->health, KV_SOUND);
    r->resigning = false;
}

static void hand_over(struct world *w, void *ptr, uint64_t value)
{
    struct replica *r = ptr;
    (void)value;
    for (unsigned n = 0; n < w->plan.nodes; n++) {
        struct raft_host *to = w->raft->replicas[n][r->shard].host;
        if (n == r->node || to == NULL || to->rm.disk->synced != rm_disk_last(&r->disk))
            continue;
        struct proc *before = dlv_client_enter(to->proc);
        rm_take_over(&to->rm, host_local_ms(to));
        host_arm(to);
        leave(before);
        after(w, NULL, REBUILD_US, rebuilt, r, 0);
        return;
    }
    after(w, NULL, LOOK_US, hand_over, r, 0);
}

bool pr_raft_host_unreadable(struct raft_host *h, bool vital)
{
    struct replica *r = h->r;
    if (vital || r->kv_ops.get != get_but_bodies)
        broken("node %u cannot read its store", r->node);
    if (!r->resigning)
        after(r->w, NULL, LOOK_US, hand_over, r, 0);
    r->resigning = true;
    loop_kick(h->loop);
    return true;
}
