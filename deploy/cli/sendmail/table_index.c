#include "deploy/cli/sendmail/table_index.h"

#include <cdb.h>
#include <errno.h>
#include <lmdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/table/table.h"

struct writer {
    struct cdb_make cdb;
    MDB_txn *txn;
    MDB_dbi dbi;
    int err; /* an errno, or one of LMDB's */
};

static void add_cdb(void *data, unsigned line, struct pr_slice key, struct pr_slice value)
{
    struct writer *w = data;
    (void)line;
    if (w->err == 0 && cdb_make_add(&w->cdb, key.ptr, (unsigned)key.len, value.ptr, (unsigned)value.len) != 0)
        w->err = errno;
}

static int write_cdb(const struct pr_conf_table *text, int fd)
{
    struct writer w = {0};
    if (cdb_make_start(&w.cdb, fd) != 0)
        return errno;
    pr_table_each(text, add_cdb, &w);
    return cdb_make_finish(&w.cdb) == 0 ? w.err : errno;
}

/* With the NUL of C strings, as Postfix writes them. */
static void add_lmdb(void *data, unsigned line, struct pr_slice key, struct pr_slice value)
{
    struct writer *w = data;
    struct pr_arena arena = {0};
    MDB_val k = {key.len + 1, pr_arena_cstr(&arena, key)};
    MDB_val v = {value.len + 1, pr_arena_cstr(&arena, value)};
    (void)line;
    if (w->err == 0)
        w->err = mdb_put(w->txn, w->dbi, &k, &v, 0);
    pr_arena_fini(&arena);
}

static int write_lmdb(const struct pr_conf_table *text, int fd, size_t text_bytes)
{
    enum { GROWTH = 16, LEAST_BYTES = 16 << 20 };
    struct writer w = {0};
    struct pr_buf path = {0};
    MDB_env *env = NULL;
    pr_buf_printf(&path, "/proc/self/fd/%d", fd); /* by its name, the directory's owner could replace it with a link */
    w.err = mdb_env_create(&env);
    if (w.err == 0)
        w.err = mdb_env_set_mapsize(env, (text_bytes * GROWTH / LEAST_BYTES + 2) * LEAST_BYTES);
    if (w.err == 0)
        w.err = mdb_env_open(env, pr_buf_cstr(&path), MDB_NOSUBDIR | MDB_NOLOCK, 0600);
    if (w.err == 0)
        w.err = mdb_txn_begin(env, NULL, 0, &w.txn);
    if (w.err == 0)
        w.err = mdb_dbi_open(w.txn, NULL, 0, &w.dbi);
    pr_table_each(text, add_lmdb, &w);
    if (w.err == 0)
        w.err = mdb_txn_commit(w.txn);
    else
        mdb_txn_abort(w.txn);
    mdb_env_close(env);
    pr_buf_fini(&path);
    return w.err;
}

const char *cli_table_index_write(const struct pr_conf_table *text, bool lmdb, const char *path)
{
    struct pr_buf name = {0};
    struct stat st;
    pr_buf_printf(&name, "%s.XXXXXX", path);
    (void)pr_buf_cstr(&name);
    int fd = stat(text->file, &st) == 0 ? mkstemp(name.ptr) : -1;
    int err = errno;
    if (fd >= 0) {
        err = lmdb ? write_lmdb(text, fd, (size_t)st.st_size) : write_cdb(text, fd);
        (void)!fchown(fd, st.st_uid, st.st_gid);
        if (err == 0 && (fchmod(fd, st.st_mode & 0666) != 0 || fsync(fd) != 0 || rename(name.ptr, path) != 0))
            err = errno;
        if (err != 0)
            (void)unlink(name.ptr);
        (void)close(fd);
    }
    pr_buf_fini(&name);
    return err == 0 ? NULL : mdb_strerror(err);
}
