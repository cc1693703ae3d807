#include "scheduler/node/replica_start.h"

#include <sys/stat.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/sys/clock.h"
#include "common/sys/in_hand.h"
#include "common/wire/peer.h"

char *sched_replica_path(const char *dir, uint32_t shard) { return pr_strdup_printf("%s/shard-%02u", dir, shard); }

bool sched_replica_is_on_disk(const char *dir, uint32_t shard)
{
    struct stat st;
    char *path = sched_replica_path(dir, shard), *log = sched_path_in(path, "log");
    bool there = stat(log, &st) == 0;
    pr_free(log);
    pr_free(path);
    return there;
}

void sched_node_tell_bus(struct node *n, enum bus_post_kind kind, uint32_t shard)
{
    struct bus_post *post = sched_bus_post_new(kind);
    post->shard = shard;
    sched_bus_server_post(atomic_load(&n->bus), post);
}

/* ---- callbacks of the shards ---- */

static void to_bus(void *data, struct bus_post *post)
{
    struct node *n = data;
    sched_bus_server_post(atomic_load(&n->bus), post);
}

static void to_peer(void *data, uint64_t to, enum pr_peer_channel channel, uint32_t shard, struct pr_slice frame)
{
    struct node *n = data;
    uint32_t generation = shard < WIRE_SHARDS_MAX ? n->replicas.generation[shard] : 0;
    pr_peers_send_as(sched_peer_lanes_peers(n->peers), generation, to, channel, shard, frame);
}

static void share_with_peer(void *data, uint64_t to, uint32_t shard, struct pr_shared *frame)
{
    struct node *n = data;
    pr_peers_share(sched_peer_lanes_peers(n->peers), n->replicas.generation[shard], to, shard, frame);
}

static struct cluster_map *cluster(void *data)
{
    struct node *n = data;
    return sched_join_known(n->join);
}

static uint32_t level(void *data, uint64_t member)
{
    struct node *n = data;
    return sched_join_level(n->join, member);
}

/* These two serve a record without places, in which this node has all shards. */
static bool counts_on(void *data, uint64_t member, uint64_t revision)
{
    struct replicas *r = &((struct node *)data)->replicas;
    unsigned ticket = sched_replicas_enter(r);
    bool counts = r->homes == 0;
    for (uint32_t i = 0; i < r->homes && !counts; i++) {
        struct sched_shard_view v = {.revision = 0};
        if (sched_replicas_has(r, i))
            sched_shard_view(r->of[i], &v);
        counts = v.revision < revision || sched_cluster_counts_on(&v.members, member);
    }
    sched_replicas_leave(r, ticket);
    return counts;
}

static bool all_led(void *data, uint64_t without)
{
    struct replicas *r = &((struct node *)data)->replicas;
    unsigned ticket = sched_replicas_enter(r);
    bool led = r->homes > 0;
    for (uint32_t i = 0; i < r->homes && led; i++) {
        struct sched_shard_view v = {.leader_id = 0};
        if (sched_replicas_has(r, i))
            sched_shard_view(r->of[i], &v);
        led = v.leader_id != 0 && v.leader_id != without;
    }
    sched_replicas_leave(r, ticket);
    return led;
}

static size_t asking(void *data, uint64_t for_ms, struct pr_arena *arena, struct wire_member *out, size_t max)
{
    struct node *n = data;
    return sched_join_pending(n->join, for_ms, arena, out, max);
}

static bool outdated(void *data, struct pr_arena *arena, struct wire_member *ret)
{
    struct node *n = data;
    return sched_join_outdated(n->join, arena, ret);
}

void sched_node_take_record(void *data, struct cluster_map *map)
{
    struct node *n = data;
    sched_join_map(n->join, map);
    n->record_is_recent = true;
    (void)uv_async_send(&n->news);
}

/* Members of a group that was replaced must not elect each other, not even before they have heard of that. */
static bool is_fenced(struct node *n, const struct pr_peer_frame *f)
{
    if (sched_directory_contact(n->directory, pr_clock_now().mono))
        return true;
    bool of_group = f->channel == PR_PEER_BULK || !pr_wire_is_peer_msg(f->bytes);
    return of_group && sched_directory_is_fenced(n->directory, f->shard, f->from_generation);
}

int sched_node_to_shard(void *data, uint32_t shard, struct sched_shard_post *item)
{
    struct node *n = data;
    if (item->kind == SHARD_POST_PEER && is_fenced(n, item->frame))
        return PR_ECLOSED;
    return sched_replicas_post(&n->replicas, shard, item);
}

/* ---- starting ---- */

uint32_t sched_replicas_expected(const struct node *n, const struct wire_cluster *c)
{
    uint32_t count = 0;
    for (uint32_t shard = 0; shard < pr_wire_shards_end(c); shard++)
        count += sched_cluster_replica_of(c, shard, n->identity.id) != 0;
    /* A share is fixed when its replica starts, and a new node gets its replicas one by one. */
    return c->n_places == 0 ? count : PR_MAX(count, 2 * c->copies + 2);
}

/* The voters that a new group begins with; 0: this replica is not among them, and waits until a leader adds it. */
static size_t founders(const struct node *n, const struct wire_cluster *c, uint32_t shard, uint64_t id, uint64_t *out)
{
    size_t count = 0;
    bool among = false;
    if (pr_wire_generation_of(id) == 0) {
        for (size_t i = 0; !n->identity.added && i < c->n; i++)
            if (c->members[i].founder)
                out[count++] = c->members[i].id;
    } else if (shard < c->n_places) {
        for (; count < c->places[shard].n_founders; count++)
            out[count] = c->places[shard].founders[count];
    }
    for (size_t i = 0; i < count; i++)
        among = among || out[i] == id;
    return among ? count : 0;
}

struct starting {
    struct node *node;
    struct cluster_map *map;
    uint32_t shard;
    uint64_t id;
    int rc;
    bool has_thread;
    pthread_t thread;
};

void sched_replica_cluster_options(struct node *n, struct cluster_map *map, struct shard_options *o)
{
    o->directory = n->directory;
    o->founding = map;
    o->to_peer = to_peer;
    o->share_with_peer = share_with_peer;
    o->cluster = cluster;
    o->level = level;
    o->counts_on = counts_on;
    o->all_led = all_led;
    o->asking = asking;
    o->outdated = outdated;
    o->on_cluster = sched_node_take_record;
}

static void connect_to_cluster(const struct starting *s, struct shard_options *o, uint64_t *voters)
{
    o->voters = voters;
    o->n_voters = founders(s->node, &s->map->c, s->shard, s->id, voters);
    o->join = o->n_voters == 0;
    sched_replica_cluster_options(s->node, s->map, o);
}

static void *start_one(void *data)
{
    struct starting *s = data;
    struct node *n = s->node;
    uint64_t voters[WIRE_MEMBERS_MAX];
    struct pr_buf text = {0};
    struct shard *shard = NULL;
    char *dir = sched_replica_path(n->dir, s->shard), *in_hand = sched_path_in(dir, "in-hand");
    struct shard_options o = {
        .id = s->shard,
        .n_homes = s->map->c.n_homes,
        .n_local = sched_replicas_expected(n, &s->map->c),
        .config = sched_node_config(n),
        .log = n->log,
        .metrics = n->metrics,
        .sources = n->sources,
        .stops = n->stops,
        .leases = n->leases,
        .stand_ins = s->shard == 0 ? n->stand_ins : NULL,
        .silences = n->silences,
        .writes = n->writes,
        .replicas = &n->replicas,
        .customers = n->customers,
        .node_id = pr_slice_str(n->node_id),
        .dir = dir,
        .raft_id = s->id,
        .budget = n->budget,
        .stores = n->stores,
        .lone_level = &n->lone_level,
        .to_bus = to_bus,
        .to_shard = sched_node_to_shard,
        .read_books = sched_node_books_read,
        .on_fatal = sched_node_fatal,
        .data = n,
    };
    if (n->join != NULL)
        connect_to_cluster(s, &o, voters);
    pr_assert(!sched_replicas_has(&n->replicas, s->shard));
    (void)mkdir(dir, 0750);
    o.in_hand = pr_in_hand_open(in_hand);
    n->replicas.generation[s->shard] = (uint32_t)pr_wire_generation_of(s->id);
    s->rc = sched_shard_start(&o, &shard, &text);
    if (s->rc != 0) {
        pr_error(n->log, "shard_failed", PR_U("shard", s->shard),
                 PR_S("error", text.len > 0 ? pr_buf_cstr(&text) : pr_strerror(s->rc)));
    } else {
        sched_replicas_add(&n->replicas, s->shard, shard);
        struct pr_config *now = sched_node_config(n);
        if (now != o.config) /* a reload has passed it by */
            sched_node_configure_shard(n, s->shard, now);
        pr_config_unref(now);
    }
    pr_config_unref(o.config);
    pr_buf_fini(&text);
    pr_free(in_hand);
    pr_free(dir);
    return NULL;
}

void sched_node_configure_shard(struct node *n, uint32_t shard, struct pr_config *config)
{
    struct sched_shard_post *item = pr_new(struct sched_shard_post);
    item->kind = SHARD_POST_CONFIG;
    item->config = pr_config_ref(config);
    if (sched_replicas_post(&n->replicas, shard, item) != 0)
        sched_shard_post_free(item);
}

/* Each reads its log and creates the first file of a new one, which is slow on a busy disk, and after a power cut the
 * whole cluster waits for it. */
int sched_replicas_start(struct node *n, const uint64_t ids[WIRE_SHARDS_MAX], struct cluster_map *map)
{
    struct starting *all = pr_calloc(WIRE_SHARDS_MAX, sizeof *all);
    int rc = 0;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++) {
        if (ids[i] == 0)
            continue;
        all[i] = (struct starting){.node = n, .map = map, .shard = i, .id = ids[i]};
        all[i].has_thread = pthread_create(&all[i].thread, NULL, start_one, &all[i]) == 0;
        if (!all[i].has_thread)
            (void)start_one(&all[i]);
    }
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++) {
        if (all[i].has_thread)
            (void)pthread_join(all[i].thread, NULL);
        rc = rc != 0 ? rc : all[i].rc;
    }
    pr_free(all);
    return rc;
}
