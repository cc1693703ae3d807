/* cluster.c - the nodes of the cluster: fills in what the list leaves out, or makes the single node of a configuration
 * without the list. */
#include <errno.h>

#include "common/conf/impl.h"
#include "common/conf/joined.h"
#include "common/conf/upgrade.h"

#define TCP PR_SLICE_LIT("tcp://")

/* Accepts only tcp://HOST:PORT; returns the host without brackets. */
bool pr_conf_split_tcp(struct pr_slice endpoint, struct pr_slice *ret_host, uint32_t *ret_port)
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
char *pr_conf_address_beside(struct pr_arena *arena, const char *address, unsigned step, const char *suffix)
{
    struct pr_slice all = pr_slice_str(address), host;
    uint32_t port;
    if (!pr_conf_split_tcp(all, &host, &port))
        return pr_arena_printf(arena, "%s%s", address, suffix);
    if (port + step > 65535)
        return NULL;
    size_t colon = pr_slice_rfind(all, ':');
    return pr_arena_printf(arena, "%.*s:%u", (int)colon, address, port + step);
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
    else if (!given && c->cluster.address != NULL)
        name = pr_slice_head(name, pr_slice_find(name, '.'));
    /* If this machine is none of the nodes, do not show a name, because the output could not be loaded again. */
    if (given || c->cluster.self != SIZE_MAX || c->cluster.n_listed == 0 || c->cluster.address != NULL)
        c->cluster.node = pr_arena_cstr(arena, name);
    pr_buf_fini(&machine);
}

/* *dir: cluster.dir at first, and then where the files are. */
static int load_joined(struct pr_config *c, unsigned readers, const char **dir, struct pr_joined *ret)
{
    struct pr_arena *arena = &conf_impl(c)->arena;
    const char *copy = pr_joined_copy_dir(c, arena);
    int err = pr_joined_load(*dir, arena, ret);
    if (err != ENOENT || copy == NULL)
        return err;
    *dir = copy;
    err = pr_joined_load(copy, arena, ret);
    return err != 0 && (readers & PR_CONF_BY_COMMAND) != 0 ? ENOENT : err; /* ordinary users run commands too */
}

void pr_conf_cluster_joined(struct pr_config *c, struct pr_conf_report *report)
{
    struct pr_arena *arena = &conf_impl(c)->arena;
    struct pr_joined j = {.roles = 0};
    c->cluster.dir = pr_arena_printf(arena, "%s/cluster", c->data_dir);
    const char *dir = c->cluster.dir;
    int err = (report->readers & PR_CONF_UNJOINED) != 0 ? ENOENT : load_joined(c, report->readers, &dir, &j);
    if (err != 0 && err != ENOENT)
        conf_error(report, CONF_NO_MARK, "restore it, or join again", "cannot read %s/joined: %s", dir,
                   err == EILSEQ ? "it is damaged" : strerrordesc_np(err));
    c->cluster.joined = j.roles;
    c->cluster.on = c->cluster.n_listed > 0 || c->cluster.n_seeds > 0 || j.roles != 0;
    pr_conf_upgrade_derive(c, report->readers);
    if (c->cluster.on)
        c->cluster.roster = pr_joined_load_file(j.roles != 0 ? dir : c->cluster.dir, "roster", arena);
    if (j.address == NULL)
        return;
    c->cluster.token = pr_joined_load_file(dir, "admin-token", arena);
    c->cluster.node = pr_arena_cstr(arena, pr_slice_str(j.name));
    if (c->cluster.address == NULL)
        c->cluster.address = pr_arena_cstr(arena, pr_slice_str(j.address));
    if (c->cluster.zone == NULL && j.zone != NULL)
        c->cluster.zone = pr_arena_cstr(arena, pr_slice_str(j.zone));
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
            n->bulk_address = pr_conf_address_beside(arena, n->address, 1, "-bulk");
        if (n->address != NULL && n->peer_address == NULL)
            n->peer_address = pr_conf_address_beside(arena, n->address, 2, "-peer");
    }
    if (c->cluster.on && c->cluster.self == SIZE_MAX && c->cluster.address != NULL) {
        c->bus.address = c->cluster.address;
        c->bus.bulk_address = pr_conf_address_beside(arena, c->cluster.address, PR_PORT_BULK, "-bulk");
        return;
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

/* Our own scheduler if the list does not have it, and those of the stored roster. */
static void add_unlisted(struct pr_config *c)
{
    struct pr_arena *arena = &conf_impl(c)->arena;
    struct pr_roster *r = NULL;
    bool own = c->cluster.self == SIZE_MAX && c->cluster.address != NULL;
    size_t n = c->cluster.n_listed, learned = pr_roster_parse(pr_slice_str(c->cluster.roster), &r) == 0 ? r->n : 0;
    if (!own && r == NULL && n > 0)
        return;
    struct pr_conf_node *all = pr_arena_zalloc(arena, (n + 1 + learned) * sizeof *all);
    for (size_t i = 0; i < n; i++)
        all[i] = c->cluster.listed[i];
    if (own) {
        c->cluster.self = n;
        all[n++] = pr_joined_node(c, arena, c->cluster.node, c->cluster.address);
    }
    for (size_t i = 0; i < learned; i++)
        if (pr_conf_node_named(all, n, r->nodes[i].name) == NULL)
            all[n++] = pr_conf_node_copy(arena, &r->nodes[i]);
    c->cluster.nodes = all;
    c->cluster.n_nodes = n;
    pr_roster_unref(r);
}

static void complete_listed(struct pr_config *c)
{
    struct pr_arena *arena = &conf_impl(c)->arena;
    struct pr_roster *r = NULL;
    if (pr_roster_parse(pr_slice_str(c->cluster.roster), &r) != 0)
        return;
    for (size_t i = 0; i < c->cluster.n_listed; i++) {
        struct pr_conf_node *n = &c->cluster.listed[i];
        const struct pr_conf_node *known = n->name == NULL ? NULL : pr_conf_node_named(r->nodes, r->n, n->name);
        if (known == NULL || n->address == NULL)
            continue;
        if (n->key == NULL)
            n->key = pr_conf_node_copy(arena, known).key;
        if (n->admin.host == NULL && n->admin.unix_path == NULL)
            n->admin = pr_joined_node(c, arena, n->name, n->address).admin;
    }
    pr_roster_unref(r);
}

void pr_conf_cluster_lone(struct pr_config *c)
{
    if (pr_config_lists_only_addresses(c))
        complete_listed(c);
    if (!c->cluster.on) {
        struct pr_conf_node *n = pr_arena_zalloc(&conf_impl(c)->arena, sizeof *n);
        *n = (struct pr_conf_node){
            .name = c->cluster.node, .address = c->bus.address, .bulk_address = c->bus.bulk_address};
        c->cluster.nodes = n;
        c->cluster.n_nodes = 1;
        c->cluster.self = 0;
    }
    struct pr_conf_node *ours = c->cluster.self == SIZE_MAX ? NULL : &c->cluster.nodes[c->cluster.self];
    if (ours != NULL && ours->admin.host == NULL && ours->admin.unix_path == NULL)
        ours->admin = c->admin.scheduler;
    if (c->cluster.on)
        add_unlisted(c);
}

bool pr_conf_cluster_needs_restart(const struct pr_config *a, const struct pr_config *b)
{
    return a->cluster.on != b->cluster.on;
}
