/* source_cdb.c - constant databases (`postmap cdb:`, `cdb -c`). The file is read and not mapped: if somebody overwrote
 * a mapped file in place, instead of renaming a new one, a signal would kill the process. */
#include <cdb.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/broker.h"
#include "common/table/source.h"

enum { CDB_HEAD = 2048 };

struct cdb_source {
    int fd;
};

static int open_cdb(const struct pr_conf_table *conf, void **ret, struct pr_table_notes *notes)
{
    struct stat st;
    int fd = pr_open(conf->file, O_RDONLY | O_CLOEXEC | O_NONBLOCK, 0);
    const char *why = NULL;
    if (fd < 0 || fstat(fd, &st) != 0)
        why = strerrordesc_np(errno);
    else if (!S_ISREG(st.st_mode) || st.st_size < CDB_HEAD)
        why = "not a cdb file";
    if (why == NULL) {
        struct cdb_source *s = pr_new(struct cdb_source);
        s->fd = fd;
        *ret = s;
        return 0;
    }
    pr_buf_printf(&notes->text, "%s: %s", conf->file, why);
    if (fd >= 0)
        (void)close(fd);
    return PR_EIO;
}

static void close_cdb(void *source)
{
    struct cdb_source *s = source;
    (void)close(s->fd);
    pr_free(s);
}

static enum pr_table_status find_cdb(void *source, const struct table_ask *ask, struct pr_buf *scratch,
                                     struct pr_slice *ret_value)
{
    const struct cdb_source *s = source;
    unsigned len = 0;
    int rc = cdb_seek(s->fd, ask->key.ptr, (unsigned)ask->key.len, &len);
    if (rc == 0) {
        /* Some programs write keys with the NUL of C strings. */
        pr_buf_add(scratch, ask->key);
        pr_buf_char(scratch, '\0');
        rc = cdb_seek(s->fd, scratch->ptr, (unsigned)scratch->len, &len);
    }
    if (rc == 0)
        return PR_TABLE_NOT_FOUND;
    if (rc > 0 && len > PR_TABLE_VALUE_MAX)
        return pr_table_failed(scratch, ret_value, "a value of more than %d bytes", PR_TABLE_VALUE_MAX);
    pr_buf_clear(scratch);
    if (rc < 0 || (len > 0 && cdb_bread(s->fd, pr_buf_reserve(scratch, len), (int)len) != 0))
        return pr_table_failed(scratch, ret_value, "the cdb file is damaged");
    scratch->len = len;
    if (len > 0 && scratch->ptr[len - 1] == '\0')
        scratch->len--;
    *ret_value = pr_buf_slice(scratch);
    return PR_TABLE_FOUND;
}

const struct table_ops pr_table_cdb_ops = {
    .folds = true, .as_spelled = true, .open = open_cdb, .find = find_cdb, .close = close_cdb};
