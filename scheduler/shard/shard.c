/* Start: store, state machine (reads flows and counters), thread; on the thread the Raft host checks, loads and replays
 * the log. Each turn of the loop handles all input (timers, mailbox, Raft). Before the loop sleeps, the collected
 * output is sent: entries to the log, jobs and acknowledgements to the bus. Stop: new work is refused, the host is
 * stopped, handles close, the loop ends. */
#include "scheduler/shard/shard.h"

#include <sys/stat.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/store/kv_rocks.h"
#include "common/sys/in_hand.h"
#include "scheduler/shard/shard_quarantine.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_internal.h"
#include "scheduler/shard/shard_watchdog.h"
#include "scheduler/shard/reports/shard_tls_reports.h"
#include "scheduler/state/stop_book.h"

/* When a message makes deliverers fail, a deliverer identifies it after three failures. The limit is higher, because
 * other messages present at the time are not to blame. */
enum { LOSSES_MAX = 6 };
enum { TIMER_MAX_MS = 1000, SECOND_MS = 1000, OLDEST_LOOKS = 4096 };

void sched_shard_fatal(struct shard *s, const char *text)
{
    if (s->failed)
        return;
    s->failed = true;
    s->leading = false;
    atomic_store(&s->leads, false);
    s->o.on_fatal(s->o.data, text);
}

uint64_t sched_shard_next_id(struct shard *s, pr_wall now)
{
    uint64_t by_time = now.ms << CMD_ID_TIME_SHIFT;
    s->last_id = by_time > s->last_id ? by_time : s->last_id + 1;
    return s->last_id;
}

struct bus_post *sched_shard_out(struct shard *s)
{
    if (s->out == NULL)
        s->out = sched_bus_post_new(BUS_POST_SEND);
    return s->out;
}

void sched_shard_tell_bus_state(struct shard *s)
{
    struct bus_post *p = sched_bus_post_new(BUS_POST_STATE);
    p->state = (struct wire_shard_state){
        .shard = s->o.id,
        .term = s->leading ? s->term : 0,
        .leader = s->leading,
        .admission = (uint8_t)atomic_load_explicit(&s->admission, memory_order_relaxed),
        .queued = pr_fsm_counters(s->fsm)->messages,
        .window_bytes = s->shares.window_bytes,
    };
    s->told_admission = p->state.admission;
    s->o.to_bus(s->o.data, p);
}

void sched_shard_add_growth(struct shard *s, enum sm_metric metric, unsigned l0, unsigned l1, uint64_t now,
                            uint64_t *told)
{
    if (now > *told)
        pr_metric_add(s->o.metrics, metric, l0, l1, 0, (int64_t)(now - *told));
    *told = now;
}

static void update_view(struct shard *s)
{
    struct sched_shard_view v = {
        .id = s->o.id,
        .leader = s->leading,
        .term = s->term,
        .applied = pr_fsm_applied(s->fsm),
        .revision = s->map == NULL ? 0 : s->map->c.revision,
        .counters = *pr_fsm_counters(s->fsm),
    };
    sched_shard_raft_view(s, &v);
    if (s->leading) {
        sched_stats(s->sched, &v.sched);
        sched_shard_add_growth(s, SM_DISPATCHES, SM_DISPATCH_RELEASED, 0, v.sched.released, &s->told_released);
    }
    sched_shard_raft_count(s, &v);
    v.replay_from = s->replay_from;
    v.replay_until = s->replay_until;
    memcpy(v.by_age, s->by_age, sizeof v.by_age);
    v.ready_age_ms = s->leading ? s->ready_age_ms : 0;
    pthread_mutex_lock(&s->lock);
    s->view = v;
    pthread_mutex_unlock(&s->lock);
    pr_metric_set(s->o.metrics, SM_RAFT_APPLIED, s->o.id, 0, 0, (int64_t)v.applied);
}

/* Sends what the turn has collected. Jobs are flushed first, because they may add commands. Flushing the batch may fail
 * waiters, whose answers are then sent too. */
static void turn_end(struct shard *s)
{
    if (s->in_turn_end || s->stopping)
        return;
    s->in_turn_end = true;
    if (s->leading && !s->failed) {
        sched_shard_quotas_turn(s);
        sched_shard_notes_turn(s);
        sched_shard_tls_reports_turn(s);
        sched_shard_run_checks(s);
        sched_shard_warmup_turn(s);
        sched_shard_flush_jobs(s);
        sched_shard_suppress_turn(s);
        sched_shard_damage_turn(s);
    }
    if (!s->failed)
        sched_shard_batch_flush(s);
    sched_shard_flush_acks(s);
    sched_shard_flush_result_acks(s);
    if (!s->failed && s->view.applied != pr_fsm_applied(s->fsm))
        update_view(s);
    if (s->out != NULL) {
        s->o.to_bus(s->o.data, s->out);
        s->out = NULL;
    }
    pr_arena_fini(&s->turn);
    s->in_turn_end = false;
}

static void set_timer(struct shard *s);

static void on_timer(uv_timer_t *t)
{
    struct shard *s = t->data;
    if (s->leading && !s->failed)
        sched_tick(s->sched, sched_shard_now(s));
}

static void set_timer(struct shard *s)
{
    uint64_t wait = TIMER_MAX_MS;
    if (s->leading) {
        pr_mono now = pr_clock_now().mono;
        uint64_t due_ms = PR_MIN(sched_deadline(s->sched).ms, sched_shard_batch_deadline(s).ms);
        due_ms = PR_MIN(due_ms, sched_shard_quotas_deadline(s).ms);
        due_ms = PR_MIN(due_ms, sched_shard_notes_deadline(s).ms);
        due_ms = PR_MIN(due_ms, sched_shard_suppress_deadline(s).ms);
        due_ms = PR_MIN(due_ms, sched_shard_tls_reports_deadline(s).ms);
        due_ms = PR_MIN(due_ms, sched_sites_deadline(&s->sites).ms);
        wait = due_ms <= now.ms ? 0 : PR_MIN(due_ms - now.ms, (uint64_t)TIMER_MAX_MS);
    }
    (void)uv_timer_start(&s->timer, on_timer, wait, 0);
}

static void on_prepare(uv_prepare_t *p)
{
    struct shard *s = p->data;
    turn_end(s);
    if (!s->stopping)
        set_timer(s);
}

static void on_check(uv_check_t *c)
{
    turn_end(c->data);
}

static bool is_stopped(void *data, const struct sched_dest_ref *dest)
{
    const struct shard *s = data;
    return sched_stop_book_has(s->o.stops, s->config, dest->destination, dest->pool);
}

/* Checks some thousand destinations a second, so with more of them the result is older. */
static void look_for_oldest(struct shard *s)
{
    uint64_t now_ms = sched_shard_now(s).wall.ms;
    if (s->oldest_cursor == 0)
        s->oldest_due = UINT64_MAX;
    uint64_t due = sched_oldest_due(s->sched, &s->oldest_cursor, OLDEST_LOOKS, is_stopped, s);
    s->oldest_due = PR_MIN(s->oldest_due, due);
    if (s->oldest_cursor == 0)
        s->ready_age_ms = s->oldest_due < now_ms ? now_ms - s->oldest_due : 0;
}

static void on_second(uv_timer_t *t)
{
    struct shard *s = t->data;
    if (s->failed || s->stopping) /* the Raft host may be closing */
        return;
    sched_shard_cluster_second(s);
    sched_shard_clock_second(s);
    pr_fsm_by_age(s->fsm, sched_shard_now(s).wall.ms, sched_sm_age_below_ms, SM_AGES - 1, s->by_age);
    if (s->leading)
        look_for_oldest(s);
    update_view(s);
    sched_shard_tell_bus_state(s);
    sched_shard_providers_tell(s);
    sched_shard_watchdog_second(s);
    sched_shard_aside_look(s);
    sched_shard_damage_second(s);
    if (s->leading)
        sched_shard_warmup_second(s);
    if (s->leading)
        sched_shard_report_late(s);
    if (s->leading)
        sched_shard_again_second(s);
    sched_shard_held_second(s);
    if (s->leading)
        sched_shard_sweep_second(s);
    if (s->leading)
        sched_shard_quotas_second(s);
    if (s->leading)
        sched_shard_events_configure(s);
    if (s->leading)
        sched_shard_sites_second(s);
    if (s->leading)
        sched_shard_silences_second(s);
    if (s->leading)
        sched_shard_blocked_second(s);
    if (s->leading && sched_shard_sources_look(s))
        sched_shard_flows_configure(s);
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
        sched_shard_guard_enqueue(s, &p->from, &m->enqueue, large);
    pr_shared_unref(large);
}

static void on_msg(struct shard *s, struct sched_shard_post *p)
{
    const struct wire_msg *m = &p->msg;
    switch (m->type) {
    case WIRE_ENQUEUE:
    case WIRE_PART:
        on_content(s, p);
        break;
    case WIRE_RESULT:
        sched_shard_guard_results(s, &p->from, &m->results);
        break;
    case WIRE_RETURN:
        sched_shard_on_return(s, &p->from, &m->return_);
        break;
    case WIRE_CREDIT:
        sched_shard_on_credit(s, &p->from, &m->credit);
        sched_shard_watchdog_credit(s, &m->credit);
        break;
    case WIRE_INVENTORY:
        sched_shard_on_inventory(s, &p->from, &m->inventory);
        break;
    case WIRE_NOTES_REQ:
        sched_shard_on_notes(s, &p->from, &m->notes_req);
        break;
    case WIRE_BODY_GET:
        sched_shard_on_body_get(s, &p->from, &m->body_get);
        break;
    case WIRE_NONE:
    case WIRE_HELLO:
    case WIRE_HELLO_OK:
    case WIRE_HEARTBEAT:
    case WIRE_ENQUEUE_ACK:
    case WIRE_PART_ACK:
    case WIRE_DEMAND:
    case WIRE_JOB:
    case WIRE_RESULT_ACK:
    case WIRE_CANCEL:
    case WIRE_BODY_CHUNK:
    case WIRE_GATE_REQ:
    case WIRE_GATE_GRANT:
    case WIRE_RATE_REQ:
    case WIRE_RATE_GRANT:
    case WIRE_NOTES:
    case WIRE_JOIN:
    case WIRE_JOIN_OK:
    case WIRE_TYPE_NR:
        break; /* never sent to a shard */
    }
}

static void core_config(struct shard *s, struct sched_config *ret)
{
    sched_shard_sched_config(s->config, pr_rng_next(&s->rng), ret);
    ret->poison_limit = LOSSES_MAX;
    ret->jobs_max = (size_t)s->shares.jobs;
    ret->inflight_max = ret->jobs_max / 4;
    ret->shard = s->o.id;
    ret->n_shards = s->o.n_shards;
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
        (void)sched_shard_sources_look(s);
        sched_shard_warmup_configure(s);
        sched_shard_flows_configure(s);
        if (had_providers || s->config->n_providers > 0)
            sched_regroup(s->sched);
        sched_quotas_configure(s->sched, sched_shard_now(s));
        sched_shard_events_configure(s);
    }
    sched_shard_tell_bus_state(s);
}

static void on_post(struct pr_worker *w, void *posted, void *data)
{
    struct shard *s = data;
    struct sched_shard_post *p = posted;
    (void)w;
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
        case SHARD_POST_HELD:
            sched_shard_held_put(s, p);
            break;
        case SHARD_POST_QUOTA:
            sched_shard_quota_frame(s, 0, pr_buf_slice(&p->quota));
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
    (void)w;
    s->loop = loop;
    int rc = sched_shard_raft_start(s);
    if (rc != 0)
        return rc;
    (void)uv_timer_init(loop, &s->timer);
    (void)uv_timer_init(loop, &s->second);
    (void)uv_prepare_init(loop, &s->prepare);
    (void)uv_check_init(loop, &s->check);
    s->timer.data = s->second.data = s->prepare.data = s->check.data = s;
    (void)uv_timer_start(&s->second, on_second, SECOND_MS, SECOND_MS);
    (void)uv_prepare_start(&s->prepare, on_prepare);
    (void)uv_check_start(&s->check, on_check);
    update_view(s);
    return 0;
}

static void on_raft_stopped(void *data)
{
    struct shard *s = data;
    s->raft = NULL;
    uv_close((uv_handle_t *)&s->timer, NULL);
    uv_close((uv_handle_t *)&s->second, NULL);
    uv_close((uv_handle_t *)&s->prepare, NULL);
    uv_close((uv_handle_t *)&s->check, NULL);
}

static void on_stop(struct pr_worker *w, void *data)
{
    struct shard *s = data;
    (void)w;
    if (s->stopping)
        return;
    turn_end(s);
    s->stopping = true;
    sched_shard_batch_drop_all(s, PR_ECLOSED);
    sched_shard_on_follower(s);
    if (s->raft != NULL)
        pr_raft_host_stop(s->raft, on_raft_stopped, s);
}

static char *path_of(const char *dir, const char *name)
{
    struct pr_buf b = {0};
    pr_buf_printf(&b, "%s/%s", dir, name);
    return pr_buf_steal(&b, NULL);
}

static int open_store(struct shard *s, struct pr_buf *reterr)
{
    struct kv_rocks_settings settings;
    char *dir = path_of(s->o.dir, "db");
    pr_kv_rocks_settings_default(&settings);
    settings.write_buffer_bytes = s->shares.memtable_bytes;
    settings.cache_bytes = s->shares.cache_bytes;
    settings.max_open_files = s->shares.files;
    int rc = sched_shard_open_state(s, dir, &settings, reterr);
    pr_free(dir);
    if (rc != 0)
        return rc;
    s->stage = pr_fsm_stage(s->fsm);
    pr_fsm_set_spill(s->fsm, (size_t)s->shares.stage_bytes, FSM_SPILL_ROWS);
    return 0;
}

static void shard_free(struct shard *s)
{
    size_t it = 0;
    sched_free(s->sched);
    sched_history_free(s->history);
    pr_fsm_free(s->fsm);
    kv_close(s->kv);
    pr_in_hand_close(s->o.in_hand);
    for (struct lane_facts *l; (l = pr_map_next(&s->lanes, &it, NULL)) != NULL;)
        pr_free(l);
    pr_map_fini(&s->lanes);
    pr_map_fini(&s->gone);
    pr_map_fini(&s->flow_ids);
    sched_sites_fini(&s->sites);
    pr_map_fini(&s->warnings);
    sched_shard_notes_end(s);
    sched_shard_damage_free(s);
    sched_shard_suppress_end(s);
    sched_shard_tls_reports_end(s);
    sched_silences_fini(&s->silences);
    sched_bus_post_free(s->out);
    pr_free(s->has_source);
    pr_arena_fini(&s->turn);
    pr_arena_fini(&s->demand_arena);
    pr_arena_fini(&s->job_arena);
    for (size_t i = 0; i < s->n_acks; i++)
        pr_free(s->acks[i].items);
    for (size_t i = 0; i < s->n_result_acks; i++)
        pr_free(s->result_acks[i].items);
    pr_free(s->acks);
    pr_free(s->result_acks);
    pr_free(s->jobs);
    pr_free(s->demands);
    pr_free(s->log_dir);
    pr_free(s->flush_dir);
    sched_cluster_map_unref(s->map);
    sched_cluster_map_unref(s->o.founding);
    pr_config_unref(s->config);
    pthread_mutex_destroy(&s->lock);
    pr_free(s);
}

int sched_shard_start(const struct shard_options *o, struct shard **ret, struct pr_buf *reterr)
{
    static const struct pr_worker_ops ops = {.start = on_start, .post = on_post, .stop = on_stop};
    struct shard *s = pr_new(struct shard);
    struct sched_config sc;
    char name[16];
    s->o = *o;
    s->config = pr_config_ref(o->config);
    s->shares = pr_shares_of_shard(o->config, o->n_shards);
    s->o.founding = o->founding == NULL ? NULL : sched_cluster_map_ref(o->founding);
    s->log_dir = path_of(o->dir, "log");
    s->flush_dir = path_of(o->dir, "flush");
    pthread_mutex_init(&s->lock, NULL);
    pr_list_init(&s->gathering);
    pr_list_init(&s->late);
    pr_list_init(&s->movable);
    sched_sites_init(&s->sites);
    pr_rng_init(&s->rng, pr_random_seed());
    pr_map_init(&s->lanes, pr_rng_next(&s->rng));
    pr_map_init(&s->gone, pr_rng_next(&s->rng));
    pr_map_init(&s->flow_ids, pr_rng_next(&s->rng));
    pr_map_init(&s->warnings, pr_rng_next(&s->rng));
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

int sched_shard_post(struct shard *s, struct sched_shard_post *item) { return pr_worker_post(s->worker, item); }

bool sched_shard_alive(const struct shard *s, uint64_t max_age_ms) { return pr_worker_alive(s->worker, max_age_ms); }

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

struct stage *sched_shard_stage(struct shard *s) { return s->stage; }

bool sched_shard_leads(const struct shard *s) { return atomic_load_explicit(&s->leads, memory_order_relaxed); }

void sched_shard_view(struct shard *s, struct sched_shard_view *ret)
{
    pthread_mutex_lock(&s->lock);
    *ret = s->view;
    pthread_mutex_unlock(&s->lock);
}
