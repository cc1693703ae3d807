/* Are the roles separated, if the configuration and the package want that? */
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/net/client/socket.h"
#include "common/sys/rights.h"
#include "deploy/cli/commands/doctor/doctor.h"

enum { CONNECT_MS = 2000 };

/* False: the daemon does not run, which another check reports. */
static bool user_behind(const char *socket, uid_t *ret)
{
    struct ucred who = {0};
    socklen_t size = sizeof who;
    const char *why;
    int fd;
    if (pr_socket_connect((struct pr_socket_address){.path = socket}, cli_now_ms() + CONNECT_MS, &fd, &why) != 0)
        return false;
    bool known = getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &size) == 0;
    (void)close(fd);
    *ret = who.uid;
    return known;
}

static void check_role(struct doctor *d, const char *role, const char *socket, uid_t owner)
{
    struct pr_role_user own;
    uid_t uid;
    if (!pr_role_user_find(owner, role, &own) || !user_behind(socket, &uid))
        return;
    if (uid == own.uid)
        cli_doctor_find(d, "users", DOCTOR_GOOD, NULL, "the %s runs as %s", role, own.name);
    else
        cli_doctor_find(d, "users", DOCTOR_WARNING,
                        "restart it; its service needs CAP_SETUID, CAP_SETGID and CAP_KILL, as in the package's units",
                        "the %s does not run as %s, so it can read the queue and all keys", role, own.name);
}

void cli_doctor_check_users(struct doctor *d)
{
    const struct pr_config *c = d->api.config;
    struct stat st;
    if (!c->separate_users || c->one_process || stat(c->data_dir, &st) != 0)
        return;
    check_role(d, "ingress", c->admin.ingress_socket, st.st_uid);
    check_role(d, "deliverer", c->admin.deliverer_socket, st.st_uid);
}
