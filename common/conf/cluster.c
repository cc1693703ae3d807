/* cluster.c - the nodes of the cluster: fills in what the list leaves out, makes the single node of a configuration
 * without the list, and checks it. */
#include "common/base/alloc.h"
#include "common/conf/impl.h"
#include "common/conf/schema/schema.h"
#include "common/conf/parse/value.h"

#define TCP PR_SLICE_LIT("tcp://")

/* Accepts only tcp://HOST:PORT; returns the host without brackets. */
static bool split_tcp(struct pr_slice endpoint, struct pr_slice *ret_host, uint32_t *ret_port)
{
    size_t colon = pr_slice_rfind(endpoint, ':');
    if (!pr_slice_starts(endpoint, TCP) || colon <= TCP.len ||
        pr_parse_u32(pr_slice_from(endpoint, colon + 1), 65535, ret_port) != PR_OK)
        return false;
    *ret_host = pr_slice(endpoint.ptr + TCP.len, colon - TCP.len);
    if (ret_host->len > 2 && ret_host->ptr[0] == '[')
        *ret_host = pr_slice(ret_host->ptr + 1, ret_host->len - 2);
    return true;
}

/* The address with a port higher by `step`, or a socket file beside it. NULL: there is no such port. */
static char *beside(struct pr_arena *arena, const char *address, unsigned step, const char *suffix)
{
    struct pr_slice all = pr_slice_str(address), host;
    uint32_t port;
    if (!split_tcp(all, &host, &port))
        return pr_conf_arena_printf(arena, "%s%s", address, suffix);
    if (port + step > 65535)
        return NULL;
    size_t colon = pr_slice_rfind(all, ':');
    return pr_conf_arena_printf(arena, "%.*s:%u", (int)colon, address, port + step);
}

/* Compares names that may have a domain or not. */
static bool same_machine(struct pr_slice node, struct pr_slice machine)
{
    return pr_slice_ieq(node, machine) || pr_slice_ieq(node, pr_slice_head(machine, pr_slice_find(machine, '.')));
}

static void find_self(struct pr_config *c)
{
    struct pr_arena *arena = &conf_impl(c)->arena;
    bool given = c->cluster.node != NULL;
    struct pr_buf machine = {0};
    if (!given)
        pr_conf_machine_name(&machine);
    struct pr_slice name = given ? pr_slice_str(c->cluster.node) : pr_buf_slice(&machine);
    c->cluster.self = SIZE_MAX;
    for (size_t i = 0; i < c->cluster.n_listed && c->cluster.self == SIZE_MAX; i++) {
        struct pr_slice node = pr_slice_str(c->cluster.listed[i].name);
        if (given ? pr_slice_ieq(node, name) : same_machine(node, name))
            c->cluster.self = i;
    }
    if (c->cluster.self != SIZE_MAX)
        name = pr_slice_str(c->cluster.listed[c->cluster.self].name);
    /* If this machine is none of the nodes, do not show a name, because the output could not be loaded again. */
    if (given || c->cluster.self != SIZE_MAX || c->cluster.n_listed == 0)
        c->cluster.node = pr_arena_cstr(arena, name);
    pr_buf_fini(&machine);
}

void pr_conf_cluster_nodes(struct pr_config *c)
{
    struct pr_arena *arena = &conf_impl(c)->arena;
    find_self(c);
    c->cluster.nodes = c->cluster.listed;
    c->cluster.n_nodes = c->cluster.n_listed;
    for (size_t i = 0; i < c->cluster.n_listed; i++) {
        struct pr_conf_node *n = &c->cluster.listed[i];
        if (n->address != NULL && n->bulk_address == NULL)
            n->bulk_address = beside(arena, n->address, 1, "-bulk");
        if (n->address != NULL && n->peer_address == NULL)
            n->peer_address = beside(arena, n->address, 2, "-peer");
    }
    if (c->cluster.n_listed == 0)
        return;
    const struct pr_conf_node *ours = &c->cluster.listed[c->cluster.self == SIZE_MAX ? 0 : c->cluster.self];
    if (c->bus.address == NULL)
        c->bus.address = ours->address;
    if (c->bus.bulk_address == NULL)
        c->bus.bulk_address = ours->bulk_address;
    if (c->cluster.self != SIZE_MAX && c->admin.scheduler.host == NULL && c->admin.scheduler.unix_path == NULL)
        c->admin.scheduler = ours->admin;
}

void pr_conf_cluster_lone(struct pr_config *c)
{
    if (c->cluster.n_listed == 0) {
        struct pr_conf_node *n = pr_arena_zalloc(&conf_impl(c)->arena, sizeof *n);
        *n = (struct pr_conf_node){
            .name = c->cluster.node, .address = c->bus.address, .bulk_address = c->bus.bulk_address};
        c->cluster.nodes = n;
        c->cluster.n_nodes = 1;
        c->cluster.self = 0;
    }
    if (c->cluster.self == SIZE_MAX)
        return;
    struct pr_conf_node *ours = &c->cluster.nodes[c->cluster.self];
    if (ours->admin.host == NULL && ours->admin.unix_path == NULL)
        ours->admin = c->admin.scheduler;
}

/* --- checks --- */

struct check {
    const struct pr_config *c;
    struct pr_conf_report *report;
    struct pr_map addresses; /* endpoint -> struct pr_conf_node */
};

static struct conf_mark place(const struct check *k, const char *path, const void *element)
{
    const struct conf_origin *o =
        pr_conf_origin_find(&conf_impl(k->c)->origins, pr_conf_schema_find(&pr_conf_schema, path), element);
    return o == NULL ? CONF_NO_MARK : o->mark;
}

/* The place where the address is set, or the one it is derived from. */
static struct conf_mark address_place(const struct check *k, const char *path, const struct pr_conf_node *n)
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
static bool check_address(struct check *k, const struct pr_conf_node *n, const char *path, const char *address)
{
    enum { SUN_PATH_MAX = 107 };
    struct conf_mark at = address_place(k, path, n);
    struct pr_slice host;
    uint32_t port;
    if (address == NULL) {
        if (n->address != NULL)
            conf_error(k->report, at, "the three ports of a node are port, port + 1 and port + 2, or as given",
                       "no port is left for %s", path + sizeof "cluster.nodes[]");
        return false;
    }
    const struct pr_conf_node *other = pr_map_get_str(&k->addresses, pr_slice_str(address));
    if (other != NULL)
        conf_error(k->report, at, "each node needs three addresses of its own: address, bulk_address, peer_address",
                   "%s is an address of %s already", address, other == n ? "this node" : other->name);
    pr_map_put_str(&k->addresses, pr_slice_str(address), (void *)(uintptr_t)n);
    if (!split_tcp(pr_slice_str(address), &host, &port)) {
        if (strlen(address) - strlen("ipc://") > SUN_PATH_MAX)
            conf_error(k->report, at, "choose a shorter path", "the path of a unix socket has at most %d bytes: %s",
                       SUN_PATH_MAX, address);
        return false;
    }
    if (is_wildcard(host))
        conf_error(k->report, at, "the address or name of the node's machine", "nobody can connect to %s", address);
    return !pr_conf_host_is_loopback(host);
}

static void check_node(struct check *k, const struct pr_conf_node *n)
{
    if (n->name == NULL)
        return; /* reported */
    bool far = check_address(k, n, "cluster.nodes[].address", n->address);
    far = check_address(k, n, "cluster.nodes[].bulk_address", n->bulk_address) || far;
    far = check_address(k, n, "cluster.nodes[].peer_address", n->peer_address) || far;
    struct conf_mark at = place(k, "cluster.nodes", n);
    if (pr_config_lacks(k->c, n))
        return; /* its key cannot be read, which was reported */
    if (n->key == NULL && far)
        conf_error(k->report, at, "postrider keys new --node NAME --role scheduler",
                   "%s is reached over the network, so it needs a key", n->name);
    else if (n->key == NULL && k->c->cluster.keys != NULL)
        conf_error(k->report, at, "postrider keys show", "with cluster.keys every node has its key; %s has none", n->name);
    else if (n->key != NULL && k->c->cluster.keys == NULL)
        conf_error(k->report, place(k, "cluster.nodes[].key", n), "keys: /etc/postrider/keys under cluster",
                   "a key of %s, but no cluster.keys with ours", n->name);
}

static void check_same_key(const struct check *k, size_t i)
{
    const struct pr_conf_node *nodes = k->c->cluster.listed;
    for (size_t j = 0; j < i && nodes[i].key != NULL; j++)
        if (nodes[j].key != NULL && strcmp(nodes[i].key, nodes[j].key) == 0)
            conf_error(k->report, place(k, "cluster.nodes[].key", &nodes[i]), "each node makes its own: postrider keys new",
                       "this is the key of %s already", nodes[j].name == NULL ? "another node" : nodes[j].name);
}

/* Reports an address that is set twice, where one of the two has no effect. */
static void check_bus(const struct check *k, const char *path, const char *given, const char *listed)
{
    if (given != NULL && listed != NULL && strcmp(given, listed) != 0)
        conf_error(k->report, place(k, path, NULL), "remove it: in a cluster the list of nodes gives this address",
                   "%s is %s, but cluster.nodes says %s", path, given, listed);
}

static void check_list(const struct check *k)
{
    const struct pr_config *c = k->c;
    struct conf_mark at = place(k, "cluster.nodes", NULL);
    const struct pr_conf_node *ours = &c->cluster.listed[c->cluster.self == SIZE_MAX ? 0 : c->cluster.self];
    if (c->cluster.self == SIZE_MAX && place(k, "cluster.node", NULL).line != 0)
        conf_error(k->report, place(k, "cluster.node", NULL),
            "one of the names in cluster.nodes; leave it out on machines without a scheduler",
                   "no node of the cluster is called %s", c->cluster.node);
    if (c->cluster.n_listed % 2 == 0)
        conf_warning(k->report, at, "three nodes, or five",
                     "%zu nodes tolerate the loss of %zu, no more than %zu nodes do", c->cluster.n_listed,
                     (c->cluster.n_listed - 1) / 2, c->cluster.n_listed - 1);
    check_bus(k, "bus.address", c->bus.address, ours->address);
    check_bus(k, "bus.bulk_address", c->bus.bulk_address, ours->bulk_address);
}

void pr_conf_cluster_check(const struct pr_config *c, struct pr_conf_report *report)
{
    struct check k = {.c = c, .report = report};
    if (c->cluster.n_listed == 0) {
        if (c->cluster.keys != NULL)
            conf_error(report, place(&k, "cluster.keys", NULL), "list the node, with its key, under cluster.nodes",
                       "keys, but no nodes that they could belong to");
        return;
    }
    pr_map_init(&k.addresses, 0);
    for (size_t i = 0; i < c->cluster.n_listed; i++) {
        check_node(&k, &c->cluster.listed[i]);
        check_same_key(&k, i);
    }
    check_list(&k);
    pr_map_fini(&k.addresses);
}
