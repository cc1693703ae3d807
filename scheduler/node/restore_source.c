#include "scheduler/node/restore_source.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/file.h"
#include "scheduler/member/identity.h"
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

static int copy_dir(const char *from, const char *to, struct pr_buf *reterr)
{
    char *piece = pr_malloc(COPY_BYTES);
    DIR *d = opendir(from);
    int rc = d != NULL && mkdir(to, 0750) == 0 ? 0 : file_error(d == NULL ? from : to, reterr);
    for (struct dirent *e; rc == 0 && (e = readdir(d)) != NULL;)
        if (e->d_name[0] != '.')
            rc = copy_file(from, to, e->d_name, piece, reterr);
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

/* ---- a storage ---- */

static int survey_storage(struct restore_source *s, const struct pr_config *c, struct pr_buf *reterr)
{
    const struct backup *b = &s->manifest;
    PR_TRY(pr_storage_open_at(&c->backup, s->place, &s->storage, reterr));
    PR_TRY(pr_catalog_pick(s->storage, s->wanted, s->name, &s->manifest, reterr));
    s->title = s->name;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        s->saved[i] = pr_bits_has(&b->saved, i);
    for (size_t i = 0; i < b->n; i++)
        s->bytes[b->files[i].shard % WIRE_SHARDS_MAX] += b->files[i].size;
    (void)fprintf(stderr, "restoring %s from %s: %u shards, %llu MB\n", s->name, pr_storage_place(s->storage),
                  b->shards, (unsigned long long)(b->bytes >> 20));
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
    if (rc == 0 && s->damaged == NULL && pr_kv_rocks_verify(to, NULL, &why) != 0) {
        pr_buf_printf(reterr, "shard %u is damaged: %s. Choose an older backup with --backup, or --allow-damage", shard,
                      pr_buf_cstr(&why));
        rc = PR_ECORRUPT;
    }
    pr_buf_fini(&why);
    return rc;
}

/* ---- either ---- */

int sched_restore_source_open(struct restore_source *s, const struct pr_config *c, struct pr_buf *reterr)
{
    return s->dir != NULL ? survey_directory(s, reterr) : survey_storage(s, c, reterr);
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
}
