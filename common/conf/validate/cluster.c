/* cluster.c - checks the list of nodes. */
#include "common/conf/joined.h"
#include "common/conf/parse/value.h"
#include "common/conf/validate/check.h"

/* The place where the address is set, or the one it is derived from. */
static struct conf_mark address_place(const struct conf_check *k, const char *path, const struct pr_conf_node *n)
{
    struct conf_mark at = place(k, path, n);
    return at.line != 0 ? at : place(k, "cluster.nodes[].address", n);
}

static bool is_wildcard(struct pr_slice host)
{
    struct in6_addr a;
    static const uint8_t any_v4[4];
    return pr_conf_parse_address(host, &a) &&
           (IN6_IS_ADDR_UNSPECIFIED(&a) || (IN6_IS_ADDR_V4MAPPED(&a) && memcmp(&a.s6_addr[12], any_v4, 4) == 0));
}

/* True if other machines can reach the address. */
static bool check_address(const struct conf_check *k, struct pr_map *seen, const struct pr_conf_node *n,
                          const char *path, const char *address)
{
    enum { SUN_PATH_MAX = 107 };
    struct conf_mark at = address_place(k, path, n);
    struct pr_slice host;
    uint32_t port;
    if (address == NULL) {
        if (n->address != NULL)
            error_at(k, at, "the three ports of a node are port, port + 1 and port + 2, or as given",
                     "no port is left for %s", path + sizeof "cluster.nodes[]");
        return false;
    }
    const struct pr_conf_node *other = pr_map_get_str(seen, pr_slice_str(address));
    if (other != NULL)
        error_at(k, at, "each node needs three addresses of its own: address, bulk_address, peer_address",
                 "%s is an address of %s already", address, other == n ? "this node" : other->name);
    pr_map_put_str(seen, pr_slice_str(address), (void *)(uintptr_t)n);
    if (!pr_conf_split_tcp(pr_slice_str(address), &host, &port)) {
        if (strlen(address) - strlen("ipc://") > SUN_PATH_MAX)
            error_at(k, at, "choose a shorter path", "the path of a unix socket has at most %d bytes: %s", SUN_PATH_MAX,
                     address);
        return false;
    }
    if (is_wildcard(host))
        error_at(k, at, "the address or name of the node's machine", "nobody can connect to %s", address);
    return !pr_conf_host_is_loopback(host);
}

static void check_node(const struct conf_check *k, struct pr_map *seen, const struct pr_conf_node *n)
{
    if (n->name == NULL)
        return; /* reported */
    bool far = check_address(k, seen, n, "cluster.nodes[].address", n->address);
    far = check_address(k, seen, n, "cluster.nodes[].bulk_address", n->bulk_address) || far;
    far = check_address(k, seen, n, "cluster.nodes[].peer_address", n->peer_address) || far;
    struct conf_mark at = place(k, "cluster.nodes", n);
    if (pr_config_lacks(k->c, n))
        return; /* its key cannot be read, which was reported */
    if (n->key == NULL && pr_config_lists_only_addresses(k->c))
        error_at(k, at, "the names are in the file `roster` of <data_dir>/cluster",
                 "the cluster that this machine has joined has no scheduler called %s", n->name);
    else if (n->key == NULL && far)
        error_at(k, at, "postrider keys new --node NAME --role scheduler",
                 "%s is reached over the network, so it needs a key", n->name);
    else if (n->key == NULL && k->c->cluster.keys != NULL)
        error_at(k, at, "postrider keys show", "with cluster.keys every node has its key; %s has none", n->name);
    else if (n->key != NULL && k->c->cluster.keys == NULL && k->c->cluster.joined == 0)
        error_at(k, place(k, "cluster.nodes[].key", n), "keys: /etc/postrider/keys under cluster",
                 "a key of %s, but no cluster.keys with ours", n->name);
}

static void check_same_key(const struct conf_check *k, size_t i)
{
    const struct pr_conf_node *nodes = k->c->cluster.listed;
    for (size_t j = 0; j < i && nodes[i].key != NULL; j++)
        if (nodes[j].key != NULL && strcmp(nodes[i].key, nodes[j].key) == 0)
            error_at(k, place(k, "cluster.nodes[].key", &nodes[i]), "each node makes its own: postrider keys new",
                     "this is the key of %s already", nodes[j].name == NULL ? "another node" : nodes[j].name);
}

/* Reports an address that is set twice, where one of the two has no effect. */
static void check_bus(const struct conf_check *k, const char *path, const char *given, const char *listed)
{
    if (given != NULL && listed != NULL && strcmp(given, listed) != 0)
        error_at(k, place(k, path, NULL), "remove it: in a cluster the list of nodes gives this address",
                 "%s is %s, but cluster.nodes says %s", path, given, listed);
}

static void check_list(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    struct conf_mark at = place(k, "cluster.nodes", NULL);
    const struct pr_conf_node *ours = &c->cluster.nodes[c->cluster.self == SIZE_MAX ? 0 : c->cluster.self];
    if (c->cluster.self == SIZE_MAX && place(k, "cluster.node", NULL).line != 0)
        error_at(k, place(k, "cluster.node", NULL),
                 "one of the names in cluster.nodes; leave it out on machines without a scheduler",
                 "no node of the cluster is called %s", c->cluster.node);
    if (c->cluster.n_nodes == c->cluster.n_listed && (c->cluster.n_listed == 2 || c->cluster.n_listed == 4))
        warn_at(k, at, "three nodes, or five", "%zu nodes tolerate the loss of %zu, no more than %zu nodes do",
                c->cluster.n_listed, (c->cluster.n_listed - 1) / 2, c->cluster.n_listed - 1);
    check_bus(k, "bus.address", c->bus.address, ours->address);
    check_bus(k, "bus.bulk_address", c->bus.bulk_address, ours->bulk_address);
}

static void check_secret(const struct conf_check *k, size_t i)
{
    const struct pr_conf_join_secret *all = k->c->cluster.secrets, *s = &all[i];
    for (size_t j = 0; j < i && !pr_config_lacks(k->c, s); j++)
        if (s->secret != NULL && all[j].secret != NULL && strcmp(s->secret, all[j].secret) == 0)
            error_at(k, place(k, "cluster.join_secrets", s), "make one for each role: openssl rand -hex 24",
                     "two entries have the same secret");
}

static void check_joining(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    struct pr_arena arena = {0};
    struct pr_hostport at;
    struct conf_mark own = place(k, "cluster.address", NULL);
    if (c->cluster.address != NULL && !c->cluster.on)
        warn_at(k, own, "postrider join, or cluster.seeds", "this has no effect until the machine joins a cluster");
    if (c->cluster.address != NULL &&
        (!pr_joined_port(&arena, c->cluster.address, PR_PORT_JOIN, &at) || is_wildcard(pr_slice_str(at.host))))
        error_at(k, own, "tcp://HOST:PORT, with four more ports above it", "nobody can connect to %s",
                 c->cluster.address);
    for (size_t i = 0; i < c->cluster.n_seeds; i++)
        if (c->cluster.seeds[i] != NULL && !pr_joined_port(&arena, c->cluster.seeds[i], PR_PORT_JOIN, &at))
            error_at(k, member_place(k, "cluster.seeds", NULL, i), "tcp://HOST:PORT", "%s cannot be a seed",
                     c->cluster.seeds[i]);
    if (c->cluster.n_seeds > 0 && c->cluster.n_secrets == 0)
        error_at(k, place(k, "cluster.seeds", NULL), "add cluster.join_secrets, or use `postrider join` with a token",
                 "seeds admit nobody without a secret");
    for (size_t i = 0; i < c->cluster.n_secrets; i++)
        check_secret(k, i);
    pr_arena_fini(&arena);
}

void pr_conf_cluster_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    struct pr_map seen; /* endpoint -> struct pr_conf_node */
    check_joining(k);
    if (c->cluster.n_listed == 0) {
        if (c->cluster.keys != NULL && !c->cluster.on)
            error_at(k, place(k, "cluster.keys", NULL), "list the node, with its key, under cluster.nodes",
                     "keys, but no nodes that they could belong to");
        return;
    }
    pr_map_init(&seen, 0);
    for (size_t i = 0; i < c->cluster.n_listed; i++) {
        check_node(k, &seen, &c->cluster.listed[i]);
        check_same_key(k, i);
    }
    check_list(k);
    pr_map_fini(&seen);
}
