#include "deploy/cli/commands/backup/suppliers.h"

#include <string.h>

static size_t leads(const json_t *answer)
{
    size_t n = 0, i;
    json_t *s;
    json_array_foreach (json_object_get(answer, "shards"), i, s)
        n += cli_api_bool(s, "leads");
    return n;
}

/* NULL: that node has none. */
static const json_t *replica_in(const json_t *answer, uint32_t shard)
{
    size_t i;
    json_t *s;
    json_array_foreach (json_object_get(answer, "shards"), i, s)
        if (cli_api_num(s, "shard") == shard && cli_api_bool(s, "local"))
            return cli_api_num(s, "applied") > 0 ? s : NULL;
    return NULL;
}

/* Less is better: a replica that follows its leader, on a node that leads little. Without a leader, the newest. */
static uint64_t price(const json_t *answer, const json_t *replica, const json_t *leader)
{
    if (leader == NULL)
        return UINT64_MAX - cli_api_num(replica, "applied");
    const json_t *seen = cli_cluster_view_member(leader, cli_api_num(answer, "id"));
    bool follows = cli_api_bool(seen, "heard") && !cli_api_bool(seen, "fetching");
    return follows ? 1 + leads(answer) : UINT32_MAX;
}

const char *cli_supplier_of(const struct cluster_view *v, const struct supplier_wish *w)
{
    const json_t *leader = cli_cluster_view_shard(v, w->shard), *answer;
    const char *best = NULL;
    uint64_t least = UINT64_MAX;
    size_t i;
    json_array_foreach (v->answers, i, answer) {
        const char *name = cli_api_str(answer, "node");
        const json_t *replica = replica_in(answer, w->shard);
        bool is_wanted = w->wanted != NULL && strcmp(name, w->wanted) == 0;
        if (replica == NULL || json_object_get(w->tried, name) != NULL || (leader == NULL && !w->rescue) ||
            strcmp(cli_api_str(answer, "cluster"), cli_api_str(v->newest, "cluster")) != 0)
            continue;
        if (is_wanted && leader != NULL)
            return name;
        bool may = w->wanted == NULL || leader == NULL || cli_cluster_view_placed(v);
        if (may && (price(answer, replica, leader) < least || (is_wanted && price(answer, replica, leader) == least))) {
            least = price(answer, replica, leader);
            best = name;
        }
    }
    return best;
}

uint64_t cli_suppliers_position(const struct cluster_view *v, uint32_t shard)
{
    const char *best = cli_supplier_of(v, &(struct supplier_wish){.shard = shard, .rescue = true});
    return best == NULL ? 0 : cli_api_num(replica_in(cli_api_find(v->answers, "node", best), shard), "applied");
}

void cli_supplier_say_none(const struct cluster_view *v, const struct supplier_wish *w)
{
    struct pr_buf names = {0};
    const json_t *replica;
    size_t i;
    json_array_foreach (json_object_get(cli_cluster_view_listed(v, w->shard), "replicas"), i, replica)
        pr_buf_printf(&names, "%s%s", i == 0 ? "; its replicas are on " : ", ", cli_api_str(replica, "name"));
    bool unled = !w->rescue && cli_cluster_view_shard(v, w->shard) == NULL;
    (void)cli_fail(CLI_UNAVAILABLE, "shard %u %s%s", w->shard, unled ? "has no leader" : "cannot be read from any node",
                   pr_buf_cstr(&names));
    pr_buf_fini(&names);
}
