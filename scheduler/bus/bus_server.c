/* Thread, sockets and timer of the bus, handling of the shards' posts, and views for the API. */
#include <stdatomic.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/tick/tick.h"
#include "common/net/bus/bus_roster.h"
#include "common/wire/detour.h"
#include "common/wire/unsent.h"
#include "scheduler/bus/bus_server_internal.h"

enum { HELLO_OK_EVERY_MS = 1000 };

/* The socket has refused the frame, so no deliverer can have its jobs: another may take them without waiting for the hold time.
 * The lane gets no further ones. If it is still there, it notices the loss and begins a new session. */
static void return_unsent(struct bus_server *b, const struct bus_out *o)
{
    struct sched_shard_post *item = pr_new(struct sched_shard_post);
    item->kind = SHARD_POST_MSG;
    item->from = o->to;
    if (pr_wire_unsent_jobs(pr_buf_slice(&o->header), &item->arena, &item->msg))
        sched_bus_to_shard(b, item->msg.return_.shard, item);
    else
        sched_shard_post_free(item);
}

static int send_frame(struct pr_bus *socket, struct bus_out *o)
{
    if (o->shared != NULL)
        return pr_bus_send_shared(socket, bus_routing(&o->to), pr_buf_slice(&o->header), o->shared);
    return pr_bus_send(socket, bus_routing(&o->to), pr_buf_slice(&o->header), &o->payload);
}

bool sched_bus_send_one(struct bus_server *b, struct bus_out *o)
{
    struct pr_bus *socket = o->to.bulk ? b->bulk : b->control;
    struct lane *l = o->to.bulk ? NULL : pr_map_get_str(&b->by_routing, bus_routing(&o->to));
    if (l != NULL)
        l->sent++; /* count unsent messages too, so that the lane notices the loss */
    if (l != NULL && !o->hello_ok) {
        l->used = pr_clock_now().mono;
        l->idle = false;
    }
    bool sent = socket != NULL && send_frame(socket, o) == 0;
    if (l != NULL)
        l->delay.closed = !sent;
    if (sent)
        return true;
    pr_metric_inc1(b->o.metrics, SM_BUS_DROPPED, SM_DROP_NO_ROUTE);
    if (l != NULL)
        return_unsent(b, o);
    return false;
}

void sched_bus_send_all(struct bus_server *b, struct bus_post *post)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &post->out)
        (void)sched_bus_send_one(b, pr_list_entry(it, struct bus_out, link));
    sched_bus_post_free(post);
}

void sched_bus_server_widen(struct bus_server *b, const struct pr_conf_node *self, const struct bus_server_options *o)
{
    b->wider = *o;
    b->widen_to = self;
}

static void widen(struct bus_server *b)
{
    const struct pr_conf_node *self = atomic_exchange(&b->widen_to, NULL);
    if (self == NULL)
        return;
    b->o.answer_join = b->wider.answer_join;
    b->o.take_peer = b->wider.take_peer;
    if (pr_bus_bind_secured(b->control, self->address) != 0 || pr_bus_bind_secured(b->bulk, self->bulk_address) != 0)
        pr_error(b->o.log, "bus_bind_failed", PR_S("address", self->address),
                 PR_S("error", "this port or the next one is in use: free it, and restart the scheduler"));
}

static void on_tick(uv_timer_t *timer);

static void set_timer(struct bus_server *b, pr_mono now)
{
    pr_mono due = pr_tick_after(now, now.ms < b->busy_until.ms ? PR_TICK_FAST_MS : PR_TICK_SLOW_MS);
    due.ms = PR_MIN(due.ms, b->next_hello.ms);
    uv_update_time(b->loop);
    (void)uv_timer_start(&b->timer, on_tick, pr_mono_since(due, (pr_mono){uv_now(b->loop)}), 0);
}

void sched_bus_note_work(struct bus_server *b)
{
    const pr_mono now = {uv_now(b->loop)};
    bool rested = now.ms >= b->busy_until.ms;
    b->busy_until = pr_mono_add(now, WIRE_IDLE_AFTER_MS);
    if (rested && !b->stopping)
        set_timer(b, now);
}

static void on_tick(uv_timer_t *timer)
{
    struct bus_server *b = timer->data;
    widen(b);
    struct pr_now now = pr_clock_now();
    struct bus_post *post = sched_bus_post_new(BUS_POST_SEND);
    pthread_mutex_lock(&b->lock);
    sched_gate_set_tick(b->gates, now, post);
    sched_rate_set_count(b->rates);
    pthread_mutex_unlock(&b->lock);
    sched_bus_send_all(b, post);
    sched_bus_stand_ins_tick(b, now);
    sched_bus_drop_silent_lanes(b, now.mono);
    sched_bus_slow_tick(b, now.mono);
    sched_relay_tick(b->relay, now.mono);
    if (now.mono.ms >= b->next_hello.ms) {
        b->next_hello = pr_tick_after(now.mono, sched_relay_has_peers(b->relay) ? WIRE_CLUSTER_BEAT_MS : HELLO_OK_EVERY_MS);
        sched_bus_beat(b);
    }
    set_timer(b, now.mono);
}

static void on_open(struct bus_server *b)
{
    size_t it = 0;
    b->open = true;
    for (struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;)
        sched_bus_tell_shards(b, l, SHARD_POST_LANE_UP);
    sched_bus_hello_ok_to_all(b);
}

static void on_replica(struct bus_server *b, uint32_t shard)
{
    size_t it = 0;
    for (struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;)
        sched_bus_tell_shard(b, shard, l, SHARD_POST_LANE_UP);
    sched_bus_shards_absent(b, shard, false);
    sched_bus_hello_ok_to_all(b); /* a sole voter may lead already */
}

/* Only homes have a gate and count rates. */
static void on_lead(struct bus_server *b, const struct bus_post *p)
{
    if (p->shard >= b->n_homes)
        return;
    pthread_mutex_lock(&b->lock);
    sched_gate_set_lead(b->gates, p, pr_clock_now());
    sched_rate_set_lead(b->rates, p->shard, b->n_homes, p->term);
    pthread_mutex_unlock(&b->lock);
}

static void on_state(struct bus_server *b, const struct bus_post *p)
{
    const struct wire_shard_state *s = &p->state;
    bool news = sched_bus_shards_note(b, p);
    if (!s->leader && s->shard < b->n_homes) {
        pthread_mutex_lock(&b->lock);
        sched_gate_set_end(b->gates, s->shard);
        sched_rate_set_end(b->rates, s->shard);
        pthread_mutex_unlock(&b->lock);
    }
    if (news)
        sched_bus_hello_ok_to_all(b);
}

static void on_member(struct bus_server *b, const struct bus_post *p)
{
    struct sched_shard_post *early[EARLY_MAX];
    struct lane *l = sched_bus_lane_by_id(b, p->lane_id);
    if (l == NULL)
        return;
    pthread_mutex_lock(&b->lock);
    bool known = sched_gate_set_lane_up(b->gates, p->shard, p->term, &l->facts, pr_clock_now());
    pthread_mutex_unlock(&b->lock);
    if (!known)
        return;
    size_t n = l->n_early;
    memcpy(early, l->early, n * sizeof *early);
    l->n_early = 0;
    for (size_t i = 0; i < n; i++)
        sched_bus_on_gate_request(b, l, early[i]);
}

static void on_gate_post(struct bus_server *b, const struct bus_post *p)
{
    struct bus_post *out = sched_bus_post_new(BUS_POST_SEND);
    pthread_mutex_lock(&b->lock);
    if (p->kind == BUS_POST_CONFIG)
        sched_gate_set_config(b->gates, p->config, pr_clock_now(), out);
    else if (p->kind == BUS_POST_FLUSH)
        sched_gate_set_flush(b->gates, p->destination, pr_clock_now(), out);
    else
        sched_gate_set_post(b->gates, p, pr_clock_now(), out);
    pthread_mutex_unlock(&b->lock);
    sched_bus_send_all(b, out);
}

static void on_post(struct pr_worker *w, void *posted, void *data)
{
    struct bus_server *b = data;
    struct bus_post *p = posted;
    (void)w;
    sched_bus_note_work(b);
    switch (p->kind) {
    case BUS_POST_SEND:
        sched_bus_send_all(b, p);
        return;
    case BUS_POST_STATE:
        on_state(b, p);
        break;
    case BUS_POST_REPLICA:
        on_replica(b, p->shard);
        break;
    case BUS_POST_REPLICA_GONE:
        sched_bus_shards_absent(b, p->shard, true);
        p->state = (struct wire_shard_state){.shard = p->shard};
        on_state(b, p);
        break;
    case BUS_POST_SHARDS:
        b->n_homes = p->shard;
        sched_gate_set_shards(b->gates, p->shard);
        break;
    case BUS_POST_OPEN:
        on_open(b);
        break;
    case BUS_POST_ASK:
        sched_bus_ask_lanes(b, p->question);
        break;
    case BUS_POST_LEAD:
        on_lead(b, p);
        break;
    case BUS_POST_MEMBER:
        on_member(b, p);
        break;
    case BUS_POST_STAND_IN:
        sched_bus_stand_in_rows(b, p);
        break;
    case BUS_POST_SUSPEND:
    case BUS_POST_SILENCE:
    case BUS_POST_KEEP:
    case BUS_POST_RECORDED:
    case BUS_POST_FLUSH:
        on_gate_post(b, p);
        break;
    case BUS_POST_CONFIG:
        sched_bus_shards_configure(b->shards, p->config);
        if (b->relay != NULL)
            sched_relay_configure(b->relay, p->config);
        on_gate_post(b, p);
        break;
    }
    sched_bus_post_free(p);
}

static int open_sockets(struct bus_server *b)
{
    char *text = NULL;
    const struct pr_config *c = b->o.config;
    int rc = pr_bus_bind(b->o.ctx, b->loop, c->bus.address, sched_bus_on_message, b, &b->control, &text);
    if (rc == 0)
        rc = pr_bus_bind(b->o.ctx, b->loop, c->bus.bulk_address, sched_bus_on_message, b, &b->bulk, &text);
    if (rc != 0)
        pr_error(b->o.log, "bus_bind_failed", PR_S("address", b->control == NULL ? c->bus.address : c->bus.bulk_address),
                 PR_S("error", text == NULL ? pr_strerror(rc) : text));
    if (rc != 0 && b->control != NULL) { /* or the thread's loop would never end */
        pr_bus_close(b->control, NULL, NULL);
        b->control = NULL;
    }
    pr_free(text);
    return rc;
}

static int on_start(struct pr_worker *w, uv_loop_t *loop, void *data)
{
    struct bus_server *b = data;
    /* Set this before any lane is known, because shards may then post answers. */
    b->worker = w;
    atomic_store(b->slot, b);
    b->loop = loop;
    PR_TRY(open_sockets(b));
    b->relay = sched_relay_new(b->o.ctx, loop, b->o.config);
    (void)uv_timer_init(loop, &b->timer);
    b->timer.data = b;
    (void)uv_timer_start(&b->timer, on_tick, 0, 0);
    return 0;
}

static void on_stop(struct pr_worker *w, void *data)
{
    struct bus_server *b = data;
    (void)w;
    if (b->stopping)
        return;
    b->stopping = true;
    uv_close((uv_handle_t *)&b->timer, NULL);
    sched_relay_free(b->relay);
    b->relay = NULL;
    pr_bus_close(b->control, NULL, NULL);
    pr_bus_close(b->bulk, NULL, NULL);
    b->control = b->bulk = NULL;
}

int sched_bus_server_start(const struct bus_server_options *o, struct bus_server *_Atomic *ret)
{
    static const struct pr_worker_ops ops = {.start = on_start, .post = on_post, .stop = on_stop};
    struct bus_server *b = pr_new(struct bus_server);
    b->o = *o;
    pthread_mutex_init(&b->lock, NULL);
    pr_map_init(&b->by_routing, o->boot_id);
    pr_map_init(&b->by_bulk, o->boot_id);
    pr_map_init(&b->firsts, o->boot_id);
    pr_map_init(&b->deliverers, o->boot_id);
    b->shards = sched_bus_shards_new(o->config);
    b->gates = sched_gate_set_new(o);
    b->stand_ins = sched_bus_stand_ins_new();
    b->rates = sched_rate_set_new(o->metrics);
    b->slot = ret;
    struct pr_worker *worker = NULL;
    int rc = pr_worker_start(&ops, b, "bus", &worker);
    if (rc != 0) {
        atomic_store(ret, NULL);
        b->worker = NULL;
        sched_bus_server_join(b);
    }
    return rc;
}

void sched_bus_server_post(struct bus_server *b, struct bus_post *p)
{
    if (pr_worker_post(b->worker, p) != 0)
        sched_bus_post_free(p);
}

bool sched_bus_server_alive(const struct bus_server *b, uint64_t max_age_ms)
{
    return pr_worker_alive(b->worker, max_age_ms);
}

struct pr_worker *sched_bus_server_worker(const struct bus_server *b) { return b->worker; }

void sched_bus_server_stop(struct bus_server *b) { pr_worker_stop(b->worker); }

void sched_bus_server_join(struct bus_server *b)
{
    size_t it = 0;
    if (b->worker != NULL)
        pr_worker_join(b->worker);
    for (struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;)
        sched_bus_lane_free(l);
    pr_map_fini(&b->by_routing);
    pr_map_fini(&b->by_bulk);
    pr_map_fini(&b->firsts);
    pr_map_fini_all(&b->deliverers);
    sched_gate_set_free(b->gates);
    sched_bus_stand_ins_free(b->stand_ins);
    sched_rate_set_free(b->rates);
    pr_free(b->shards);
    pthread_mutex_destroy(&b->lock);
    pr_free(b);
}

size_t sched_bus_server_lanes(struct bus_server *b, struct bus_lane_view *out, size_t max)
{
    size_t n = 0, it = 0;
    pr_mono now = pr_clock_now().mono;
    pthread_mutex_lock(&b->lock);
    for (struct lane *l; n < max && (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL; n++)
        out[n] = (struct bus_lane_view){l->facts, pr_mono_since(now, l->last_seen)};
    pthread_mutex_unlock(&b->lock);
    return n;
}

void sched_bus_server_faults(struct bus_server *b, void (*each)(void *data, struct pr_slice list), void *data)
{
    size_t it = 0;
    pthread_mutex_lock(&b->lock);
    for (const struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;)
        if (l->sender_faults.len > 0)
            each(data, pr_buf_slice(&l->sender_faults));
    pthread_mutex_unlock(&b->lock);
}

void sched_bus_server_problems(struct bus_server *b, void (*each)(void *data, const struct lane_facts *of, struct pr_slice list),
                               void *data)
{
    size_t it = 0;
    pthread_mutex_lock(&b->lock);
    for (const struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;)
        if (l->problems.len > 0)
            each(data, &l->facts, pr_buf_slice(&l->problems));
    pthread_mutex_unlock(&b->lock);
}

void sched_bus_server_gate(struct bus_server *b, bus_path_fn each, void *data)
{
    uint32_t shard = 0, cursor = 0;
    for (bool more = true; more;) {
        pthread_mutex_lock(&b->lock);
        more = sched_gate_set_view(b->gates, pr_clock_now(), &shard, &cursor, each, data);
        pthread_mutex_unlock(&b->lock);
        if (more)
            (void)nanosleep(&(struct timespec){.tv_nsec = 100000}, NULL); /* the mutex is not fair */
    }
}

size_t sched_bus_server_rates(struct bus_server *b, struct pr_slice prefix, size_t per_shard, struct bus_rate_view *out,
                              size_t max)
{
    pthread_mutex_lock(&b->lock);
    size_t n = sched_rate_set_view(b->rates, prefix, per_shard, out, max, pr_clock_now());
    pthread_mutex_unlock(&b->lock);
    return n;
}

uint64_t sched_bus_server_rate_level(struct bus_server *b, struct pr_slice name, uint32_t shard)
{
    pthread_mutex_lock(&b->lock);
    uint64_t level = sched_rate_set_level(b->rates, name, shard, pr_clock_now());
    pthread_mutex_unlock(&b->lock);
    return level;
}

bool sched_bus_server_rate_reset(struct bus_server *b, struct pr_slice name)
{
    pthread_mutex_lock(&b->lock);
    bool found = sched_rate_set_reset(b->rates, name, pr_clock_now());
    pthread_mutex_unlock(&b->lock);
    return found;
}
