/* disk_keeper.c - the thread for work that is not urgent: it prepares segments before the writer needs them, stores
 * snapshot manifests, and turns files that the log no longer needs into spares and then into segments.
 *
 * Files leave the log one by one, oldest first, and the directory is synced before a file is written under its next
 * name. So the log has no gap after a crash. */
#include <errno.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "scheduler/storage/raftlog/disk_internal.h"

/* ---------------------------------------------------------------------------------------------------------- the jobs */

/* Each of these functions is called and returns with the lock held, and releases it while it works. */

static void give_ready(struct disk *d, const struct disk_segment *s)
{
    d->ready[d->n_ready++] = *s;
    uv_cond_broadcast(&d->wake_turn);
    uv_async_send(&d->async); /* tells the loop that there is more room */
}

/* Only the prepared files are left, so the loop reports a smaller capacity. */
static void tell_full(struct disk *d)
{
    d->keeper_full = true;
    uv_async_send(&d->async);
}

static bool make_ready(struct disk *d)
{
    struct disk_segment s, old = {0};
    uint64_t seq = d->next_seq;
    bool reuse = d->n_spares > 0;
    enum disk_haste haste = d->n_ready == 0 ? DISK_SOON : DISK_LEISURE;
    if (reuse) {
        old = d->spares[0];
        d->n_spares--;
        for (size_t i = 0; i < d->n_spares; i++)
            d->spares[i] = d->spares[i + 1];
    }
    uv_mutex_unlock(&d->lock);
    int err = reuse ? pr_disk_segment_reuse(d, &old, seq, haste, &s) : pr_disk_segment_make(d, seq, haste, &s);
    uv_mutex_lock(&d->lock);
    if (err == 0) {
        d->next_seq++;
        d->keeper_full = false;
        d->busy_until_ns = uv_hrtime() + DISK_BUSY_MS * UINT64_C(1000000);
        if (reuse) {
            d->stats.reused++;
            d->stats.prepared_bytes += old.size - old.end + DISK_BLOCK;
        } else {
            d->stats.prepared_bytes += s.size + DISK_BLOCK;
        }
        give_ready(d, &s);
        return true;
    }
    char name[32];
    pr_disk_segment_name(name, "log", seq);
    if (err == ENOSPC)
        tell_full(d);
    else
        pr_disk_fail(d, err, "make", name);
    return false;
}

static bool store_manifest(struct disk *d)
{
    struct disk_put *p = d->put;
    uv_mutex_unlock(&d->lock);
    int err = pr_disk_manifest_store(d->dir, p);
    uv_mutex_lock(&d->lock);
    if (err == 0) {
        d->put = NULL;
        d->keep_from = PR_MAX(d->keep_from, p->keep_from);
        pr_list_push_back(&d->done_puts, &p->link);
        uv_async_send(&d->async);
        return true;
    }
    if (err == ENOSPC)
        tell_full(d);
    else
        pr_disk_fail(d, err, "store", "a snapshot manifest");
    return false;
}

/* Does the oldest segment hold only entries that are no longer needed? */
static bool may_go(const struct disk *d)
{
    return d->n_live > 1 && d->live[0].last < d->keep_from;
}

static size_t spares_max(const struct disk *d)
{
    return !d->keeper_full && uv_hrtime() < d->busy_until_ns ? DISK_SPARES_BUSY : DISK_SPARES;
}

static bool drop_spare(struct disk *d)
{
    char name[32];
    pr_disk_segment_name(name, "spare", d->spares[--d->n_spares].seq);
    uv_mutex_unlock(&d->lock);
    int err = pr_disk_remove(d->dir, name);
    uv_mutex_lock(&d->lock);
    if (err != 0)
        pr_disk_fail(d, err, "remove", name);
    return err == 0;
}

static bool let_go(struct disk *d)
{
    struct disk_segment s = d->live[0];
    bool reuse = s.size == d->config.segment_bytes && d->n_spares < spares_max(d) && s.seq >= d->clean_seq;
    char name[32], spare[32];
    pr_disk_segment_name(name, "log", s.seq);
    pr_disk_segment_name(spare, "spare", s.seq);
    uv_mutex_unlock(&d->lock);
    int err = reuse ? pr_disk_rename(d->dir, name, spare) : pr_disk_remove(d->dir, name);
    if (err == 0 && !reuse)
        err = pr_disk_sync_dir(d->dir);
    uv_mutex_lock(&d->lock);
    if (err != 0) {
        pr_disk_fail(d, err, "remove", name);
        return false;
    }
    for (size_t i = 1; i < d->n_live; i++)
        d->live[i - 1] = d->live[i];
    d->n_live--;
    if (reuse)
        d->spares[d->n_spares++] = s;
    return true;
}

/* ---------------------------------------------------------------------------------------------------------- the thread */

/* An entry may be applied before it is on this disk, but the next start refuses a log that ends before its snapshot. */
static bool has_written(const struct disk *d, uint64_t index)
{
    return d->unwritten[DISK_OP_TRUNCATE] == 0 && (d->unwritten[DISK_OP_APPEND] == 0 || d->live[d->n_live - 1].last >= index);
}

/* Does one job. False: there is nothing to do. *ret_failed: there was no space, try again later. Manifests come early,
 * because they are rare and small and free segments; reusing a spare file comes before freeing another segment. */
static bool work(struct disk *d, bool *ret_failed)
{
    *ret_failed = false;
    if (d->n_spares > spares_max(d) || (d->n_spares > 0 && d->spares[0].seq < d->clean_seq))
        *ret_failed = !drop_spare(d);
    else if (d->put != NULL && has_written(d, d->put->index))
        *ret_failed = !store_manifest(d);
    else if (may_go(d) && (d->n_ready == DISK_READY || d->n_spares == 0))
        *ret_failed = !let_go(d);
    else if (d->n_ready < DISK_READY)
        *ret_failed = !make_ready(d);
    else
        return false;
    return true;
}

/* Without space, only frees segments that are no longer needed. */
static void work_without_space(struct disk *d)
{
    while (!d->stop && may_go(d) && let_go(d))
        continue;
}

static void rest(struct disk *d)
{
    if (d->n_spares > DISK_SPARES)
        (void)uv_cond_timedwait(&d->wake_keeper, &d->lock, DISK_BUSY_MS * UINT64_C(1000000));
    else
        uv_cond_wait(&d->wake_keeper, &d->lock);
}

void pr_disk_keeper_main(void *arg)
{
    struct disk *d = arg;
    uv_mutex_lock(&d->lock);
    while (!d->stop) {
        bool failed;
        if (!work(d, &failed)) {
            rest(d);
        } else if (failed && !d->stop) {
            work_without_space(d);
            if (!d->stop)
                (void)uv_cond_timedwait(&d->wake_keeper, &d->lock, (uint64_t)d->config.retry_ms * 1000000);
        }
    }
    d->threads--;
    uv_async_send(&d->async);
    uv_mutex_unlock(&d->lock);
}
