#include "scheduler/member/peer_lanes.h"

#include "common/base/alloc.h"
#include "common/wire/version.h"

struct peer_lanes {
    struct peer_lanes_options o;
    struct pr_worker *worker;
    char *address;
    struct pr_peers *peers;
};

struct news {
    uint64_t self;
    bool muted;
    struct pr_bits refused;
    struct cluster_map *map;
    struct pr_config *config;
};

static void news_free(struct news *n)
{
    sched_cluster_map_unref(n->map);
    pr_config_unref(n->config);
    pr_free(n);
}

static const struct pr_conf_node *listed(const struct pr_config *c, struct pr_slice name)
{
    for (size_t i = 0; i < c->cluster.n_listed; i++)
        if (pr_slice_eq_str(name, c->cluster.listed[i].name))
            return &c->cluster.listed[i];
    return NULL;
}

static const char *text(struct pr_arena *arena, struct pr_slice s)
{
    return s.len == 0 ? NULL : pr_arena_cstr(arena, s);
}

static void on_post(struct pr_worker *w, void *posted, void *data)
{
    struct peer_lanes *p = data;
    struct news *n = posted;
    struct pr_peer list[WIRE_MEMBERS_MAX];
    struct pr_arena arena;
    size_t count = 0;
    (void)w;
    pr_arena_init(&arena);
    for (size_t i = 0; i < n->map->c.n; i++) {
        const struct wire_member *m = &n->map->c.members[i];
        const struct pr_conf_node *node = listed(n->config, m->name);
        if (m->id == n->self)
            continue;
        list[count++] = (struct pr_peer){
            .id = m->id,
            .name = text(&arena, m->name),
            .address = node != NULL ? node->peer_address : text(&arena, m->peer_address),
            .bulk_address = node != NULL ? node->bulk_address : text(&arena, m->bulk_address),
            .key = node != NULL && node->key != NULL ? node->key : text(&arena, m->key), /* ours may be lost (lost.h) */
            .refused = pr_bits_has(&n->refused, (uint32_t)i),
        };
        if (list[count - 1].address == NULL)
            count--; /* it has no address yet */
    }
    pr_peers_set(p->peers, n->map->c.cluster_id, n->muted ? 0 : n->self, list, count);
    pr_arena_fini(&arena);
    news_free(n);
}

static void on_notice(void *data, const char *text)
{
    const struct peer_lanes *p = data;
    pr_warn(p->o.log, "peer_lane_failed", PR_S("error", text));
}

/* Lanes pass the same `data` to the callbacks for frames and notices, but the node's own data belongs to frames only. */
static void on_frame(void *data, struct pr_peer_frame *frame)
{
    const struct peer_lanes *p = data;
    p->o.on_frame(p->o.data, frame);
}

static int on_start(struct pr_worker *w, uv_loop_t *loop, void *data)
{
    struct peer_lanes *p = data;
    char *error = NULL;
    struct pr_peers_options o = {.ctx = p->o.ctx,
                                 .address = p->address,
                                 .queue_bytes = {[PR_PEER_RAFT] = p->o.queue_bytes},
                                 .feature_level = WIRE_FEATURE_LEVEL,
                                 .on_frame = on_frame,
                                 .on_notice = on_notice,
                                 .data = p};
    (void)w;
    int rc = pr_peers_new(loop, &o, &p->peers, &error);
    if (rc != 0)
        pr_error(p->o.log, "peers_bind_failed", PR_S("address", p->address),
                 PR_S("error", error == NULL ? pr_strerror(rc) : error));
    pr_free(error);
    return rc;
}

static void on_stop(struct pr_worker *w, void *data)
{
    struct peer_lanes *p = data;
    (void)w;
    pr_peers_close(p->peers, NULL, NULL);
}

int sched_peer_lanes_start(const struct peer_lanes_options *o, struct peer_lanes **ret)
{
    static const struct pr_worker_ops ops = {.start = on_start, .post = on_post, .stop = on_stop};
    struct peer_lanes *p = pr_new(struct peer_lanes);
    p->o = *o;
    p->address = pr_strdup(o->address);
    int rc = pr_worker_start(&ops, p, "peers", &p->worker);
    if (rc == 0) {
        *ret = p;
        return 0;
    }
    pr_free(p->address);
    pr_free(p);
    return rc;
}

void sched_peer_lanes_set(struct peer_lanes *p, uint64_t self, bool muted, struct pr_bits refused,
                          struct cluster_map *map, struct pr_config *config)
{
    struct news *n = pr_new(struct news);
    *n = (struct news){self, muted, refused, sched_cluster_map_ref(map), pr_config_ref(config)};
    if (pr_worker_post(p->worker, n) != 0)
        news_free(n);
}

struct pr_peers *sched_peer_lanes_peers(const struct peer_lanes *p) { return p->peers; }

bool sched_peer_lanes_alive(const struct peer_lanes *p, uint64_t max_age_ms)
{
    return pr_worker_alive(p->worker, max_age_ms);
}

void sched_peer_lanes_stop(struct peer_lanes *p)
{
    pr_worker_stop(p->worker);
    pr_worker_join(p->worker);
    pr_free(p->address);
    pr_free(p);
}
