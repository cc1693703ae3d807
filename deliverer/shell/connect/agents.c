#include "deliverer/shell/connect/agents.h"

#include <errno.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/delivery/policy.h"
#include "common/sys/spawn.h"
#include "deliverer/agent/agent.h"
#include "deliverer/nexthop/tls_table.h"

struct agent {
    struct pr_list link;
    pid_t pid;
};

/* The executable is the one that runs, even if an upgrade has replaced its file. Returns 0 or an errno. */
static int spawn(const struct pr_config *config, const struct pr_conf_route *hop, int *ret_fd, pid_t *ret_pid)
{
    struct pr_arena arena = {0};
    const struct pr_spawn agent = {"/proc/self/exe", dlv_agent_arguments(config, hop, &arena), dlv_agent_environment(hop, &arena), false};
    int error = pr_spawn(&agent, ret_fd, ret_pid);
    pr_arena_fini(&arena);
    return error;
}

struct pr_stream *dlv_agents_start(struct conn *c, const struct pr_conf_route *hop, struct pr_slice domain, const char **reterr_text)
{
    int fd;
    pid_t pid = -1;
    const struct pr_conf_tls *own = pr_config_domain_policy(c->set->config, domain);
    if (dlv_is_clear_url(hop) && own != NULL && own->mode >= PR_TLS_REQUIRED) {
        *reterr_text = DLV_CLEAR_URL;
        return NULL;
    }
    int error = spawn(c->set->config, hop, &fd, &pid);
    *reterr_text = uv_strerror(error != 0 ? -error : UV_EIO);
    if (error != 0)
        return NULL;
    struct agent *a = pr_new(struct agent);
    a->pid = pid;
    pr_list_init(&a->link);
    pr_list_push_back(&c->w->agents, &a->link);
    return pr_stream_adopt(c->w->loop, fd, &dlv_conn_stream_ops, c);
}

void dlv_agents_collect(struct dlv_worker *w, bool last)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &w->agents)
    {
        struct agent *a = pr_list_entry(it, struct agent, link);
        if (waitpid(a->pid, NULL, WNOHANG) == 0 && !last)
            continue;
        pr_list_remove(&a->link);
        pr_free(a);
    }
}
