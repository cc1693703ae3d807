/* A thread that hangs in the storage is abandoned at the stop. So after it has waited there, it uses the node only if
 * `stopping` is false. */
#include "scheduler/backup/backups.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/backup/catalog.h"
#include "common/sys/clock.h"
#include "scheduler/backup/audit.h"
#include "scheduler/backup/recovery.h"
#include "scheduler/backup/retention.h"
#include "scheduler/backup/saved_keys.h"
#include "scheduler/backup/schedule.h"
#include "scheduler/events/follower.h"
#include "scheduler/journal/stored.h"
#include "scheduler/shard/replicas.h"
#include "scheduler/state/keyring.h"
#include "scheduler/state/metrics.h"

#define SUBJECT PR_SLICE_LIT("backup.to")

enum { TURN_MS = 1000, POLL_MS = 200, STOP_MS = 2000, ROUND_MS = 15000, ROUND_POLL_MS = 20 };
/* Each refresh lists the journal, and requests cost money. */
enum { REFRESH_MS = 15000, REFRESH_MS_PER_OBJECT = 5, REFRESH_MAX_MS = 300000, REFRESH_AGAIN_MS = 10000 };
enum { SETTLE_MS = 10000 }; /* by then all shards have leaders, and their journals have begun */
enum { FAULT_OF_STORAGE, FAULT_OF_RUN, FAULT_OF_AUDIT, FAULT_NR };

struct backups {
    struct follower follower;
    struct backup_node n;
    uint64_t on_duty_since_s; /* of the main thread; 0: it is not */

    /* Of the thread. */
    bool leads, on_duty, in_cluster;
    struct pr_config *opened_with; /* a reference; NULL: the storage was never opened */
    struct pr_storage *storage;    /* NULL: the last refresh has failed */
    pr_mono next_refresh, not_before;
    unsigned failures, repairs;
    struct backup_audit *audit;
    struct audit_result audited;
    char newest[BACKUP_STAMP_LEN + 1]; /* of any cluster */
    uint64_t newest_of;                /* that cluster; 0: not known */
    struct saved_keys keys;
    struct backup_upload upload;
    struct backup_result run;

    pthread_mutex_t lock; /* for the rest */
    struct backup_state state;
    struct backup_options options;
    uint64_t taken; /* requests */
    char faults[FAULT_NR][PR_PROBLEM_TEXT_MAX];
};

static void set_fault(struct backups *x, int of, const char *text)
{
    pthread_mutex_lock(&x->lock);
    (void)snprintf(x->faults[of], sizeof x->faults[of], "%s", text);
    pthread_mutex_unlock(&x->lock);
}

static void set_newest(struct backups *x, uint64_t taken_s, uint64_t bytes)
{
    pthread_mutex_lock(&x->lock);
    x->state.newest_s = taken_s;
    x->state.newest_bytes = bytes;
    x->state.restorable_ms = taken_s == 0 ? 0 : x->audited.restorable_ms;
    pthread_mutex_unlock(&x->lock);
}

/* ---- the storage ---- */

static struct ownership ownership_of(struct backups *x)
{
    return (struct ownership){
        &x->follower, &x->n, x->storage, x->leads, x->newest[0] != '\0', .newest_of = x->newest_of};
}

static struct pr_bits present_shards(struct backups *x)
{
    struct pr_bits shards = {0};
    if (!sched_follower_enter(&x->follower))
        return shards;
    struct cluster_map *map = x->n.cluster(x->n.node.data);
    for (uint32_t i = 0; i < x->n.node.shards->end; i++)
        if (map == NULL || i >= map->c.n_places || map->c.places[i].life != WIRE_SHARD_RETIRED)
            pr_bits_add(&shards, i);
    sched_cluster_map_unref(map);
    sched_follower_leave(&x->follower);
    return shards;
}

static const char *audit_fault(const struct backups *x)
{
    enum { APART_MS = 40000 }; /* each leader writes every 15 s, even if nothing happens */
    if (x->audited.gap)
        return "the newest one or its journal is incomplete, until the next";
    if (x->in_cluster && x->audited.latest_ms > x->audited.restorable_ms + APART_MS)
        return "the journals of some shards do not arrive in this scheduler's backup.to. It must be the same storage "
               "for all schedulers: a bucket or a shared file system, and not a directory on each machine";
    return "";
}

/* A backup that is damaged, or of the cluster that this one was restored from, does not count. */
static int read_newest(struct backups *x, bool audits, struct pr_buf *why)
{
    struct audit_result result;
    struct backup b;
    uint64_t of = 0;
    x->newest[0] = '\0';
    int rc = pr_catalog_read(x->storage, x->newest, &b, why);
    if (rc == PR_EIO || rc == PR_ECLOSED)
        return rc;
    bool own = rc == 0 && pr_parse_hex64(pr_slice_str(b.cluster), &of) == 0 && of == x->n.cluster_id;
    x->newest_of = of;
    const struct audit_subject subject = {x->storage, of, x->newest, &b, present_shards(x)};
    if (own && audits) { /* backups go on if the journal cannot be read */
        rc = sched_backup_audit(&x->audit, &subject, &result, why);
        x->audited = rc == 0 ? result : (struct audit_result){0};
        set_fault(x, FAULT_OF_AUDIT, rc != 0 ? pr_buf_cstr(why) : audit_fault(x));
    }
    set_newest(x, own ? b.taken_s : 0, own ? b.bytes : 0);
    pr_buf_clear(why);
    pr_backup_fini(&b);
    return 0;
}

static void close_storage(struct backups *x)
{
    pr_storage_close(x->storage);
    x->storage = NULL;
}

/* request: may be NULL. keys: not NULL before a backup, and gets the master keys. */
static int refresh_storage(struct backups *x, const struct backup_options *request, struct pr_buf *keys,
                           struct pr_buf *why)
{
    close_storage(x);
    pr_config_unref(x->opened_with);
    x->opened_with = pr_config_ref(x->follower.config);
    int rc = pr_storage_open(&x->opened_with->backup, &x->follower.stopping, &x->storage, why);
    if (rc == 0)
        rc = read_newest(x, keys == NULL, why);
    struct ownership ownership = ownership_of(x);
    ownership.repairs = request != NULL && request->repair;
    if (rc == 0)
        rc = sched_ownership_take(&ownership, ownership.repairs || (request != NULL && request->claim), why);
    if (rc == 0)
        rc = x->follower.stopping ? PR_ECLOSED
                                  : sched_saved_keys_store(&x->keys, x->n.node.keyring, x->storage, keys, why);
    if (rc != 0)
        close_storage(x);
    set_fault(x, FAULT_OF_STORAGE,
              rc == 0 || rc == PR_EAGAIN ? "" : pr_buf_cstr(why)); /* a fence has its own problem */
    const size_t pause_ms = PR_MIN(REFRESH_MS + REFRESH_MS_PER_OBJECT * x->audited.objects, (size_t)REFRESH_MAX_MS);
    x->next_refresh = pr_mono_add(pr_clock_now().mono, rc == 0 ? pause_ms : REFRESH_AGAIN_MS);
    return rc;
}

static bool must_refresh(struct backups *x)
{
    return x->opened_with != x->follower.config || pr_clock_now().mono.ms >= x->next_refresh.ms ||
           (x->storage != NULL && sched_saved_keys_lack(&x->keys, x->n.node.keyring));
}

static int prune(struct backups *x, struct pr_buf *why)
{
    struct retention r = {x->storage, x->n.cluster_id, x->run.name, .keep = x->follower.config->backup.keep};
    struct pr_buf refusal = {0};
    PR_TRY(sched_retention_apply(&r, why));
    if (r.spared[0] != '\0' && !x->follower.stopping)
        pr_warn(x->n.node.log, "backup_of_other_cluster_kept", PR_S("name", r.spared));
    /* Object Lock refuses this for as long as it was set up to, so the backup has not failed. */
    if (sched_retention_purge(&r, x->follower.config->backup.s3.delete_versions, &refusal) != 0 &&
        !x->follower.stopping)
        pr_warn(x->n.node.log, "backup_versions_kept", PR_S("error", pr_buf_cstr(&refusal)));
    pr_buf_fini(&refusal);
    return 0;
}

/* ---- one backup ---- */

static void publish(struct backups *x, bool ended)
{
    pthread_mutex_lock(&x->lock);
    x->state.running = !ended;
    x->state.progress = x->upload.progress;
    if (ended && x->run.request != 0)
        x->state.last_requested = x->run;
    pthread_mutex_unlock(&x->lock);
}

static void end_run(struct backups *x, const char *error)
{
    const bool failed = error[0] != '\0';
    if (x->follower.stopping)
        return;
    x->run.bytes = x->upload.progress.bytes;
    x->failures = failed ? x->failures + 1 : 0;
    x->not_before = pr_mono_add(pr_clock_now().mono, sched_backup_retry_ms(PR_MAX(x->failures, 1U)));
    (void)snprintf(x->run.error, sizeof x->run.error, "%s", error);
    pr_metric_inc1(x->n.metrics, SM_BACKUPS, failed);
    if (failed)
        pr_warn(x->n.node.log, "backup_failed", PR_S("name", x->run.name), PR_S("error", error));
    else
        pr_info(x->n.node.log, "backup_complete", PR_S("name", x->run.name), PR_U("bytes", x->run.bytes));
    publish(x, true);
}

/* The child has ended. What it leaves if the storage is away goes after the next good backup. */
static void finish(struct backups *x, int rc, struct pr_buf *why)
{
    struct pr_buf later = {0};
    int tidied = refresh_storage(x, NULL, NULL, &later);
    if (tidied == 0 && rc != 0)
        tidied = pr_catalog_discard(x->storage, x->run.name, &later);
    else if (tidied == 0 && x->leads)
        tidied = prune(x, &later);
    if (rc != 0)
        x->next_refresh = pr_clock_now().mono; /* it may have seen the manifest that is deleted now */
    set_fault(x, FAULT_OF_RUN, pr_buf_cstr(rc != 0 || tidied == 0 || x->storage == NULL ? why : &later));
    end_run(x, pr_buf_cstr(why));
    pr_buf_fini(&later);
}

/* So the queue has been compared with the storage, and the journal has begun there. */
static void await_journal(struct backups *x)
{
    const pr_mono began = pr_clock_now().mono;
    uint64_t round = 0;
    while (x->leads && !x->follower.stopping && pr_mono_since(pr_clock_now().mono, began) < ROUND_MS &&
           sched_follower_enter(&x->follower)) {
        round = round != 0 ? round : sched_uploader_hurry(x->n.uploader);
        const bool ended = sched_uploader_has_ended(x->n.uploader, round);
        sched_follower_leave(&x->follower);
        if (ended)
            return;
        sched_follower_pause(&x->follower, ROUND_POLL_MS);
    }
}

static int write_record(struct backups *x, struct pr_slice keys, struct pr_buf *why)
{
    struct stored_journal j = {x->storage, x->n.cluster_id, .n_shards = 1};
    struct pr_arena arena = {0};
    uint64_t since_ms[WIRE_SHARDS_MAX], next[WIRE_SHARDS_MAX];
    await_journal(x);
    const uint64_t now_s = pr_clock_now().wall.ms / 1000, after_s = pr_backup_stamp_time(pr_slice_str(x->newest)) + 1;
    const struct ownership ownership = ownership_of(x);
    PR_TRY(sched_ownership_renew(&ownership, why));
    PR_TRY(sched_stored_heads(&j, why));
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++) {
        since_ms[i] = j.heads[i].segment.since_ms;
        next[i] = j.heads[i].segment.first;
    }
    const struct wire_backup b = {j.heads[0].segment.writer.run, {j.n_shards, since_ms}, {j.n_shards, next}, keys};
    const struct pr_slice record = pr_wire_row_encode(&pr_wire_row_backup, &b, &arena);
    int rc = pr_catalog_begin(x->storage, PR_MAX(now_s, after_s), record, x->run.name, why);
    pr_wipe((void *)(uintptr_t)record.ptr, record.len);
    pr_arena_fini(&arena);
    return rc;
}

static bool is_recovery(const struct backup_options *o) { return o->repair || o->undo.since_ms != 0; }

/* False: the request is answered, and no backup follows. After an undo, one could push out what a repeat needs. */
static bool recover(struct backups *x, uint64_t request, const struct backup_options *options)
{
    struct pr_buf why = {0}, report = {0};
    await_journal(x);
    int rc = refresh_storage(x, options, NULL, &why);
    const struct ownership o = ownership_of(x);
    if (rc == 0)
        rc = options->repair ? sched_backup_repair(&o, present_shards(x), &why)
                             : sched_backup_undo(&o, present_shards(x), &options->undo, &report, &why);
    if (rc != 0 && why.len == 0)
        pr_buf_printf(&why, "%s: run the command again", pr_strerror(rc));
    x->run = (struct backup_result){.request = request};
    (void)snprintf(x->run.error, sizeof x->run.error, "%s", rc == 0 ? "" : pr_buf_cstr(&why));
    (void)snprintf(x->run.report, sizeof x->run.report, "%s", pr_buf_cstr(&report));
    pr_buf_fini(&why);
    pr_buf_fini(&report);
    const bool goes_on = rc == 0 && options->repair;
    publish(x, !goes_on);
    return goes_on;
}

static void begin(struct backups *x, uint64_t request, struct backup_options options)
{
    const struct pr_config *c = x->follower.config;
    struct pr_buf why = {0}, keys = {0};
    x->run = (struct backup_result){.request = request};
    x->upload.progress = (struct upload_progress){0};
    (void)pr_buf_reserve(&keys, MASTER_TEXT_MAX);
    if (options.claim) /* a fence that is due must be there to be lifted */
        await_journal(x);
    int rc = refresh_storage(x, &options, &keys, &why);
    if (rc == 0)
        rc = write_record(x, pr_buf_slice(&keys), &why);
    pr_buf_wipe(&keys);
    const struct upload_options w = {c, x->run.name, options.rescue, x->in_cluster, x->n.node.log};
    if (rc == 0 && !x->follower.stopping)
        rc = sched_upload_start(&x->upload, &w, &why);
    if (rc != 0 && x->storage != NULL)
        set_fault(x, FAULT_OF_RUN, pr_buf_cstr(&why));
    if (x->upload.pid != 0) {
        pr_info(x->n.node.log, "backup_started", PR_S("name", x->run.name), PR_S("to", c->backup.to));
        publish(x, false);
    } else {
        end_run(x, pr_buf_cstr(&why));
    }
    pr_buf_fini(&why);
}

static void poll_upload(struct backups *x)
{
    struct pr_buf why = {0};
    int rc = PR_ENOTLEADER;
    if (x->leads || x->run.request != 0) { /* the new leader would not repeat one that was requested */
        rc = sched_upload_poll(&x->upload, POLL_MS, &why);
    } else {
        sched_upload_kill(&x->upload);
        pr_buf_str(&why, "another node leads shard 0 now, and takes over the backups");
    }
    if (rc == PR_EAGAIN)
        publish(x, false);
    else
        finish(x, rc, &why);
    pr_buf_fini(&why);
}

/* ---- the thread ---- */

static void change_duty(struct backups *x, bool on_duty)
{
    x->on_duty = on_duty;
    x->failures = 0;
    x->not_before = pr_mono_add(pr_clock_now().mono, SETTLE_MS);
    x->next_refresh = pr_clock_now().mono;
    x->keys.n = 0;
    close_storage(x);
    set_newest(x, 0, 0);
    for (int of = 0; of < FAULT_NR; of++)
        set_fault(x, of, "");
}

static uint64_t take_request(struct backups *x, struct backup_options *ret)
{
    pthread_mutex_lock(&x->lock);
    uint64_t request = x->state.requests > x->taken ? x->state.requests : 0;
    x->taken = x->state.requests;
    *ret = x->options;
    x->options = (struct backup_options){0};
    pthread_mutex_unlock(&x->lock);
    return request;
}

static bool take_due(struct backups *x)
{
    struct pr_now now = pr_clock_now();
    uint64_t newest_s = sched_backups_state(x).newest_s;
    if (!x->on_duty || x->storage == NULL || now.mono.ms < x->not_before.ms)
        return false;
    if (x->failures > 0)
        return true;
    if (sched_backup_is_due(newest_s, x->follower.config->backup.every_ms / 1000, now.wall.ms / 1000))
        x->repairs = 0;
    else if (x->audited.gap && sched_backup_may_repair(newest_s, x->repairs, now.wall.ms / 1000))
        x->repairs++;
    else
        return false;
    return true;
}

static uint64_t watch_node(void *data)
{
    struct backups *x = data;
    struct cluster_map *map = x->n.cluster(x->n.node.data);
    x->in_cluster = map != NULL || x->follower.config->cluster.on;
    sched_cluster_map_unref(map);
    x->leads = sched_replicas_leads(x->n.node.shards, 0);
    const bool will_store = x->leads && x->follower.config->backup.to != NULL &&
                            (!x->on_duty || (x->storage != NULL && sched_saved_keys_lack(&x->keys, x->n.node.keyring)));
    if (!will_store)
        sched_saved_keys_watch(&x->keys, &x->n.node);
    return TURN_MS;
}

static uint64_t work(void *data, uint64_t pause_ms)
{
    struct backups *x = data;
    struct backup_options options;
    struct pr_buf ignored = {0};
    bool on_duty = x->leads && x->follower.config->backup.to != NULL;
    if (on_duty != x->on_duty)
        change_duty(x, on_duty);
    if (on_duty && must_refresh(x))
        (void)refresh_storage(x, NULL, NULL, &ignored);
    pr_buf_fini(&ignored);
    if (x->follower.stopping)
        return 0;
    if (x->upload.pid != 0) {
        poll_upload(x);
        return 0;
    }
    uint64_t request = take_request(x, &options);
    if (is_recovery(&options) && !recover(x, request, &options))
        return 0;
    if (request != 0 || take_due(x))
        begin(x, request, options);
    return x->upload.pid != 0 ? 0 : pause_ms;
}

static void end_thread(void *data)
{
    struct backups *x = data;
    sched_upload_kill(&x->upload);
    close_storage(x);
    sched_backup_audit_free(x->audit);
    pr_config_unref(x->opened_with);
}

/* ---- other threads ---- */

uint64_t sched_backups_request(struct backups *x, struct backup_options options)
{
    pthread_mutex_lock(&x->lock);
    const bool conflicts = x->state.requests > x->taken && (is_recovery(&options) || is_recovery(&x->options));
    const uint64_t request = conflicts ? 0 : ++x->state.requests;
    options.rescue |= x->options.rescue;
    options.claim |= x->options.claim;
    if (!conflicts)
        x->options = options;
    pthread_mutex_unlock(&x->lock);
    sched_follower_wake(&x->follower);
    return request;
}

struct backup_state sched_backups_state(struct backups *x)
{
    pthread_mutex_lock(&x->lock);
    struct backup_state state = x->state;
    pthread_mutex_unlock(&x->lock);
    return state;
}

static void report(struct backups *x, const struct pr_config *c, bool on_duty)
{
    const struct backup_state state = sched_backups_state(x);
    const uint64_t now_s = pr_clock_now().wall.ms / 1000;
    struct pr_log *log = x->n.node.log;
    char fault[PR_PROBLEM_TEXT_MAX] = "";
    pthread_mutex_lock(&x->lock);
    for (int of = 0; of < FAULT_NR && fault[0] == '\0'; of++)
        memcpy(fault, x->faults[of], sizeof fault);
    pthread_mutex_unlock(&x->lock);
    if (!on_duty || x->on_duty_since_s == 0)
        x->on_duty_since_s = on_duty ? now_s : 0;
    const uint64_t since_s = state.newest_s != 0 ? state.newest_s : x->on_duty_since_s;
    pr_metric_set(x->n.metrics, SM_BACKUP_TIME, 0, 0, 0, on_duty ? (int64_t)state.newest_s : 0);
    pr_metric_set(x->n.metrics, SM_BACKUP_BYTES, 0, 0, 0, on_duty ? (int64_t)state.newest_bytes : 0);
    pr_metric_set(x->n.metrics, SM_BACKUP_RESTORABLE, 0, 0, 0, on_duty ? (int64_t)(state.restorable_ms / 1000) : 0);
    pr_metric_set(x->n.metrics, SM_BACKUP_RUNNING, 0, 0, 0, state.running);
    if (on_duty && fault[0] != '\0')
        pr_problem(log, PR_PROBLEM_BACKUP_FAILING, SUBJECT, 0, "Backups fail, while mail moves: %s.", fault);
    else if (on_duty && sched_backup_is_overdue(since_s, c->backup.every_ms / 1000, now_s))
        pr_problem(log, PR_PROBLEM_BACKUP_FAILING, SUBJECT, 0,
                   "No backup has been completed for %" PRIu64 " minutes: %s may be too slow, or hang.",
                   (now_s - since_s) / 60, c->backup.to);
    else
        pr_problem_end(log, PR_PROBLEM_BACKUP_FAILING, SUBJECT);
}

void sched_backups_tend(struct backups *_Atomic *at, const struct backup_node *n, struct pr_config *config)
{
    static const struct follower_ops ops = {
        .thread_name = "backups", .low_priority = true, .read = watch_node, .send = work, .end = end_thread};
    struct backups *x = *at;
    if (n->node.shards->homes == 0 || n->node.writes == NULL || n->cluster_id == 0)
        return;
    if (x == NULL) {
        x = pr_new(struct backups);
        x->n = *n;
        pthread_mutex_init(&x->lock, NULL);
        sched_follower_init(&x->follower, &ops, x, n->node.shards);
        sched_upload_clean(config->data_dir);
    }
    const bool leads = sched_replicas_leads(n->node.shards, 0), on = config->backup.to != NULL;
    (void)sched_follower_tend(&x->follower, config, on || (leads && sched_keyring_current(n->node.keyring) != 0));
    report(x, config, on && leads);
    *at = x;
}

void sched_backups_stop(struct backups *x)
{
    if (x == NULL)
        return;
    sched_follower_dismiss(&x->follower);
    if (!sched_follower_join(&x->follower, pr_mono_add(pr_clock_now().mono, STOP_MS))) {
        sched_follower_abandon(&x->follower);
        return;
    }
    sched_follower_fini(&x->follower);
    pthread_mutex_destroy(&x->lock);
    pr_free(x);
}
