/* disk_io.c - the interface to libraft: passes requests to the threads; completions return through an async handle, in order. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/tick/tick.h"
#include "scheduler/storage/raftlog/disk_internal.h"

struct disk *pr_disk_new(const struct disk_config *config)
{
    pr_assert(config->segment_bytes >= DISK_SEGMENT_MIN && config->segment_bytes <= DISK_SEGMENT_MAX &&
              config->segment_bytes % DISK_BLOCK == 0);
    struct disk *d = pr_new(struct disk);
    d->config = *config;
    d->dir = pr_strdup(config->dir);
    d->config.dir = d->dir;
    uint64_t seed = uv_hrtime();
    (void)!getrandom(&seed, sizeof seed, GRND_NONBLOCK);
    pr_rng_init(&d->rng, seed);
    int rv = uv_mutex_init(&d->lock);
    if (rv == 0)
        rv = uv_cond_init(&d->wake_writer);
    if (rv == 0)
        rv = uv_cond_init(&d->wake_turn);
    if (rv == 0)
        rv = uv_cond_init(&d->wake_keeper);
    pr_assert(rv == 0);
    pr_list_init(&d->ops);
    pr_list_init(&d->done_ops);
    pr_list_init(&d->done_puts);
    pr_list_init(&d->batch);
    pr_list_init(&d->flying);
    return d;
}

void pr_disk_free(struct disk *d)
{
    pr_assert(d->handles == 0 && d->threads == 0);
    for (size_t i = 0; i < d->n_live; i++)
        if (d->live[i].fd >= 0)
            close(d->live[i].fd);
    for (size_t i = 0; i < d->n_ready; i++)
        close(d->ready[i].fd);
    pr_seglog_fini(&d->log);
    pr_disk_loaded_fini(&d->loaded);
    pr_buf_fini(&d->manifest);
    pr_buf_fini(&d->error);
    pr_free(d->live);
    uv_cond_destroy(&d->wake_keeper);
    uv_cond_destroy(&d->wake_turn);
    uv_cond_destroy(&d->wake_writer);
    uv_mutex_destroy(&d->lock);
    pr_free(d->dir);
    pr_free(d);
}

/* -------------------------------------------------------------------------------------------------------------- errors */

int pr_disk_refuse(struct disk *d, int error, const char *what, const char *name)
{
    (void)snprintf(d->io->errmsg, sizeof d->io->errmsg, "cannot %s %s/%s: %s", what, d->dir, name, strerror(error));
    return error == ENOSPC ? RAFT_NOSPACE : RAFT_IOERR;
}

/* Lock held. */
static void end_threads(struct disk *d)
{
    d->stop = true;
    uv_cond_broadcast(&d->wake_writer);
    uv_cond_broadcast(&d->wake_turn);
    uv_cond_signal(&d->wake_keeper);
    uv_async_send(&d->async);
}

void pr_disk_fail(struct disk *d, int error, const char *what, const char *name)
{
    if (d->error.len == 0)
        pr_buf_printf(&d->error, "cannot %s %s/%s: %s", what, d->dir, name, strerror(error));
    end_threads(d);
}

/* ------------------------------------------------------------------------------------------------------------ capacity */

/* Room for the log in KB: prepared files, plus the free space of the volume unless preparing a file has just failed for
 * lack of space. Leaders refuse proposals below a threshold, so that a write never has to wait. Lock held. */
static void update_capacity(struct disk *d)
{
    const struct disk_segment *s = &d->live[d->n_live - 1];
    uint64_t room = s->size - s->end + d->n_spares * d->config.segment_bytes;
    for (size_t i = 0; i < d->n_ready; i++)
        room += d->ready[i].size;
    if (!d->keeper_full)
        room += d->volume_free;
    d->io->capacity = (unsigned short)PR_MIN(room / 1024, (uint64_t)UINT16_MAX);
}

static void look_at_volume(struct disk *d)
{
    struct statvfs v;
    d->volume_free = statvfs(d->dir, &v) == 0 ? (uint64_t)v.f_bavail * v.f_frsize : 0;
    if (!d->running)
        return;
    uv_mutex_lock(&d->lock);
    update_capacity(d);
    uv_mutex_unlock(&d->lock);
}

void pr_disk_purge(struct disk *d)
{
    uv_mutex_lock(&d->lock);
    d->clean_seq = d->next_seq + (d->n_ready < DISK_READY); /* the keeper may be making that one from a spare */
    uv_cond_signal(&d->wake_keeper);
    uv_mutex_unlock(&d->lock);
}

enum disk_purge pr_disk_purge_state(struct disk *d)
{
    uv_mutex_lock(&d->lock);
    bool writing = d->n_live == 0 || d->live[d->n_live - 1].seq < d->clean_seq;
    bool left = !writing && d->live[0].seq < d->clean_seq;
    uv_mutex_unlock(&d->lock);
    return writing ? DISK_PURGE_WRITING : left ? DISK_PURGE_LEFT : DISK_PURGE_REMOVED;
}

void pr_disk_stats(struct disk *d, struct pr_disk_stats *ret)
{
    uv_mutex_lock(&d->lock);
    *ret = d->stats;
    ret->no_space = d->writers_full > 0 || d->keeper_full;
    ret->file_bytes = (d->n_ready + d->n_spares) * d->config.segment_bytes;
    for (size_t i = 0; i < d->n_live; i++)
        ret->file_bytes += d->live[i].size;
    uv_mutex_unlock(&d->lock);
}

/* --------------------------------------------------------------------------------------------------------- completions */

static void answer_put(struct disk *d, struct disk_put *p, int status)
{
    struct raft_io_snapshot_put *req = p->req;
    if (status == 0) {
        pr_buf_clear(&d->manifest);
        pr_buf_add(&d->manifest, pr_buf_slice(&p->manifest));
    }
    pr_disk_put_free(p);
    req->cb(req, status);
}

static void answer_op(struct disk *d, struct disk_op *op, int status)
{
    struct raft_io_append *append = op->append;
    struct disk_put *put = op->put;
    pr_free(op);
    if (append != NULL)
        append->cb(append, status);
    if (put != NULL)
        answer_put(d, put, status);
}

/* Once libraft is closing, it accepts only RAFT_CANCELED. */
static void answer_ops(struct disk *d, struct pr_list *ops, int status)
{
    struct pr_list *link;
    while ((link = pr_list_pop_front(ops)) != NULL)
        answer_op(d, pr_list_entry(link, struct disk_op, link), d->closing ? RAFT_CANCELED : status);
}

static void answer_puts(struct disk *d, struct pr_list *puts)
{
    struct pr_list *link;
    while ((link = pr_list_pop_front(puts)) != NULL)
        answer_put(d, pr_list_entry(link, struct disk_put, link), d->closing ? RAFT_CANCELED : 0);
}

static void move_all(struct pr_list *from, struct pr_list *to)
{
    struct pr_list *link;
    while ((link = pr_list_pop_front(from)) != NULL)
        pr_list_push_back(to, link);
}

static void finish_close(struct disk *d);

static void on_async(uv_async_t *handle)
{
    struct disk *d = handle->data;
    struct pr_list ops, puts;
    pr_list_init(&ops);
    pr_list_init(&puts);
    uv_mutex_lock(&d->lock);
    move_all(&d->done_ops, &ops);
    move_all(&d->done_puts, &puts);
    bool failed = d->error.len > 0;
    if (d->running)
        update_capacity(d);
    uv_mutex_unlock(&d->lock);
    answer_ops(d, &ops, 0);
    answer_puts(d, &puts);
    if (failed && !d->error_told && !d->closing) {
        d->error_told = true;
        d->config.on_error(d->config.data, pr_buf_cstr(&d->error)); /* safe without the lock: after an error the threads
                                                                     * no longer change it */
    }
    uv_mutex_lock(&d->lock);
    bool over = d->closing && d->threads == 0;
    uv_mutex_unlock(&d->lock);
    if (over && d->on_closed != NULL)
        finish_close(d);
}

/* ------------------------------------------------------------------------------------------------------------ requests */

static void push_op(struct disk *d, struct disk_op *op)
{
    uv_mutex_lock(&d->lock);
    bool idle = pr_list_empty(&d->ops);
    pr_list_push_back(&d->ops, &op->link);
    d->unwritten[op->kind]++;
    uv_mutex_unlock(&d->lock);
    if (idle) /* not under the lock, or the writer would wake only to wait for it */
        uv_cond_signal(&d->wake_writer);
}

static int disk_append(struct raft_io *io, struct raft_io_append *req, const struct raft_entry entries[], unsigned n,
                       raft_io_append_cb cb)
{
    struct disk *d = io->impl;
    int rv = pr_disk_run(d);
    if (rv != 0)
        return rv;
    struct disk_op *op = pr_new(struct disk_op);
    req->cb = cb;
    *op = (struct disk_op){
        .kind = DISK_OP_APPEND, .index = d->next_index, .append = req, .entries = entries, .n = n};
    d->next_index += n;
    push_op(d, op);
    return 0;
}

static int disk_truncate(struct raft_io *io, raft_index index)
{
    struct disk *d = io->impl;
    int rv = pr_disk_run(d);
    if (rv != 0 || index >= d->next_index)
        return rv;
    struct disk_op *op = pr_new(struct disk_op);
    *op = (struct disk_op){.kind = DISK_OP_TRUNCATE, .index = index};
    d->next_index = index;
    push_op(d, op);
    return 0;
}

int pr_disk_set_term_and_vote(struct disk *d, uint64_t term, uint64_t vote)
{
    int rv = pr_disk_run(d);
    struct disk_term t = d->term;
    t.term = term;
    t.vote = vote;
    return rv != 0 ? rv : pr_disk_term_store(d, &t);
}

static int disk_set_term(struct raft_io *io, raft_term term) { return pr_disk_set_term_and_vote(io->impl, term, 0); }

static int disk_set_vote(struct raft_io *io, raft_id vote)
{
    struct disk *d = io->impl;
    return pr_disk_set_term_and_vote(d, d->term.term, vote);
}

/* ------------------------------------------------------------------------------------------------------ start and close */

static int disk_init(struct raft_io *io, raft_id id, const char *address)
{
    struct disk *d = io->impl;
    (void)id;
    (void)address;
    int rv = uv_async_init(d->config.loop, &d->async, on_async);
    if (rv != 0) {
        (void)snprintf(io->errmsg, sizeof io->errmsg, "cannot open a handle of the loop: %s", uv_strerror(rv));
        return RAFT_IOERR;
    }
    (void)uv_timer_init(d->config.loop, &d->timer); /* always returns 0 */
    d->timer.data = d->async.data = d;
    d->handles = 2;
    look_at_volume(d);
    return 0;
}

static void on_tick(uv_timer_t *timer)
{
    struct disk *d = timer->data;
    (void)uv_timer_start(timer, on_tick, pr_tick_in(uv_now(timer->loop), d->tick_ms), 0);
    look_at_volume(d);
    d->tick(d->io);
}

static int disk_start(struct raft_io *io, unsigned msecs, raft_io_tick_cb tick, raft_io_recv_cb recv)
{
    struct disk *d = io->impl;
    int rv = pr_disk_run(d);
    if (rv != 0)
        return rv;
    d->tick = tick;
    d->tick_ms = msecs;
    d->recv = recv; /* never called here: raft_net.c passes received messages to libraft. Set for use in a debugger */
    look_at_volume(d);
    return uv_timer_start(&d->timer, on_tick, pr_tick_in(uv_now(d->config.loop), msecs), 0) == 0 ? 0 : RAFT_IOERR;
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct disk *d = handle->data;
    if (--d->handles > 0)
        return;
    raft_io_close_cb cb = d->on_closed;
    d->on_closed = NULL;
    cb(d->io);
}

/* The threads have ended; requests that they did not complete are answered here. */
static void finish_close(struct disk *d)
{
    if (uv_is_closing((uv_handle_t *)&d->async))
        return;
    for (unsigned i = 0; i < d->n_writers; i++)
        (void)uv_thread_join(&d->writers[i]);
    if (d->has_keeper)
        (void)uv_thread_join(&d->keeper);
    answer_ops(d, &d->done_ops, RAFT_CANCELED);
    for (struct pr_list *link; (link = pr_list_pop_front(&d->flying)) != NULL;) {
        struct disk_flight *w = pr_list_entry(link, struct disk_flight, link);
        answer_ops(d, &w->written, RAFT_CANCELED);
        pr_free(w);
    }
    answer_ops(d, &d->batch, RAFT_CANCELED);
    answer_ops(d, &d->ops, RAFT_CANCELED);
    answer_puts(d, &d->done_puts);
    if (d->put != NULL)
        answer_put(d, d->put, RAFT_CANCELED);
    d->put = NULL;
    uv_close((uv_handle_t *)&d->async, on_handle_closed);
    uv_close((uv_handle_t *)&d->timer, on_handle_closed);
}

/* Does not block: the loop goes on until the write under way has ended. */
static void disk_close(struct raft_io *io, raft_io_close_cb cb)
{
    struct disk *d = io->impl;
    d->closing = true;
    d->on_closed = cb;
    uv_timer_stop(&d->timer);
    uv_mutex_lock(&d->lock);
    end_threads(d);
    uv_mutex_unlock(&d->lock);
}

static raft_time disk_time(struct raft_io *io)
{
    struct disk *d = io->impl;
    return uv_now(d->config.loop);
}

static int disk_random(struct raft_io *io, int min, int max)
{
    struct disk *d = io->impl;
    return max <= min ? min : min + (int)pr_rng_below(&d->rng, (uint64_t)max - (uint64_t)min);
}

void pr_disk_install(struct disk *d, struct raft_io *io)
{
    d->io = io;
    *io = (struct raft_io){
        .version = 2, /* from version 2 on, libraft reads `capacity` */
        .impl = d,
        .init = disk_init,
        .close = disk_close,
        .load = pr_disk_load,
        .start = disk_start,
        .bootstrap = pr_disk_bootstrap,
        .recover = pr_disk_recover,
        .set_term = disk_set_term,
        .set_vote = disk_set_vote,
        .append = disk_append,
        .truncate = disk_truncate,
        .snapshot_put = pr_disk_snapshot_put,
        .snapshot_get = pr_disk_snapshot_get,
        .time = disk_time,
        .random = disk_random,
    };
}
