#include "common/net/bus/bus_roles.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/net/bus/bus_internal.h"
#include "common/sys/broker.h"
#include "common/sys/file.h"
#include "common/sys/rights.h"

#define IPC PR_SLICE_LIT("ipc://")

void pr_bus_ctx_separate(struct pr_bus_ctx *c)
{
    struct pr_role_user user;
    for (unsigned role = PR_ROLE_INGRESS; role <= PR_ROLE_DELIVERER; role++)
        if (pr_role_user_find(geteuid(), pr_role_names[role], &user))
            c->role_users[role] = user.uid;
}

static bool is_separated(const struct pr_bus *b)
{
    const uid_t *users = b->ctx->role_users;
    return b->router && (users[PR_ROLE_INGRESS] != 0 || users[PR_ROLE_DELIVERER] != 0) &&
           pr_slice_starts(pr_slice_str(b->address), IPC);
}

char *pr_bus_role_directory_in(const char *runtime_dir) { return pr_strdup_printf("%s/roles/open", runtime_dir); }

char *pr_bus_role_directory(const char *address)
{
    if (!pr_slice_starts(pr_slice_str(address), IPC))
        return NULL;
    char *beside = pr_file_dir_of(address + IPC.len), *dir = pr_bus_role_directory_in(beside);
    pr_free(beside);
    return dir;
}

int pr_bus_open_role_directory(const char *dir)
{
    char *outer = pr_file_dir_of(dir);
    bool made = (mkdir(outer, 0700) == 0 || errno == EEXIST) && (mkdir(dir, 0700) == 0 || errno == EEXIST);
    pr_free(outer);
    return made && chmod(dir, 0711) == 0 ? open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;
}

/* Sets b->endpoint to the socket in the roles' directory. Takes over the descriptor. */
static bool use_directory(struct pr_bus *b, int dir)
{
    if (dir < 0)
        return false;
    b->role_directory = dir;
    b->endpoint = pr_strdup_printf("ipc:///proc/self/fd/%d%s", dir, strrchr(b->address, '/'));
    return true;
}

bool pr_bus_roles_bind(struct pr_bus *b)
{
    if (!is_separated(b))
        return true;
    char *dir = pr_bus_role_directory(b->address);
    bool bound = use_directory(b, pr_bus_open_role_directory(dir)) && zmq_bind(b->socket, b->endpoint) == 0 &&
                 chmod(b->endpoint + IPC.len, 0666) == 0;
    pr_free(dir);
    return bound;
}

void pr_bus_roles_connect(struct pr_bus *b)
{
    char *dir = pr_brokered() ? pr_bus_role_directory(b->address) : NULL;
    if (dir != NULL)
        (void)use_directory(b, pr_broker_ask(PR_BROKER_OPEN, dir, O_PATH));
    pr_free(dir);
}

/* ZeroMQ describes a local peer as "localhost:UID:GID:PID", whatever the peer says of itself. */
static bool user_of(struct pr_slice peer, uint32_t *ret)
{
    return pr_slice_eq_str(pr_slice_cut(peer, ':', &peer), "localhost") &&
           pr_parse_u32(pr_slice_cut(peer, ':', &peer), UINT32_MAX, ret) == 0;
}

bool pr_bus_roles_admit(struct pr_bus *b, struct pr_bus_msg *m)
{
    if (!is_separated(b))
        return true;
    const char *peer = pr_bus_msg_address(m);
    uint32_t uid = 0;
    if (peer == NULL) { /* an old version of ZeroMQ's protocol, which has no such description */
        pr_ctx_refuse(b->ctx, PR_BUS_REFUSED_HANDSHAKE, b->address, NULL);
        return false;
    }
    for (unsigned role = PR_ROLE_INGRESS; role <= PR_ROLE_DELIVERER; role++)
        if (user_of(pr_slice_str(peer), &uid) && uid != 0 && uid == b->ctx->role_users[role])
            m->only_roles |= PR_ROLE_BIT(role);
    /* On a socket without keys, a peer can write the name of any key into its greeting. */
    enum pr_role named;
    struct pr_slice node;
    if (!pr_bus_msg_sender(m, &named, &node) || pr_bus_msg_may_be(m, named))
        return true;
    pr_bus_spoofed(b, m);
    return false;
}
