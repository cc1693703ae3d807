/* Which node answers for a shard. This node may have no replica of it. */
#include "common/base/json.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"

_Static_assert((int)WIRE_SHARDS_MAX <= (int)PR_BITS_MAX && (int)WIRE_SHARDS_MAX <= (int)TRAFFIC_SHARDS_MAX,
               "room for all");

bool sched_api_holds(const struct node *n, uint32_t shard)
{
    return n->join == NULL ? sched_replicas_has(&n->replicas, shard) : sched_replicas_leads(&n->replicas, shard);
}

uint64_t sched_api_leader_of(struct node *n, uint32_t shard)
{
    if (n->join == NULL || shard >= WIRE_SHARDS_MAX)
        return 0;
    if (sched_replicas_has(&n->replicas, shard)) {
        struct sched_shard_view v;
        sched_shard_view(n->replicas.of[shard], &v);
        /* With places, a replica that is being added or dropped hears of no leader. */
        if (v.leader_id != 0 || !sched_node_has_places(n))
            return pr_wire_member_of(v.leader_id);
    }
    return n->directory == NULL ? 0 : sched_directory_leader(n->directory, shard, pr_clock_now().mono);
}

struct pr_bits sched_api_retired(struct node *n)
{
    struct pr_bits retired = {0};
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    for (uint32_t i = 0; map != NULL && i < map->c.n_places; i++)
        if (map->c.places[i].life == WIRE_SHARD_RETIRED)
            pr_bits_add(&retired, i);
    sched_cluster_map_unref(map);
    return retired;
}

bool sched_api_can_read(struct node *n, uint32_t shard)
{
    if (!sched_replicas_has(&n->replicas, shard))
        return false;
    struct sched_shard_view v;
    sched_shard_view(n->replicas.of[shard], &v);
    bool votes = false;
    for (size_t i = 0; i < v.members.n; i++)
        votes = votes || (v.members.items[i].is_self && v.members.items[i].role == RAFT_MEMBER_VOTER);
    return votes || !sched_node_has_places(n);
}

void sched_api_not_leader(struct pr_slice leader, struct pr_http_response *out)
{
    out->status = 421;
    out->content_type = "application/json";
    pr_buf_clear(&out->body);
    pr_json(&out->body,
            J_OBJECT(NULL, J_OBJECT("error", J_STR("code", "not_leader"), J_SLICE("message", leader),
                                    J_SLICE("leader", leader))),
            J_END_LINE);
}

void sched_api_say_leader(struct node *n, uint32_t shard, struct pr_http_response *out)
{
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    const struct wire_member *m = map == NULL ? NULL : sched_cluster_by_id(&map->c, sched_api_leader_of(n, shard));
    struct pr_bits retired = sched_api_retired(n);
    if (pr_bits_has(&retired, shard))
        sched_api_error_reply(out, PR_ENOTFOUND);
    else if (m == NULL || pr_slice_eq_str(m->name, n->node_id))
        pr_http_error(out, 503, "no_leader", "shard %u has no leader at present", shard);
    else
        sched_api_not_leader(m->name, out);
    sched_cluster_map_unref(map);
}
