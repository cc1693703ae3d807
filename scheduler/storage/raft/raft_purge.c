#include <dirent.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "scheduler/storage/queue/erasure_rows.h"
#include "scheduler/storage/raft/raft_internal.h"

#define DONE_FILE "purged"

/* A purge rewrites the whole store, so it takes at most a fiftieth of the time, however often it is asked for. */
enum { REST_FACTOR = 50, REST_MIN_MS = 60 * 1000, REST_MAX_MS = 12 * 3600 * 1000 };
enum { STAGGER_BYTES_PER_MS = 1024, STAGGER_MAX_MS = 3600 * 1000 };
enum { IDLE, BEGIN, LEAVE_LOG, REWRITE_STORE, CUT_LOG, AWAIT_CHECKPOINTS, STEP_NR };

/* Those with addresses in their keys come first, so that later changes replace RocksDB's manifest. */
static const enum kv_cf families[] = {KV_DEDUP, KV_GATE, KV_MSG, KV_RCPT, KV_EVENT, KV_BODY};

static struct kv *store_of(const struct raft_host *h) { return pr_stage_kv(pr_fsm_stage(h->fsm)); }

void pr_raft_purge_load(struct raft_host *h)
{
    struct pr_buf text = {0};
    char *path = pr_strdup_printf("%s/" DONE_FILE, h->flush_dir);
    if (pr_file_read(path, 32, &text) == 0)
        (void)!pr_parse_u64(pr_buf_slice(&text), pr_fsm_applied(h->fsm), &h->stats.purged);
    pr_buf_fini(&text);
    pr_free(path);
}

void pr_raft_purge_forget(struct raft_host *h)
{
    char *path = pr_strdup_printf("%s/" DONE_FILE, h->flush_dir);
    pr_raft_compact_stop(h);
    (void)unlink(path);
    pr_free(path);
    h->purge = (struct raft_purge){0};
    h->stats.purged = 0;
}

uint64_t pr_raft_purge_trailing(const struct raft_host *h, uint64_t index)
{
    return h->purge.step != CUT_LOG ? UINT64_MAX : index > h->purge.clean_from ? index - h->purge.clean_from : 1;
}

/* ---- the steps: each returns true when it is complete ---- */

/* All replicas learn of a purge at once. If they also worked at once, no majority would be quick. */
static bool stagger(struct raft_host *h)
{
    struct stage *stage = pr_fsm_stage(h->fsm);
    if (pr_erasure_mark(stage, ERASURE_PURGE) <= h->stats.purged)
        return false;
    uint64_t bytes = store_of(h)->ops->property(store_of(h), KV_PROP_DISK_BYTES) + pr_stage_bytes(stage);
    uint64_t most_ms = PR_MIN(bytes / STAGGER_BYTES_PER_MS, (uint64_t)STAGGER_MAX_MS);
    h->purge.next_ms = uv_now(h->loop) + pr_random_seed() % (most_ms + 1);
    return true;
}

static bool begin(struct raft_host *h)
{
    uint64_t index = pr_erasure_mark(pr_fsm_stage(h->fsm), ERASURE_PURGE);
    if (index <= h->stats.purged || h->raft.last_stored < index)
        return false;
    h->purge = (struct raft_purge){.step = BEGIN, .index = index};
    pr_disk_purge(h->backend);
    return true;
}

static bool leave_log(struct raft_host *h)
{
    if (h->durable < h->purge.index)
        pr_raft_host_flush(h);
    h->purge.clean_from = raft_last_index(&h->raft);
    return h->durable >= h->purge.index && pr_disk_purge_state(h->backend) != DISK_PURGE_WRITING;
}

static void rewrite_family(void *data)
{
    struct raft_host *h = data;
    struct kv *kv = store_of(h);
    uint64_t began = uv_hrtime();
    h->purge.error = kv->ops->rewrite == NULL ? 0 : kv->ops->rewrite(kv, families[h->purge.family]);
    h->purge.spent_ms += (uv_hrtime() - began) / 1000000;
    atomic_store(&h->compacted, true);
}

/* Old blob files go only when all of their bodies have moved. */
static bool has_room(struct raft_host *h)
{
    const struct pr_fsm_counters *c = pr_fsm_counters(h->fsm);
    bool has =
        pr_raft_compact_room(h) > fsm_stored_bytes(c) + c->upload_bytes + c->packing.dictionary_bytes + c->kept.bytes;
    if (!has && !h->purge.told)
        pr_raft_host_notice(h, "erased data stays on the volume of %s until it has room for a copy of the queue",
                            h->dir);
    h->purge.told = !has;
    return has;
}

static bool rewrite_store(struct raft_host *h)
{
    struct raft_purge *p = &h->purge;
    if (h->compacting)
        return false;
    p->family += p->rewriting && p->error == 0;
    if (p->error != 0)
        p->next_ms = uv_now(h->loop) + p->spent_ms;
    p->rewriting = p->family < PR_ARRAY_LEN(families) && has_room(h) && pr_raft_compact_with(h, rewrite_family);
    return p->family == PR_ARRAY_LEN(families);
}

/* This comes late, so that other members no longer need the entries. */
static bool cut_log(struct raft_host *h)
{
    bool removed = pr_disk_purge_state(h->backend) == DISK_PURGE_REMOVED;
    if (!removed)
        pr_raft_host_flush(h);
    return removed;
}

/* Those for backups and other members have links to the old files. They expire by themselves. */
static bool has_checkpoints(const struct raft_host *h)
{
    DIR *d = opendir(h->flush_dir);
    struct stat st;
    bool found = false;
    if (d == NULL)
        return true;
    for (const struct dirent *e; !found && (e = readdir(d)) != NULL;) /* NOLINT(concurrency-mt-unsafe): its own */
        found = e->d_name[0] != '.' && fstatat(dirfd(d), e->d_name, &st, 0) == 0 && S_ISDIR(st.st_mode);
    (void)closedir(d);
    return found;
}

static bool finish(struct raft_host *h)
{
    struct raft_purge *p = &h->purge;
    struct pr_buf text = {0};
    if (h->hashing != NULL || has_checkpoints(h))
        return false;
    pr_buf_u64(&text, p->index);
    (void)!pr_file_replace(h->flush_dir, DONE_FILE, 0600, pr_buf_slice(&text)); /* or the next start purges again */
    pr_buf_fini(&text);
    h->stats.purged = p->index;
    p->next_ms = uv_now(h->loop) + PR_MIN(REST_MIN_MS + p->spent_ms * REST_FACTOR, (uint64_t)REST_MAX_MS);
    return true;
}

void pr_raft_purge_watch(struct raft_host *h)
{
    static bool (*const steps[STEP_NR])(struct raft_host *) = {stagger,       begin,   leave_log,
                                                               rewrite_store, cut_log, finish};
    struct raft_purge *p = &h->purge;
    while (uv_now(h->loop) >= p->next_ms && !h->dead && pr_raft_repair_health(h) == KV_SOUND && steps[p->step](h))
        p->step = (p->step + 1) % STEP_NR;
    h->stats.purge_needs_entries = p->step == LEAVE_LOG || p->step == CUT_LOG;
}
