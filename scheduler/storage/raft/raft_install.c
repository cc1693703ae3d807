/* raft_install.c - holds an InstallSnapshot message back until the checkpoint that belongs to it is complete.
 *
 * The message carries only a manifest. libraft would drop its log and ask us to restore a state that we do not have. So:
 *
 *   idle       a message comes: it is held, and a checkpoint is fetched from its sender       -> fetching
 *   fetching   a newer message replaces the held one if the checkpoint reaches its index      -> staged, idle
 *   staged     the directory is complete; the message is given to libraft as soon as possible -> given
 *   given      libraft stores the manifest, drops its log and calls restore, which adopts the
 *              directory                                                                      -> idle
 *
 * Before that the store is flushed with all bodies, because it may need the log for some of them (raft_flush.c).
 *
 * The message can be given while no snapshot of our own, no flush and no reading of the state runs: libraft 0.22.1
 * dereferences NULL if its own snapshot is being stored, and leaks a message that comes while another is installed. All
 * other messages still reach libraft meanwhile, so no election starts. If the message is dropped, the leader sends it
 * again with its next heartbeat.
 *
 * A fetch that did not finish, and a checkpoint that has become too old, leave their directory to the next fetch, which
 * then needs only new and missing pieces.
 *
 * After a crash there may be: an incomplete directory (the next fetch continues it); a complete one (used if the leader
 * still offers a snapshot that it covers); a stored manifest with an old state (load adopts the directory). */
#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/raft/raft_internal.h"
#include "scheduler/storage/store/kv_rocks.h"
#include "scheduler/storage/store/stage.h"

enum {
    PAUSE_MS = 1000, /* wait after a failed fetch; doubles with each further failure */
    PAUSE_MAX_MS = 30 * 1000,
    STAGED_MAX_MS = 120 * 1000, /* after so long, a complete checkpoint that no message asks for is removed */
    LEFT_MAX_MS = 600 * 1000,   /* the same for an incomplete one */
};
#define PREFIX "install-"

static const struct pr_sm_state states[] = {
    [INSTALL_IDLE] = {"idle", PR_SM_TO(INSTALL_FETCHING) | PR_SM_TO(INSTALL_STAGED), PR_SM_INITIAL},
    [INSTALL_FETCHING] = {"fetching", PR_SM_TO(INSTALL_STAGED) | PR_SM_TO(INSTALL_IDLE), 0},
    [INSTALL_STAGED] = {"staged", PR_SM_TO(INSTALL_GIVEN) | PR_SM_TO(INSTALL_IDLE), 0},
    [INSTALL_GIVEN] = {"given", PR_SM_TO(INSTALL_IDLE), 0},
};

void pr_raft_install_init(struct raft_host *h)
{
    pr_sm_init(&h->install.sm, states, PR_ARRAY_LEN(states), INSTALL_IDLE, h->settings.node_id);
}

bool pr_raft_install_pending(const struct raft_host *h)
{
    unsigned state = pr_sm_state(&h->install.sm);
    return state == INSTALL_GIVEN || (state == INSTALL_STAGED && h->install.held);
}

bool pr_raft_install_busy(const struct raft_host *h) { return pr_raft_install_pending(h) && h->whole; }

static void drop_held(struct raft_install *in)
{
    if (in->held)
        pr_raft_codec_drop(&in->message);
    in->held = false;
}

static void hold(struct raft_install *in, const struct raft_message *m)
{
    drop_held(in);
    in->message = *m;
    in->held = true;
}

static char *new_path(const struct raft_host *h, uint64_t nonce)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/" PREFIX "%016" PRIx64, h->flush_dir, nonce);
    return pr_buf_steal(&path, NULL);
}

/* ----------------------------------------------------------------------------------------------- staged directories */

struct removal {
    uv_work_t work;
    struct raft_host *host;
    char *path;
    int error;
};

static void remove_work(uv_work_t *work)
{
    struct removal *r = work->data;
    r->error = pr_kv_remove_directory(r->path);
}

static void remove_done(uv_work_t *work, int status)
{
    struct removal *r = work->data;
    struct raft_host *h = r->host;
    (void)status;
    if (r->error != 0 && !h->stopping)
        pr_raft_host_notice(h, "cannot remove %s; it is tried again at the next start", r->path);
    pr_free(r->path);
    pr_free(r);
    h->removals--;
    if (h->stopping)
        pr_raft_host_maybe_stopped(h);
}

/* Takes ownership of path. Runs in the thread pool, because there may be many gigabytes. */
static void remove_later(struct raft_host *h, char *path)
{
    struct removal *r = pr_new(struct removal);
    r->host = h;
    r->path = path;
    r->work.data = r;
    h->removals++;
    int rv = uv_queue_work(h->loop, &r->work, remove_work, remove_done);
    pr_assert(rv == 0);
}

static void remove_staged(struct raft_host *h)
{
    if (h->install.path != NULL)
        remove_later(h, h->install.path);
    h->install.path = NULL;
}

/* Keeps a partial checkpoint for the next fetch. Takes ownership of path. */
static void leave(struct raft_host *h, char *path)
{
    if (h->install.left != NULL)
        remove_later(h, h->install.left);
    h->install.left = path;
    h->install.left_ms = uv_now(h->loop);
}

static void give_up_staged(struct raft_host *h, const char *why)
{
    drop_held(&h->install);
    remove_staged(h);
    pr_sm_move(&h->install.sm, INSTALL_IDLE, why);
}

static bool is_ours(const char *name)
{
    return strncmp(name, PREFIX, strlen(PREFIX)) == 0 ||
           strncmp(name, RAFT_SERVE_PREFIX, strlen(RAFT_SERVE_PREFIX)) == 0 ||
           strncmp(name, RAFT_BACKUP_PREFIX, strlen(RAFT_BACKUP_PREFIX)) == 0;
}

/* Keeps the complete checkpoint with the highest index, or else one that was being fetched. Removes checkpoints that
 * were made for other members. */
static void look_at(struct raft_host *h, const char *name)
{
    struct raft_install *in = &h->install;
    struct bulk_mark mark;
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/%s", h->flush_dir, name);
    int err = strncmp(name, PREFIX, strlen(PREFIX)) == 0 ? pr_bulk_mark_read(pr_buf_cstr(&path), &mark) : PR_EINVAL;
    if (err == PR_ENOTFOUND) {
        leave(h, pr_buf_steal(&path, NULL));
        return;
    }
    if (err != 0 || mark.index <= pr_fsm_applied(h->fsm) || (in->path != NULL && mark.index <= in->index)) {
        remove_later(h, pr_buf_steal(&path, NULL));
        return;
    }
    remove_staged(h);
    in->path = pr_buf_steal(&path, NULL);
    in->index = mark.index;
}

void pr_raft_install_collect(struct raft_host *h)
{
    DIR *d = opendir(h->flush_dir);
    for (struct dirent *e; d != NULL && (e = readdir(d)) != NULL;)
        if (is_ours(e->d_name))
            look_at(h, e->d_name);
    if (d != NULL)
        closedir(d);
    if (h->install.path == NULL)
        return;
    leave(h, NULL);
    h->install.since_ms = uv_now(h->loop);
    pr_sm_move(&h->install.sm, INSTALL_STAGED, "found at start");
}

/* ------------------------------------------------------------------------------------------------------ taking over */

bool pr_raft_install_reaches(const struct raft_host *h, uint64_t index)
{
    return h->install.path != NULL && h->install.index >= index;
}

int pr_raft_install_adopt(struct raft_host *h, uint64_t snapshot_index)
{
    struct raft_install *in = &h->install;
    struct pr_buf text = {0};
    pr_raft_purge_forget(h);
    /* Written first, because from now on the database may rightly be ahead of the log. */
    int err = pr_bulk_mark_write(h->flush_dir, &(struct bulk_mark){.index = in->index, .min_index = snapshot_index});
    if (err != 0)
        pr_buf_printf(&text, "cannot write in %s", h->flush_dir);
    bool damaged = pr_raft_repair_health(h) != KV_SOUND;
    if (err == 0)
        err = pr_fsm_adopt(h->fsm, in->path, &text);
    if (err == 0)
        err = pr_fsm_durable(h->fsm, &h->durable);
    if (err == 0 && pr_fsm_applied(h->fsm) != in->index) {
        pr_buf_printf(&text, "the checkpoint in %s is at log index %" PRIu64 ", not %" PRIu64, in->path,
                      pr_fsm_applied(h->fsm), in->index);
        err = PR_ECORRUPT;
    }
    if (err == 0 && pr_stage_needs(pr_fsm_stage(h->fsm)) != UINT64_MAX) {
        pr_buf_printf(&text, "the checkpoint in %s lacks bodies", in->path);
        err = PR_ECORRUPT;
    }
    if (err != 0)
        pr_raft_host_fatal(h, "%s", text.len == 0 ? pr_strerror(err) : pr_buf_cstr(&text));
    pr_buf_fini(&text);
    pr_free(in->path); /* it is now the database in use */
    in->path = NULL;
    if (err != 0)
        return err;
    h->stats.installs++;
    h->stats.repairs += damaged;
    pr_raft_scrub_restart(h);
    h->applied_bytes = 0;
    h->snapshot_wanted = false;
    h->generation = in->index + 1;
    h->store_needs = UINT64_MAX;
    return 0;
}

bool pr_raft_install_origin(const struct raft_host *h, struct bulk_mark *ret)
{
    return pr_bulk_mark_read(h->flush_dir, ret) == 0;
}

/* libraft has called restore, during load or after an install. */
void pr_raft_install_restored(struct raft_host *h)
{
    if (pr_sm_state(&h->install.sm) != INSTALL_IDLE)
        pr_sm_move(&h->install.sm, INSTALL_IDLE, "restored");
    h->install.failures = 0;
    if (h->callbacks.on_installed != NULL)
        h->callbacks.on_installed(h->callbacks.data, pr_fsm_applied(h->fsm));
}

/* The present state already contained this snapshot, because it came from a newer checkpoint. Only the log started anew. */
void pr_raft_install_spared(struct raft_host *h)
{
    if (pr_sm_state(&h->install.sm) != INSTALL_GIVEN)
        return;
    remove_staged(h);
    pr_sm_move(&h->install.sm, INSTALL_IDLE, "contained already");
}

/* -------------------------------------------------------------------------------------------------------- fetching */

static void send_bulk(void *data, uint64_t to_node, struct pr_slice frame)
{
    struct raft_host *h = data;
    if (h->bulk != NULL)
        h->bulk->send(h->bulk->data, to_node, frame);
}

static void on_fetched(void *data, int status, uint64_t index, const char *text)
{
    struct raft_host *h = data;
    struct raft_install *in = &h->install;
    in->fetch = NULL;
    pr_bulk_budget_leave(h->budget, BULK_FETCH);
    if (status == 0) {
        in->index = index;
        in->since_ms = uv_now(h->loop);
        pr_sm_move(&in->sm, INSTALL_STAGED, "fetched");
    } else {
        uint64_t pause = (uint64_t)PAUSE_MS << PR_MIN(in->failures, 5U);
        in->not_before_ms = uv_now(h->loop) + PR_MIN(pause, (uint64_t)PAUSE_MAX_MS);
        in->failures++;
        h->stats.fetches_failed++;
        if (!h->stopping)
            pr_raft_host_notice(h, "a checkpoint could not be fetched: %s (%s)", text, pr_strerror(status));
        drop_held(in);
        if (pr_bulk_fetch_stays(status))
            leave(h, in->path);
        else
            pr_free(in->path);
        in->path = NULL;
        pr_sm_move(&in->sm, INSTALL_IDLE, "not fetched");
    }
    if (h->stopping)
        pr_raft_host_maybe_stopped(h);
    else
        pr_raft_host_wake(h);
}

static void begin_fetch(struct raft_host *h, uint64_t node, uint64_t min_index)
{
    struct raft_install *in = &h->install;
    uint64_t nonce = uv_hrtime() ^ (h->settings.node_id << 48);
    in->path = in->left != NULL ? in->left : new_path(h, nonce);
    in->left = NULL;
    h->stats.fetches++;
    pr_sm_move(&in->sm, INSTALL_FETCHING, "offered");
    in->fetch = pr_bulk_fetch_new(&(struct bulk_fetch_config){
        .loop = h->loop,
        .budget = h->budget,
        .dir = in->path,
        .from_node = node,
        .min_index = min_index,
        .nonce = nonce,
        .data = h,
        .send = send_bulk,
        .verify = pr_kv_rocks_verify,
        .on_end = on_fetched,
    });
}

/* -------------------------------------------------------------------------------------------------------- messages */

/* Messages that libraft answers by itself, without installing anything. */
static bool is_no_news(struct raft_host *h, const struct raft_install_snapshot *s)
{
    return s->term < raft_current_term(&h->raft) || s->last_index <= h->snapshot_index ||
           pr_log_ring_term(&h->log, s->last_index) == s->last_term;
}

static bool may_fetch(struct raft_host *h)
{
    return h->bulk != NULL && uv_now(h->loop) >= h->install.not_before_ms &&
           pr_bulk_budget_enter(h->budget, BULK_FETCH);
}

bool pr_raft_install_ask(struct raft_host *h, uint64_t node, uint64_t min_index)
{
    if (pr_sm_state(&h->install.sm) != INSTALL_IDLE || !may_fetch(h))
        return false;
    begin_fetch(h, node, min_index);
    return true;
}

void pr_raft_install_outdated(struct raft_host *h)
{
    leave(h, h->install.path);
    h->install.path = NULL;
    give_up_staged(h, "too old");
}

static void on_offer(struct raft_host *h, struct raft_message *m)
{
    struct raft_install *in = &h->install;
    const struct raft_install_snapshot *s = &m->install_snapshot;
    enum install_state state = (enum install_state)pr_sm_state(&in->sm);
    /* The checkpoint is complete, but older than the snapshot that is offered now. */
    if (state == INSTALL_STAGED && s->last_index > in->index) {
        pr_raft_install_outdated(h);
        state = INSTALL_IDLE;
    }
    if (state == INSTALL_IDLE && may_fetch(h)) {
        hold(in, m);
        begin_fetch(h, m->server_id, s->last_index);
        return;
    }
    h->stats.installs_held++;
    uint64_t reach = state == INSTALL_STAGED ? in->index : in->fetch != NULL ? pr_bulk_fetch_index(in->fetch) : 0;
    bool waits = state == INSTALL_FETCHING || state == INSTALL_STAGED;
    bool better = !in->held || s->last_index >= in->message.install_snapshot.last_index ||
                  s->term > in->message.install_snapshot.term;
    if (waits && better && (reach == 0 || s->last_index <= reach))
        hold(in, m);
    else
        pr_raft_codec_drop(m);
}

void pr_raft_install_message(struct raft_host *h, struct raft_message *m)
{
    if (is_no_news(h, &m->install_snapshot) && !h->raft.snapshot.installing)
        pr_raft_net_give(h, m);
    else
        on_offer(h, m);
}

static bool can_give(const struct raft_host *h)
{
    return !h->flushing && !h->snapshot_running && h->hashing == NULL && !h->scrub.reading && !h->raft.snapshot.installing &&
           raft_state((struct raft *)(uintptr_t)&h->raft) == RAFT_FOLLOWER;
}

static void raft_install_give(struct raft_host *h)
{
    struct raft_install *in = &h->install;
    pr_sm_move(&in->sm, INSTALL_GIVEN, "ready");
    in->held = false; /* now owned by libraft */
    pr_raft_net_give(h, &in->message);
    if (h->raft.snapshot.installing || h->dead)
        return;
    /* libraft did not need the snapshot. */
    remove_staged(h);
    pr_sm_move(&in->sm, INSTALL_IDLE, "not needed");
}

/* Runs in each turn of the loop. */
void pr_raft_install_turn(struct raft_host *h)
{
    struct raft_install *in = &h->install;
    if (in->left != NULL && uv_now(h->loop) - in->left_ms > LEFT_MAX_MS)
        leave(h, NULL);
    if (pr_sm_state(&in->sm) != INSTALL_STAGED)
        return;
    if (in->held && in->message.install_snapshot.term != raft_current_term(&h->raft))
        drop_held(in); /* sent by an earlier leader; the present one will send its own */
    if (in->held && in->message.install_snapshot.last_index > in->index)
        drop_held(in);
    if (!in->held) {
        if (uv_now(h->loop) - in->since_ms > STAGED_MAX_MS)
            give_up_staged(h, "not wanted any more");
        return;
    }
    h->whole = h->whole || pr_raft_repair_is_lost(h);
    if (!h->whole)
        h->flush_wanted = true; /* our state may turn out to be the newer one, and must not need the log that is dropped */
    if (!h->whole || !can_give(h))
        return;
    pr_raft_compact_stop(h); /* a compaction works on the database that will be replaced */
    raft_install_give(h);
}

void pr_raft_install_stop(struct raft_host *h)
{
    struct raft_install *in = &h->install;
    drop_held(in);
    if (in->fetch != NULL)
        pr_bulk_fetch_stop(in->fetch);
}

void pr_raft_install_fini(struct raft_host *h)
{
    drop_held(&h->install);
    pr_free(h->install.path);
    pr_free(h->install.left);
    h->install.path = h->install.left = NULL;
}

/* --------------------------------------------------------------------------------------------------------- serving */

static uint64_t serve_applied(void *data)
{
    struct raft_host *h = data;
    uint64_t by_log = raft_last_applied(&h->raft);
    return PR_MAX(by_log, pr_fsm_applied(h->fsm));
}

static uint64_t serve_match(void *data, uint64_t node) { return pr_raft_members_match(data, node); }

static bool serve_damaged(void *data) { return pr_raft_repair_health(data) != KV_SOUND; }

static void serve_make(void *data)
{
    struct raft_host *h = data;
    h->checkpoint_wanted = true;
    pr_raft_host_wake(h);
}

static void on_serve_stopped(void *data)
{
    struct raft_host *h = data;
    h->serve = NULL;
    pr_raft_host_maybe_stopped(h);
}

void pr_raft_serve_init(struct raft_host *h)
{
    h->serve = pr_bulk_serve_new(&(struct bulk_serve_config){
        .loop = h->loop,
        .budget = h->budget,
        .data = h,
        .send = send_bulk,
        .applied = serve_applied,
        .match = serve_match,
        .damaged = serve_damaged,
        .make = serve_make,
        .on_stopped = on_serve_stopped,
    });
}

void pr_raft_serve_stop(struct raft_host *h)
{
    if (h->serve != NULL)
        pr_bulk_serve_stop(h->serve);
}

static bool is_from_server(enum bulk_type type)
{
    return type == BULK_OPENED || type == BULK_REFUSED || type == BULK_FILES || type == BULK_DATA || type == BULK_SAME;
}

void pr_raft_host_receive_bulk(struct raft_host *h, uint64_t from_node, struct pr_slice frame)
{
    struct bulk_frame f;
    if (h->dead || h->stopping || !h->raft_open)
        return;
    if (pr_bulk_frame_decode(frame, &f) != 0) {
        h->stats.frames_dropped++;
        return;
    }
    if (!is_from_server(f.type) && h->serve != NULL)
        pr_bulk_serve_receive(h->serve, from_node, &f);
    if (!is_from_server(f.type))
        return;
    h->stats.bulk_bytes_received += frame.len;
    if (h->install.fetch != NULL)
        pr_bulk_fetch_receive(h->install.fetch, from_node, &f);
}
