/* raft_hooks.c - functions of struct raft_io that we wrap or replace.
 *
 * libraft ignores errors in its tick and receive paths (it only asserts, and asserts are compiled out). So each
 * important failure is caught here and ends in pr_raft_host_fatal. The network functions are replaced in raft_net.c. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/raft/raft_internal.h"

static struct raft_host *of(struct raft_io *io)
{
    return pr_container_of(io, struct raft_host, io);
}

/* ------------------------------------------------------------------------------------------------------------ disk */

/* libraft 0.22.1 stores a new term and right after it the vote. Each write delays an election, more so on a busy disk,
 * so the term waits for the vote and both are written together. */
static int on_set_term(struct raft_io *io, raft_term term)
{
    of(io)->new_term = term;
    return 0;
}

static int store_vote(struct raft_host *h, uint64_t vote)
{
    int rv =
        h->new_term != 0 ? pr_disk_set_term_and_vote(h->backend, h->new_term, vote) : h->disk.set_vote(&h->io, vote);
    if (rv != 0)
        pr_raft_host_fatal(h, "cannot store term and vote in %s: %s", h->dir, h->io.errmsg);
    else
        h->new_term = 0;
    return rv;
}

static int on_set_vote(struct raft_io *io, raft_id id)
{
    return store_vote(of(io), id);
}

void pr_raft_hooks_settle_term(struct raft_host *h)
{
    if (h->new_term != 0)
        (void)store_vote(h, 0); /* a failure is reported as fatal, and then nothing is sent any more */
}

struct append {
    struct raft_io_append req; /* our own request to the disk backend */
    struct raft_io_append *outer;
    struct raft_host *host;
};

static void on_appended(struct raft_io_append *req, int status)
{
    struct append *a = req->data;
    struct raft_host *h = a->host;
    struct raft_io_append *outer = a->outer;
    h->appends--;
    h->append_progress_ms = uv_now(h->loop);
    pr_free(a);
    if (status != 0 && status != RAFT_CANCELED)
        pr_raft_host_fatal(h, "cannot write the log in %s: %s", h->dir, raft_strerror(status));
    h->calls++;
    outer->cb(outer, status);
    h->calls--;
}

static int on_append(struct raft_io *io, struct raft_io_append *req, const struct raft_entry entries[], unsigned n,
                     raft_io_append_cb cb)
{
    struct raft_host *h = of(io);
    pr_raft_hooks_settle_term(h);
    for (unsigned i = 0; i < n; i++) {
        size_t len = entries[i].buf.len;
        /* The backend would accept any other length only in part. */
        pr_assert(len > 0 && len % 8 == 0 && len <= CMD_ENTRY_HARD_MAX);
    }
    struct append *a = pr_new(struct append);
    a->outer = req;
    a->host = h;
    a->req.data = a;
    req->cb = cb;
    int rv = h->disk.append(io, &a->req, entries, n, on_appended);
    if (rv != 0) {
        pr_free(a);
        pr_raft_host_fatal(h, "cannot append to the log in %s: %s", h->dir, io->errmsg);
        return rv;
    }
    if (h->appends++ == 0)
        h->append_progress_ms = uv_now(h->loop);
    for (unsigned i = 0; i < n; i++) {
        pr_log_ring_push(&h->log, (uint32_t)entries[i].buf.len, entries[i].term);
        h->stats.appended_bytes += entries[i].buf.len;
    }
    return 0;
}

static int on_truncate(struct raft_io *io, raft_index index)
{
    struct raft_host *h = of(io);
    pr_raft_hooks_settle_term(h);
    int rv = h->disk.truncate(io, index);
    if (rv != 0)
        pr_raft_host_fatal(h, "cannot truncate the log in %s at %llu: %s", h->dir, index, io->errmsg);
    else
        pr_log_ring_truncate(&h->log, index);
    return rv;
}

struct put {
    struct raft_io_snapshot_put req;
    struct raft_io_snapshot_put *outer;
    struct raft_host *host;
    uint64_t keep_from; /* first index that stays in the log */
    uint64_t index;
};

static void on_snapshot_stored(struct raft_io_snapshot_put *req, int status)
{
    struct put *p = req->data;
    struct raft_host *h = p->host;
    if (status == 0)
        pr_log_ring_trim(&h->log, p->keep_from);
    h->calls++;
    p->outer->cb(p->outer, status);
    h->calls--;
    h->snapshot_running = false;
    if (status == 0) {
        h->snapshot_index = p->index;
        h->stats.snapshots++;
    } else {
        h->stats.snapshots_failed++;
    }
    pr_free(p);
}

static int on_snapshot_put(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *req,
                           const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb)
{
    struct raft_host *h = of(io);
    pr_raft_hooks_settle_term(h); /* the term must be on the disk before a log or snapshot that belongs to it */
    struct put *p = pr_new(struct put);
    p->outer = req;
    p->host = h;
    p->req.data = p;
    p->index = snapshot->index;
    /* trailing 0 means an installed snapshot: the whole log is dropped. */
    p->keep_from = trailing == 0                ? snapshot->index + 1
                   : snapshot->index > trailing ? snapshot->index - trailing + 1
                                                : 1;
    req->cb = cb;
    int rv = h->disk.snapshot_put(io, trailing, &p->req, snapshot, on_snapshot_stored);
    if (rv != 0) {
        pr_free(p);
        pr_raft_host_fatal(h, "cannot store a snapshot manifest in %s: %s", h->dir, io->errmsg);
        return rv;
    }
    h->snapshot_running = true;
    if (trailing == 0)
        pr_log_ring_reset(&h->log, snapshot->index + 1);
    return 0;
}

/* ------------------------------------------------------------------------------------------------- start and close */

static void on_election(uv_timer_t *timer);

bool pr_raft_hooks_was_away(const struct raft_host *h)
{
    return h->reading || uv_now(h->loop) - h->turn_ms > 2ULL * h->settings.heartbeat_ms;
}

/* After a pause of the process (no processor time for a second), its election timeout has passed although messages of
 * the leader may be waiting unread, and a leader believes its majority silent. Both would start a needless election. So
 * libraft's clock check is postponed until the messages are read. A leader waits for a shorter time, so that the others
 * hear from it first. */
static bool read_first(struct raft_host *h)
{
    bool again = !h->reading && pr_raft_hooks_was_away(h);
    uint64_t beat = h->settings.heartbeat_ms;
    h->reading = again;
    if (again)
        (void)uv_timer_start(&h->election, on_election, h->raft.state == RAFT_LEADER ? beat / 4 : beat, 0);
    return again;
}

/* libraft checks its timeouts only when called, once per heartbeat. Members that lost the same leader would then start
 * elections at the same tick and split the votes. So a timer calls it at the exact millisecond of each member's random
 * timeout. */
static void look_at_time(struct raft_host *h)
{
    if (h->closing || read_first(h))
        return;
    h->tick(&h->io);
    if (h->raft.state == RAFT_LEADER)
        return;
    uint64_t now = uv_now(h->loop), due = raft_timeout(&h->raft);
    if (due > now && due - now < 2ULL * h->settings.heartbeat_ms) /* ticks may be a little late */
        (void)uv_timer_start(&h->election, on_election, due - now, 0);
}

static void on_election(uv_timer_t *timer)
{
    look_at_time(timer->data);
}

void pr_raft_host_tell_commit(struct raft_host *h)
{
    if (h->raft.state == RAFT_LEADER && !h->closing && !h->reading)
        (void)uv_timer_start(&h->election, on_election, h->raft.heartbeat_timeout + 1, 0);
}

static void on_tick(struct raft_io *io)
{
    struct raft_host *h = of(io);
    /* Only the timer ends the reading: after a pause both may be due in one turn of the loop, with nothing read between them. */
    if (!h->reading)
        look_at_time(h);
}

static int on_start(struct raft_io *io, unsigned msecs, raft_io_tick_cb tick, raft_io_recv_cb recv)
{
    struct raft_host *h = of(io);
    h->tick = tick;
    int rv = h->disk.start(io, msecs, on_tick, recv);
    if (rv == 0)
        h->recv = recv;
    return rv;
}

static void on_close(struct raft_io *io, raft_io_close_cb cb)
{
    struct raft_host *h = of(io);
    /* Complete the sends first: their callbacks release entries of the log, which the close callback frees. */
    pr_raft_net_complete_sends(h, RAFT_CANCELED);
    h->disk.close(io, cb);
}

void pr_raft_hooks_install(struct raft_host *h)
{
    h->disk = h->io;
    h->io.load = pr_raft_machine_load;
    h->io.set_term = on_set_term;
    h->io.set_vote = on_set_vote;
    h->io.append = on_append;
    h->io.truncate = on_truncate;
    h->io.snapshot_put = on_snapshot_put;
    h->io.start = on_start;
    h->io.send = pr_raft_net_send;
    h->io.close = on_close;
}
