#include "common/daemon/daemon_bus.h"

#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/join/own_keys.h"
#include "common/join/seeker.h"
#include "common/net/bus/bus_internal.h"
#include "common/net/bus/bus_roles.h"
#include "common/net/failures.h"

static void on_refused(void *data, const struct pr_bus_refusal *r)
{
    pr_warn(data, "bus_refused", PR_S("reason", pr_bus_refused_names[r->why]), PR_S("where", r->where),
            PR_S("role", r->role == NULL ? "" : r->role), PR_S("node", r->node == NULL ? "" : r->node),
            PR_U("unreported", r->unreported));
}

/* 0 with *ret NULL: the configuration has no keys. */
static int load(struct pr_daemon *d, const struct pr_config *c, enum pr_role role, struct pr_security **ret)
{
    struct pr_buf why = {0};
    struct pr_loading loading;
    struct pr_log *log = pr_loading_begin(&loading, pr_daemon_log(d), "bus keys");
    int rc = pr_join_security_load(c, role, ret, &why);
    if (rc != 0 || why.len > 0) /* without an error, `why` lists ignored lines of the allow-list */
        pr_error(log, "keys_unusable", PR_S("role", pr_role_names[role]), PR_SL("error", pr_buf_slice(&why)),
                 PR_S("hint", "see postrider keys --help"));
    pr_loading_end(&loading);
    pr_buf_fini(&why);
    return rc;
}

/* They encrypt and copy all mail, which is up to half of a daemon's work. */
static unsigned io_threads(const struct pr_config *c)
{
    enum { DEFAULT_MAX = 8 };
    return c->bus.threads > 0 ? c->bus.threads : PR_MIN(PR_MAX(uv_available_parallelism() / 2, 1U), (unsigned)DEFAULT_MAX);
}

struct pr_bus_ctx *pr_daemon_bus_new(struct pr_daemon *d, const struct pr_config *c, enum pr_role role)
{
    struct pr_security *s;
    if (load(d, c, role, &s) != 0)
        return NULL;
    struct pr_bus_hub *hub = s == NULL ? pr_daemon_hub(d) : NULL;
    struct pr_bus_ctx *bus = hub != NULL ? pr_bus_ctx_new_in(hub) : pr_bus_ctx_new(io_threads(c));
    if (role == PR_ROLE_SCHEDULER && c->separate_users && pr_daemon_hub(d) == NULL)
        pr_bus_ctx_separate(bus);
    pr_bus_ctx_watch(bus, on_refused, pr_daemon_log(d));
    if (s != NULL && pr_bus_ctx_secure(bus, s) != 0) {
        pr_error(pr_daemon_log(d), "keys_unusable", PR_S("role", pr_role_names[role]), PR_S("error", "no thread for ZAP"));
        pr_bus_ctx_free(bus);
        return NULL;
    }
    pr_bus_ctx_configure(bus, pr_daemon_config(d), role, pr_daemon_log(d));
    if (role != PR_ROLE_SCHEDULER && pr_seeker_wanted(c, role)) {
        const struct pr_seeker_options o = {.ctx = bus, .config = pr_daemon_config(d), .log = pr_daemon_log(d), .role = role,
                                            .node = bus->security->own.node};
        pr_bus_ctx_on_free(bus, pr_seeker_stop, pr_seeker_start(&o));
    }
    return bus;
}

void pr_daemon_bus_reload(struct pr_daemon *d, struct pr_bus_ctx *bus, struct pr_config *c, enum pr_role role)
{
    struct pr_security *s;
    pr_bus_ctx_configure(bus, c, role, pr_daemon_log(d));
    /* Keys can only be changed, not introduced, because an open socket cannot become a secured one. */
    if (!pr_ctx_secured(bus) || load(d, c, role, &s) != 0 || s == NULL)
        return;
    if (pr_bus_ctx_secure(bus, s) != 0)
        pr_error(pr_daemon_log(d), "keys_unusable", PR_S("role", pr_role_names[role]), PR_S("error", "not replaced"));
}

char *pr_daemon_bus_name(struct pr_bus_ctx *bus, const char *plain)
{
    char machine[PR_KEY_NODE_MAX + 1] = "";
    pthread_mutex_lock(&bus->lock);
    char *node = bus->security == NULL ? NULL : pr_strdup(bus->security->own.node);
    pthread_mutex_unlock(&bus->lock);
    if (node == NULL)
        return pr_strdup(plain);
    if (gethostname(machine, sizeof machine - 1) != 0 || strcmp(machine, node) == 0 || machine[0] == '\0')
        return node;
    struct pr_buf b = {0};
    pr_buf_printf(&b, "%s/%s", node, machine);
    pr_free(node);
    return pr_buf_steal(&b, NULL);
}

void pr_daemon_bus_metrics(struct pr_bus_ctx *bus, struct pr_metrics *m, size_t id)
{
    uint64_t counts[PR_BUS_REFUSED_NR];
    pr_bus_ctx_refused(bus, counts);
    for (unsigned i = 1; i < PR_BUS_REFUSED_NR; i++)
        pr_metric_set(m, id, i - 1, 0, 0, (int64_t)counts[i]);
}
