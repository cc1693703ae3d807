/* disks.c - the replicas' disks: the store in memory behind the interface of scheduler/storage/store/kv_rocks.h, and images of it
 * for followers. They survive their process. These definitions replace the real ones when the program is linked. */
#include "replica.h"

#include "accidents.h"
#include "scheduler/storage/store/keyspace.h"
#include "tests/support/kv_mem.h"
#include "scheduler/storage/store/kv_rocks.h"

static void keep_open(struct kv *kv)
{
    (void)kv; /* it belongs to the disk, and stays */
}

static int take_over(struct kv *kv, const char *path)
{
    struct replica *r = pr_container_of(kv->ops, struct replica, kv_ops);
    (void)path;
    pr_kv_mem_copy(kv, r->arriving);
    return 0;
}

static void own(struct replica *r, struct kv *kv)
{
    r->kv = kv;
    r->kv_ops = *kv->ops;
    r->kv_ops.close = keep_open;
    r->kv_ops.adopt = take_over;
    kv->ops = &r->kv_ops;
}

static void discard(struct kv *kv)
{
    /* Stores in memory share one table of operations, so any of them can be asked for it. */
    struct kv *other = pr_kv_mem_new();
    kv->ops = other->ops;
    kv_close(other);
    kv_close(kv);
}

void raft_init_world(struct world *w)
{
    w->raft = pr_new(struct raft_world);
    for (unsigned n = 0; n < NODES_MAX; n++)
        for (uint32_t s = 0; s < SHARDS_MAX; s++) {
            struct replica *r = &w->raft->replicas[n][s];
            r->w = w;
            r->node = n;
            r->shard = s;
            rm_disk_init(&r->disk);
            own(r, pr_kv_mem_new());
        }
    for (uint32_t s = 0; s < SHARDS_MAX; s++)
        pr_map_init(&w->raft->leaders[s], 1);
}

static void image_arrive(struct world *w, void *ptr, uint64_t value);

struct shipment {
    struct image image;
    struct replica *to;
    unsigned from;
};

static void shipment_free(struct shipment *s)
{
    discard(s->image.kv);
    pr_free(s);
}

void raft_fini_world(struct world *w)
{
    for (size_t i = 0; i < w->n_heap; i++) {
        if (w->heap[i].run == host_arrive)
            rm_msg_free(w->heap[i].ptr);
        else if (w->heap[i].run == image_arrive)
            shipment_free(w->heap[i].ptr);
    }
    for (unsigned n = 0; n < NODES_MAX; n++)
        for (uint32_t s = 0; s < SHARDS_MAX; s++) {
            struct replica *r = &w->raft->replicas[n][s];
            rm_disk_fini(&r->disk);
            discard(r->kv);
            pr_buf_fini(&r->old_applied);
            pr_buf_fini(&r->last_applied);
        }
    for (uint32_t s = 0; s < SHARDS_MAX; s++) {
        pr_free(w->raft->committed[s]);
        pr_map_fini(&w->raft->leaders[s]);
    }
    pr_free(w->raft);
}

/* "sim/NODE/SHARD/..." */
struct replica *replica_at(const char *dir)
{
    struct pr_slice rest = pr_slice_str(dir), part;
    uint32_t node = 0, shard = 0;
    (void)pr_slice_cut(rest, '/', &rest);
    part = pr_slice_cut(rest, '/', &rest);
    int rc = pr_parse_u32(part, NODES_MAX - 1, &node);
    part = pr_slice_cut(rest, '/', &rest);
    if (rc == 0)
        rc = pr_parse_u32(part, SHARDS_MAX - 1, &shard);
    pr_assert(rc == 0);
    return &the_world()->raft->replicas[node][shard];
}

void pr_kv_rocks_settings_default(struct kv_rocks_settings *s) { *s = (struct kv_rocks_settings){0}; }

int pr_kv_rocks_open(const char *dir, const struct kv_rocks_settings *settings, struct kv **ret_kv,
                     struct pr_buf *reterr_text)
{
    (void)settings;
    (void)reterr_text;
    *ret_kv = replica_at(dir)->kv;
    return 0;
}

static void applied_row(struct kv *kv, struct pr_buf *out)
{
    struct key k = pr_key_applied();
    pr_buf_clear(out);
    int rc = kv_get(kv, KV_META, key_slice(&k), out);
    pr_assert(rc == 0 || rc == PR_ENOTFOUND);
}

void replica_checkpoint(struct replica *r)
{
    struct pr_buf b = r->old_applied;
    r->old_applied = r->last_applied;
    r->last_applied = b;
    applied_row(r->kv, &r->last_applied);
    (void)r->kv->ops->checkpoint(r->kv, "");
}

static void put_row(struct kv *kv, enum kv_cf cf, struct pr_slice key, struct pr_slice value)
{
    struct kv_batch *b = kv->ops->batch_new(kv);
    kv->ops->batch_put(b, cf, key, value);
    (void)kv->ops->write(kv, b);
    kv->ops->batch_free(b);
}

void raft_crash(struct world *w, unsigned node)
{
    for (uint32_t s = 0; s < w->plan.shards; s++) {
        struct replica *r = &w->raft->replicas[node][s];
        rm_disk_crash(&r->disk, &w->rng);
        if (pr_kv_mem_violations(r->kv) > 0)
            broken("node %u, shard %u: a key that is written once was put or removed twice", node, s);
        pr_kv_mem_crash(r->kv);
        if (w->mutation == MUT_APPLIED_APART && r->old_applied.len > 0) {
            struct key k = pr_key_applied();
            put_row(r->kv, KV_META, key_slice(&k), pr_buf_slice(&r->old_applied));
        }
        r->image_coming = false;
    }
}

void raft_slow(struct world *w, unsigned node, uint64_t max_us)
{
    w->raft->slow_us[node] = max_us;
}

void raft_full(struct world *w, unsigned node, bool full)
{
    w->raft->full[node] = full;
}

/* --- images for followers that have fallen behind the log --- */

/* As in scheduler/storage/raft/raft_install.c: the state machine takes over the store, and the log starts anew after it. If the
 * process dies right then, both are on its disk. */
static void install(struct replica *r, struct shipment *s)
{
    struct world *w = r->w;
    struct raft_host *h = r->host;
    struct pr_buf text = {0};
    struct proc *before = dlv_client_enter(h->proc);
    w->n.installs++;
    r->arriving = s->image.kv;
    if (pr_fsm_adopt(h->fsm, "", &text) != 0)
        broken("node %u: %s", r->node, pr_buf_cstr(&text));
    r->arriving = NULL;
    if (pr_fsm_applied(h->fsm) != s->image.index)
        broken("node %u: an image at %" PRIu64 " has %" PRIu64, r->node, s->image.index, pr_fsm_applied(h->fsm));
    applied_row(r->kv, &r->last_applied);
    pr_buf_clear(&r->old_applied);
    rm_disk_reset(&r->disk, s->image.index, s->image.term);
    h->applied = s->image.index;
    h->generation = h->applied + 1;
    h->store_needs = UINT64_MAX;
    rm_installed(&h->rm, s->from, s->image.index, host_local_ms(h));
    if (h->callbacks.on_installed != NULL)
        h->callbacks.on_installed(h->callbacks.data, s->image.index);
    host_arm(h);
    leave(before);
    if (w->faults && chance(w, 200000)) {
        node_crash(w, r->node);
        node_start(w, r->node);
    }
}

static void image_arrive(struct world *w, void *ptr, uint64_t value)
{
    struct shipment *s = ptr;
    struct replica *r = s->to;
    if (r->host != NULL && r->host->proc->paused_us > w->us) {
        after(w, NULL, r->host->proc->paused_us - w->us, image_arrive, s, value);
        return;
    }
    r->image_coming = false;
    bool cut = w->cut[PROC_NODE + s->from][PROC_NODE + r->node] || !accidents_pass(w, s->from, r->node, false);
    /* Raft 7: if the log has the image's last entry, it continues. The entries after that one may already have counted for a majority. */
    bool needed = r->host != NULL && r->host->rm.commit < s->image.index &&
                  rm_disk_term(&r->disk, s->image.index) != s->image.term;
    if (needed && !cut && r->host->rm.role == RM_FOLLOWER)
        install(r, s);
    shipment_free(s);
}

void replica_need_image(void *data, unsigned to)
{
    struct raft_host *h = data;
    struct world *w = h->r->w;
    struct replica *r = &w->raft->replicas[to][h->r->shard];
    /* After a restart the store is ahead of what the log has applied. The real host serves it all the same. */
    const uint64_t index = pr_fsm_applied(h->fsm);
    if (r->host == NULL || r->image_coming || h->calls || index < h->applied || index > rm_disk_last(h->rm.disk))
        return;
    pr_stage_set_log(pr_fsm_stage(h->fsm), &(struct stage_log){.from = UINT64_MAX});
    if (pr_fsm_spill(h->fsm) != 0)
        broken("spill: %s", pr_fsm_error(h->fsm));
    struct shipment *s = pr_new(struct shipment);
    s->from = h->r->node;
    s->to = r;
    struct kv *copy = pr_kv_mem_new();
    pr_kv_mem_copy(copy, h->r->kv);
    s->image = (struct image){copy, index, rm_disk_term(h->rm.disk, index)};
    r->image_coming = true;
    after(w, NULL, between(w, 200, 3000) * 1000, image_arrive, s, 0);
}
