#include "scheduler/node/recovery_journal.h"

#include <fcntl.h>
#include <unistd.h>

#include "common/backup/catalog.h"
#include "common/sys/clock.h"
#include "scheduler/events/follower.h"
#include "scheduler/journal/restore.h"

enum { PROBE_MS = 10000 };

/* The storage may hang, so a thread that can be abandoned asks it first. */
struct probe {
    struct follower follower;
    uint64_t cluster_id;
    struct pr_storage *storage;
    struct pr_buf why;
};

static uint64_t ask_storage(void *data, uint64_t pause_ms)
{
    struct probe *p = data;
    if (pr_storage_open(&p->follower.config->backup, NULL, &p->storage, &p->why) == 0)
        (void)!pr_catalog_check_owner(p->storage, p->cluster_id, &p->why);
    sched_follower_dismiss(&p->follower);
    return pause_ms;
}

static struct pr_storage *reach_storage(struct node *n, struct pr_config *config, struct pr_buf *why)
{
    static const struct follower_ops ops = {.thread_name = "storage", .send = ask_storage};
    struct probe *p = pr_new(struct probe);
    p->cluster_id = n->identity.cluster_id;
    sched_follower_init(&p->follower, &ops, p, &n->replicas);
    (void)sched_follower_tend(&p->follower, config, true);
    if (!sched_follower_join(&p->follower, pr_mono_add(pr_clock_now().mono, PROBE_MS))) {
        sched_follower_abandon(&p->follower);
        pr_buf_str(why, "the storage does not answer");
        return NULL;
    }
    struct pr_storage *storage = p->storage;
    *why = p->why;
    sched_follower_fini(&p->follower);
    pr_free(p);
    return storage;
}

static int replay(struct node *n, struct pr_storage *storage, uint32_t shard, struct fsm *f, struct pr_buf *why)
{
    struct journal_restore *r = NULL;
    char *path = sched_path_in(n->dir, BACKUP_LOST_FILE);
    const int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    int rc =
        sched_journal_restore_open(&(struct journal_source){storage, n->identity.cluster_id, .lost_fd = fd}, &r, why);
    unsigned ticket = sched_replicas_enter(&n->replicas);
    if (rc == 0 && shard != 0 && sched_replicas_has(&n->replicas, 0))
        rc = sched_journal_read_erasures(r, sched_shard_stage(n->replicas.of[0]), why);
    sched_replicas_leave(&n->replicas, ticket);
    if (rc == 0)
        rc = sched_journal_catch_up(r, shard, f, why);
    sched_journal_restore_free(r);
    if (fd >= 0)
        (void)close(fd);
    pr_free(path);
    return rc;
}

void sched_recovery_catch_up(struct node *n, uint32_t shard, struct fsm *f)
{
    struct pr_config *config = sched_node_config(n);
    struct pr_buf why = {0};
    struct pr_storage *storage = config->backup.to == NULL ? NULL : reach_storage(n, config, &why);
    if (storage != NULL && why.len == 0 && replay(n, storage, shard, f, &why) == 0)
        pr_warn(n->log, "shard_journal_applied", PR_U("shard", shard), PR_S("hint", "see postrider backup lost"));
    else if (why.len > 0)
        pr_warn(n->log, "shard_journal_skipped", PR_U("shard", shard), PR_S("error", pr_buf_cstr(&why)));
    pr_storage_close(storage);
    pr_buf_fini(&why);
    pr_config_unref(config);
}
