/* net.h - addresses on the command line, and the ports of this machine. Thread: any. */
#ifndef PR_DEPLOY_CLI_BASE_NET_H
#define PR_DEPLOY_CLI_BASE_NET_H

#include "common/base/arena.h"
#include "common/conf/config.h"

/* Connects and hangs up. The errors of pr_socket_connect. */
PR_MUST_USE int cli_probe(const struct pr_hostport *at, uint64_t timeout_ms, const char **reterr_text);
/* A free port of 127.0.0.1: `wanted`, or any. 0: none. */
uint16_t cli_free_port(uint16_t wanted);
/* A listening, non-blocking descriptor on a numeric address, or -1 with errno. */
int cli_listen(const struct pr_hostport *at);
/* host:port, [v6]:port, unix:/path. CLI_OK, or CLI_USAGE after saying why. Strings live in the arena. */
int cli_parse_address(const char *text, struct pr_arena *arena, struct pr_hostport *ret);

#endif
