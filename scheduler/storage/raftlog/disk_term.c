/* disk_term.c - term and vote. They are stored before the call returns, because Raft may send its answer only then.
 * Each change is written to two files, one after the other, so that one of them is always complete and as new as
 * anything that was acted upon. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "scheduler/storage/raftlog/disk_internal.h"
#include "scheduler/storage/raftlog/disk_writes.h"

/* Overwrites an existing file in place, which syncs one block and no directory. */
static int store_one(const struct disk *d, const char *name, struct pr_slice content)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/%s", d->dir, name);
    int fd = open(pr_buf_cstr(&path), O_WRONLY | O_CLOEXEC);
    int err = fd < 0 ? errno : 0;
    pr_buf_fini(&path);
    if (err == ENOENT)
        return pr_disk_store_file(d->dir, name, content);
    if (err != 0)
        return err;
    err = pr_disk_write_at(fd, content.ptr, content.len, 0);
    if (err == 0 && fdatasync(fd) != 0)
        err = errno;
    if (close(fd) != 0 && err == 0)
        err = errno;
    return err;
}

int pr_disk_term_store(struct disk *d, const struct disk_term *t)
{
    const char *const names[] = {"term-1", "term-2"};
    struct disk_term next = *t;
    struct pr_buf text = {0};
    next.version = d->term.version + 1;
    pr_disk_term_encode(&next, &text);
    int err = 0;
    for (size_t i = 0; i < 2 && err == 0; i++) {
        unsigned slot = pr_disk_writes_begin(d->config.writes);
        err = store_one(d, names[i], pr_buf_slice(&text));
        pr_disk_writes_end(d->config.writes, slot);
        if (err != 0)
            err = pr_disk_refuse(d, err, "store", names[i]);
    }
    pr_buf_fini(&text);
    if (err == 0)
        d->term = next;
    return err;
}
