#include "scheduler/storage/raft/raft_seed.h"

#include <errno.h>
#include <raft.h>
#include <string.h>
#include <sys/stat.h>
#include <uv.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/queue/rows.h"
#include "scheduler/storage/raftlog/disk.h"
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/storage/queue/fsm.h"
#include "scheduler/storage/queue/left_bodies.h"
#include "scheduler/storage/queue/queue_read.h"
#include "scheduler/storage/raft/raft_codec.h"
#include "scheduler/storage/raft/raft_internal.h"
#include "scheduler/storage/store/kv_rocks.h"

/* -------------------------------------------------------------------------------------------------------- the state */

/* Applies the first entry of the new group: these commands and the caller's. Frees the batch. */
static int begin_group(struct fsm *f, const struct raft_seed *s, struct cmd_batch *batch, struct raft_seed_result *at)
{
    int err = s->amend(s->data, pr_fsm_stage(f), batch);
    /* The entry time continues from the backup's. The first leader stores the difference to its wall clock (queue_clock.h). */
    uint64_t time = pr_fsm_time(f) == 0 ? s->now_ms : pr_fsm_time(f);
    if (err == 0)
        err = pr_fsm_apply(f, at->index, at->term, pr_cmd_batch_finish(batch, (pr_wall){time}), NULL);
    pr_buf_fini(&batch->buf);
    at->messages = pr_fsm_counters(f)->messages;
    return err == 0 ? pr_fsm_spill(f) : err;
}

static int forget_cluster(struct fsm *f, const struct raft_seed *s, struct raft_seed_result *ret)
{
    /* Removes the record of the cluster's members, and that of the deliverers that might hold connections. */
    static const enum pr_row_kind kinds[] = {ROW_CLUSTER, ROW_MEMBERS};
    struct pr_arena arena = {0};
    struct cmd_batch batch = {0};
    ret->term = pr_fsm_applied_term(f) + RAFT_SEED_TERMS;
    ret->index = pr_fsm_applied(f) + 1;
    int err = 0;
    for (size_t i = 0; i < PR_ARRAY_LEN(kinds) && err == 0; i++) {
        const struct cmd c = pr_row_command(&(struct pr_row){kinds[i], .gone = true}, &arena);
        err = pr_cmd_batch_add(&batch, &c);
    }
    pr_arena_fini(&arena);
    if (err == 0)
        return begin_group(f, s, &batch, ret);
    pr_buf_fini(&batch.buf);
    return err;
}

static int open_state(const struct raft_seed *s, struct kv **ret_kv, struct fsm **ret_fsm, struct pr_buf *reterr)
{
    struct kv_rocks_settings settings;
    pr_kv_rocks_settings_default(&settings);
    PR_TRY(pr_kv_rocks_open(s->db, &settings, ret_kv, reterr));
    return pr_fsm_open(*ret_kv, ret_fsm, reterr);
}

int pr_raft_seed_adopt(const struct raft_seed *s, uint64_t *ret_next_event, struct pr_buf *ret_record, struct pr_buf *reterr)
{
    struct kv *kv = NULL;
    struct fsm *f = NULL;
    struct event_head head = {0};
    int err = open_state(s, &kv, &f, reterr);
    if (err == 0 && s->checkpoint != NULL)
        err = pr_fsm_adopt(f, s->checkpoint, reterr);
    if (err == 0 && pr_fsm_applied(f) == 0) {
        pr_buf_printf(reterr, "%s holds no queue", s->checkpoint != NULL ? s->checkpoint : s->db);
        err = PR_ECORRUPT;
    }
    if (err == 0 && (err = pr_events_head(pr_fsm_stage(f), &head)) != 0)
        pr_buf_printf(reterr, "the event log cannot be read: %s", pr_strerror(err));
    if (err == 0 && ret_record != NULL && pr_qread_gate(pr_fsm_stage(f), pr_row_prefix(ROW_CLUSTER), ret_record) != 0)
        pr_buf_clear(ret_record); /* such rows are in memory, so there is none */
    *ret_next_event = head.next;
    pr_fsm_free(f);
    kv_close(kv);
    return err;
}

static int restore_state(const struct raft_seed *s, struct raft_seed_result *ret, struct pr_buf *reterr)
{
    struct kv *kv = NULL;
    struct fsm *f = NULL;
    int err = open_state(s, &kv, &f, reterr);
    if (err == 0 && (err = forget_cluster(f, s, ret)) != 0)
        pr_buf_printf(reterr, "%s %s", pr_strerror(err), pr_fsm_error(f));
    pr_fsm_free(f);
    kv_close(kv); /* closing writes everything to the disk */
    return err;
}

/* ---------------------------------------------------------------------------------------------------------- the log */

struct seeding {
    struct raft_io io;
    uv_loop_t loop;
    int status;
    bool done, failed, closed;
    struct pr_buf *error;
    const struct raft_seed *seed;
    struct raft_seed_result *at;
};

static void on_put(struct raft_io_snapshot_put *req, int status)
{
    struct seeding *x = req->data;
    x->status = status;
    x->done = true;
}

static void on_error(void *data, const char *text)
{
    struct seeding *x = data;
    pr_buf_str(x->error, text);
    x->failed = true;
}

static void on_closed(struct raft_io *io)
{
    struct seeding *x = pr_container_of(io, struct seeding, io);
    x->closed = true;
}

/* In one step it also drops the entries that the log has. */
static int put_snapshot(struct seeding *x)
{
    const struct raft_seed *s = x->seed;
    const struct raft_seed_result *at = x->at;
    struct raft_io_snapshot_put req = {.data = x};
    struct raft_snapshot snapshot = {.index = at->index, .term = at->term, .configuration_index = at->index, .n_bufs = 1};
    struct pr_buf manifest = {0};
    char address[RAFT_ADDRESS_LEN];
    pr_raft_manifest_encode(&(struct raft_manifest){.index = at->index, .term = at->term, .durable = at->index},
                            &manifest);
    struct raft_buffer buf = {.base = manifest.ptr, .len = manifest.len};
    snapshot.bufs = &buf;
    pr_raft_address(s->node, address);
    raft_configuration_init(&snapshot.configuration);
    int rv = raft_configuration_add(&snapshot.configuration, s->node, address, RAFT_VOTER);
    if (rv == 0)
        rv = x->io.set_term(&x->io, at->term);
    if (rv == 0)
        rv = x->io.snapshot_put(&x->io, 0, &req, &snapshot, on_put);
    while (rv == 0 && !x->done && !x->failed)
        (void)uv_run(&x->loop, UV_RUN_ONCE);
    raft_configuration_close(&snapshot.configuration);
    pr_buf_fini(&manifest);
    return rv != 0 ? rv : x->status;
}

/* Opens the log for `work`, which returns RAFT_*. */
static int with_log(const struct raft_seed *s, int (*work)(struct seeding *x), struct raft_seed_result *at, struct pr_buf *reterr)
{
    struct seeding x = {.error = reterr, .seed = s, .at = at};
    struct raft_host_settings settings;
    struct disk_report report;
    char address[RAFT_ADDRESS_LEN];
    pr_raft_host_settings_default(&settings);
    pr_assert(uv_loop_init(&x.loop) == 0);
    struct disk *d = pr_disk_new(&(struct disk_config){.loop = &x.loop,
                                                       .dir = s->log,
                                                       .segment_bytes = settings.segment_bytes,
                                                       .retry_ms = settings.disk_retry_ms,
                                                       .data = &x,
                                                       .on_error = on_error});
    int err = pr_disk_open(d, 0, 0, &report, reterr);
    if (err == 0) {
        pr_disk_report_fini(&report);
        pr_disk_install(d, &x.io);
        pr_raft_address(s->node, address);
        int rv = x.io.init(&x.io, s->node, address);
        x.closed = rv != 0;
        if (rv == 0)
            rv = work(&x);
        if (rv != 0 || x.failed) {
            pr_buf_printf(reterr, "cannot make a new log in %s: %s", s->log, x.io.errmsg);
            err = PR_EIO;
        }
        if (!x.closed)
            x.io.close(&x.io, on_closed);
        while (!x.closed)
            (void)uv_run(&x.loop, UV_RUN_ONCE);
    }
    pr_disk_free(d);
    (void)uv_run(&x.loop, UV_RUN_DEFAULT);
    pr_assert(uv_loop_close(&x.loop) == 0);
    return err;
}

int pr_raft_seed_restore(const struct raft_seed *s, struct raft_seed_result *ret, struct pr_buf *reterr)
{
    *ret = (struct raft_seed_result){0};
    int err = restore_state(s, ret, reterr);
    if (err == 0 && mkdir(s->log, 0700) != 0) {
        pr_buf_printf(reterr, "cannot make directory %s: %s", s->log, strerror(errno));
        err = PR_EIO;
    }
    return err == 0 ? with_log(s, put_snapshot, ret, reterr) : err;
}

/* -------------------------------------------------------------------------------------------------------- recovery */

static const uint64_t lost_indexes = UINT64_C(1) << 32;

struct old_log {
    raft_index start;
    struct raft_entry *entries;
    size_t n;
};

static struct pr_slice entry_at(void *data, uint64_t index)
{
    const struct old_log *l = data;
    if (index < l->start || index - l->start >= l->n)
        return pr_slice(NULL, 0);
    return pr_slice(l->entries[index - l->start].buf.base, l->entries[index - l->start].buf.len);
}

static int apply_log(struct fsm *f, struct old_log *l)
{
    uint64_t lacking;
    PR_TRY(pr_left_bodies_read(pr_fsm_stage(f), entry_at, l, &lacking));
    if (pr_fsm_applied(f) + 1 < l->start)
        return PR_ECORRUPT;
    for (uint64_t index = pr_fsm_applied(f) + 1; index < l->start + l->n; index++) {
        const struct raft_entry *e = &l->entries[index - l->start];
        if (e->type == RAFT_COMMAND)
            PR_TRY(pr_fsm_apply(f, index, e->term, entry_at(l, index), NULL));
        else
            pr_fsm_skip(f, index, e->term);
    }
    return 0;
}

static int recover_state(struct seeding *x, struct old_log *l)
{
    struct kv *kv = NULL;
    struct fsm *f = NULL;
    int err = open_state(x->seed, &kv, &f, x->error);
    if (err == 0)
        err = apply_log(f, l);
    if (err == 0 && x->seed->catch_up != NULL)
        x->seed->catch_up(x->seed->data, f);
    if (err == 0) {
        x->at->index = pr_fsm_applied(f) + lost_indexes;
        err = begin_group(f, x->seed, &(struct cmd_batch){0}, x->at);
    }
    if (err != 0 && f != NULL)
        pr_buf_printf(x->error, "the database in %s cannot take its log: %s %s; ", x->seed->db, pr_strerror(err), pr_fsm_error(f));
    pr_fsm_free(f);
    kv_close(kv);
    return err;
}

/* Closing reports no errors, and the log must stay until the store has everything. */
static int check_state(struct seeding *x)
{
    struct kv *kv = NULL;
    struct fsm *f = NULL;
    int err = open_state(x->seed, &kv, &f, x->error);
    if (err == 0 && (pr_fsm_applied(f) != x->at->index || pr_stage_needs(pr_fsm_stage(f)) != UINT64_MAX)) {
        pr_buf_printf(x->error, "the database in %s could not be written; ", x->seed->db);
        err = PR_EIO;
    }
    pr_fsm_free(f);
    kv_close(kv);
    return err;
}

static int recover(struct seeding *x)
{
    struct old_log l = {0};
    struct raft_snapshot *snapshot = NULL;
    raft_term term;
    raft_id vote;
    int rv = x->io.load(&x->io, &term, &vote, &snapshot, &l.start, &l.entries, &l.n);
    if (rv != 0)
        return rv;
    x->at->term = PR_MAX(x->at->term, term);
    int err = recover_state(x, &l);
    pr_raft_machine_drop_loaded(snapshot, l.entries, l.n);
    return err == 0 && check_state(x) == 0 ? put_snapshot(x) : RAFT_IOERR;
}

int pr_raft_seed_recover(const struct raft_seed *s, uint64_t term, struct raft_seed_result *ret, struct pr_buf *reterr)
{
    *ret = (struct raft_seed_result){.term = term};
    if (mkdir(s->log, 0700) == 0 || errno == EEXIST)
        return with_log(s, recover, ret, reterr);
    pr_buf_printf(reterr, "cannot make directory %s: %s", s->log, strerror(errno));
    return PR_EIO;
}
