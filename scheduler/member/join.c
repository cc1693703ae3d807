#include "scheduler/member/join.h"

#include <pthread.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/tick/tick.h"
#include "common/conf/load/last_queue.h"
#include "common/sys/clock.h"
#include "common/wire/version.h"
#include "scheduler/member/access.h"
#include "scheduler/member/join_internal.h"

/* A member asks a few others every second, and each at least every five. For a while after its connections have
 * changed, it asks all of them. */
enum { ASK_MS = 200, ASK_PLACED_MS = 1000, ASK_ALL_MS = 3000, ASK_FEW = 4, ROUNDS_MAX = 5 };
enum { TELL_MS = 10000, GONE_MS = 12000 };

static bool placed(struct join *j)
{
    pthread_mutex_lock(&j->lock);
    bool yes = j->o.identity->id != 0;
    pthread_mutex_unlock(&j->lock);
    return yes;
}

static struct pr_slice admin_text(struct pr_arena *arena, const struct pr_hostport *at)
{
    struct pr_buf b = {0};
    pr_conf_admin_print(at, &b);
    return pr_arena_take(arena, &b);
}

/* ---- founding and being placed ---- */

static void save_and_go(struct join *j, uint64_t cluster_id, uint64_t id, bool added, struct pr_slice record)
{
    struct pr_buf error = {0};
    struct identity *me = j->o.identity;
    pthread_mutex_lock(&j->lock);
    pr_assert(me->id == 0); /* a directory gets one place in its life */
    me->cluster_id = cluster_id;
    me->added = added;
    pr_free(me->name);
    me->name = pr_strdup(self_node(j)->name);
    pr_buf_clear(&me->founding);
    pr_buf_add(&me->founding, record);
    me->id = id;
    int rc = sched_identity_save(j->dir, me, &error);
    if (rc == 0 && j->map == NULL)
        rc = sched_cluster_map_decode(record, &j->map);
    pthread_mutex_unlock(&j->lock);
    if (rc == 0) {
        pr_info(j->o.log, added ? "cluster_joined" : "cluster_member", PR_U("id", id), PR_U("cluster", cluster_id));
        j->o.on_placed(j->o.data);
    } else {
        j->failed = true;
        j->o.on_failed(j->o.data, error.len > 0 ? pr_buf_cstr(&error) : "the record of the cluster is damaged");
    }
    pr_buf_fini(&error);
}

struct wire_member sched_join_member(const struct pr_conf_node *n, uint64_t id, uint64_t incarnation,
                                     struct pr_arena *arena)
{
    return (struct wire_member){
        .id = id,
        .name = text(n->name),
        .voter = id <= CLUSTER_VOTERS_MAX,
        .founder = id <= CLUSTER_VOTERS_MAX,
        .incarnation = incarnation,
        .address = text(n->address),
        .bulk_address = text(n->bulk_address),
        .peer_address = text(n->peer_address),
        .admin = admin_text(arena, &n->admin),
        .key = text(n->key),
        .zone = text(n->zone),
    };
}

/* What this node says of itself. On the thread of join, or with the lock held. */
struct wire_member sched_join_self_member(struct join *j, uint64_t id, struct pr_arena *arena)
{
    char key[PR_KEY_TEXT + 1];
    struct wire_member m = sched_join_member(self_node(j), id, j->o.identity->incarnation, arena);
    if (pr_bus_own_key(j->o.ctx, key) && self_node(j)->unlisted)
        m.key = pr_arena_dup(arena, pr_slice_str(key));
    if (j->config->cluster.zone != NULL)
        m.zone = text(j->config->cluster.zone);
    return m;
}

/* This node is the first of the founders, and all others have answered that they belong to no cluster either. */
static void found(struct join *j)
{
    struct pr_buf record = {0};
    struct pr_arena arena = {0};
    const struct wire_member me = sched_join_self_member(j, 1, &arena);
    const struct wire_cluster founding = sched_founders_record(&j->others, j->config, &me, &arena);
    pr_wire_cluster_encode(&founding, &record);
    pr_arena_fini(&arena);
    pr_info(j->o.log, "cluster_founded", PR_U("cluster", founding.cluster_id), PR_U("members", founding.n),
            PR_U("shards", founding.n_homes));
    save_and_go(j, founding.cluster_id, 1, false, pr_buf_slice(&record));
    pr_buf_fini(&record);
}

static void tell(struct join *j, pr_mono now, const char *why, const char *who)
{
    if (j->told.ms != 0 && pr_mono_since(now, j->told) < TELL_MS)
        return;
    j->told = now;
    pr_warn(j->o.log, "waiting_for_a_place", PR_S("reason", why), PR_S("node", who));
}

/* With seeds, the founders may all have lost their disks while other members live. */
static bool may_be_first(struct join *j)
{
    struct pr_roster *roster = pr_bus_roster(j->o.ctx);
    bool knows_cluster = roster != NULL && roster->cluster_id != 0;
    pr_roster_unref(roster);
    return j->config->cluster.joined == 0 && (!self_node(j)->unlisted || (j->seeds_are_new && !knows_cluster));
}

/* After an outage, all founders may start before their disks are mounted. */
static bool has_had_queue(const struct join *j)
{
    struct pr_arena arena = {0};
    const bool had = pr_last_queue_load(j->config, &arena).data_dir != NULL;
    pr_arena_fini(&arena);
    return had;
}

static void try_to_found(struct join *j, pr_mono now)
{
    const char *who, *self = self_node(j)->name;
    size_t rank = sched_founders_index(j->config, self);
    if (rank == SIZE_MAX || !may_be_first(j))
        return;
    const char *why = sched_founders_missing(&j->others, j->config, self, now, &who);
    if (why != NULL)
        tell(j, now, why, who);
    else if (rank == 0 && has_had_queue(j))
        tell(j, now, "its queue is missing: mount the disks, restore a backup, or start empty with `postrider queue init`",
             self);
    else if (rank == 0)
        found(j);
}

/* ---- asking ---- */

/* A member that was away may not know the present leaders, and would refuse them. So it takes a newer record from any
 * member. A fenced one does not, because it would delete the replicas that have been rebuilt elsewhere. */
static void on_placed_reply(struct join *j, struct other *o, const struct wire_join_ok *r, pr_mono now)
{
    struct cluster_map *map = NULL;
    bool known = sched_join_witness_answer(j, o, r) && r->your_id == j->o.identity->id;
    o->revision = known ? r->revision : 0;
    if (r->record.len == 0 || sched_cluster_map_decode(r->record, &map) != 0 || map->c.cluster_id != j->o.identity->cluster_id ||
        map->c.revision < j->revision) {
        sched_cluster_map_unref(map);
        return;
    }
    j->revision = map->c.revision;
    if (r->verdict != WIRE_JOIN_GONE) {
        j->gone = (pr_mono){0};
    } else if (j->gone.ms == 0) {
        j->gone = now;
        pr_warn(j->o.log, "removed_from_cluster", PR_SL("told_by", r->name));
    }
    j->is_gone = j->gone.ms != 0;
    if (known && r->revision != 0) {
        sched_join_map(j, sched_cluster_map_ref(map));
        j->o.on_placed(j->o.data);
    }
    sched_cluster_map_unref(map);
}

static bool has_joined(const struct join *j) { return j->config->cluster.joined != 0 || j->config->cluster.n_seeds > 0; }

/* A removed member gets some time to hand over its leaderships, then the process ends. */
static void end_if_gone(struct join *j, pr_mono now)
{
    if (j->gone.ms == 0 || pr_mono_since(now, j->gone) < GONE_MS)
        return;
    j->failed = true;
    j->o.on_failed(j->o.data, j->config->cluster.n_seeds > 0 ? "this node was removed from its cluster; at its next start it joins as a new member"
                              : self_node(j)->unlisted ? "this node was removed from its cluster, or replaced; to let it join again, move its "
                                                         "data directory away, and run `postrider join`"
                                                       : "this node was removed from its cluster, or replaced; to let it join again, move its data "
                                                         "directory away, start it, and run `postrider member add NAME`");
}

static void on_reply(struct join *j, struct other *o, const struct wire_join_ok *r, struct pr_arena *arena)
{
    pr_mono now = pr_clock_now().mono;
    struct wire_cluster c;
    if (!pr_slice_eq_str(r->name, o->node.name))
        return;
    if (r->feature_level < WIRE_LEVEL_OLDEST) {
        o->incarnation = 0;
        sched_join_report_old(j, r->name);
        return;
    }
    if (r->verdict == WIRE_JOIN_FORMING) {
        o->incarnation = r->incarnation;
        o->list_hash = r->list_hash;
        o->level = r->feature_level;
        o->heard = now;
        (void)snprintf(o->zone, sizeof o->zone, "%.*s", PR_SLICE_ARG(r->zone));
        return;
    }
    o->incarnation = 0;
    if (placed(j)) {
        on_placed_reply(j, o, r, now);
    } else if (r->verdict == WIRE_JOIN_UNKNOWN || r->verdict == WIRE_JOIN_GONE) {
        tell(j, now, has_joined(j) ? "the cluster has not made this node a member yet: see `postrider cluster status`. After the loss "
                                     "of its disk, run `postrider member replace NAME`"
                                   : "a cluster exists: run `postrider member add NAME` or `postrider member replace NAME`", o->node.name);
    } else if (pr_wire_cluster_decode(r->record, arena, &c) == 0) {
        save_and_go(j, c.cluster_id, r->your_id, r->verdict == WIRE_JOIN_ADDED, r->record);
    }
}

static void on_message(void *data, struct pr_bus *bus, struct pr_bus_msg *msg)
{
    struct other *o = data;
    struct join *j = o->join;
    struct pr_arena arena = {0};
    struct wire_msg m;
    if (!j->stopping && !j->failed && bus == o->bus &&
        pr_wire_decode(pr_bus_msg_header(msg), pr_bus_msg_payload(msg), &arena, &m) == 0 && m.type == WIRE_JOIN_OK)
        on_reply(j, o, &m.join_ok, &arena);
    pr_bus_msg_free(msg);
    pr_arena_fini(&arena);
}

/* The one node whose record is wanted: the newest, if ours has still not caught up with what it had in the last round. */
static const struct other *best_informed(struct join *j, uint64_t *ret_ours)
{
    const struct other *best = NULL;
    pthread_mutex_lock(&j->lock);
    *ret_ours = j->map == NULL ? UINT64_MAX : j->map->c.revision;
    pthread_mutex_unlock(&j->lock);
    for (size_t i = 0; i < j->others.n; i++)
        if (j->others.items[i]->revision > (best == NULL ? *ret_ours : best->revision))
            best = j->others.items[i];
    return best;
}

static struct wire_run own_run(struct join *j)
{
    pthread_mutex_lock(&j->lock);
    const struct wire_run run = sched_witness_run(&j->witness);
    pthread_mutex_unlock(&j->lock);
    return run;
}

static void ask(struct join *j, bool all)
{
    size_t rounds = all ? 1 : PR_MIN((j->others.n + ASK_FEW - 1) / ASK_FEW, (size_t)ROUNDS_MAX);
    uint64_t ours;
    const struct other *best = best_informed(j, &ours);
    struct pr_buf header = {0};
    struct pr_arena arena = {0};
    struct wire_member me = sched_join_self_member(j, 0, &arena);
    struct wire_msg m = {.type = WIRE_JOIN,
                         .join = {.name = me.name,
                                  .incarnation = me.incarnation,
                                  .cluster_id = j->o.identity->cluster_id,
                                  .id = j->o.identity->id,
                                  .list_hash = j->list_hash,
                                  .feature_level = sched_join_own_level(j),
                                  .address = me.address,
                                  .bulk_address = me.bulk_address,
                                  .peer_address = me.peer_address,
                                  .admin = me.admin,
                                  .key = me.key,
                                  .zone = me.zone,
                                  .run = own_run(j)}};
    j->round++;
    for (size_t i = 0; i < j->others.n; i++) {
        struct other *o = j->others.items[i];
        if (o != best && (i + j->round) % rounds != 0)
            continue;
        m.join.revision = o == best ? ours : UINT64_MAX;
        o->revision = 0;
        pr_buf_clear(&header);
        pr_wire_encode(&m, &header, NULL);
        if (o->bus != NULL) /* If it is not connected, the next request will reach it. */
            (void)!pr_bus_send(o->bus, pr_slice(NULL, 0), pr_buf_slice(&header), NULL);
    }
    pr_arena_fini(&arena);
    pr_buf_fini(&header);
}

static void open_others(struct join *j)
{
    pthread_mutex_lock(&j->lock);
    j->list_hash = sched_founders_hash(j->config, j->o.n_shards);
    pthread_mutex_unlock(&j->lock);
    sched_others_set(&j->others, j->config, self_node(j)->name);
    j->ask_all_until = pr_mono_add(pr_clock_now().mono, ASK_ALL_MS);
}

static void on_timer(uv_timer_t *t)
{
    struct join *j = t->data;
    if (j->failed || j->stopping)
        return;
    pr_mono now = pr_clock_now().mono;
    if (j->others.roster_changes != pr_bus_roster_changes(j->o.ctx))
        open_others(j);
    if (atomic_exchange(&j->levels_changed, false))
        j->o.on_standing(j->o.data);
    sched_join_witness_decide(j);
    if (placed(j))
        sched_join_witness_count(j, now);
    bool waits = !placed(j) || (!j->may_vote && j->stored_fence == WITNESS_UNFENCED);
    ask(j, waits || now.ms < j->ask_all_until.ms);
    if (!placed(j))
        try_to_found(j, now);
    end_if_gone(j, now);
    (void)uv_timer_start(&j->timer, on_timer, waits ? ASK_MS : pr_tick_in(uv_now(t->loop), ASK_PLACED_MS), 0);
}

/* ---- the thread ---- */

static int on_start(struct pr_worker *w, uv_loop_t *loop, void *data)
{
    struct join *j = data;
    (void)w;
    j->others = (struct others){.join = j, .o = &j->o, .loop = loop, .on_message = on_message};
    open_others(j);
    (void)uv_timer_init(loop, &j->timer);
    j->timer.data = j;
    (void)uv_timer_start(&j->timer, on_timer, 0, 0);
    return 0;
}

static void on_post(struct pr_worker *w, void *posted, void *data)
{
    struct join *j = data;
    struct pr_config *config = posted;
    (void)w;
    pthread_mutex_lock(&j->lock);
    pr_config_unref(j->config);
    j->config = config;
    pthread_mutex_unlock(&j->lock);
    open_others(j);
}

static void on_stop(struct pr_worker *w, void *data)
{
    struct join *j = data;
    (void)w;
    j->stopping = true;
    sched_others_close(&j->others);
    uv_close((uv_handle_t *)&j->timer, NULL);
}

static void join_free(struct join *j)
{
    for (size_t i = 0; i < JOIN_PENDING_MAX; i++)
        pr_arena_fini(&j->pending[i].arena);
    sched_cluster_map_unref(j->map);
    pr_config_unref(j->config);
    pthread_mutex_destroy(&j->lock);
    pr_free(j->dir);
    pr_free(j);
}

int sched_join_start(const struct join_options *o, struct join **ret)
{
    static const struct pr_worker_ops ops = {.start = on_start, .post = on_post, .stop = on_stop};
    struct join *j = pr_new(struct join);
    j->o = *o;
    j->dir = pr_strdup(o->dir);
    j->config = pr_config_ref(o->config);
    pthread_mutex_init(&j->lock, NULL);
    int rc = o->identity->id == 0 ? 0 : sched_cluster_map_decode(pr_buf_slice(&o->identity->founding), &j->map);
    if (rc == 0)
        rc = sched_join_witness_load(j);
    if (rc == 0)
        rc = pr_worker_start(&ops, j, "join", &j->worker);
    if (rc != 0) {
        join_free(j);
        return rc;
    }
    *ret = j;
    return 0;
}

void sched_join_config(struct join *j, struct pr_config *config)
{
    /* A reload that removes this node from the list is ignored here, because its identity is fixed. */
    if (config->cluster.self == SIZE_MAX)
        return;
    struct pr_config *ref = pr_config_ref(config);
    if (pr_worker_post(j->worker, ref) != 0)
        pr_config_unref(ref);
}

void sched_join_stop(struct join *j)
{
    if (j == NULL)
        return;
    pr_worker_stop(j->worker);
    pr_worker_join(j->worker);
    join_free(j);
}
