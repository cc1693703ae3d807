/* Start: store, state machine (reads flows and counters), thread; on the thread the Raft host checks, loads and replays
 * the log. Each turn of the loop handles all input (timers, mailbox, Raft). Before the loop sleeps, the collected
 * output is sent: entries to the log, jobs and acknowledgements to the bus. Stop: new work is refused, the host is
 * stopped, handles close, the loop ends. */
#include "scheduler/shard/shard.h"

#include <sys/stat.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/tick/tick.h"
#include "common/sys/choices.h"
#include "common/sys/in_hand.h"
#include "scheduler/shard/admin/shard_admin.h"
#include "scheduler/shard/limits/shard_held.h"
#include "scheduler/shard/limits/shard_learned.h"
#include "scheduler/shard/limits/shard_monthly.h"
#include "scheduler/shard/reports/shard_take_back.h"
#include "scheduler/shard/reports/inbox.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/mail/shard_content.h"
#include "scheduler/shard/cluster/shard_cluster.h"
#include "scheduler/shard/shard_customers.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/mail/shard_enqueue.h"
#include "scheduler/shard/mail/shard_jobs.h"
#include "scheduler/shard/shard_notes.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/shard_raft.h"
#include "scheduler/shard/mail/shard_results.h"
#include "scheduler/shard/shard_stats.h"
#include "scheduler/shard/shard_takeover.h"
#include "scheduler/storage/event_index/event_index.h"
#include "scheduler/storage/queue_index/queue_index.h"
#include "scheduler/storage/store/kv_rocks.h"

/* When a message makes deliverers fail, a deliverer identifies it after three failures. The limit is higher, because
 * other messages present at the time are not to blame. */
enum { LOSSES_MAX = 6 };
enum { TIMER_MAX_MS = 1000, SECOND_MS = 1000 };

struct shard_thread {
    struct shard shard;
    char *dir; /* shard.o.dir */
    uv_timer_t timer, second;
    uv_prepare_t prepare;
    uv_check_t check;
    bool stopping, in_turn_end;
};

static struct shard_thread *thread_of(struct shard *s) { return pr_container_of(s, struct shard_thread, shard); }

/* Sends what the turn has collected. Jobs are flushed first, because they may add commands. Flushing the batch may fail
 * waiters, whose answers are then sent too. */
static void turn_end(struct shard *s)
{
    struct shard_thread *t = thread_of(s);
    if (t->in_turn_end || t->stopping)
        return;
    t->in_turn_end = true;
    if (s->leading && !s->failed)
        SHARD_EACH(turn, s);
    if (!s->failed)
        sched_shard_batch_flush(s);
    SHARD_EACH(flush, s);
    if (!s->failed && s->view.applied != pr_fsm_applied(s->fsm))
        sched_shard_update_view(s);
    if (s->out != NULL) {
        s->o.to_bus(s->o.data, s->out);
        s->out = NULL;
    }
    pr_arena_fini(&s->turn);
    t->in_turn_end = false;
}

static void on_timer(uv_timer_t *t)
{
    struct shard *s = t->data;
    if (s->leading && !s->failed)
        sched_tick(s->sched, sched_shard_now(s));
}

static void set_timer(struct shard *s)
{
    pr_mono now = pr_clock_now().mono, parts = sched_shard_parts_deadline(s);
    pr_mono core = s->leading ? sched_deadline(s->sched) : PR_MONO_NEVER;
    uint64_t due_ms = PR_MIN(core.ms, parts.ms);
    uint64_t wait = due_ms <= now.ms ? 0 : PR_MIN(due_ms - now.ms, (uint64_t)TIMER_MAX_MS);
    (void)uv_timer_start(&thread_of(s)->timer, on_timer, wait, 0);
}

static void on_prepare(uv_prepare_t *p)
{
    struct shard *s = p->data;
    turn_end(s);
    if (!thread_of(s)->stopping)
        set_timer(s);
}

static void on_check(uv_check_t *c)
{
    turn_end(c->data);
}

static void on_second(uv_timer_t *t)
{
    struct shard *s = t->data;
    (void)uv_timer_start(t, on_second, pr_tick_in(uv_now(t->loop), SECOND_MS), 0);
    if (s->failed || thread_of(s)->stopping) /* the Raft host may be closing */
        return;
    sched_shard_parts_second(s);
    on_timer(t); /* so the core needs no wake-up of its own each second */
}

static void on_content(struct shard *s, struct sched_shard_post *p)
{
    const struct wire_msg *m = &p->msg;
    size_t len = m->type == WIRE_PART ? m->part.bytes.len : m->enqueue.n == 1 ? m->enqueue.items[0].body.len : 0;
    bool alone = len >= PR_SHARED_MIN && len == pr_bus_msg_payload(p->bus_msg).len;
    struct pr_shared *large = alone ? pr_bus_msg_share(p->bus_msg) : NULL;
    if (m->type == WIRE_PART)
        sched_shard_on_part(s, &p->from, &m->part, large);
    else
        sched_shard_on_enqueue(s, &p->from, &m->enqueue, large);
    pr_shared_unref(large);
}

static void on_msg(struct shard *s, struct sched_shard_post *p)
{
    const struct wire_msg *m = &p->msg;
    if (m->type == WIRE_ENQUEUE || m->type == WIRE_PART)
        on_content(s, p);
    else if (m->type == WIRE_RESULT)
        sched_shard_on_results(s, &p->from, &m->results);
    else if (m->type == WIRE_RETURN && m->return_.reason == WIRE_RETURN_BEGUN)
        sched_take_back_on_begun(s, &m->return_);
    else if (m->type == WIRE_RETURN)
        sched_shard_on_return(s, &p->from, &m->return_);
    else if (m->type == WIRE_INVENTORY)
        sched_shard_on_inventory(s, &p->from, &m->inventory);
    else if (m->type == WIRE_NOTES_REQ)
        sched_shard_on_notes(s, &p->from, &m->notes_req);
    else if (m->type == WIRE_RATE_REQ)
        sched_shard_on_monthly(s, &p->from, &m->rate_req);
    else if (m->type == WIRE_CUSTOMERS_REQ)
        sched_shard_on_customers(s, &p->from, p->lane.role, &m->customers);
    else if (m->type == WIRE_BODY_GET)
        sched_shard_on_body_get(s, &p->from, &m->body_get);
    else if (m->type == WIRE_CREDIT && s->leading && m->credit.term == s->term)
        SHARD_EACH(credit, s, &p->from, &m->credit);
}

static void core_config(struct shard *s, struct sched_config *ret)
{
    const struct pr_config *c = s->config;
    sched_config_default(ret);
    ret->n_retry = PR_MIN(c->queue.n_retry, (size_t)SCHED_RETRY_MAX);
    for (size_t i = 0; i < ret->n_retry; i++)
        ret->retry_ms[i] = c->queue.retry_ms[i];
    ret->retry_transactional_ms = c->queue.retry_transactional_ms;
    ret->retry_jitter_percent = c->queue.retry_jitter_percent;
    ret->hold_time_ms = c->queue.hold_time_ms;
    ret->seed = pr_rng_next(&s->rng);
    ret->poison_limit = LOSSES_MAX;
    ret->jobs_max = (size_t)s->shares.jobs;
    ret->inflight_max = ret->jobs_max / 4;
    ret->shard = s->o.id;
    ret->n_shards = s->o.n_homes;
}

static void on_config(struct shard *s, struct pr_config *config)
{
    struct sched_config sc;
    bool had_providers = s->config->n_providers > 0;
    pr_config_unref(s->config);
    s->config = pr_config_ref(config);
    core_config(s, &sc);
    sched_configure(s->sched, &sc);
    if (s->leading) {
        SHARD_EACH(configure, s);
        if (had_providers || s->config->n_providers > 0)
            sched_regroup(s->sched);
        sched_quotas_configure(s->sched, sched_shard_now(s));
    }
    sched_shard_tell_bus_state(s);
}

static void on_post(struct pr_worker *w, void *posted, void *data)
{
    struct shard *s = data;
    struct sched_shard_post *p = posted;
    (void)w;
    sched_shard_keep_alive(s);
    if (!s->failed) {
        switch (p->kind) {
        case SHARD_POST_MSG:
            on_msg(s, p);
            break;
        case SHARD_POST_LANE_UP:
            sched_shard_lane_up(s, &p->lane);
            break;
        case SHARD_POST_LANE_DOWN:
            sched_shard_lane_down(s, &p->lane);
            break;
        case SHARD_POST_CONFIG:
            on_config(s, p->config);
            break;
        case SHARD_POST_ADMIN:
            sched_shard_on_admin(s, p->admin);
            break;
        case SHARD_POST_PEER:
            sched_shard_on_peer(s, p->frame);
            break;
        case SHARD_POST_LEARNED:
            sched_shard_learned_put(s, p);
            break;
        case SHARD_POST_HELD:
            sched_shard_held_put(s, p);
            break;
        case SHARD_POST_QUOTA:
            sched_shard_on_peer_msg(s, 0, pr_buf_slice(&p->quota));
            break;
        case SHARD_POST_WAKE:
            break;
        case SHARD_POST_HURRY:
            if (s->leading)
                SHARD_EACH(hurry, s);
            break;
        case SHARD_POST_CONNECT:
            sched_shard_raft_connect(s, p->options);
            break;
        case SHARD_POST_LEAVE:
            sched_shard_leave(s);
            break;
        }
    }
    if (p->kind == SHARD_POST_ADMIN)
        sched_admin_request_unref(p->admin);
    sched_shard_post_free(p);
}

static int on_start(struct pr_worker *w, uv_loop_t *loop, void *data)
{
    struct shard *s = data;
    struct shard_thread *t = thread_of(s);
    (void)w;
    PR_TRY(sched_shard_raft_start(s, loop));
    (void)uv_timer_init(loop, &t->timer);
    (void)uv_timer_init(loop, &t->second);
    (void)uv_prepare_init(loop, &t->prepare);
    (void)uv_check_init(loop, &t->check);
    t->timer.data = t->second.data = t->prepare.data = t->check.data = s;
    (void)uv_timer_start(&t->second, on_second, SECOND_MS, 0);
    (void)uv_prepare_start(&t->prepare, on_prepare);
    (void)uv_check_start(&t->check, on_check);
    sched_shard_update_view(s);
    return 0;
}

static void on_raft_stopped(void *data)
{
    struct shard_thread *t = thread_of(data);
    t->shard.raft = NULL;
    uv_close((uv_handle_t *)&t->timer, NULL);
    uv_close((uv_handle_t *)&t->second, NULL);
    uv_close((uv_handle_t *)&t->prepare, NULL);
    uv_close((uv_handle_t *)&t->check, NULL);
}

static void on_stop(struct pr_worker *w, void *data)
{
    struct shard *s = data;
    struct shard_thread *t = thread_of(s);
    (void)w;
    if (t->stopping)
        return;
    turn_end(s);
    t->stopping = true;
    sched_shard_batch_drop_all(s, PR_ECLOSED);
    sched_shard_on_follower(s);
    if (s->raft != NULL)
        pr_raft_host_stop(s->raft, on_raft_stopped, s);
}

static int open_store(struct shard *s, struct pr_buf *reterr)
{
    struct kv_rocks_settings settings;
    struct pr_buf dir = {0};
    pr_buf_printf(&dir, "%s/db", s->o.dir);
    pr_kv_rocks_settings_default(&settings);
    settings.write_buffer_bytes = s->shares.memtable_bytes;
    settings.pool = s->o.stores;
    settings.max_open_files = s->shares.files;
    int rc = sched_shard_open_state(s, pr_buf_cstr(&dir), &settings, reterr);
    pr_buf_fini(&dir);
    if (rc != 0)
        return rc;
    s->stage = pr_fsm_stage(s->fsm);
    s->event_index = pr_event_index_new(s->o.dir, s->stage);
    s->inbox = sched_inbox_new();
    s->queue_index = pr_queue_index_new(s->stage);
    pr_fsm_set_spill(s->fsm, (size_t)s->shares.stage_bytes, FSM_SPILL_ROWS);
    return 0;
}

static void shard_free(struct shard *s)
{
    sched_free(s->sched);
    sched_history_free(s->history);
    pr_event_index_free(s->event_index);
    sched_inbox_free(s->inbox);
    pr_queue_index_free(s->queue_index);
    pr_fsm_free(s->fsm);
    kv_close(s->kv);
    pr_in_hand_close(s->o.in_hand);
    pr_map_fini_all(&s->lanes);
    sched_shard_parts_fini(s);
    sched_bus_post_free(s->out);
    pr_arena_fini(&s->turn);
    sched_cluster_map_unref(s->map);
    sched_cluster_map_unref(s->o.founding);
    pr_config_unref(s->config);
    pthread_mutex_destroy(&s->lock);
    pr_free(thread_of(s)->dir);
    pr_free(thread_of(s));
}

int sched_shard_start(const struct shard_options *o, struct shard **ret, struct pr_buf *reterr)
{
    static const struct pr_worker_ops ops = {.start = on_start, .post = on_post, .stop = on_stop};
    struct shard *s = &pr_new(struct shard_thread)->shard;
    struct sched_config sc;
    char name[16];
    s->o = *o;
    s->o.dir = thread_of(s)->dir = pr_strdup(o->dir);
    s->config = pr_config_ref(o->config);
    s->shares = pr_shares_of_shard(o->config, o->n_local);
    s->o.founding = o->founding == NULL ? NULL : sched_cluster_map_ref(o->founding);
    pthread_mutex_init(&s->lock, NULL);
    pr_rng_init(&s->rng, pr_choices_seed("shard", o->id));
    pr_map_init(&s->lanes, pr_rng_next(&s->rng));
    sched_shard_parts_init(s);
    core_config(s, &sc);
    s->sched = sched_new(&sc, &sched_shard_sched_actions, s);
    s->history = sched_history_new((size_t)s->shares.history_bytes);
    (void)mkdir(o->dir, 0750);
    (void)snprintf(name, sizeof name, "shard-%u", o->id);
    int rc = open_store(s, reterr);
    if (rc == 0)
        rc = pr_worker_start(&ops, s, name, &s->worker);
    if (rc != 0) {
        shard_free(s);
        return rc;
    }
    *ret = s;
    return 0;
}

bool sched_shard_alive(const struct shard *s, uint64_t max_age_ms) { return pr_worker_alive(s->worker, max_age_ms); }

struct pr_worker *sched_shard_worker(const struct shard *s) { return s->worker; }

void sched_shard_stop(struct shard *s) { pr_worker_stop(s->worker); }

void sched_shard_join(struct shard *s)
{
    pr_worker_join(s->worker);
    /* Write the last state to the store (closing flushes it). So the next start replays nothing, and notices if the log
     * has lost its end meanwhile. */
    if (!s->failed && !sched_shard_is_lost(s) && pr_fsm_spill(s->fsm) != 0)
        pr_error(s->o.log, "spill_failed", PR_U("shard", s->o.id), PR_S("error", pr_fsm_error(s->fsm)));
    shard_free(s);
}

void sched_shard_set_admission(struct shard *s, unsigned level)
{
    atomic_store_explicit(&s->admission, level, memory_order_relaxed);
}
