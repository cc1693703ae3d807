/* bulk_dir.c - the directory of a fetched checkpoint: its completion mark, its files, and what an earlier fetch left there. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "scheduler/storage/raft/raft_bulk_internal.h"

/* ---- mark ---- */

enum { MARK_MAGIC = 0x50524350, MARK_LEN = 4 + 8 + 8 + 8 };

int pr_bulk_sync_directory(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return PR_EIO;
    int err = fsync(fd) == 0 ? 0 : PR_EIO;
    close(fd);
    return err;
}

static int write_synced(const char *path, struct pr_slice bytes)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return PR_EIO;
    bool ok = write(fd, bytes.ptr, bytes.len) == (ssize_t)bytes.len && fsync(fd) == 0;
    return close(fd) == 0 && ok ? 0 : PR_EIO;
}

int pr_bulk_mark_write(const char *dir, const struct bulk_mark *m)
{
    struct pr_buf from = {0}, to = {0}, bytes = {0};
    pr_buf_printf(&from, "%s/" BULK_MARK ".new", dir);
    pr_buf_printf(&to, "%s/" BULK_MARK, dir);
    pr_buf_le32(&bytes, MARK_MAGIC);
    pr_buf_le64(&bytes, m->index);
    pr_buf_le64(&bytes, m->min_index);
    pr_buf_le64(&bytes, pr_hash(pr_buf_slice(&bytes), MARK_MAGIC));
    int err = write_synced(pr_buf_cstr(&from), pr_buf_slice(&bytes));
    if (err == 0 && rename(pr_buf_cstr(&from), pr_buf_cstr(&to)) != 0)
        err = PR_EIO;
    if (err == 0)
        err = pr_bulk_sync_directory(dir);
    pr_buf_fini(&from);
    pr_buf_fini(&to);
    pr_buf_fini(&bytes);
    return err;
}

static int parse_mark(struct pr_slice in, struct bulk_mark *ret)
{
    uint32_t magic;
    uint64_t hash, want = pr_hash(pr_slice_head(in, MARK_LEN - 8), MARK_MAGIC);
    PR_TRY(pr_get_le32(&in, &magic));
    PR_TRY(pr_get_le64(&in, &ret->index));
    PR_TRY(pr_get_le64(&in, &ret->min_index));
    PR_TRY(pr_get_le64(&in, &hash));
    return magic == MARK_MAGIC && hash == want && in.len == 0 ? 0 : PR_ECORRUPT;
}

int pr_bulk_mark_read(const char *dir, struct bulk_mark *ret)
{
    struct pr_buf path = {0};
    char bytes[MARK_LEN + 1];
    pr_buf_printf(&path, "%s/" BULK_MARK, dir);
    int fd = open(pr_buf_cstr(&path), O_RDONLY | O_CLOEXEC);
    int failed = fd < 0 ? errno : 0;
    pr_buf_fini(&path);
    if (fd < 0)
        return failed == ENOENT || failed == ENOTDIR ? PR_ENOTFOUND : PR_EIO;
    ssize_t n = read(fd, bytes, sizeof bytes);
    close(fd);
    return n == MARK_LEN ? parse_mark(pr_slice(bytes, (size_t)n), ret) : PR_ECORRUPT;
}

/* ---- files ---- */

int pr_bulk_error_of_errno(void) { return errno == ENOSPC || errno == EDQUOT ? PR_ENOSPC : PR_EIO; }

int pr_bulk_file_write(int fd, struct pr_slice bytes, uint64_t offset)
{
    while (bytes.len > 0) {
        ssize_t n = pwrite(fd, bytes.ptr, bytes.len, (off_t)offset);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return n == 0 ? PR_EIO : pr_bulk_error_of_errno();
        bytes = pr_slice_from(bytes, (size_t)n);
        offset += (uint64_t)n;
    }
    return 0;
}

int pr_bulk_file_finish(int fd, uint64_t size, const uint64_t *hashes)
{
    struct pr_buf piece = {0};
    int err = fsync(fd) == 0 ? 0 : pr_bulk_error_of_errno();
    for (uint64_t offset = 0; err == 0 && offset < size; offset += BULK_PIECE) {
        size_t len = (size_t)PR_MIN((uint64_t)BULK_PIECE, size - offset);
        pr_buf_clear(&piece);
        if (pread(fd, pr_buf_reserve(&piece, len), len, (off_t)offset) != (ssize_t)len)
            err = PR_EIO;
        else if (pr_bulk_piece_hash(pr_slice(piece.ptr, len), offset) != hashes[offset / BULK_PIECE])
            err = PR_ECORRUPT;
    }
    pr_buf_fini(&piece);
    return err;
}

/* ---- remains ---- */

/* Removes the mark and syncs the directory first, because the mark vouches for the files that are removed next. */
int pr_bulk_dir_tidy(const char *path, bool (*keep)(void *data, struct pr_slice name), void *data)
{
    DIR *d = opendir(path);
    if (d == NULL)
        return PR_EIO;
    int err = unlinkat(dirfd(d), BULK_MARK, 0) == 0 || errno == ENOENT ? pr_bulk_sync_directory(path) : PR_EIO;
    for (struct dirent *e; err == 0 && (e = readdir(d)) != NULL;)
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0 && !keep(data, pr_slice_str(e->d_name)) &&
            unlinkat(dirfd(d), e->d_name, 0) != 0)
            err = PR_EIO;
    closedir(d);
    return err;
}

uint64_t pr_bulk_dir_bytes(const char *path)
{
    DIR *d = opendir(path);
    struct stat st;
    uint64_t sum = 0;
    for (struct dirent *e; d != NULL && (e = readdir(d)) != NULL;)
        if (fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode))
            sum += (uint64_t)st.st_blocks * 512;
    if (d != NULL)
        closedir(d);
    return sum;
}
