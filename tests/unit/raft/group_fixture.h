/* group_fixture.h - several hosts of one group on one loop, with real logs and databases. The network is in memory; the
 * seed decides which frames it loses, repeats, delays or cuts off. */
#ifndef TESTS_CLUSTER_GROUP_FIXTURE_H
#define TESTS_CLUSTER_GROUP_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/base/assert.h"
#include "scheduler/storage/raft/raft_bulk.h"
#include "scheduler/storage/raft/raft_internal.h"
#include "scheduler/storage/store/keyspace.h"
#include "loop_clock.h"
#include "host_fixture.h"

enum { NODES_MAX = 5, FLIGHT_MAX = 8192, IDS_MAX = 1 << 16 };

struct flight { /* a frame on its way */
    uint64_t at_ms;
    size_t from, to; /* nodes by place */
    bool bulk;
    char *bytes;
    size_t len;
};

struct group;
struct node {
    struct group *group;
    size_t place;
    uint64_t id; /* Raft id */
    char dir[96];
    struct kv *kv;
    struct fsm *fsm;
    struct raft_host *host;
    struct raft_host_settings settings;
    struct raft_link link, bulk;
    uint64_t led_term;
    bool up, stopped, join;
    unsigned installed;
    uint64_t received_bytes; /* of Raft frames */
    char error[1024], notice[1024];
    uint64_t hash, hash_applied;
    int hash_status;
    bool hash_done;
};

struct group {
    uv_loop_t loop;
    uv_timer_t net;
    uv_prepare_t disks;
    struct node nodes[NODES_MAX];
    size_t n, voters;
    struct bulk_budget *budget;
    struct pr_rng rng;
    unsigned loss, repeat; /* percent */
    unsigned bulk_loss;
    uint64_t delay_ms;              /* at most */
    bool cut[NODES_MAX][NODES_MAX]; /* from, to */
    struct flight flights[FLIGHT_MAX];
    size_t n_flights;
    uint64_t dropped, shared_again;
    struct pr_shared *last_shared;

    /* Messages proposed: what became of each. */
    uint64_t next_id;
    struct {
        int status;
        unsigned answers;
    } ids[IDS_MAX];
    unsigned in_flight;
    uint64_t acked, unknown, refused;
    char *body;
    size_t body_len;
    int changed; /* of the last change or transfer; 1: not yet */
};

/* --------------------------------------------------------------------------------------------------------- network */

static inline void flight_queue(struct group *g, size_t from, size_t to, bool bulk, struct pr_slice frame)
{
    if (g->n_flights == FLIGHT_MAX) {
        g->dropped++;
        return;
    }
    struct flight *f = &g->flights[g->n_flights++];
    *f = (struct flight){.at_ms = uv_now(&g->loop) + (g->delay_ms == 0 ? 0 : pr_rng_below(&g->rng, g->delay_ms + 1)),
                         .from = from,
                         .to = to,
                         .bulk = bulk,
                         .bytes = pr_memdup(frame.ptr, frame.len),
                         .len = frame.len};
}

static inline void node_send(struct node *n, uint64_t to_node, bool bulk, struct pr_slice frame)
{
    struct group *g = n->group;
    size_t to = 0;
    while (to < g->n && g->nodes[to].id != to_node)
        to++;
    unsigned loss = bulk ? g->bulk_loss : g->loss;
    if (to == g->n || g->cut[n->place][to] || pr_rng_below(&g->rng, 100) < loss) {
        g->dropped++;
        return;
    }
    flight_queue(g, n->place, to, bulk, frame);
    if (pr_rng_below(&g->rng, 100) < g->repeat)
        flight_queue(g, n->place, to, bulk, frame);
}

static inline void on_send_raft(void *data, uint64_t to_node, struct pr_slice frame)
{
    node_send(data, to_node, false, frame);
}

static inline void on_share_raft(void *data, uint64_t to_node, struct pr_shared *frame)
{
    struct node *n = data;
    n->group->shared_again += frame == n->group->last_shared;
    pr_shared_unref(n->group->last_shared);
    n->group->last_shared = pr_shared_ref(frame);
    node_send(n, to_node, false, frame->bytes);
}

static inline void on_send_bulk(void *data, uint64_t to_node, struct pr_slice frame)
{
    node_send(data, to_node, true, frame);
}

static inline void on_net(uv_timer_t *t)
{
    struct group *g = t->data;
    uint64_t now = uv_now(&g->loop);
    size_t n = g->n_flights, kept = 0;
    struct flight *due = pr_calloc(n + 1, sizeof *due);
    size_t n_due = 0;
    for (size_t i = 0; i < n; i++) {
        if (g->flights[i].at_ms <= now)
            due[n_due++] = g->flights[i];
        else
            g->flights[kept++] = g->flights[i];
    }
    g->n_flights = kept;
    for (size_t i = 0; i < n_due; i++) {
        struct flight *f = &due[i];
        struct node *to = &g->nodes[f->to];
        if (to->up && !g->cut[f->from][f->to]) {
            to->received_bytes += f->bulk ? 0 : f->len;
            if (f->bulk)
                pr_raft_host_receive_bulk(to->host, g->nodes[f->from].id, pr_slice(f->bytes, f->len));
            else
                pr_raft_host_receive(to->host, g->nodes[f->from].id, pr_slice(f->bytes, f->len));
        }
        pr_free(f->bytes);
    }
    pr_free(due);
}

static inline void group_cut(struct group *g, size_t a, size_t b, bool cut) { g->cut[a][b] = g->cut[b][a] = cut; }

static inline void group_isolate(struct group *g, size_t a, bool cut)
{
    for (size_t i = 0; i < g->n; i++)
        if (i != a)
            group_cut(g, a, i, cut);
}

/* ----------------------------------------------------------------------------------------------------------- nodes */

static inline void on_node_leader(void *data, uint64_t term)
{
    struct node *n = data;
    for (size_t i = 0; i < n->group->n; i++)
        if (&n->group->nodes[i] != n && n->group->nodes[i].led_term == term)
            abort(); /* two leaders in one term */
    n->led_term = term;
}

static inline void on_node_follower(void *data) { ((struct node *)data)->led_term = 0; }

static inline void on_node_fatal(void *data, const char *text)
{
    const struct node *n = data;
    fprintf(stderr, "fatal on node %zu: %s\n", n->place, text);
    abort();
}

static inline void on_node_notice(void *data, const char *text)
{
    struct node *n = data;
    (void)snprintf(n->notice, sizeof n->notice, "%s", text);
}

static inline void on_node_installed(void *data, uint64_t applied)
{
    struct node *n = data;
    if (pr_fsm_applied(n->fsm) != applied)
        abort();
    n->installed++;
}

static inline int node_start(struct node *n)
{
    struct group *g = n->group;
    struct pr_buf db = {0}, raft = {0}, err = {0};
    struct kv_rocks_settings kv;
    uint64_t voters[NODES_MAX];
    pr_buf_printf(&db, "%s/db", n->dir);
    pr_buf_printf(&raft, "%s/raft", n->dir);
    pr_kv_rocks_settings_default(&kv);
    kv.write_buffer_bytes = 4 * MB;
    for (size_t i = 0; i < g->voters; i++)
        voters[i] = g->nodes[i].id;
    n->led_term = 0;
    n->stopped = false;
    n->error[0] = n->notice[0] = '\0';
    int rv = pr_kv_rocks_open(pr_buf_cstr(&db), &kv, &n->kv, &err);
    if (rv == 0)
        rv = pr_fsm_open(n->kv, &n->fsm, &err);
    n->link = (struct raft_link){.data = n, .send = on_send_raft, .share = on_share_raft};
    n->bulk = (struct raft_link){.data = n, .send = on_send_bulk};
    n->settings.node_id = n->id;
    struct raft_host_config config = {
        .loop = &g->loop,
        .dir = pr_buf_cstr(&raft),
        .flush_dir = pr_buf_cstr(&db),
        .fsm = n->fsm,
        .settings = n->settings,
        .callbacks = {.data = n,
                      .on_leader = on_node_leader,
                      .on_follower = on_node_follower,
                      .on_fatal = on_node_fatal,
                      .on_notice = on_node_notice,
                      .on_installed = on_node_installed},
        .link = &n->link,
        .bulk = &n->bulk,
        .budget = g->budget,
        .voters = voters,
        .n_voters = n->join ? 0 : g->voters,
        .join = n->join,
    };
    if (rv == 0)
        rv = pr_raft_host_start(&config, &n->host, &err);
    if (rv != 0) {
        (void)snprintf(n->error, sizeof n->error, "%s", pr_buf_cstr(&err));
        pr_fsm_free(n->fsm);
        kv_close(n->kv);
        n->fsm = NULL;
        n->kv = NULL;
    }
    n->up = rv == 0;
    pr_buf_fini(&db);
    pr_buf_fini(&raft);
    pr_buf_fini(&err);
    return rv;
}

static inline void on_node_stopped(void *data) { ((struct node *)data)->stopped = true; }

/* What was applied and not spilled is lost with the memory, as in a crash. */
static inline void node_stop(struct node *n)
{
    n->up = false;
    pr_raft_host_stop(n->host, on_node_stopped, n);
    while (!n->stopped)
        uv_run(&n->group->loop, UV_RUN_ONCE);
    n->host = NULL;
    n->led_term = 0;
    pr_fsm_free(n->fsm);
    kv_close(n->kv);
    n->fsm = NULL;
    n->kv = NULL;
}

static inline void node_wipe(struct node *n)
{
    char cmd[256];
    (void)snprintf(cmd, sizeof cmd, "rm -rf %s && mkdir %s", n->dir, n->dir);
    if (system(cmd) != 0)
        abort();
}

static inline void node_init(struct group *g, size_t place, uint64_t id, bool join)
{
    struct node *n = &g->nodes[place];
    *n = (struct node){.group = g, .place = place, .id = id, .join = join};
    (void)snprintf(n->dir, sizeof n->dir, "/tmp/raft-group-XXXXXX");
    if (mkdtemp(n->dir) == NULL)
        abort();
    pr_raft_host_settings_default(&n->settings);
    n->settings.election_timeout_ms = 300;
    n->settings.heartbeat_ms = 50;
    n->settings.segment_bytes = 2 * MB;
    n->settings.flush_bytes = MB;
    n->settings.trailing_bytes = MB;
    n->settings.fetch_log_bytes = 64 * MB;
    n->settings.capacity_threshold_kb = 64;
}

/* The clock waits for a disk that stalls. The end of the write wakes the loop. */
static inline void on_disks(uv_prepare_t *p)
{
    const struct group *g = p->data;
    loop_clock.held = false;
    for (size_t i = 0; i < g->n; i++) {
        const struct raft_host *h = g->nodes[i].up ? g->nodes[i].host : NULL;
        loop_clock.held |= h != NULL && h->appends > 0 && uv_now(&g->loop) - h->append_progress_ms > CLOCK_WRITE_MS;
    }
}

static inline void group_init(struct group *g, size_t voters, uint64_t seed)
{
    memset(g, 0, sizeof *g);
    loop_clock.on = true;
    uv_loop_init(&g->loop);
    uv_prepare_init(&g->loop, &g->disks);
    g->disks.data = g;
    uv_prepare_start(&g->disks, on_disks);
    uv_timer_init(&g->loop, &g->net);
    g->net.data = g;
    uv_timer_start(&g->net, on_net, 1, 1);
    pr_rng_init(&g->rng, seed);
    struct bulk_limits limits;
    pr_bulk_limits_default(&limits);
    limits.disk_reserve = 0;
    g->budget = pr_bulk_budget_new(&limits);
    g->n = g->voters = voters;
    g->next_id = 1;
    g->body_len = 20000;
    g->body = pr_malloc(g->body_len);
    pr_rng_fill(&g->rng, g->body, g->body_len);
    for (size_t i = 0; i < voters; i++)
        node_init(g, i, i + 1, false);
}

static inline void group_start(struct group *g)
{
    for (size_t i = 0; i < g->n; i++)
        if (!g->nodes[i].up)
            assert_int_equal(node_start(&g->nodes[i]), 0);
}

static inline void group_fini(struct group *g)
{
    for (size_t i = 0; i < g->n; i++)
        if (g->nodes[i].up)
            node_stop(&g->nodes[i]);
    uv_close((uv_handle_t *)&g->net, NULL);
    uv_close((uv_handle_t *)&g->disks, NULL);
    uv_run(&g->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&g->loop), 0);
    for (size_t i = 0; i < g->n_flights; i++)
        pr_free(g->flights[i].bytes);
    for (size_t i = 0; i < g->n; i++) {
        char cmd[160];
        (void)snprintf(cmd, sizeof cmd, "rm -rf %s", g->nodes[i].dir);
        if (system(cmd) != 0)
            abort();
    }
    pr_bulk_budget_free(g->budget);
    pr_free(g->body);
    pr_shared_unref(g->last_shared);
}

static inline void group_print(struct group *g)
{
    for (size_t i = 0; i < g->n; i++) {
        const struct node *n = &g->nodes[i];
        if (!n->up)
            continue;
        struct pr_raft_host_stats s;
        uint64_t term, leader = pr_raft_host_leader(n->host, &term);
        pr_raft_host_stats(n->host, &s);
        fprintf(stderr,
                "node %llu: led %llu, leader %llu in term %llu, last %llu commit %llu applied %llu durable %llu; "
                "snapshots %llu sent %llu held %llu fetches %llu failed %llu installs %llu; in flight %u; %s\n",
                (unsigned long long)n->id, (unsigned long long)n->led_term, (unsigned long long)leader,
                (unsigned long long)term, (unsigned long long)s.last_index, (unsigned long long)s.commit_index,
                (unsigned long long)s.applied_index, (unsigned long long)s.durable_index,
                (unsigned long long)s.snapshots, (unsigned long long)s.snapshots_sent,
                (unsigned long long)s.installs_held, (unsigned long long)s.fetches,
                (unsigned long long)s.fetches_failed, (unsigned long long)s.installs, g->in_flight, n->notice);
        struct raft_members m;
        pr_raft_host_members(n->host, &m);
        for (size_t k = 0; k < m.n; k++)
            fprintf(stderr, "    %llu %s match %llu next %llu contact %llu\n", (unsigned long long)m.items[k].node,
                    pr_raft_member_role_names[m.items[k].role], (unsigned long long)m.items[k].match_index,
                    (unsigned long long)m.items[k].next_index, (unsigned long long)m.items[k].contact_ms);
    }
}

/* --------------------------------------------------------------------------------------------------------- running */

/* False after 60 s. */
static inline bool group_run_until(struct group *g, bool (*done)(struct group *g, void *data), void *data)
{
    uint64_t deadline = uv_hrtime() + 60ULL * 1000000000;
    while (!done(g, data)) {
        if (uv_hrtime() > deadline) {
            group_print(g);
            return false;
        }
        uv_run(&g->loop, UV_RUN_ONCE);
    }
    return true;
}

static inline void group_run_ms(struct group *g, uint64_t ms)
{
    uint64_t until = uv_hrtime() + ms * 1000000;
    while (uv_hrtime() < until)
        uv_run(&g->loop, UV_RUN_ONCE);
}

/* The newest one that says it leads; NULL. */
static inline struct node *group_leader(struct group *g)
{
    struct node *leader = NULL;
    for (size_t i = 0; i < g->n; i++) {
        struct node *n = &g->nodes[i];
        if (n->up && n->led_term != 0 && (leader == NULL || n->led_term > leader->led_term))
            leader = n;
    }
    return leader;
}

static inline bool has_leader(struct group *g, void *data)
{
    (void)data;
    return group_leader(g) != NULL;
}

/* But not this one. */
static inline bool has_other_leader(struct group *g, void *data)
{
    const struct node *leader = group_leader(g);
    return leader != NULL && leader != data;
}

struct proposed {
    struct group *group;
    uint64_t id;
    struct cmd_batch batch;
};

static inline void on_proposed(void *data, int status, uint64_t index, const struct fsm_effects *effects)
{
    struct proposed *p = data;
    struct group *g = p->group;
    (void)index;
    g->ids[p->id].answers++;
    g->ids[p->id].status = status;
    g->in_flight--;
    if (status == 0) {
        /* The effects are those of this very command. */
        bool found = false;
        for (size_t i = 0; i < effects->n; i++)
            found = found || (effects->items[i].type == FSM_MSG_STORED && effects->items[i].msg.msg_id == p->id);
        if (!found)
            abort();
        g->acked++;
    } else if (status == PR_EUNKNOWN) {
        g->unknown++;
    } else {
        g->refused++;
    }
    pr_buf_fini(&p->batch.buf);
    pr_free(p);
}

/* One message to whoever leads; false when nobody takes it now. */
static inline bool group_propose_to(struct group *g, struct node *n)
{
    struct proposed *p = pr_new(struct proposed);
    p->group = g;
    p->id = g->next_id;
    pr_assert(p->id < IDS_MAX);
    size_t len = 1 + (size_t)pr_rng_below(&g->rng, g->body_len);
    assert_int_equal(shard_enqueue(&p->batch, p->id, pr_slice(g->body, len)), 0);
    int rv = propose_copy(n->host, pr_cmd_batch_finish(&p->batch, (pr_wall){1}), on_proposed, p);
    if (rv != 0) {
        pr_buf_fini(&p->batch.buf);
        pr_free(p);
        return false;
    }
    g->next_id++;
    g->in_flight++;
    return true;
}

struct load {
    uint64_t acked; /* until so many are acknowledged in all */
    unsigned in_flight;
};

static inline bool load_done(struct group *g, void *data)
{
    const struct load *l = data;
    if (g->acked >= l->acked)
        return true;
    struct node *leader = group_leader(g);
    while (leader != NULL && g->in_flight < l->in_flight)
        if (!group_propose_to(g, leader))
            break;
    return false;
}

static inline void group_load(struct group *g, uint64_t more)
{
    struct load l = {g->acked + more, 8};
    assert_true(group_run_until(g, load_done, &l));
}

/* Every node that is up has applied the same; nothing is under way. */
static inline bool is_settled(struct group *g, void *data)
{
    (void)data;
    struct node *leader = group_leader(g);
    if (leader == NULL || g->in_flight > 0)
        return false;
    for (size_t i = 0; i < g->n; i++)
        if (g->nodes[i].up && pr_fsm_applied(g->nodes[i].fsm) < pr_fsm_applied(leader->fsm))
            return false;
    return true;
}

static inline void on_node_hash(void *data, int status, uint64_t applied, uint64_t hash)
{
    struct node *n = data;
    n->hash_done = true;
    n->hash_status = status;
    n->hash_applied = applied;
    n->hash = hash;
}

static inline bool hash_done(struct group *g, void *data)
{
    struct node *n = data;
    (void)g;
    if (n->hash_done)
        return true;
    int rv = pr_raft_host_hash(n->host, on_node_hash, n);
    if (rv != 0 && rv != PR_EAGAIN)
        abort();
    return false;
}

/* All replicas are equal, and hold each message that was acknowledged. */
static inline void group_check(struct group *g)
{
    uint64_t want = 0;
    bool first = true;
    assert_true(group_run_until(g, is_settled, NULL));
    for (size_t i = 0; i < g->n; i++) {
        struct node *n = &g->nodes[i];
        if (!n->up)
            continue;
        n->hash_done = false;
        assert_true(group_run_until(g, hash_done, n));
        assert_int_equal(n->hash_status, 0);
        uint64_t merged;
        assert_int_equal(pr_fsm_hash(n->fsm, &merged), 0);
        assert_true(merged == n->hash);
        if (first)
            want = n->hash;
        first = false;
        assert_true(n->hash == want);
        for (uint64_t id = 1; id < g->next_id; id++) {
            struct key k = pr_key_msg(id);
            struct pr_slice value;
            pr_stage_lock(pr_fsm_stage(n->fsm));
            int rv = pr_stage_peek(pr_fsm_stage(n->fsm), KV_MSG, key_slice(&k), &value);
            pr_stage_unlock(pr_fsm_stage(n->fsm));
            assert_int_equal(g->ids[id].answers, 1);
            if (g->ids[id].status == 0)
                assert_int_equal(rv, 0);
            else if (g->ids[id].status != PR_EUNKNOWN)
                assert_int_equal(rv, PR_ENOTFOUND); /* never proposed */
        }
    }
}

static inline struct pr_raft_host_stats node_stats(const struct node *n)
{
    struct pr_raft_host_stats s;
    pr_raft_host_stats(n->host, &s);
    return s;
}

/* --------------------------------------------------------------------------------------------------------- changes */

static inline void on_group_changed(void *data, int status) { ((struct group *)data)->changed = status; }

static inline bool is_changed(struct group *g, void *data)
{
    struct load *l = data;
    if (l != NULL)
        (void)load_done(g, l); /* keeps it busy */
    return g->changed != 1;
}

/* The loop turns after a refusal too: otherwise a caller that tries again would be refused for ever. */
static inline int group_outcome(struct group *g, int refusal, struct load *load)
{
    if (refusal != 0) {
        uv_run(&g->loop, UV_RUN_ONCE);
        return refusal;
    }
    assert_true(group_run_until(g, is_changed, load));
    return g->changed;
}

static inline int group_change(struct group *g, enum raft_change_op op, uint64_t node, struct load *load)
{
    g->changed = 1;
    return group_outcome(g, pr_raft_host_change(group_leader(g)->host, op, node, on_group_changed, g), load);
}

static inline int group_transfer(struct group *g, uint64_t node, struct load *load)
{
    g->changed = 1;
    return group_outcome(g, pr_raft_host_transfer(group_leader(g)->host, node, on_group_changed, g), load);
}

static inline struct node *a_follower(struct group *g)
{
    const struct node *leader = group_leader(g);
    for (size_t i = 0; i < g->n; i++)
        if (g->nodes[i].up && &g->nodes[i] != leader)
            return &g->nodes[i];
    return NULL;
}

static inline void shell(const char *fmt, ...) PR_PRINTF(1, 2);
static inline void shell(const char *fmt, ...)
{
    struct pr_buf cmd = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&cmd, fmt, ap);
    va_end(ap);
    assert_int_equal(system(pr_buf_cstr(&cmd)), 0);
    pr_buf_fini(&cmd);
}

static inline void want_refused(struct node *n, const char *word)
{
    assert_int_equal(node_start(n), PR_ECORRUPT);
    if (strstr(n->error, word) == NULL)
        fail_msg("unexpected text: %s", n->error);
}

#endif
