#include "scheduler/backup/undo/undo.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/backup/catalog.h"
#include "common/sys/file.h"
#include "scheduler/events/event_json.h"
#include "scheduler/storage/store/kv_rocks.h"

/* One shard of one backup at a time. */
struct source {
    struct storage_names backups;
    const char *dir, *checkpoint, *db; /* the last two are in the first */
    struct backup manifest;
    struct kv *kv;
    struct replay replay; /* has not begun */
    uint64_t time_ms;     /* of its last entry */
};

static void close_shard(struct source *s)
{
    pr_fsm_free(s->replay.fsm);
    kv_close(s->kv);
    s->replay.fsm = NULL;
    s->kv = NULL;
    pr_backup_fini(&s->manifest);
    (void)pr_file_remove_tree(s->dir);
}

static int read_manifest(struct undo *u, struct source *s, size_t backup)
{
    char name[BACKUP_STAMP_LEN + 1];
    close_shard(s);
    return pr_catalog_pick(u->journal.storage, s->backups.names[backup], name, &s->manifest, u->error);
}

static int check_room(struct undo *u, const struct backup *b, uint32_t shard)
{
    const struct pr_config *c = u->follower->config;
    struct statvfs disk;
    uint64_t bytes = 2 * c->queue.free_space_low;
    for (size_t i = 0; i < b->n; i++)
        bytes += b->files[i].shard == shard ? b->files[i].size : 0;
    if (statvfs(c->data_dir, &disk) != 0 || (uint64_t)disk.f_bavail * disk.f_frsize >= bytes)
        return 0;
    pr_buf_printf(u->error, "it needs %" PRIu64 " MiB of free space in %s", bytes >> 20, c->data_dir);
    return PR_ETOOBIG;
}

static int open_shard(struct undo *u, struct source *s, size_t backup, uint32_t shard)
{
    struct kv_rocks_settings settings;
    pr_kv_rocks_settings_default(&settings);
    PR_TRY(read_manifest(u, s, backup));
    s->time_ms = s->manifest.taken_s * 1000;
    s->replay = (struct replay){.shard = shard, .began_ms = s->time_ms, .gaps = &u->gaps};
    if (!pr_bits_has(&s->manifest.saved, shard))
        return 0;
    PR_TRY(check_room(u, &s->manifest, shard));
    (void)mkdir(s->dir, 0700);
    PR_TRY(
        pr_catalog_fetch(u->journal.storage, s->backups.names[backup], &s->manifest, shard, s->checkpoint, u->error));
    PR_TRY(pr_kv_rocks_open(s->db, &settings, &s->kv, u->error));
    PR_TRY(pr_fsm_open(s->kv, &s->replay.fsm, u->error));
    PR_TRY(pr_fsm_adopt(s->replay.fsm, s->checkpoint, u->error));
    s->time_ms = pr_fsm_time(s->replay.fsm);
    return 0;
}

/* Keeps this cluster's backups that have all their pieces. */
static int find_backups(struct undo *u, struct source *s)
{
    size_t n = 0;
    PR_TRY(pr_catalog_list(u->journal.storage, &s->backups, u->error));
    for (size_t i = 0; i < s->backups.n; i++) {
        uint64_t of = 0;
        int rc = read_manifest(u, s, i);
        if (rc == 0 && pr_parse_hex64(pr_slice_str(s->manifest.cluster), &of) == 0)
            rc = pr_catalog_check_pieces(u->journal.storage, s->backups.names[i], &s->manifest, u->error);
        PR_TRY(pr_storage_lacks(rc) ? 0 : rc);
        pr_buf_clear(u->error);
        if (rc == 0 && of == u->journal.cluster_id)
            s->backups.names[n++] = s->backups.names[i];
    }
    s->backups.n = n;
    if (n == 0)
        pr_buf_str(u->error, "this cluster has no complete backup: see postrider backup list");
    return n == 0 ? PR_ENOTFOUND : 0;
}

static int undo_customers(struct undo *u, struct source *s)
{
    s->time_ms = UINT64_MAX;
    for (size_t i = s->backups.n; s->time_ms >= u->options->since_ms && i-- > 0;)
        PR_TRY(open_shard(u, s, i, 0));
    struct replay p = s->replay;
    p.undo_ms = u->options->since_ms;
    p.keeps_additions = true;
    int rc = sched_replay_begin(&p);
    if (rc == 0)
        rc = sched_stored_replay(&u->journal, &p, u->error);
    sched_replay_fini(&p);
    return rc != 0 || p.fsm == NULL ? rc : sched_undo_customers(u, pr_fsm_stage(p.fsm));
}

/* Each backup serves for the time up to the next one. What the journal says of the time before a claim may never have
 * happened in this queue. *reached_ms rises to the time from which the shard was searched. */
static int undo_mail(struct undo *u, struct source *s, uint32_t shard, uint64_t *reached_ms)
{
    const uint64_t epoch = u->journal.heads[shard].segment.writer.epoch;
    const uint64_t since_ms = PR_MAX(u->options->since_ms, epoch == u->repaired_epoch ? 0 : epoch);
    uint64_t until_ms = UINT64_MAX;
    for (size_t i = s->backups.n; until_ms >= since_ms && i-- > 0; until_ms = s->time_ms) {
        PR_TRY(open_shard(u, s, i, shard));
        PR_TRY(sched_undo_mail(u, &s->replay, since_ms, until_ms));
    }
    until_ms = PR_MAX(until_ms, since_ms);
    *reached_ms = PR_MAX(*reached_ms, until_ms);
    return 0;
}

static void summarize(const struct undo *u, uint64_t reached_ms, struct pr_buf *out)
{
    pr_buf_str(out, "deleted, bounced or expired since ");
    sched_event_time(reached_ms, out);
    pr_buf_printf(out, ":\n%s: %" PRIu64 " messages, %" PRIu64 " suppressions",
                  u->options->dry_run ? "can come back" : "brought back", u->options->dry_run ? u->found : u->queued,
                  u->suppressions);
    for (unsigned kind = 0; kind < CUST_KIND_NR; kind++)
        if (u->objects[kind] > 0)
            pr_buf_printf(out, ", %" PRIu64 " %ss", u->objects[kind], pr_cust_kind_names[kind]);
    pr_buf_char(out, '\n');
    if (!u->options->dry_run && u->found > u->queued)
        pr_buf_printf(out, "brought back earlier: %" PRIu64 " messages\n", u->found - u->queued);
    pr_buf_printf(out, "cannot come back: %" PRIu64 " recipients whose mail has expired or is in no backup\n", u->lost);
    if (u->held_before > 0)
        pr_buf_printf(out, "on hold before they ended: %" PRIu64 " messages\n", u->held_before);
    if (!u->options->dry_run && u->queued > 0)
        pr_buf_str(out, "the messages are on hold, because some may have been withdrawn on purpose: see `postrider "
                        "queue list --state held`, and send those that should leave with `postrider msg release`\n");
    if (u->gaps.n > 0)
        pr_buf_str(out, "the journal has a gap: mail that ended in it is neither brought back nor listed\n");
    pr_buf_add(out, pr_buf_slice(&u->notes));
}

static int undo_all(struct undo *u, struct source *s, struct pr_buf *report)
{
    uint64_t reached_ms = 0;
    PR_TRY(find_backups(u, s));
    PR_TRY(sched_stored_read(&u->journal, u->error));
    PR_TRY(undo_customers(u, s));
    for (uint32_t shard = 0; shard < u->journal.n_shards; shard++)
        PR_TRY(undo_mail(u, s, shard, &reached_ms));
    summarize(u, reached_ms, report);
    return 0;
}

int sched_undo_run(struct undo *u, struct pr_buf *report)
{
    const char *data_dir = u->follower->config->data_dir;
    struct source s = {0};
    s.dir = pr_arena_printf(&s.backups.arena, BACKUP_SCRATCH, data_dir);
    s.checkpoint = pr_arena_printf(&s.backups.arena, "%s/checkpoint", s.dir);
    s.db = pr_arena_printf(&s.backups.arena, "%s/db", s.dir);
    const char *list = pr_arena_printf(&s.backups.arena, "%s/queue/" BACKUP_UNDO_FILE, data_dir);
    u->lost_fd = open(list, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    const int rc = u->lost_fd < 0 ? PR_EIO : undo_all(u, &s, report);
    if (u->lost_fd < 0)
        pr_buf_printf(u->error, "cannot write %s: %s", list, strerrordesc_np(errno));
    else
        (void)close(u->lost_fd);
    close_shard(&s);
    pr_storage_names_fini(&s.backups);
    pr_storage_names_fini(&u->journal.names);
    sched_match_fini(&u->erased);
    pr_map_fini(&u->excluded);
    pr_free(u->gaps.of);
    pr_buf_fini(&u->writes.buf);
    pr_buf_fini(&u->notes);
    return rc;
}
