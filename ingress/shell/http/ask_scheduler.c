#include "ingress/shell/http/ask_scheduler.h"

#include <fcntl.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/member_admin.h"
#include "common/conf/roster.h"
#include "common/join/admin_psk.h"
#include "common/net/bus/bus.h"
#include "common/net/bus/bus_roles.h"
#include "common/sys/broker.h"
#include "common/sys/clock.h"

enum { SCHEDULERS_TRIED = 4 };

static bool ask_at(struct scheduler_call *a, const struct pr_hostport *at)
{
    const char *why;
    pr_buf_fini(&a->answer.body);
    a->answer = (struct http_answer){0};
    a->call.to = PR_SOCKET_OURS(at);
    if (pr_hostport_is_set(at) && pr_http_call(&a->call, &a->answer, &why) == 0)
        return a->answer.status != 503;
    a->answer.status = 0;
    return false;
}

/* The ingress's own user cannot open the admin socket. */
static bool ask_this_machine(struct scheduler_call *a)
{
    const struct pr_config *c = a->config;
    a->call.tls = pr_admin_tls_to_address(c, &c->admin.scheduler);
    if (!pr_brokered() || c->admin.scheduler.unix_path == NULL)
        return ask_at(a, &c->admin.scheduler);
    char *roles = pr_bus_role_directory_in(c->runtime_dir);
    int dir = pr_broker_ask(PR_BROKER_OPEN, roles, O_PATH);
    struct pr_hostport at = {0};
    if (dir >= 0)
        at.unix_path = pr_strdup_printf("/proc/self/fd/%d/" PR_ROLES_API_SOCKET, dir);
    bool answered = ask_at(a, &at);
    if (dir >= 0)
        (void)close(dir);
    pr_free(at.unix_path);
    pr_free(roles);
    return answered;
}

/* The scheduler of this machine, if there is one, and then others, from a random one on. */
void ing_ask_scheduler(struct scheduler_call *a)
{
    const struct pr_config *c = a->config;
    if (ask_this_machine(a))
        return;
    struct pr_arena arena = {0};
    struct pr_roster *roster = pr_bus_roster(a->shared->bus);
    struct pr_conf_node *all = pr_calloc(PR_SCHEDULERS_MAX, sizeof *all);
    size_t n = pr_roster_merge(c->cluster.listed, c->cluster.n_listed, roster, all),
           first = (size_t)pr_random_seed() % PR_SCHEDULERS_MAX;
    for (size_t i = 0; i < PR_MIN(n, (size_t)SCHEDULERS_TRIED); i++) {
        const struct pr_conf_node *node = &all[(first + i) % n];
        struct pr_buf admin = {0};
        pr_conf_admin_print(&node->admin, &admin);
        const struct pr_member_addresses given = {pr_slice_str(node->name), pr_arena_take(&arena, &admin),
                                                  pr_slice_str(node->address)};
        const struct pr_hostport at = pr_config_member_admin(c, &given, &arena);
        a->call.tls = pr_admin_tls_to_key(c, pr_slice_str(node->key));
        if (ask_at(a, &at))
            break;
    }
    pr_free(all);
    pr_roster_unref(roster);
    pr_arena_fini(&arena);
}
