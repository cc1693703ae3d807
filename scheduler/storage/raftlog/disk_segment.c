/* disk_segment.c - writes each segment file from end to end before its first use, so that later writes change only data
 * and not the file's size, block map or the filesystem's journal. The same file then serves for many segments. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/raftlog/disk_internal.h"

/* Small pieces, because a write of the log has to wait for the piece that is under way. Large ones (DISK_NOW) when the
 * log waits for the whole file, because on a busy machine each write takes its time, whatever its size. */
enum { ZERO_BLOCKS = 32, ZERO_BLOCKS_NOW = 256, PAUSE_US = 1000 };

void pr_disk_segment_name(char out[32], const char *prefix, uint64_t seq)
{
    (void)snprintf(out, 32, "%s-%020" PRIu64, prefix, seq);
}

static int write_zeros(int fd, uint64_t from, uint64_t to, enum disk_haste haste)
{
    size_t blocks = haste == DISK_NOW ? ZERO_BLOCKS_NOW : ZERO_BLOCKS;
    uint64_t piece = (uint64_t)blocks * DISK_BLOCK;
    char *zeros = pr_disk_alloc_blocks(blocks);
    int err = 0;
    for (uint64_t at = from; at < to && err == 0; at += piece) {
        err = pr_disk_write_at(fd, zeros, (size_t)PR_MIN(piece, to - at), at);
        if (haste == DISK_LEISURE)
            (void)usleep(PAUSE_US);
    }
    pr_disk_free_blocks(zeros, blocks);
    return err;
}

static int write_header(struct disk_segment *s)
{
    if (getrandom(&s->generation, sizeof s->generation, 0) != sizeof s->generation)
        return errno;
    char *block = pr_disk_alloc_blocks(1);
    pr_disk_header_encode(&(struct disk_header){s->seq, s->size, s->generation, s->ahead}, block);
    int err = pr_disk_write_at(s->fd, block, DISK_BLOCK, 0);
    pr_disk_free_blocks(block, 1);
    return err;
}

static int open_named(const struct disk *d, const char *name, int flags, int *ret_fd)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/%s", d->dir, name);
    int err = pr_disk_open_file(pr_buf_cstr(&path), flags, ret_fd);
    pr_buf_fini(&path);
    return err;
}

/* The header is written before the file gets its name, so a file called log-N always has a header. */
static int finish(const struct disk *d, const char *name, struct disk_segment *s)
{
    char to[32];
    pr_disk_segment_name(to, "log", s->seq);
    int err = write_header(s);
    if (err == 0)
        err = pr_disk_rename(d->dir, name, to);
    if (err != 0) {
        close(s->fd);
        s->fd = -1;
        (void)pr_disk_remove(d->dir, name);
    }
    return err;
}

static int fill(int fd, uint64_t size, enum disk_haste haste)
{
    int err = 0;
    do {
        err = posix_fallocate(fd, 0, (off_t)size);
    } while (err == EINTR);
    if (err != 0 && err != EOPNOTSUPP && err != EINVAL)
        return err;
    err = write_zeros(fd, 0, size, haste);
    return err == 0 && fsync(fd) != 0 ? errno : err;
}

int pr_disk_segment_make(const struct disk *d, uint64_t seq, enum disk_haste haste, struct disk_segment *ret)
{
    char name[32];
    *ret = (struct disk_segment){.seq = seq, .size = d->config.segment_bytes, .end = DISK_BLOCK, .ahead = d->config.write_ahead, .fd = -1};
    pr_disk_segment_name(name, "tmp", seq);
    int fd;
    int err = open_named(d, name, O_CREAT | O_TRUNC, &fd); /* without O_DSYNC: synced once, at the end */
    if (err != 0)
        return err;
    err = fill(fd, ret->size, haste);
    if (close(fd) != 0 && err == 0)
        err = errno;
    if (err == 0)
        err = open_named(d, name, O_DSYNC, &ret->fd);
    if (err == 0)
        return finish(d, name, ret);
    (void)pr_disk_remove(d->dir, name);
    return err;
}

int pr_disk_segment_reuse(const struct disk *d, const struct disk_segment *old, uint64_t seq, enum disk_haste haste,
                          struct disk_segment *ret)
{
    char name[32];
    *ret = (struct disk_segment){.seq = seq, .size = old->size, .end = DISK_BLOCK, .ahead = d->config.write_ahead, .fd = -1};
    pr_disk_segment_name(name, "spare", old->seq);
    int err = open_named(d, name, O_DSYNC, &ret->fd);
    if (err != 0)
        return err;
    /* After its end there may be sectors of earlier segments. They are cleared, because the segment numbers in the stamps wrap around. */
    err = write_zeros(ret->fd, old->end, old->size, haste);
    if (err == 0)
        return finish(d, name, ret);
    close(ret->fd);
    ret->fd = -1;
    (void)pr_disk_remove(d->dir, name);
    return err;
}
