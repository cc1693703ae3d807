/* A single machine becomes a cluster of one when its first join token is made. It gets keys for its three daemons, and
 * listens on the network besides its local sockets. The file `joined` is written last: before that a crash leaves a
 * single machine, and afterwards the daemons start as members. The running ingress and deliverer find their keys when
 * they get the first roster. */
#include <errno.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/hex.h"
#include "common/conf/joined.h"
#include "common/net/bus/bus_roster.h"
#include "common/sys/clock.h"
#include "scheduler/node/joining.h"

enum { POLL_MS = 10 };
enum state { IDLE, ASKED, ANSWERED };

struct growth {
    pthread_mutex_t asking; /* held by the HTTP thread that asks */
    _Atomic enum state state;
    const char *address; /* borrowed from the thread that asks, like `why` */
    struct pr_buf *why;
    int rc;
    struct pr_arena arena;
    struct pr_conf_node self; /* in arena */
    struct shard_options for_shards;
    char *keys[PR_ROLE_DELIVERER + 1]; /* in arena */
};

static int fail(struct growth *g, const char *what, const char *name, int err)
{
    pr_buf_printf(g->why, "cannot %s %s: %s", what, name, strerrordesc_np(err));
    return PR_EIO;
}

static int check_ports(struct node *n, struct growth *g)
{
    const struct pr_hostport *admin = &n->config->admin.scheduler;
    for (unsigned step = 0; step <= PR_PORT_JOIN; step++) {
        struct pr_hostport at;
        if (!pr_joined_port(&g->arena, g->self.address, step, &at))
            return PR_EINVAL;
        if (step == PR_PORT_ADMIN && admin->host != NULL && admin->port == g->self.admin.port)
            continue;
        int fd = sched_join_listen(&at);
        if (fd < 0) {
            pr_buf_printf(g->why, "cannot listen on port %u of %s: %s", at.port, at.host, strerrordesc_np(errno));
            return PR_EIO;
        }
        (void)close(fd);
    }
    return 0;
}

static int check(struct node *n, struct growth *g)
{
    const char *why = NULL;
    if (n->cluster_token != NULL)
        why = "an earlier attempt could not open its sockets: restart the scheduler";
    else if (!n->serving || n->stopping)
        why = "the scheduler is starting or stopping";
    else if (strncmp(n->config->bus.address, "ipc://", 6) != 0 ||
             strncmp(n->config->bus.bulk_address, "ipc://", 6) != 0)
        why = "bus.address is a network port without keys: remove that setting, and restart";
    else if (!pr_key_node_valid(pr_slice_str(n->node_id)))
        why = "hostname becomes the name of this node, and is too long for that";
    pr_buf_add(g->why, pr_slice_str(why));
    return why != NULL ? PR_ECONFLICT : check_ports(n, g);
}

int sched_machine_key(const char *dir, enum pr_role role, const char *name, struct pr_arena *arena, char **ret,
                      struct pr_buf *reterr)
{
    struct pr_key_pair k = {0};
    int rc = pr_key_pair_read(dir, role, &k, reterr);
    if (rc == PR_ENOTFOUND) {
        pr_buf_clear(reterr);
        rc = pr_key_pair_make(role, pr_slice_str(name), &k) == 0 ? 0 : PR_EIO;
        if (rc == 0)
            rc = pr_key_pair_write(dir, &k, reterr);
        else
            pr_buf_str(reterr, "cannot make a key: hostname becomes the name of this node, and may be too long");
    }
    if (rc == 0 && strcmp(k.node, name) != 0) {
        pr_buf_printf(reterr, "%s has the keys of the node %s: move that folder away", dir, k.node);
        rc = PR_EIO;
    }
    *ret = pr_arena_cstr(arena, pr_slice_str(k.public_key));
    pr_key_pair_clear(&k);
    return rc;
}

int sched_machine_save(const char *dir, const struct pr_joined *joined, char ret_token[SCHED_ADMIN_TOKEN_SIZE])
{
    uint8_t bytes[SCHED_ADMIN_TOKEN_SIZE / 2];
    pr_random_bytes(bytes, sizeof bytes);
    pr_hex_write(bytes, sizeof bytes, ret_token);
    ret_token[2 * sizeof bytes] = '\0';
    pr_wipe(bytes, sizeof bytes);
    int err = pr_joined_save_file(dir, "admin-token", pr_slice_str(ret_token));
    return err != 0 ? err : pr_joined_save(dir, joined);
}

static int make_keys(struct node *n, struct growth *g)
{
    for (unsigned role = 0; role <= PR_ROLE_DELIVERER; role++)
        PR_TRY(sched_machine_key(n->config->cluster.dir, (enum pr_role)role, n->node_id, &g->arena, &g->keys[role],
                                 g->why));
    g->self.key = g->keys[PR_ROLE_SCHEDULER];
    return 0;
}

/* The record that the machine has had from the start gets addresses, keys and the level. */
static int write_record(struct node *n, struct growth *g)
{
    struct cluster_map *old = NULL;
    struct wire_admitted keys[2];
    PR_TRY(sched_cluster_map_decode(pr_buf_slice(&n->identity.founding), &old));
    struct wire_cluster c = old->c;
    struct wire_member m = sched_join_member(&g->self, n->identity.id, n->identity.incarnation, &g->arena);
    m.voter = m.founder = true;
    m.zone = pr_slice_str(n->config->cluster.zone);
    for (unsigned role = PR_ROLE_INGRESS; role <= PR_ROLE_DELIVERER; role++)
        keys[role - PR_ROLE_INGRESS] =
            (struct wire_admitted){pr_slice_str(g->keys[role]), m.name, role, pr_clock_now().wall.ms, 0};
    c.members = &m;
    c.keys = keys;
    c.n_keys = PR_ARRAY_LEN(keys);
    c.feature_level = n->lone_level;
    c.revision++;
    pr_buf_clear(&n->identity.founding);
    pr_wire_cluster_encode(&c, &n->identity.founding);
    struct pr_roster *roster = pr_roster_new(c.cluster_id, c.revision, &g->self, 1);
    int err = pr_joined_save_roster(n->config->cluster.dir, roster);
    pr_roster_unref(roster);
    sched_cluster_map_unref(old);
    return err != 0 ? fail(g, "write in", n->config->cluster.dir, err)
                    : sched_identity_save(n->dir, &n->identity, g->why);
}

static int write_files(struct node *n, struct growth *g)
{
    const char *dir = n->config->cluster.dir;
    const struct pr_joined joined = {.roles = PR_JOIN_ROLES, .name = n->node_id, .address = g->self.address};
    char *token = pr_arena_zalloc(&g->arena, SCHED_ADMIN_TOKEN_SIZE);
    int err = sched_machine_save(dir, &joined, token);
    if (err == 0)
        n->cluster_token = token;
    return err == 0 ? 0 : fail(g, "write in", dir, err);
}

static int grow(struct node *n, struct growth *g)
{
    if (n->join != NULL)
        return 0;
    g->self = pr_joined_node(n->config, &g->arena, n->node_id, g->address);
    PR_TRY(check(n, g));
    PR_TRY(make_keys(n, g));
    PR_TRY(write_record(n, g));
    PR_TRY(pr_bus_ctx_secure_late(n->bus_ctx, &g->self, g->why));
    PR_TRY(write_files(n, g));
    if (sched_node_group_grow(n, &g->self, &g->for_shards) != 0) {
        pr_buf_str(g->why, "the network sockets could not be opened: see the log, and restart the scheduler");
        return PR_EIO;
    }
    pr_info(n->log, "cluster_opened", PR_S("node", g->self.name), PR_S("address", g->self.address));
    return 0;
}

void sched_growth_run(struct node *n)
{
    struct growth *g = n->growth;
    if (g->state != ASKED)
        return;
    g->rc = grow(n, g);
    g->state = ANSWERED;
}

/* On an HTTP thread. Once the node stops, the main thread takes no more requests. */
static int ask(struct node *n, const char *address, struct pr_buf *reterr)
{
    struct growth *g = n->growth;
    pthread_mutex_lock(&g->asking);
    pr_assert(g->state != ASKED);
    g->address = address;
    g->why = reterr;
    g->state = ASKED;
    (void)uv_async_send(&n->news);
    while (g->state == ASKED && !n->stopping)
        uv_sleep(POLL_MS);
    int rc = g->state == ANSWERED ? g->rc : PR_ECLOSED;
    g->state = IDLE;
    pthread_mutex_unlock(&g->asking);
    return rc;
}

void sched_growth_init(struct node *n)
{
    const char *token = n->first_config->cluster.token;
    n->growth = pr_new(struct growth);
    (void)pthread_mutex_init(&n->growth->asking, NULL);
    n->grow = ask;
    n->cluster_token = token;
}

void sched_growth_free(struct node *n)
{
    (void)pthread_mutex_destroy(&n->growth->asking);
    sched_cluster_map_unref(n->growth->for_shards.founding);
    pr_arena_fini(&n->growth->arena);
    pr_free(n->growth);
}
