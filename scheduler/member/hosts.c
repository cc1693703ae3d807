#include "scheduler/member/hosts.h"

size_t sched_cluster_hosts(const struct wire_cluster *c, uint32_t shard, uint64_t ret[WIRE_MEMBERS_MAX])
{
    size_t n = 0;
    if (shard >= pr_wire_shards_end(c))
        return 0;
    if (c->n_places > 0 && shard > 0) {
        for (; n < c->places[shard].n; n++)
            ret[n] = pr_wire_member_of(c->places[shard].replicas[n].id);
        return n;
    }
    for (size_t i = 0; i < c->n; i++)
        if (c->n_places == 0 || c->members[i].voter || c->members[i].leaving)
            ret[n++] = c->members[i].id;
    return n;
}
