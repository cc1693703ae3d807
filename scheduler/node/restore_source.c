#include "scheduler/node/restore_source.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/backup/hidden.h"
#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "scheduler/journal/stored.h"
#include "scheduler/member/identity.h"
#include "scheduler/storage/queue/rows.h"
#include "scheduler/storage/raft/raft_seed.h"
#include "scheduler/storage/store/kv_rocks.h"

enum { COPY_BYTES = 1 << 20 };

/* ---- a directory ---- */

static int file_error(const char *path, struct pr_buf *reterr)
{
    pr_buf_printf(reterr, "%s: %s", path, strerrordesc_np(errno));
    return PR_EIO;
}

static bool copy_bytes(int in, int out, char *piece)
{
    for (;;) {
        ssize_t n = read(in, piece, COPY_BYTES);
        if (n <= 0)
            return n == 0;
        if (pr_file_write(out, pr_slice(piece, (size_t)n)) != 0)
            return false;
    }
}

static int copy_file(const char *from_dir, const char *to_dir, const char *name, char *piece, struct pr_buf *reterr)
{
    char *from = sched_path_in(from_dir, name), *to = sched_path_in(to_dir, name);
    int in = open(from, O_RDONLY | O_CLOEXEC | O_NOFOLLOW), out = -1;
    if (in >= 0)
        out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    bool ok = out >= 0 && copy_bytes(in, out, piece) && fsync(out) == 0;
    int rc = ok ? 0 : file_error(in < 0 ? from : to, reterr);
    if (in >= 0)
        (void)close(in);
    if (out >= 0)
        (void)close(out);
    pr_free(from);
    pr_free(to);
    return rc;
}

static bool is_dir(DIR *d, const char *name)
{
    struct stat st;
    return fstatat(dirfd(d), name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(st.st_mode);
}

static int copy_dir(const char *from, const char *to, struct pr_buf *reterr);

static int copy_subdir(const char *from_dir, const char *to_dir, const char *name, struct pr_buf *reterr)
{
    char *from = sched_path_in(from_dir, name), *to = sched_path_in(to_dir, name);
    int rc = copy_dir(from, to, reterr);
    pr_free(from);
    pr_free(to);
    return rc;
}

static int copy_dir(const char *from, const char *to, struct pr_buf *reterr)
{
    char *piece = pr_malloc(COPY_BYTES);
    DIR *d = opendir(from);
    int rc = d != NULL && mkdir(to, 0750) == 0 ? 0 : file_error(d == NULL ? from : to, reterr);
    for (struct dirent *e; rc == 0 && (e = readdir(d)) != NULL;)
        if (e->d_name[0] != '.')
            rc = is_dir(d, e->d_name) ? copy_subdir(from, to, e->d_name, reterr)
                                      : copy_file(from, to, e->d_name, piece, reterr);
    if (d != NULL)
        (void)closedir(d);
    pr_free(piece);
    return rc == 0 && pr_file_sync_dir(to) != 0 ? file_error(to, reterr) : rc;
}

static uint64_t size_of(const char *dir)
{
    uint64_t sum = 0;
    struct stat st;
    DIR *d = opendir(dir);
    for (struct dirent *e; d != NULL && (e = readdir(d)) != NULL;)
        if (fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode))
            sum += (uint64_t)st.st_size;
    if (d != NULL)
        (void)closedir(d);
    return sum;
}

static int survey_directory(struct restore_source *s, struct pr_buf *reterr)
{
    struct pr_buf path = {0}, text = {0};
    s->title = s->dir;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++) {
        pr_backup_path(s->dir, i, NULL, &path);
        s->saved[i] = access(pr_buf_cstr(&path), R_OK | X_OK) == 0;
        s->bytes[i] = size_of(pr_buf_cstr(&path));
    }
    pr_buf_clear(&path);
    pr_buf_printf(&path, "%s/manifest", s->dir);
    bool found = s->saved[0] && pr_file_read(pr_buf_cstr(&path), STORAGE_OBJECT_MAX, &text) == 0 &&
                 pr_backup_parse(pr_buf_slice(&text), &s->manifest) == 0;
    if (!found)
        pr_buf_printf(reterr, "%s: there is no backup here", s->dir);
    pr_buf_fini(&path);
    pr_buf_fini(&text);
    return found ? 0 : PR_ENOTFOUND;
}

/* ---- the queue directory of a stopped scheduler ---- */

static bool has_file(const char *dir, const char *name)
{
    char *path = sched_path_in(dir, name);
    bool has = access(path, R_OK) == 0;
    pr_free(path);
    return has;
}

static bool is_in_use(const char *dir)
{
    char *path = sched_path_in(dir, "scheduler.lock");
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool used = fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0;
    if (fd >= 0)
        (void)close(fd);
    pr_free(path);
    return used;
}

static int survey_replicas(struct restore_source *s, struct pr_buf *reterr)
{
    char name[24];
    s->title = s->dir;
    s->replicas = true;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++) {
        (void)snprintf(name, sizeof name, "shard-%02u/db", i);
        s->saved[i] = has_file(s->dir, name);
    }
    if (s->saved[0] && !is_in_use(s->dir))
        return 0;
    pr_buf_printf(reterr, "%s: %s", s->dir, s->saved[0] ? "its scheduler runs: stop it first" : "it has no shard 0");
    return PR_ENOTFOUND;
}

/* An entry cannot be empty, and the restore removes this row anyway. */
static int forget_deliverers(void *data, struct stage *state, struct cmd_batch *batch)
{
    struct pr_arena arena = {0};
    const struct cmd c = pr_row_command(&(struct pr_row){ROW_MEMBERS, .gone = true}, &arena);
    int rc = pr_cmd_batch_add(batch, &c);
    (void)data, (void)state;
    pr_arena_fini(&arena);
    return rc;
}

int sched_restore_source_replica(const struct restore_source *s, uint32_t shard, const char *to, struct pr_buf *reterr)
{
    struct raft_seed_result result;
    char *from = pr_strdup_printf("%s/shard-%02u", s->dir, shard);
    char *db = sched_path_in(to, "db"), *log = sched_path_in(to, "log");
    const struct raft_seed seed = {.db = db, .log = log, .node = 1, .amend = forget_deliverers};
    int rc = copy_subdir(from, to, "db", reterr);
    if (rc == 0)
        rc = copy_subdir(from, to, "log", reterr);
    if (rc == 0)
        rc = pr_raft_seed_recover(&seed, 1, &result, reterr);
    if (rc == 0 && pr_file_remove_tree(log) != 0)
        rc = file_error(log, reterr);
    pr_free(from);
    pr_free(db);
    pr_free(log);
    return rc;
}

/* ---- a storage ---- */

static int find_backup(struct restore_source *s, char ret[BACKUP_STAMP_LEN + 1], struct pr_buf *reterr)
{
    const int rc = pr_catalog_find(s->storage, s->until_ms == 0 ? UINT64_MAX : s->until_ms / 1000, ret, reterr);
    if (rc == PR_ENOTFOUND)
        pr_buf_str(reterr, pr_hidden_advice(s->storage, ""));
    const char *advice = rc == 0 && s->until_ms == 0 ? pr_hidden_advice(s->storage, ret) : "";
    if (advice[0] != '\0')
        (void)fprintf(stderr, "postrider: warning: %s is not the last backup that was made%s\n", ret, advice);
    return rc;
}

static int survey_storage(struct restore_source *s, const struct pr_config *c, struct pr_buf *reterr)
{
    const struct backup *b = &s->manifest;
    char found[BACKUP_STAMP_LEN + 1];
    PR_TRY(pr_storage_open_at(&c->backup, s->place, &s->storage, reterr));
    if (s->wanted == NULL)
        PR_TRY(find_backup(s, found, reterr));
    PR_TRY(pr_catalog_pick(s->storage, s->wanted == NULL ? found : s->wanted, s->name, &s->manifest, reterr));
    int rc = sched_stored_backup(s->storage, s->name, &s->arena, &s->record, reterr);
    s->lacks_record = pr_storage_lacks(rc);
    if (s->lacks_record)
        (void)fprintf(stderr, "postrider: warning: %s\n", pr_buf_cstr(reterr));
    PR_TRY(s->lacks_record ? 0 : rc);
    s->title = s->name;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        s->saved[i] = pr_bits_has(&b->saved, i);
    for (size_t i = 0; i < b->n; i++)
        s->bytes[b->files[i].shard % WIRE_SHARDS_MAX] += b->files[i].size;
    (void)fprintf(stderr, "reading %s from %s: %u shards, %llu MB\n", s->name, pr_storage_place(s->storage), b->shards,
                  (unsigned long long)(b->bytes >> 20));
    return 0;
}

static int download(struct restore_source *s, uint32_t shard, const char *to, struct pr_buf *reterr)
{
    struct pr_buf why = {0};
    (void)fprintf(stderr, "shard %u of %u: downloading %llu MB\n", shard + 1, s->manifest.last + 1,
                  (unsigned long long)(s->bytes[shard] >> 20));
    int rc = pr_catalog_fetch(s->storage, s->name, &s->manifest, shard, to, reterr);
    if (rc == PR_ECORRUPT || rc == PR_ENOTFOUND)
        pr_buf_str(reterr, ". Choose an older one of `postrider backup list` with --backup");
    if (rc == PR_ENOTFOUND && pr_storage_has_versions(s->storage))
        pr_buf_str(reterr, ". " HIDDEN_ADVICE);
    if (rc == 0 && s->damaged == NULL && pr_kv_rocks_verify(to, NULL, &why) != 0) {
        pr_buf_printf(reterr, "shard %u is damaged: %s. Choose an older backup with --backup, or --allow-damage", shard,
                      pr_buf_cstr(&why));
        rc = PR_ECORRUPT;
    }
    pr_buf_fini(&why);
    return rc;
}

int sched_restore_source_check_unused(struct restore_source *s, uint64_t self, struct pr_buf *reterr)
{
    struct writer_watch w = {.storage = s->storage};
    int rc = pr_catalog_read_owner(s->storage, &w.cluster_id, reterr);
    PR_TRY(pr_storage_lacks(rc) ? pr_parse_hex64(pr_slice_str(s->manifest.cluster), &w.cluster_id) : rc);
    pr_buf_clear(reterr);
    rc = w.cluster_id == self ? 0 : sched_stored_watch(&w, pr_clock_now(), reterr);
    if (rc == PR_EAGAIN)
        (void)fprintf(stderr, "waiting up to %d s to see whether the old cluster still runs\n", JOURNAL_SILENT_S);
    while (rc == PR_EAGAIN) {
        (void)sleep(1);
        rc = sched_stored_watch(&w, pr_clock_now(), reterr);
    }
    if (rc == PR_ECONFLICT)
        pr_buf_printf(reterr,
                      "the cluster %016llx still writes to %s. To rehearse, use --dry-run or --storage. To replace "
                      "that cluster, stop it, or use --take-over, which pauses all its delivery",
                      (unsigned long long)w.cluster_id, pr_storage_place(s->storage));
    return rc;
}

/* ---- either ---- */

int sched_restore_source_open(struct restore_source *s, const struct pr_config *c, struct pr_buf *reterr)
{
    if (s->dir == NULL)
        return survey_storage(s, c, reterr);
    return has_file(s->dir, "scheduler.lock") ? survey_replicas(s, reterr) : survey_directory(s, reterr);
}

int sched_restore_source_copy(struct restore_source *s, uint32_t shard, const char *to, struct pr_buf *reterr)
{
    if (s->storage != NULL)
        return download(s, shard, to, reterr);
    struct pr_buf from = {0};
    pr_backup_path(s->dir, shard, NULL, &from);
    int rc = copy_dir(pr_buf_cstr(&from), to, reterr);
    pr_buf_fini(&from);
    return rc;
}

void sched_restore_source_fini(struct restore_source *s)
{
    pr_storage_close(s->storage);
    pr_backup_fini(&s->manifest);
    pr_arena_fini(&s->arena);
}
