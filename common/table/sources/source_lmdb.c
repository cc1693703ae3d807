/* source_lmdb.c - LMDB files (`postmap lmdb:`).
 *
 * LMDB's own lock table allows a process to open a file only once, but each of our threads opens its own tables. So the
 * file is opened without that lock table and locked as Postfix does it: shared while we read, exclusive while postmap
 * writes. The locks belong to the open file, so other threads cannot release them. A new file may also be renamed into
 * place. */
#include <errno.h>
#include <fcntl.h>
#include <lmdb.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/broker.h"
#include "common/sys/clock.h"
#include "common/table/source.h"

enum { LOCK_PAUSE_US = 5000 };

struct lmdb_source {
    MDB_env *env;
    MDB_dbi dbi;
    int fd;
    off_t size; /* when it was opened; the file only grows, unless somebody overwrites it */
};

static void close_lmdb(void *source)
{
    struct lmdb_source *s = source;
    mdb_env_close(s->env); /* also closes its descriptor */
    pr_free(s);
}

static bool set_lock(int fd, short type)
{
    struct flock l = {.l_type = type, .l_whence = SEEK_SET};
    return fcntl(fd, F_OFD_SETLK, &l) == 0;
}

static bool lock(int fd, uint64_t deadline_ms)
{
    while (!set_lock(fd, F_RDLCK)) {
        if ((errno != EAGAIN && errno != EACCES) || pr_clock_now().mono.ms >= deadline_ms)
            return false;
        (void)usleep(LOCK_PAUSE_US);
    }
    return true;
}

/* The file is mapped, so reading beyond a shortened file would raise a signal. */
static bool is_whole(const struct lmdb_source *s)
{
    struct stat st;
    return fstat(s->fd, &st) == 0 && st.st_size >= s->size;
}

static int open_env(struct lmdb_source *s, const char *file, off_t size)
{
    MDB_txn *txn;
    int rc = mdb_env_open(s->env, file, MDB_RDONLY | MDB_NOSUBDIR | MDB_NOLOCK | MDB_NOTLS, 0);
    if (rc == 0)
        rc = mdb_env_get_fd(s->env, &s->fd);
    if (rc != 0)
        return rc;
    s->size = size;
    if (!lock(s->fd, pr_clock_now().mono.ms + 5000))
        return EAGAIN;
    rc = mdb_txn_begin(s->env, NULL, MDB_RDONLY, &txn);
    if (rc == 0) {
        rc = mdb_dbi_open(txn, NULL, 0, &s->dbi);
        if (rc == 0)
            rc = mdb_txn_commit(txn); /* the handle stays valid */
        else
            mdb_txn_abort(txn);
    }
    (void)set_lock(s->fd, F_UNLCK);
    return rc;
}

/* LMDB opens the file by its name, which the user of a role may not. So it gets a copy in memory. */
static int open_copy(struct lmdb_source *s, const char *file)
{
    enum { PIECE = 1 << 30 };
    int from = pr_open(file, O_RDONLY | O_CLOEXEC, 0), copy = from < 0 ? -1 : memfd_create("table", MFD_CLOEXEC);
    int rc = copy < 0 ? errno : lock(from, pr_clock_now().mono.ms + 5000) ? 0 : EAGAIN;
    off_t size = 0;
    for (ssize_t n = 1; rc == 0 && n > 0;)
        rc = (n = sendfile(copy, from, &size, PIECE)) < 0 ? errno : 0;
    char *name = pr_strdup_printf("/proc/self/fd/%d", copy);
    if (rc == 0)
        rc = open_env(s, name, size);
    pr_free(name);
    if (from >= 0)
        (void)close(from);
    if (copy >= 0)
        (void)close(copy);
    return rc;
}

static int open_lmdb(const struct pr_conf_table *conf, void **ret, struct pr_table_notes *notes)
{
    struct lmdb_source *s = pr_new(struct lmdb_source);
    struct stat st;
    int rc = pr_stat(conf->file, &st) != 0 ? errno : S_ISREG(st.st_mode) ? mdb_env_create(&s->env) : EINVAL;
    if (rc == 0)
        rc = pr_brokered() && access(conf->file, R_OK) != 0 ? open_copy(s, conf->file) : open_env(s, conf->file, st.st_size);
    if (rc == 0) {
        *ret = s;
        return 0;
    }
    pr_buf_printf(&notes->text, "%s: %s", conf->file, mdb_strerror(rc));
    if (s->env != NULL)
        mdb_env_close(s->env);
    pr_free(s);
    return PR_EIO;
}

static int get(struct lmdb_source *s, MDB_txn *txn, struct pr_slice key, struct pr_buf *scratch)
{
    MDB_val k = {key.len, (void *)(uintptr_t)key.ptr}, v;
    int rc = mdb_get(txn, s->dbi, &k, &v);
    if (rc == 0) {
        pr_buf_clear(scratch);
        pr_buf_append(scratch, v.mv_data, PR_MIN(v.mv_size, (size_t)PR_TABLE_VALUE_MAX + 1));
    }
    return rc;
}

static enum pr_table_status find_lmdb(void *source, const struct table_ask *ask, struct pr_buf *scratch,
                                      struct pr_slice *ret_value)
{
    struct lmdb_source *s = source;
    MDB_txn *txn;
    if (ask->key.len >= (size_t)mdb_env_get_maxkeysize(s->env))
        return PR_TABLE_NOT_FOUND;
    if (!lock(s->fd, ask->deadline_ms))
        return pr_table_failed(scratch, ret_value, "the file is locked by the program that writes it");
    int rc = is_whole(s) ? mdb_txn_begin(s->env, NULL, MDB_RDONLY, &txn) : MDB_CORRUPTED;
    if (rc == 0) {
        rc = get(s, txn, ask->key, scratch);
        if (rc == MDB_NOTFOUND) {
            /* Some programs write keys with the NUL of C strings. */
            struct pr_buf key = {0};
            pr_buf_add(&key, ask->key);
            pr_buf_char(&key, '\0');
            rc = get(s, txn, pr_buf_slice(&key), scratch);
            pr_buf_fini(&key);
        }
        mdb_txn_abort(txn);
    }
    (void)set_lock(s->fd, F_UNLCK);
    if (rc == MDB_NOTFOUND)
        return PR_TABLE_NOT_FOUND;
    if (rc != 0)
        return pr_table_failed(scratch, ret_value, "%s", mdb_strerror(rc));
    if (scratch->len > 0 && scratch->ptr[scratch->len - 1] == '\0')
        scratch->len--;
    *ret_value = pr_buf_slice(scratch);
    return PR_TABLE_FOUND;
}

const struct table_ops pr_table_lmdb_ops = {
    .folds = true, .as_spelled = true, .open = open_lmdb, .find = find_lmdb, .close = close_lmdb};
