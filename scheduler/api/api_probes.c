/* /livez, /readyz, /startupz. They read what the shards publish, and wait for none of them. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/http/probes.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"

/* BEHIND_MAX: a follower that lags more would block its shard for a while if it became the leader. */
enum { ALIVE_MS = 10000, BEHIND_MAX = 1000, ADMISSION_FULL = 4, LEADERLESS_MS = 60000 };

void sched_api_livez(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    bool alive =
        sched_bus_server_alive(n->bus, ALIVE_MS) && (n->peers == NULL || sched_peer_lanes_alive(n->peers, ALIVE_MS));
    REPLICAS_EACH (i, &n->replicas)
        alive = alive && sched_shard_alive(n->replicas.of[i], ALIVE_MS);
    const struct pr_http_check check = {"threads-alive", alive ? NULL : "stuck", NULL};
    pr_http_probe(req, &check, 1, out);
}

/* ---- ready ---- */

struct groups {
    uint32_t all, with_leader, caught_up;
};

/* A replica that is still being built, or was dropped by its group, is part of no majority. */
static bool counts(const struct node *n, const struct sched_shard_view *v)
{
    for (size_t i = 0; i < v->members.n; i++)
        if (v->members.items[i].is_self && v->members.items[i].role == RAFT_MEMBER_VOTER)
            return true;
    return v->id == 0 || n->join == NULL;
}

static struct groups look_at_groups(struct node *n)
{
    struct groups g = {0};
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    bool placed = map != NULL && map->c.n_places > 0;
    sched_cluster_map_unref(map);
    REPLICAS_EACH (i, &n->replicas) {
        struct sched_shard_view v;
        sched_shard_view(n->replicas.of[i], &v);
        if (n->replicas.homes == 0 || (placed && !counts(n, &v)))
            continue;
        g.all++;
        g.with_leader += n->join == NULL ? v.leader : v.leader_id != 0;
        g.caught_up += v.raft.group_commit <= v.applied + BEHIND_MAX;
    }
    return g;
}

void sched_api_readyz(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct groups g = look_at_groups(n);
    char leaders[64], behind[64], disk[64];
    (void)snprintf(leaders, sizeof leaders, "%u of %u shards have a leader", g.with_leader, g.all);
    (void)snprintf(behind, sizeof behind, "%u of %u shards have applied what is committed", g.caught_up, g.all);
    (void)snprintf(disk, sizeof disk, "%llu bytes free", (unsigned long long)n->free_bytes);
    const struct pr_http_check checks[] = {
        {"not-stopping", n->stopping ? "stopping" : NULL, NULL},
        {"has-shards", g.all > 0 && n->jobs_run ? NULL : n->placed || n->placed_before ? "starting" : "no_place", NULL},
        {"shards-lead", g.with_leader == g.all ? NULL : "no_leader", leaders},
        {"raft-caught-up", g.caught_up == g.all ? NULL : "behind", behind},
        {"disk", n->admission < ADMISSION_FULL ? NULL : "disk", disk},
        {"majorities", n->unready, NULL}, /* the last one, and only for a pod */
    };
    pr_http_probe(req, checks, PR_ARRAY_LEN(checks) - (n->first_config->cluster.stateful_set == NULL), out);
}

/* ---- started ---- */

/* How much of its log a shard has applied again, in percent. Only a leader knows which entries are committed. After a
 * long time without a leader this counts as done, because a restart of this node would not help. */
static unsigned replayed(const struct node *n, const struct sched_shard_view *v)
{
    uint64_t until = PR_MIN(v->replay_until, v->raft.last_index), now_ms = pr_clock_now().wall.ms;
    bool orphan = n->join != NULL && v->leader_id == 0 && now_ms > n->started_ms + LEADERLESS_MS;
    if (v->applied >= until || orphan)
        return 100;
    return (unsigned)((v->applied - v->replay_from) * 100 / (until - v->replay_from));
}

void sched_api_startupz(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    bool waits = n->join != NULL && !n->placed && !n->placed_before;
    unsigned sum = 0, open = 0, shards = 0;
    char text[80];
    REPLICAS_EACH (i, &n->replicas) {
        struct sched_shard_view v;
        sched_shard_view(n->replicas.of[i], &v);
        open++;
        sum += replayed(n, &v);
    }
    shards = n->replicas.homes > 0 ? open : PR_MAX(n->shards_expected, open);
    unsigned percent = shards == 0 ? 0 : sum / shards;
    bool started = waits || (shards > 0 && sum == shards * 100);
    if (waits)
        (void)snprintf(text, sizeof text, "waits for a place in the cluster");
    else
        (void)snprintf(text, sizeof text, "%u %%, %u of %u shards open", percent, open, shards);
    const struct pr_http_check check = {"log-replayed", started ? NULL : "replay", text};
    pr_http_probe(req, &check, 1, out);
    if (!started && pr_http_query(req, "verbose") == NULL) {
        pr_buf_clear(&out->body);
        pr_json(&out->body,
                J_OBJECT(NULL, J_STR("reason", "replay"), J_UINT("percent", percent), J_UINT("shards_open", open), J_UINT("shards", shards)),
                J_END_LINE);
    }
}
