/* raft_host.c - one Raft group: start, leadership, stop.
 *
 * Start: 1. the whole log is read and checked (disk.h) before anything is changed; 2. libraft loads it, and we apply
 * the entries that RocksDB lacks; 3. a sole voter elects itself in raft_start; 4. a new leader commits a barrier, and
 * only then on_leader is called: from then on the state contains everything that was ever acknowledged.
 *
 * Stop: first timers and proposals end, then raft_close (which answers open proposals), the disk backend, our handles,
 * and a flush that still runs in the thread pool. pr_raft_host_maybe_stopped checks what is still open. */
#include "scheduler/storage/raft/raft_host.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/tick/tick.h"
#include "scheduler/storage/raft/raft_internal.h"

enum { WATCH_MS = 1000, STALL_MS = 5000, PROBE_MS = 2 };

/* --------------------------------------------------------------------------------------------------------- reports */

void pr_raft_host_fatal(struct raft_host *h, const char *fmt, ...)
{
    if (h->dead)
        return;
    h->dead = true;
    struct pr_buf text = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&text, fmt, ap);
    va_end(ap);
    if (h->start_error != NULL)
        pr_buf_add(h->start_error, pr_buf_slice(&text));
    else
        h->callbacks.on_fatal(h->callbacks.data, pr_buf_cstr(&text));
    pr_buf_fini(&text);
}

void pr_raft_host_notice(struct raft_host *h, const char *fmt, ...)
{
    if (h->callbacks.on_notice == NULL)
        return;
    struct pr_buf text = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&text, fmt, ap);
    va_end(ap);
    h->callbacks.on_notice(h->callbacks.data, pr_buf_cstr(&text));
    pr_buf_fini(&text);
}

static void nothing(uv_idle_t *handle) { (void)handle; }

void pr_raft_host_wake(struct raft_host *h)
{
    if (!uv_is_closing((uv_handle_t *)&h->idle))
        uv_idle_start(&h->idle, nothing);
}

/* ------------------------------------------------------------------------------------------------------ leadership */

static void on_barrier(struct raft_barrier *req, int status)
{
    struct raft_host *h = req->data;
    h->barrier_open = false;
    if (status != 0 || h->stopping || h->dead || raft_state(&h->raft) != RAFT_LEADER || !pr_raft_repair_may_serve(h))
        return;
    h->led_term = raft_current_term(&h->raft);
    pr_raft_net_note_term(h, h->led_term);
    h->calls++;
    h->callbacks.on_leader(h->callbacks.data, h->led_term);
    h->calls--;
}

static void lose_leadership(struct raft_host *h)
{
    h->led_term = 0;
    h->calls++;
    h->callbacks.on_follower(h->callbacks.data);
    h->calls--;
}

static void watch_leadership(struct raft_host *h)
{
    bool leads = raft_state(&h->raft) == RAFT_LEADER && pr_raft_repair_may_serve(h);
    uint64_t term = raft_current_term(&h->raft);
    if (h->led_term != 0 && (!leads || term != h->led_term))
        lose_leadership(h);
    if (!leads || h->led_term != 0 || h->barrier_open)
        return;
    h->barrier.data = h;
    h->barrier_open = true;
    h->calls++;
    int rv = raft_barrier(&h->raft, &h->barrier, on_barrier);
    h->calls--;
    if (rv == RAFT_NOTLEADER || rv == RAFT_NOSPACE)
        h->barrier_open = false; /* a later turn of the loop tries again */
    else if (rv != 0)
        pr_raft_host_fatal(h, "cannot write a barrier to the log in %s: %s", h->dir, raft_strerror(rv));
}

/* ------------------------------------------------------------------------------------------------------------ loop */

static void begin_stop(struct raft_host *h);

static void work(struct raft_host *h)
{
    if (h->dead)
        return;
    watch_leadership(h);
    pr_raft_repair_turn(h);
    pr_raft_members_turn(h);
    pr_raft_propose_waiting(h);
    pr_raft_install_turn(h);
    pr_raft_net_complete_sends(h, 0);
    pr_raft_compact_turn(h);
    pr_raft_flush_maybe(h);
}

static void on_turn(uv_prepare_t *handle)
{
    struct raft_host *h = handle->data;
    uv_idle_stop(&h->idle);
    h->turn_ms = uv_now(h->loop);
    if (!h->closing)
        pr_raft_fire_completed(h);
    if (!h->stopping && !h->dead)
        work(h);
    if (h->stopping && !h->closing)
        begin_stop(h);
}

static void on_watch(uv_timer_t *handle)
{
    struct raft_host *h = handle->data;
    if (h->stopping || h->dead)
        return;
    (void)uv_timer_start(handle, on_watch, pr_tick_in(uv_now(h->loop), WATCH_MS), 0);
    bool stalled = h->appends > 0 && uv_now(h->loop) - h->append_progress_ms > STALL_MS;
    if (stalled && !h->stall_told)
        pr_raft_host_notice(h, "no write to the log in %s has succeeded for %d seconds: the disk is full or failing",
                            h->dir, STALL_MS / 1000);
    h->stall_told = stalled;
    pr_raft_members_watch(h, WATCH_MS);
    pr_raft_flush_watch(h);
    pr_raft_compact_maybe(h);
    pr_raft_purge_watch(h);
    pr_raft_scrub_watch(h);
}

void pr_raft_host_flush(struct raft_host *h)
{
    h->flush_wanted = true;
    if (!h->stopping && !h->dead)
        pr_raft_host_wake(h);
}

void pr_raft_host_stats(const struct raft_host *h, struct pr_raft_host_stats *ret)
{
    struct raft *r = (struct raft *)(uintptr_t)&h->raft;
    *ret = h->stats;
    ret->term = raft_current_term(r);
    ret->last_index = raft_last_index(r);
    ret->last_term = PR_MAX(pr_log_ring_term(&h->log, ret->last_index), pr_fsm_applied_term(h->fsm));
    ret->commit_index = raft_commit_index(r);
    ret->group_commit = PR_MAX(ret->commit_index, h->led_commit);
    ret->unled_ms = raft_state(r) == RAFT_LEADER ? 0 : h->led_ms == 0 ? UINT64_MAX : uv_now(h->loop) - h->led_ms;
    ret->applied_index = pr_fsm_applied(h->fsm);
    ret->durable_index = h->durable;
    ret->log_bytes = h->log.bytes;
    ret->inflight_bytes = h->inflight_bytes;
    if (h->backend == NULL)
        return;
    struct pr_disk_stats disk;
    pr_disk_stats(h->backend, &disk);
    ret->log_writes = disk.writes;
    ret->log_written_bytes = disk.written_bytes;
    ret->log_prepared_bytes = disk.prepared_bytes;
    ret->log_file_bytes = disk.file_bytes;
}

/* ------------------------------------------------------------------------------------------------------------ stop */

static void host_free(struct raft_host *h)
{
    if (h->backend != NULL)
        pr_disk_free(h->backend);
    pr_raft_install_fini(h);
    pr_raft_repair_fini(h);
    pr_raft_scrub_fini(h);
    pr_log_ring_fini(&h->log);
    pr_fsm_effects_fini(&h->effects);
    pr_buf_fini(&h->frame);
    pr_shared_unref(h->large.bytes);
    if (h->budget_owned)
        pr_bulk_budget_free(h->budget);
    pr_free(h->checkpoint_path);
    pr_free(h->dir);
    pr_free(h->flush_dir);
    pr_free(h->flush_path);
    pr_free(h);
}

void pr_raft_host_maybe_stopped(struct raft_host *h)
{
    if (h->raft_open)
        return; /* raft_close is still running */
    if (h->open_handles > 0)
        return;
    if (h->flushing || h->hashing != NULL || h->serve != NULL || h->install.fetch != NULL || h->removals > 0 || h->scrub.reading)
        return;
    void (*on_stopped)(void *) = h->on_stopped;
    void *data = h->stopped_data;
    host_free(h);
    if (on_stopped != NULL)
        on_stopped(data);
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct raft_host *h = handle->data;
    h->open_handles--;
    pr_raft_host_maybe_stopped(h);
}

static void on_raft_closed(struct raft *r)
{
    struct raft_host *h = r->data;
    pr_disk_free(h->backend);
    h->backend = NULL;
    h->raft_open = false;
    uv_close((uv_handle_t *)&h->prepare, on_handle_closed);
    uv_close((uv_handle_t *)&h->idle, on_handle_closed);
    uv_close((uv_handle_t *)&h->timer, on_handle_closed);
    uv_close((uv_handle_t *)&h->election, on_handle_closed);
}

static void begin_stop(struct raft_host *h)
{
    h->closing = true;
    pr_raft_flush_whole(h); /* the last spill comes from the owner */
    uv_prepare_stop(&h->prepare);
    uv_idle_stop(&h->idle);
    uv_timer_stop(&h->timer);
    uv_timer_stop(&h->election);
    pr_raft_members_end(h, PR_ECLOSED);
    pr_raft_propose_drop(h);
    pr_raft_compact_stop(h);
    pr_raft_install_stop(h);
    pr_raft_serve_stop(h);
    raft_close(&h->raft, on_raft_closed);
}

/* raft_close must not run inside one of libraft's callbacks; the next turn of the loop does it then. */
void pr_raft_host_stop(struct raft_host *h, void (*on_stopped)(void *data), void *data)
{
    if (h->stopping)
        return;
    h->stopping = true;
    h->on_stopped = on_stopped;
    h->stopped_data = data;
    if (h->calls == 0)
        begin_stop(h);
    else
        pr_raft_host_wake(h);
}

/* ----------------------------------------------------------------------------------------------------------- start */

static int make_directory(const char *path, struct pr_buf *reterr)
{
    if (mkdir(path, 0700) == 0 || errno == EEXIST)
        return 0;
    pr_buf_printf(reterr, "cannot make directory %s: %s", path, strerror(errno));
    return PR_EIO;
}

/* Reads and checks the whole log before anything is changed. */
static int check_log(struct raft_host *h, bool *ret_empty, struct pr_buf *reterr)
{
    struct disk_report report;
    uint64_t applied = pr_fsm_applied(h->fsm);
    /* Only a rough bound, because the members are not known yet; pr_raft_machine_load checks exactly. */
    int err = pr_disk_open(h->backend, applied, applied - pr_raft_machine_may_be_ahead(h, applied), &report, reterr);
    if (err != 0)
        return err;
    if (report.empty && applied > 0) {
        pr_buf_printf(reterr,
                      "the log in %s is empty, but the queue database contains index %" PRIu64
                      ": the log is lost; restore both from the same backup, or wipe both, and let this node join "
                      "again",
                      h->dir, applied);
        pr_disk_report_fini(&report);
        return PR_ECORRUPT;
    }
    if (report.empty && pr_raft_repair_is_lost(h)) {
        pr_buf_printf(reterr, "the queue database is damaged and the log in %s is empty: wipe both, and let this node join again", h->dir);
        pr_disk_report_fini(&report);
        return PR_ECORRUPT;
    }
    if (report.torn)
        pr_raft_host_notice(h, "%s", pr_buf_cstr(&report.text));
    *ret_empty = report.empty;
    pr_disk_report_fini(&report);
    return 0;
}

static void init_handles(struct raft_host *h)
{
    uv_prepare_init(h->loop, &h->prepare);
    uv_idle_init(h->loop, &h->idle);
    uv_timer_init(h->loop, &h->timer);
    uv_timer_init(h->loop, &h->election);
    h->prepare.data = h->idle.data = h->timer.data = h->election.data = h;
    h->open_handles = 4;
}

static int init_raft(struct raft_host *h, struct pr_buf *reterr)
{
    const struct raft_host_settings *s = &h->settings;
    pr_raft_machine_init(h);
    pr_disk_install(h->backend, &h->io);
    char address[RAFT_ADDRESS_LEN];
    pr_raft_address(s->node_id, address);
    pr_raft_hooks_install(h);
    int rv = raft_init(&h->raft, &h->io, &h->machine, s->node_id, address);
    if (rv != 0) {
        pr_buf_printf(reterr, "cannot use the log directory %s: %s", h->dir, h->io.errmsg);
        return PR_EIO;
    }
    h->raft.data = h;
    /* libraft's tracers format every message into static buffers, which the threads of several hosts would share. */
    h->raft.tracer = NULL;
    raft_set_election_timeout(&h->raft, s->election_timeout_ms);
    raft_set_heartbeat_timeout(&h->raft, s->heartbeat_ms);
    raft_set_pre_vote(&h->raft, true);
    /* How long the leader waits before it offers a snapshot again. This does not limit how long an install may take:
     * the message is held until the checkpoint is complete, and repeated ones are dropped. */
    raft_set_install_snapshot_timeout(&h->raft, 5 * s->election_timeout_ms);
    raft_set_max_inflight_entries(&h->raft, s->max_inflight);
    raft_set_capacity_threshold(&h->raft, (unsigned short)s->capacity_threshold_kb);
    raft_set_snapshot_threshold(&h->raft, 1U << 30);
    raft_set_snapshot_trailing(&h->raft, 1U << 30);
    return 0;
}

static int bootstrap(struct raft_host *h, const struct raft_host_config *c, struct pr_buf *reterr)
{
    const uint64_t *ids = c->n_voters == 0 ? &h->settings.node_id : c->voters;
    size_t n = PR_MAX(c->n_voters, (size_t)1);
    struct raft_configuration members;
    raft_configuration_init(&members);
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < n; i++) {
        char address[RAFT_ADDRESS_LEN];
        pr_raft_address(ids[i], address);
        rv = raft_configuration_add(&members, ids[i], address, RAFT_VOTER);
    }
    if (rv == 0)
        rv = raft_bootstrap(&h->raft, &members);
    raft_configuration_close(&members);
    if (rv == 0)
        return 0;
    pr_buf_printf(reterr, "cannot make a new log in %s: %s", h->dir, raft_errmsg(&h->raft));
    return PR_EIO;
}

static int start_raft(struct raft_host *h, const struct raft_host_config *c, bool empty, struct pr_buf *reterr)
{
    int err = empty && !c->join ? bootstrap(h, c, reterr) : 0;
    if (err != 0)
        return err;
    h->start_error = reterr;
    h->calls++;
    int rv = raft_start(&h->raft);
    h->calls--;
    h->start_error = NULL;
    if (rv == 0 && !h->dead) {
        pr_raft_members_restore(h);
        /* The real interval is already set in libraft's timer. This one only controls how soon it probes a silent
         * member; see is_repetition in raft_net.c. */
        raft_set_heartbeat_timeout(&h->raft, PROBE_MS);
        return 0;
    }
    if (reterr->len == 0)
        pr_buf_printf(reterr, "cannot start the log in %s: %s", h->dir, h->raft.errmsg[0] != '\0' ? h->raft.errmsg : h->io.errmsg);
    return rv == RAFT_NOSPACE ? PR_ENOSPC : PR_ECORRUPT;
}

static void on_aborted(void *data) { *(bool *)data = true; }

/* Ends a start that failed half way. libraft's handles can only be closed by running the loop. */
static void abort_start(struct raft_host *h)
{
    bool done = false;
    uv_loop_t *loop = h->loop;
    pr_raft_host_stop(h, on_aborted, &done);
    while (!done)
        uv_run(loop, UV_RUN_ONCE);
}

static void on_disk_error(void *data, const char *text)
{
    pr_raft_host_fatal(data, "the log cannot be written: %s", text);
}

static void on_disk_write(void *data, uint64_t took_us)
{
    const struct raft_host *h = data;
    if (h->callbacks.on_log_write != NULL)
        h->callbacks.on_log_write(h->callbacks.data, took_us);
}

static struct disk *backend_new(struct raft_host *h, struct disk_writes *writes)
{
    const struct disk_config c = {
        .loop = h->loop,
        .dir = h->dir,
        .segment_bytes = h->settings.segment_bytes,
        .retry_ms = h->settings.disk_retry_ms,
        .write_ahead = true,
        .writes = writes,
        .data = h,
        .on_error = on_disk_error,
        .on_write = on_disk_write,
    };
    return pr_disk_new(&c);
}

static struct raft_host *host_new(const struct raft_host_config *c)
{
    struct raft_host *h = pr_new(struct raft_host);
    h->loop = c->loop;
    h->fsm = c->fsm;
    h->settings = c->settings;
    h->callbacks = c->callbacks;
    h->link = c->link;
    h->bulk = c->bulk;
    h->budget = c->budget;
    if (h->budget == NULL) {
        struct bulk_limits limits;
        pr_bulk_limits_default(&limits);
        h->budget = pr_bulk_budget_new(&limits);
        h->budget_owned = true;
    }
    h->store_needs = UINT64_MAX;
    h->flush_dir = pr_strdup(c->flush_dir);
    h->dir = pr_strdup(c->dir);
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/flush", c->flush_dir);
    h->flush_path = pr_buf_steal(&path, NULL);
    pr_list_init(&h->waiting);
    pr_list_init(&h->proposals);
    pr_list_init(&h->unsent);
    pr_raft_install_init(h);
    pr_raft_members_init(h);
    h->backend = backend_new(h, c->writes);
    return h;
}

/* libraft refuses a repeated id by itself, but not a list that lacks this node. */
static int check_voters(const struct raft_host_config *c, struct pr_buf *reterr)
{
    bool found = c->n_voters == 0;
    for (size_t i = 0; i < c->n_voters; i++)
        found = found || c->voters[i] == c->settings.node_id;
    if (found && c->n_voters <= RAFT_MEMBERS_MAX)
        return 0;
    pr_buf_printf(reterr, "the list of first members for the log in %s must have at most %d nodes, including this one", c->dir,
                  RAFT_MEMBERS_MAX);
    return PR_EINVAL;
}

int pr_raft_host_start(const struct raft_host_config *config, struct raft_host **ret_host, struct pr_buf *reterr)
{
    bool empty = false;
    int err = check_voters(config, reterr);
    if (err != 0)
        return err;
    struct raft_host *h = host_new(config);
    err = make_directory(config->dir, reterr);
    if (err == 0)
        err = make_directory(config->flush_dir, reterr);
    if (err == 0)
        err = check_log(h, &empty, reterr);
    if (err == 0 && !pr_raft_repair_is_lost(h))
        err = pr_fsm_durable(h->fsm, &h->durable);
    if (err == 0)
        err = init_raft(h, reterr);
    if (err != 0) {
        host_free(h);
        return err;
    }
    h->raft_open = true;
    init_handles(h);
    pr_raft_purge_load(h);
    pr_raft_install_collect(h);
    err = start_raft(h, config, empty, reterr);
    if (err != 0) {
        abort_start(h);
        return err;
    }
    pr_raft_serve_init(h);
    uv_prepare_start(&h->prepare, on_turn);
    uv_timer_start(&h->timer, on_watch, WATCH_MS, 0);
    pr_raft_host_wake(h);
    *ret_host = h;
    return 0;
}

void pr_raft_host_connect(struct raft_host *h, struct raft_link *link, struct raft_link *bulk)
{
    h->link = link;
    h->bulk = bulk;
}
