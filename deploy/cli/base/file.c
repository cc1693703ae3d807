#include "deploy/cli/base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/file.h"

int cli_read_file(const char *path, size_t max, struct pr_buf *out, struct stat *ret_st)
{
    enum { STEP = 65536 };
    struct stat st;
    bool input = strcmp(path, "-") == 0;
    FILE *f = input ? stdin : fopen(path, "re");
    if (f == NULL)
        return errno;
    int err = fstat(fileno(f), ret_st == NULL ? &st : ret_st) != 0 ? errno : 0;
    for (size_t n; err == 0 && (n = fread(pr_buf_reserve(out, STEP), 1, STEP, f)) > 0;) {
        out->len += n;
        if (out->len > max)
            err = EFBIG;
    }
    if (err == 0 && ferror(f))
        err = errno == 0 ? EIO : errno;
    if (!input)
        (void)fclose(f);
    return err;
}

static bool file_give(int fd, const char *path, const struct stat *old)
{
    struct stat st;
    if (fchmod(fd, old != NULL ? old->st_mode & 07777 : 0640) != 0)
        return false;
    if (old != NULL) {
        st = *old;
    } else {
        char *folder = pr_file_dir_of(path);
        int rc = stat(folder, &st);
        pr_free(folder);
        if (rc != 0)
            return false;
    }
    return fchown(fd, st.st_uid, st.st_gid) == 0 || geteuid() != 0;
}

int cli_replace_file(const char *path, struct pr_slice text, const struct stat *old)
{
    struct pr_buf temporary = {NULL, 0, 0};
    pr_buf_printf(&temporary, "%s.XXXXXX", path);
    (void)pr_buf_cstr(&temporary);
    int fd = mkostemp(temporary.ptr, O_CLOEXEC), err = 0;
    if (fd < 0) {
        err = errno;
    } else {
        if (pr_file_write(fd, text) != 0 || !file_give(fd, path, old) || fsync(fd) != 0)
            err = errno;
        if (close(fd) != 0 && err == 0)
            err = errno;
        if (err == 0 && rename(temporary.ptr, path) != 0)
            err = errno;
        if (err != 0)
            (void)unlink(temporary.ptr);
    }
    pr_buf_fini(&temporary);
    return err;
}
