/* raft_hash.c - reads the whole state in the thread pool while the loop goes on. For a hash, which compares replicas,
 * the loop thread writes the stage to the store and opens iterators, which keep seeing that state. For a backup it is a
 * checkpoint, during which nothing spills (fsm.h). One job at a time. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/raft/raft_internal.h"
#include "scheduler/storage/store/kv.h"

struct hash_job {
    uv_work_t work;
    struct raft_host *host;
    struct stage_scan *scan; /* hash */
    char *path;              /* backup */
    uint64_t applied, hash;
    int error;
    raft_host_hash_fn on_done;
    void *data;
};

static void hash_work(uv_work_t *work)
{
    struct hash_job *j = work->data;
    struct kv *kv = pr_stage_kv(pr_fsm_stage(j->host->fsm));
    j->error = j->path == NULL ? pr_stage_scan_hash(j->scan, &j->hash) : kv->ops->checkpoint(kv, j->path);
}

static void hash_done(uv_work_t *work, int status)
{
    struct hash_job *j = work->data;
    struct raft_host *h = j->host;
    (void)status;
    if (j->scan != NULL)
        pr_stage_scan_free(j->scan);
    else
        pr_fsm_hold_spill(h->fsm, false);
    pr_free(j->path);
    h->hashing = NULL;
    j->on_done(j->data, h->stopping ? PR_ECLOSED : j->error, j->applied, j->hash);
    pr_free(j);
    if (h->stopping)
        pr_raft_host_maybe_stopped(h);
    else
        pr_raft_host_wake(h); /* a flush may be waiting for this */
}

static int may_read(const struct raft_host *h)
{
    if (h->dead || h->stopping)
        return PR_ECLOSED;
    return h->hashing != NULL || pr_fsm_spill_held(h->fsm) || pr_raft_install_busy(h) || pr_raft_repair_needs_log(h) ? PR_EAGAIN : 0;
}

static void begin(struct raft_host *h, struct stage_scan *scan, const char *path, raft_host_hash_fn on_done, void *data)
{
    struct hash_job *j = pr_new(struct hash_job);
    *j =
        (struct hash_job){.host = h, .scan = scan, .applied = pr_fsm_applied(h->fsm), .on_done = on_done, .data = data};
    j->path = path == NULL ? NULL : pr_strdup(path);
    j->work.data = j;
    h->hashing = j;
    int rv = uv_queue_work(h->loop, &j->work, hash_work, hash_done);
    pr_assert(rv == 0);
}

int pr_raft_host_hash(struct raft_host *h, raft_host_hash_fn on_done, void *data)
{
    struct stage_scan *scan = NULL;
    int err = may_read(h);
    if (err != 0)
        return err;
    pr_raft_flush_whole(h);
    if (pr_fsm_scan_new(h->fsm, &scan) != 0) {
        pr_raft_repair_failed(h, pr_fsm_error(h->fsm));
        return PR_ECLOSED;
    }
    begin(h, scan, NULL, on_done, data);
    return 0;
}

bool pr_raft_host_reached(struct raft_host *h, uint64_t index)
{
    return pr_fsm_applied(h->fsm) >= index ||
           (may_read(h) == 0 && !pr_raft_install_pending(h) && raft_last_applied(&h->raft) >= index);
}

int pr_raft_host_backup(struct raft_host *h, const char *path, raft_host_hash_fn on_done, void *data)
{
    int err = may_read(h);
    if (err != 0)
        return err;
    pr_raft_flush_whole(h);
    if (pr_fsm_spill(h->fsm) != 0) {
        pr_raft_repair_failed(h, pr_fsm_error(h->fsm));
        return PR_ECLOSED;
    }
    pr_fsm_hold_spill(h->fsm, true);
    begin(h, NULL, path, on_done, data);
    return 0;
}
