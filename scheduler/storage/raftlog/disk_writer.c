/* disk_writer.c - the threads that write the log.
 *
 * All waiting requests go into one write, up to DISK_WRITE_BLOCKS; new ones gather while it runs. A write is padded to
 * whole blocks, so that no block is written twice and acknowledged data is never touched again. From 64 KB on the
 * padding is below 4 %.
 *
 * Other threads begin the next writes before this one is complete, because a disk that has to sync each write does more when it
 * has several of them. One thread at a time has the turn: it gathers requests and gives a write its place. Writes may be complete
 * in any order; requests are answered in that of the log. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/raftlog/disk_internal.h"
#include "scheduler/storage/raftlog/disk_writes.h"

static struct disk_segment *current(struct disk *d)
{
    return &d->live[d->n_live - 1]; /* lock held: only the turn appends to live, and only the keeper removes from its front */
}

static struct disk_op *first_op(struct disk *d)
{
    struct pr_list *link = pr_list_first(&d->batch);
    return link == NULL ? NULL : pr_list_entry(link, struct disk_op, link);
}

/* ------------------------------------------------------------------------------------------------------------- writing */

/* The disk is full: waits until the next attempt. Lock held. False: the thread was told to stop. */
static bool wait_for_space(struct disk *d)
{
    uint64_t until = uv_hrtime() + (uint64_t)d->config.retry_ms * 1000000;
    for (uint64_t now; !d->stop && (now = uv_hrtime()) < until;)
        (void)uv_cond_timedwait(&d->wake_turn, &d->lock, until - now);
    return !d->stop;
}

/* False: the thread was told to stop, or the write failed and was reported. */
static bool put_on_disk(struct disk *d, const struct disk_segment *s, const char *p, size_t n, uint64_t at)
{
    bool good = false, again = true, full = false;
    while (again) {
        uint64_t began = uv_hrtime();
        unsigned slot = pr_disk_writes_begin(d->config.writes);
        int err = pr_disk_write_at(s->fd, p, n, at);
        pr_disk_writes_end(d->config.writes, slot);
        if (err == 0 && d->config.on_write != NULL)
            d->config.on_write(d->config.data, (uv_hrtime() - began) / 1000);
        uv_mutex_lock(&d->lock);
        if (err == ENOSPC && !full) {
            d->writers_full++;
            full = true;
        }
        good = err == 0;
        again = err == ENOSPC && wait_for_space(d);
        if (!again && full)
            d->writers_full--;
        if (good) {
            d->stats.writes++;
            d->stats.written_bytes += n;
        } else if (err != ENOSPC) {
            char name[32];
            pr_disk_segment_name(name, "log", s->seq);
            pr_disk_fail(d, err, "write", name);
        }
        uv_mutex_unlock(&d->lock);
    }
    return good;
}

/* ------------------------------------------------------------------------------------------------------------ segments */

static void push_live(struct disk *d, const struct disk_segment *s)
{
    if (d->n_live == d->cap_live) {
        d->cap_live = d->cap_live * 2;
        d->live = pr_realloc(d->live, d->cap_live * sizeof *d->live);
    }
    d->live[d->n_live++] = *s;
}

/* Waits until all writes are complete. False: the thread was told to stop. */
static bool alone(struct disk *d)
{
    uv_mutex_lock(&d->lock);
    while (!d->stop && d->n_flying > 0)
        uv_cond_wait(&d->wake_turn, &d->lock);
    bool stopped = d->stop;
    uv_mutex_unlock(&d->lock);
    return !stopped;
}

/* Waits until the next file exists before it writes that this one has ended. */
static bool next_segment(struct disk *d, char *buffer, const struct disk_segment *s)
{
    if (!alone(d))
        return false;
    uv_mutex_lock(&d->lock);
    while (!d->stop && d->n_ready == 0)
        uv_cond_wait(&d->wake_turn, &d->lock);
    bool stopped = d->stop;
    uv_mutex_unlock(&d->lock);
    struct disk_frame f;
    if (stopped)
        return false;
    pr_disk_frame_begin(&f, buffer, 1, s->generation);
    pr_disk_frame_add(&f, &(struct disk_record){DISK_END, d->write_next, 0, pr_slice(NULL, 0)});
    size_t n = pr_disk_frame_end(&f, s->seq, (struct disk_stamp){++d->write_no, 0}, d->write_at);
    if (!put_on_disk(d, s, buffer, n, d->write_at))
        return false;
    close(s->fd);
    uv_mutex_lock(&d->lock);
    struct disk_segment *old = current(d);
    old->fd = -1;
    old->end = d->write_at + n;
    d->start = (struct disk_start){old->seq, old->generation, old->end};
    push_live(d, &d->ready[0]);
    d->write_at = d->ready[0].end;
    d->ready[0] = d->ready[1];
    d->n_ready--;
    d->stats.segments++;
    uv_cond_signal(&d->wake_keeper);
    uv_mutex_unlock(&d->lock);
    d->write_no = 0;
    d->fresh = true;
    return true;
}

/* ------------------------------------------------------------------------------------------------------------ gathering */

static void add_start(struct disk *d, struct disk_frame *f)
{
    char payload[DISK_START_LEN];
    pr_disk_start_encode(&d->start, payload);
    pr_disk_frame_add(f, &(struct disk_record){DISK_START, d->write_next, 0, pr_slice(payload, sizeof payload)});
}

/* False: not all entries fit. */
static bool add_entries(struct disk *d, struct disk_flight *w, struct disk_frame *f, struct disk_op *op)
{
    for (; op->taken < op->n; op->taken++) {
        const struct raft_entry *e = &op->entries[op->taken];
        struct pr_slice payload = pr_slice(e->buf.base, e->buf.len);
        if (!disk_frame_fits(f, payload.len))
            return false;
        pr_disk_frame_add(f, &(struct disk_record){(uint32_t)e->type, op->index + op->taken, e->term, payload});
        d->write_next = op->index + op->taken + 1;
        w->entry_bytes += payload.len;
    }
    return true;
}

/* Records that entries from this index on are void, or (installed snapshot) all of them. */
static bool add_cut(struct disk *d, struct disk_flight *w, struct disk_frame *f, const struct disk_op *op)
{
    if (!disk_frame_fits(f, 0))
        return false;
    bool reset = op->kind == DISK_OP_INSTALL;
    pr_disk_frame_add(f, &(struct disk_record){reset ? DISK_RESET : DISK_TRUNCATE, op->index, 0, pr_slice(NULL, 0)});
    w->reset = w->reset || reset;
    w->cut_at = w->cut_at == 0 ? op->index : PR_MIN(w->cut_at, op->index);
    d->write_next = op->index;
    return true;
}

static void fetch(struct disk *d)
{
    struct pr_list *link;
    uv_mutex_lock(&d->lock);
    while ((link = pr_list_pop_front(&d->ops)) != NULL)
        pr_list_push_back(&d->batch, link);
    uv_mutex_unlock(&d->lock);
}

/* Adds as many requests as fit. Those that fit completely move to `written`. */
static void gather(struct disk *d, struct disk_flight *w, struct disk_frame *f)
{
    for (struct disk_op *op; (op = first_op(d)) != NULL;) {
        /* An install must be the first request of a write, because store_install stores its manifest just before. */
        if (op->kind == DISK_OP_INSTALL && !pr_list_empty(&w->written))
            return;
        if (op->kind == DISK_OP_APPEND ? !add_entries(d, w, f, op) : !add_cut(d, w, f, op))
            return;
        pr_list_remove(&op->link);
        pr_list_push_back(&w->written, &op->link);
    }
}

/* The manifest is stored first: it alone makes the earlier entries void, even if a crash prevents the RESET. */
static bool store_install(struct disk *d)
{
    const struct disk_op *op = first_op(d);
    if (op == NULL || op->kind != DISK_OP_INSTALL)
        return true;
    if (!alone(d))
        return false;
    for (;;) {
        int err = pr_disk_manifest_store(d->dir, op->put);
        if (err == 0)
            return true;
        uv_mutex_lock(&d->lock);
        bool again = err == ENOSPC && wait_for_space(d);
        if (err != ENOSPC)
            pr_disk_fail(d, err, "store", "a snapshot manifest");
        uv_mutex_unlock(&d->lock);
        if (!again)
            return false;
    }
}

/* Gives the write its place behind those that run. */
static void take_place(struct disk *d, struct disk_flight *w, size_t bytes)
{
    uv_mutex_lock(&d->lock);
    w->stamp = (struct disk_stamp){++d->write_no, d->n_flying};
    w->at = d->write_at;
    w->next = d->write_next;
    d->write_at = w->end = w->at + bytes;
    d->n_flying++;
    pr_list_push_back(&d->flying, &w->link);
    uv_mutex_unlock(&d->lock);
}

/* Fills a write with what waits. False: the thread was told to stop, or an error was reported. */
static bool prepare(struct disk *d, struct disk_flight *w, struct disk_frame *f, char *buffer, struct disk_segment *ret)
{
    for (;;) {
        fetch(d);
        if (!store_install(d))
            return false;
        uv_mutex_lock(&d->lock);
        *ret = *current(d);
        bool leave = ret->seq < d->clean_seq && !d->fresh && d->n_ready > 0;
        uv_mutex_unlock(&d->lock);
        size_t blocks = (size_t)((ret->size - d->write_at) / DISK_BLOCK);
        if (blocks >= 2 && !leave) { /* one block is reserved for END */
            pr_disk_frame_begin(f, buffer, PR_MIN(blocks - 1, (size_t)DISK_WRITE_BLOCKS), ret->generation);
            if (d->fresh)
                add_start(d, f);
            uint32_t least = f->n_records;
            gather(d, w, f);
            if (f->n_records > least)
                break;
        }
        if (!next_segment(d, buffer, ret))
            return false;
    }
    d->fresh = false;
    take_place(d, w, disk_frame_bytes(f));
    return true;
}

/* --------------------------------------------------------------------------------------------------------- the threads */

/* Updates the segments for the keeper, and passes completed requests to the loop. Lock held. */
static void account(struct disk *d, struct disk_flight *w)
{
    struct pr_list *link;
    for (size_t i = 0; i < d->n_live && w->cut_at != 0; i++)
        d->live[i].last = w->reset ? 0 : PR_MIN(d->live[i].last, w->cut_at - 1);
    current(d)->last = w->next - 1;
    current(d)->end = w->end;
    d->stats.entry_bytes += w->entry_bytes;
    while ((link = pr_list_pop_front(&w->written)) != NULL) {
        struct disk_op *op = pr_list_entry(link, struct disk_op, link);
        if (op->kind == DISK_OP_INSTALL) {
            d->keep_from = op->index;
            uv_cond_signal(&d->wake_keeper);
        }
        d->unwritten[op->kind]--;
        pr_list_push_back(&d->done_ops, link);
    }
    if (d->put != NULL)
        uv_cond_signal(&d->wake_keeper);
}

/* Accounts for all writes before which none is missing. Lock held. True: there are answers for the loop. */
static bool complete(struct disk *d, struct disk_flight *w)
{
    w->complete = true;
    bool any = false;
    for (struct pr_list *link; (link = pr_list_first(&d->flying)) != NULL; any = true) {
        struct disk_flight *first = pr_list_entry(link, struct disk_flight, link);
        if (!first->complete)
            break;
        pr_list_remove(link);
        d->n_flying--;
        account(d, first);
        pr_free(first);
    }
    if (any)
        uv_cond_broadcast(&d->wake_turn);
    return any;
}

/* Lock held. */
static bool may_begin(struct disk *d)
{
    return !d->turn && d->n_flying < (current(d)->ahead ? DISK_AT_ONCE : 1) &&
           !(pr_list_empty(&d->ops) && pr_list_empty(&d->batch));
}

/* Writes what waits; this thread has the turn. Returns the bytes written; 0: stopped or failed. */
static size_t write_some(struct disk *d, char *buffer)
{
    struct disk_segment s;
    struct disk_frame f;
    struct disk_flight *w = pr_new(struct disk_flight);
    pr_list_init(&w->link);
    pr_list_init(&w->written);
    bool good = prepare(d, w, &f, buffer, &s);
    uv_mutex_lock(&d->lock);
    d->turn = false;
    if (may_begin(d))
        uv_cond_signal(&d->wake_writer);
    uv_mutex_unlock(&d->lock);
    if (!good) {
        pr_free(w); /* it has no requests yet */
        return 0;
    }
    size_t n = pr_disk_frame_end(&f, s.seq, w->stamp, w->at);
    if (!put_on_disk(d, &s, buffer, n, w->at))
        return 0;
    uv_mutex_lock(&d->lock);
    bool answers = complete(d, w);
    uv_mutex_unlock(&d->lock);
    if (answers)
        uv_async_send(&d->async);
    return n;
}

struct write_buffer {
    char *bytes;
    size_t blocks;
};

/* A direct write goes to the device page by page, in requests of a limited number of pages; from a huge page it is one piece. That
 * page takes all its memory at once, so a thread gets it only after a large write. */
static void fit_buffer(struct write_buffer *b, size_t written)
{
    enum { LARGE_BYTES = 256 * 1024 };
    if (written < LARGE_BYTES || b->blocks == DISK_HUGE_BLOCKS)
        return;
    pr_disk_free_blocks(b->bytes, b->blocks);
    *b = (struct write_buffer){pr_disk_alloc_huge(), DISK_HUGE_BLOCKS};
}

void pr_disk_writer_main(void *arg)
{
    struct disk *d = arg;
    struct write_buffer buffer = {pr_disk_alloc_blocks(DISK_WRITE_BLOCKS), DISK_WRITE_BLOCKS};
    bool good = true;
    uv_mutex_lock(&d->lock);
    while (good && !d->stop) {
        if (!may_begin(d)) {
            uv_cond_wait(&d->wake_writer, &d->lock);
            continue;
        }
        d->turn = true;
        uv_mutex_unlock(&d->lock);
        size_t written = write_some(d, buffer.bytes);
        fit_buffer(&buffer, written);
        good = written > 0;
        uv_mutex_lock(&d->lock);
    }
    d->threads--;
    uv_async_send(&d->async);
    uv_mutex_unlock(&d->lock);
    pr_disk_free_blocks(buffer.bytes, buffer.blocks);
}
