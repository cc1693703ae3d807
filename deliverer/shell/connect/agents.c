#include "deliverer/shell/connect/agents.h"

#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/policy.h"
#include "deliverer/agent/agent.h"
#include "deliverer/nexthop/tls_table.h"

struct agent {
    struct pr_list link;
    pid_t pid;
};

/* Not uv_spawn: its fork copies the page tables of the whole process while the loop waits. The executable is the one that runs, even
 * if an upgrade has replaced its file. Returns 0 or an errno. */
static int spawn(const struct pr_config *config, const struct pr_conf_route *hop, int socket, pid_t *ret)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    struct pr_arena arena = {0};
    sigset_t none;
    (void)sigemptyset(&none);
    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawn_file_actions_adddup2(&files, socket, STDIN_FILENO);
    (void)posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSID);
    int error = posix_spawn(ret, "/proc/self/exe", &files, &attributes, dlv_agent_arguments(config, hop, &arena), dlv_agent_environment(hop, &arena));
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&files);
    pr_arena_fini(&arena);
    return error;
}

struct pr_stream *dlv_agents_start(struct conn *c, const struct pr_conf_route *hop, struct pr_slice domain, const char **reterr_text)
{
    int ends[2];
    pid_t pid = -1;
    const struct pr_conf_tls *own = pr_config_domain_policy(c->set->config, domain);
    if (dlv_is_clear_url(hop) && own != NULL && own->mode >= PR_TLS_REQUIRED) {
        *reterr_text = DLV_CLEAR_URL;
        return NULL;
    }
    int error = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0 ? 0 : errno;
    if (error == 0) {
        error = spawn(c->set->config, hop, ends[1], &pid);
        (void)close(ends[1]);
        if (error != 0)
            (void)close(ends[0]);
    }
    *reterr_text = uv_strerror(error != 0 ? -error : UV_EIO);
    if (error != 0)
        return NULL;
    struct agent *a = pr_new(struct agent);
    a->pid = pid;
    pr_list_init(&a->link);
    pr_list_push_back(&c->w->agents, &a->link);
    return pr_stream_adopt(c->w->loop, ends[0], &dlv_conn_stream_ops, c);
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
