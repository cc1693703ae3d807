#include "common/customers/master/master_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/sys/file.h"

static int master_file_fail(const char *what, const char *path, int err, struct pr_buf *reterr)
{
    pr_buf_printf(reterr, "cannot %s %s: %s", what, path, strerror(err));
    return err == ENOENT ? PR_ENOTFOUND : PR_EIO;
}

int pr_master_file_read(const char *path, struct master_list *ret, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    int err = pr_file_read(path, MASTER_TEXT_MAX, &text);
    size_t bad = pr_masters_parse(err == 0 ? pr_buf_slice(&text) : PR_SLICE_LIT(""), ret);
    pr_buf_wipe(&text);
    if (err != 0)
        return master_file_fail("read", path, err, reterr);
    if (bad == 0)
        return 0;
    pr_buf_printf(reterr, "%s:%zu: a master key is 64 hexadecimal digits, as from `openssl rand -hex 32`", path, bad);
    return PR_EPARSE;
}

/* The daemon must be able to read what root has written. */
static int write_for_owner(int dir_fd, const char *dir, const char *name, struct pr_slice text)
{
    struct stat st;
    int err = pr_file_replace(dir, name, 0600, text);
    if (err == 0 && geteuid() == 0 &&
        (fstat(dir_fd, &st) != 0 || fchownat(dir_fd, name, st.st_uid, st.st_gid, AT_SYMLINK_NOFOLLOW) != 0))
        err = errno;
    return err;
}

static void write_list(const struct master_list *l, struct pr_buf *out)
{
    (void)pr_buf_reserve(out, l->n * 128 + 1);
    for (size_t i = 0; i < l->n; i++)
        pr_master_write(&l->keys[i], true, out);
}

struct editing {
    int dir_fd;
    const char *dir, *path;
    struct pr_buf before, after;
};

static int edit_locked(struct editing *e, int (*edit)(void *data, struct master_list *l), void *data,
                       struct master_list *ret, struct pr_buf *reterr)
{
    int err = pr_file_read(e->path, MASTER_TEXT_MAX, &e->before);
    if (err != 0 && err != ENOENT)
        return master_file_fail("read", e->path, err, reterr);
    bool damaged = pr_masters_parse(pr_buf_slice(&e->before), ret) != 0;
    PR_TRY(edit(data, ret));
    write_list(ret, &e->after);
    if (pr_slice_eq(pr_buf_slice(&e->before), pr_buf_slice(&e->after)))
        return 0;
    err = damaged ? write_for_owner(e->dir_fd, e->dir, MASTER_FILE ".damaged", pr_buf_slice(&e->before)) : 0;
    if (err == 0)
        err = write_for_owner(e->dir_fd, e->dir, MASTER_FILE, pr_buf_slice(&e->after));
    return err == 0 ? 0 : master_file_fail("write", e->path, err, reterr);
}

int pr_master_file_edit(const char *dir, int (*edit)(void *data, struct master_list *l), void *data,
                        struct master_list *ret, struct pr_buf *reterr)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/" MASTER_FILE, dir);
    struct editing e = {
        .dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC), .dir = dir, .path = pr_buf_cstr(&path)};
    int rc = e.dir_fd < 0 || flock(e.dir_fd, LOCK_EX) != 0 ? master_file_fail("open", dir, errno, reterr)
                                                           : edit_locked(&e, edit, data, ret, reterr);
    if (e.dir_fd >= 0)
        (void)close(e.dir_fd);
    pr_buf_wipe(&e.before);
    pr_buf_wipe(&e.after);
    pr_buf_fini(&path);
    return rc;
}
