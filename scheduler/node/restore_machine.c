#include "scheduler/node/restore_machine.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <unistd.h>

#include "common/conf/joined.h"
#include "common/net/bus/keys.h"
#include "common/sys/clock.h"
#include "scheduler/node/joining.h"

/* Counts the addresses of that family that other machines may reach; *ret is the last. */
static unsigned count_addresses(const struct ifaddrs *list, int family, char ret[NI_MAXHOST])
{
    unsigned n = 0;
    socklen_t size = family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
    for (const struct ifaddrs *i = list; i != NULL; i = i->ifa_next) {
        char text[NI_MAXHOST];
        if (i->ifa_addr == NULL || i->ifa_addr->sa_family != family ||
            (i->ifa_flags & (IFF_UP | IFF_LOOPBACK)) != IFF_UP ||
            getnameinfo(i->ifa_addr, size, text, sizeof text, NULL, 0, NI_NUMERICHOST) != 0 ||
            strchr(text, '%') != NULL)
            continue;
        memcpy(ret, text, strlen(text) + 1);
        n++;
    }
    return n;
}

/* NULL: the machine has several. */
static const char *only_address(struct pr_arena *arena)
{
    char text[NI_MAXHOST] = "127.0.0.1";
    struct ifaddrs *list = NULL;
    if (getifaddrs(&list) != 0)
        return NULL;
    unsigned n = count_addresses(list, AF_INET, text);
    if (n == 0)
        n = count_addresses(list, AF_INET6, text);
    freeifaddrs(list);
    return n > 1 ? NULL : pr_arena_cstr(arena, pr_slice_str(text));
}

static int machine_fail(struct pr_buf *reterr, const char *text)
{
    pr_buf_str(reterr, text);
    return PR_EIO;
}

/* A mistyped address would otherwise show only when the scheduler starts. */
static int check_address(const char *address, struct pr_arena *arena, struct pr_buf *reterr)
{
    struct pr_hostport at;
    if (address == NULL || strstr(address, "//0.0.0.0:") != NULL || strstr(address, "[::]") != NULL ||
        !pr_joined_port(arena, address, 0, &at))
        return machine_fail(reterr, "say at which address other machines reach this one: --address HOST[:PORT]");
    int fd = sched_join_listen(&at);
    if (fd < 0) {
        pr_buf_printf(reterr, "cannot listen on port %u of %s: %s. Give an address of this machine with --address",
                      at.port, at.host, strerrordesc_np(errno));
        return PR_EIO;
    }
    (void)close(fd);
    return 0;
}

int sched_restore_machine_plan(struct restore_machine *m, const struct pr_config *c, struct pr_arena *arena,
                               struct pr_buf *reterr)
{
    const char *name = c->cluster.on && c->cluster.node != NULL ? c->cluster.node : c->hostname;
    const char *given = m->address != NULL ? m->address : c->cluster.address;
    const char *address = pr_joined_address(arena, pr_slice_str(given != NULL ? given : only_address(arena)));
    if (m->zone != NULL && !pr_key_node_valid(pr_slice_str(m->zone)))
        return machine_fail(reterr, "the name of a zone has letters, digits, hyphens and dots");
    m->zone = m->zone != NULL ? m->zone : c->cluster.zone;
    PR_TRY(check_address(address, arena, reterr));
    m->self = pr_joined_node(c, arena, name, address);
    PR_TRY(sched_machine_key(c->cluster.dir, PR_ROLE_SCHEDULER, name, arena, &m->self.key, reterr));
    for (unsigned role = PR_ROLE_INGRESS; role <= PR_ROLE_DELIVERER; role++) {
        char *key;
        PR_TRY(sched_machine_key(c->cluster.dir, (enum pr_role)role, name, arena, &key, reterr));
        m->keys[role - PR_ROLE_INGRESS] =
            (struct wire_admitted){pr_slice_str(key), pr_slice_str(m->self.name), role, pr_clock_now().wall.ms, 0};
    }
    return 0;
}

int sched_restore_machine_save(const struct restore_machine *m, const struct pr_config *c,
                               const struct wire_cluster *record, struct pr_buf *reterr)
{
    const struct pr_joined joined = {PR_JOIN_ROLES, m->self.name, m->self.address, m->zone};
    struct pr_roster *roster = pr_roster_new(record->cluster_id, record->revision, &m->self, 1);
    char token[SCHED_ADMIN_TOKEN_SIZE];
    int err = pr_joined_save_roster(c->cluster.dir, roster);
    if (err == 0)
        err = sched_machine_save(c->cluster.dir, &joined, token);
    if (err != 0)
        pr_buf_printf(reterr, "cannot write in %s: %s", c->cluster.dir, strerrordesc_np(err));
    pr_wipe(token, sizeof token);
    pr_roster_unref(roster);
    return err == 0 ? 0 : PR_EIO;
}
