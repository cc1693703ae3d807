#include "scheduler/node/roles_api.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/net/bus/bus_roles.h"
#include "common/sys/rights.h"
#include "scheduler/api/context.h"
#include "scheduler/node/joining.h"

static bool is_needed(const struct node *n)
{
    struct pr_role_user ingress;
    return n->config->separate_users && n->config->admin.scheduler.unix_path != NULL &&
           pr_daemon_hub(n->daemon) == NULL && pr_role_user_find(geteuid(), "ingress", &ingress);
}

void sched_roles_api_start(struct node *n)
{
    if (!is_needed(n))
        return;
    char *roles = pr_bus_role_directory_in(n->config->runtime_dir);
    const struct pr_hostport at = {.unix_path = pr_strdup_printf("%s/" PR_ROLES_API_SOCKET, roles)};
    int dir = pr_bus_open_role_directory(roles);
    if (dir < 0 || (sched_node_serve_http(n, &at, &n->for_roles) == 0 && chmod(at.unix_path, 0666) != 0))
        pr_error(n->log, "http_failed", PR_S("error", strerrordesc_np(errno)), PR_S("path", at.unix_path));
    if (dir >= 0)
        (void)close(dir);
    pr_free(at.unix_path);
    pr_free(roles);
}
