/* How the deliverer tells an agent what to do, and how the agent reads that. */
#include "deliverer/agent/agent.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "deliverer/agent/delivery.h"

#define NAME "postrider-agent"
#define TOKEN "POSTRIDER_AGENT_TOKEN" /* every user can read a command line */

enum { ARG_NAME, ARG_TARGET, ARG_KIND, ARG_HOSTNAME, ARG_DELIMITERS, ARG_CA_FILE, ARG_TIMEOUT, ARG_MEMORY, ARG_CREATE, ARG_SOCKET, ARG_NR };

#define SERVER(...) NULL,
#define AGENT(name, ...) &dlv_agent_##name,
static const struct agent_ops *const ops_of_kind[] = {PR_HOP_KINDS(SERVER, AGENT)};

static char *text(struct pr_arena *arena, const char *s) { return pr_arena_cstr(arena, pr_slice_str(s)); }

static char *number(struct pr_arena *arena, uint64_t n)
{
    struct pr_buf b = {0};
    pr_buf_u64(&b, n);
    return pr_arena_take_cstr(arena, &b);
}

char **dlv_agent_arguments(const struct pr_config *c, const struct pr_conf_route *hop, struct pr_arena *arena)
{
    char **argv = pr_arena_zalloc(arena, (ARG_NR + hop->arguments.n + 1) * sizeof *argv);
    argv[ARG_NAME] = text(arena, NAME);
    argv[ARG_TARGET] = text(arena, hop->target);
    argv[ARG_KIND] = number(arena, hop->kind);
    argv[ARG_HOSTNAME] = c->hostname;
    argv[ARG_DELIMITERS] = text(arena, c->rewrite.recipient_delimiter);
    argv[ARG_CA_FILE] = text(arena, c->delivery.tls_ca_file);
    argv[ARG_TIMEOUT] = number(arena, hop->timeout_ms);
    argv[ARG_MEMORY] = number(arena, hop->memory_bytes);
    argv[ARG_SOCKET] = text(arena, c->local.socket);
    argv[ARG_CREATE] = number(arena, hop->create);
    for (size_t i = 0; i < hop->arguments.n; i++)
        argv[ARG_NR + i] = text(arena, hop->arguments.names[i]);
    return argv;
}

char **dlv_agent_environment(const struct pr_conf_route *hop, struct pr_arena *arena)
{
    size_t n = 0;
    while (environ[n] != NULL)
        n++;
    char **all = pr_arena_zalloc(arena, (n + 2) * sizeof *all);
    struct pr_buf token = {0};
    pr_buf_printf(&token, TOKEN "=%s", hop->token == NULL ? "" : hop->token);
    all[0] = pr_arena_cstr(arena, pr_buf_slice(&token));
    memcpy(all + 1, environ, n * sizeof *all);
    pr_buf_wipe(&token);
    return all;
}

bool dlv_agent_is_meant(int argc, char **argv) { return argc >= ARG_NR && strcmp(argv[ARG_NAME], NAME) == 0; }

int dlv_agent_run(char **argv)
{
    uint64_t kind, create;
    const char *token = getenv(TOKEN);
    struct agent_options o = {.target = argv[ARG_TARGET], .hostname = argv[ARG_HOSTNAME], .delimiters = argv[ARG_DELIMITERS],
                              .ca_file = argv[ARG_CA_FILE], .token = token != NULL && token[0] != '\0' ? token : NULL,
                              .socket = argv[ARG_SOCKET], .arguments = argv + ARG_NR};
    if (pr_parse_u64(pr_slice_str(argv[ARG_KIND]), PR_ARRAY_LEN(ops_of_kind) - 1, &kind) != 0 || ops_of_kind[kind] == NULL ||
        pr_parse_u64(pr_slice_str(argv[ARG_CREATE]), 1, &create) != 0 ||
        pr_parse_u64(pr_slice_str(argv[ARG_TIMEOUT]), INT32_MAX, &o.timeout_ms) != 0 ||
        pr_parse_u64(pr_slice_str(argv[ARG_MEMORY]), UINT64_MAX, &o.memory_bytes) != 0)
        return EX_USAGE;
    o.ops = ops_of_kind[kind];
    o.create = create != 0;
    (void)prctl(PR_SET_NAME, NAME);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGXFSZ, SIG_IGN);
    /* A service manager sends this to all processes at once. The deliverer waits for what has begun, and then closes the socket. */
    (void)signal(SIGTERM, SIG_IGN);
    (void)umask(0); /* new files and folders get the rights of the folder that they are in */
    dlv_agent_serve(&o, STDIN_FILENO);
    return EX_OK;
}
