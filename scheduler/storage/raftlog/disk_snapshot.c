/* disk_snapshot.c - manifests: small files with the index that the queue database has reached, and the members. */
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/raftlog/disk_internal.h"

enum { KEPT = 2 };

/* --------------------------------------------------------------------------------------------------------------- files */

struct kept {
    uint64_t term, index;
};

static bool is_manifest(const char *name, struct kept *ret)
{
    struct pr_slice prefix = PR_SLICE_LIT("snapshot-"), rest, text = pr_slice_str(name);
    if (!pr_slice_starts(text, prefix))
        return false;
    struct pr_slice term = pr_slice_cut(pr_slice_from(text, prefix.len), '-', &rest);
    return pr_parse_u64(term, UINT64_MAX, &ret->term) == 0 && pr_parse_u64(rest, UINT64_MAX, &ret->index) == 0;
}

static bool newer(const struct kept *a, const struct kept *b)
{
    return a->index > b->index || (a->index == b->index && a->term > b->term);
}

/* Finds the KEPT newest and removes the others. If one cannot be removed now, the next snapshot tries again. */
static void remove_old(const char *dir)
{
    struct kept best[KEPT] = {{0, 0}};
    struct kept k;
    DIR *d = opendir(dir);
    if (d == NULL)
        return;
    for (struct dirent *e; (e = readdir(d)) != NULL;) {
        if (!is_manifest(e->d_name, &k))
            continue;
        if (newer(&k, &best[0])) {
            best[1] = best[0];
            best[0] = k;
        } else if (newer(&k, &best[1])) {
            best[1] = k;
        }
    }
    rewinddir(d);
    for (struct dirent *e; (e = readdir(d)) != NULL;)
        if (is_manifest(e->d_name, &k) && newer(&best[KEPT - 1], &k))
            (void)pr_disk_remove(dir, e->d_name);
    closedir(d);
}

int pr_disk_manifest_store(const char *dir, const struct disk_put *p)
{
    char name[64];
    (void)snprintf(name, sizeof name, "snapshot-%" PRIu64 "-%020" PRIu64, p->term, p->index);
    int err = pr_disk_store_file(dir, name, pr_buf_slice(&p->manifest));
    if (err == 0)
        remove_old(dir);
    return err;
}

void pr_disk_put_free(struct disk_put *p)
{
    pr_buf_fini(&p->manifest);
    pr_free(p);
}

/* ------------------------------------------------------------------------------------------------------------- libraft */

static int encode(const struct raft_snapshot *s, bool installed, struct pr_buf *out)
{
    struct raft_buffer members;
    struct pr_buf data = {0};
    int rv = raft_configuration_encode(&s->configuration, &members);
    if (rv != 0)
        return rv;
    for (unsigned i = 0; i < s->n_bufs; i++)
        pr_buf_append(&data, s->bufs[i].base, s->bufs[i].len);
    pr_disk_manifest_encode(&(struct disk_manifest){.index = s->index,
                                                    .term = s->term,
                                                    .members_index = s->configuration_index,
                                                    .installed = installed,
                                                    .members = pr_slice(members.base, members.len),
                                                    .data = pr_buf_slice(&data)},
                            out);
    raft_free(members.base);
    pr_buf_fini(&data);
    return 0;
}

/* The keeper stores a snapshot that was taken here, while the log is written. An installed snapshot makes the log void,
 * so the writer stores it in order with the writes. */
int pr_disk_snapshot_put(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *req,
                         const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb)
{
    struct disk *d = io->impl;
    int rv = pr_disk_run(d);
    if (rv != 0)
        return rv;
    struct disk_put *p = pr_new(struct disk_put);
    pr_list_init(&p->link);
    rv = encode(snapshot, trailing == 0, &p->manifest);
    if (rv != 0) {
        pr_disk_put_free(p);
        return rv;
    }
    req->cb = cb;
    p->req = req;
    p->index = snapshot->index;
    p->term = snapshot->term;
    p->keep_from = snapshot->index > trailing ? snapshot->index - trailing + 1 : 1;
    uv_mutex_lock(&d->lock);
    if (trailing == 0) {
        struct disk_op *op = pr_new(struct disk_op);
        op->kind = DISK_OP_INSTALL;
        op->index = snapshot->index + 1;
        op->put = p;
        d->next_index = op->index;
        pr_list_push_back(&d->ops, &op->link);
        d->unwritten[op->kind]++;
        uv_cond_signal(&d->wake_writer);
    } else {
        pr_assert(d->put == NULL); /* libraft stores one snapshot at a time */
        d->put = p;
        uv_cond_signal(&d->wake_keeper);
    }
    uv_mutex_unlock(&d->lock);
    return 0;
}

int pr_disk_snapshot_decode(struct pr_slice manifest, struct raft_snapshot **ret)
{
    struct disk_manifest m;
    if (pr_disk_manifest_decode(manifest, &m) != 0)
        return RAFT_MALFORMED;
    struct raft_snapshot *s = raft_malloc(sizeof *s);
    struct raft_buffer *buf = raft_malloc(sizeof *buf);
    void *base = raft_malloc(PR_MAX(m.data.len, (size_t)1));
    pr_assert(s != NULL && buf != NULL && base != NULL);
    memset(s, 0, sizeof *s);
    struct raft_buffer members = {.base = (void *)(uintptr_t)m.members.ptr, .len = m.members.len};
    int rv = raft_configuration_decode(&members, &s->configuration);
    if (rv != 0) {
        raft_free(base);
        raft_free(buf);
        raft_free(s);
        return rv;
    }
    if (m.data.len > 0)
        memcpy(base, m.data.ptr, m.data.len);
    *buf = (struct raft_buffer){.base = base, .len = m.data.len};
    s->index = m.index;
    s->term = m.term;
    s->configuration_index = m.members_index;
    s->bufs = buf;
    s->n_bufs = 1;
    *ret = s;
    return 0;
}

/* Answers from memory and inside the call. Failures are returned instead of passed to the callback, because libraft
 * 0.22 would then free memory that it never set. */
int pr_disk_snapshot_get(struct raft_io *io, struct raft_io_snapshot_get *req, raft_io_snapshot_get_cb cb)
{
    struct disk *d = io->impl;
    struct raft_snapshot *s = NULL;
    if (d->manifest.len == 0)
        return RAFT_NOTFOUND;
    int rv = pr_disk_snapshot_decode(pr_buf_slice(&d->manifest), &s);
    if (rv != 0)
        return rv;
    req->cb = cb;
    cb(req, s, 0);
    return 0;
}
