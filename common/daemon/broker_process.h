/* broker_process.h - opens files for an ingress or deliverer that has changed to the user of its role.
 *
 * The broker is a child of that daemon and keeps the daemons' user. It reads the configuration itself, and answers
 * only for the paths that the role needs (common/sys/broker.h). It never reads what the daemon writes.
 * Owns: the socket. Thread: one for each request. */
#ifndef PR_DAEMON_BROKER_PROCESS_H
#define PR_DAEMON_BROKER_PROCESS_H

#include "common/daemon/daemon.h"

/* Serves until the daemon closes the socket, and then ends the process. */
_Noreturn void pr_broker_serve(int socket, const struct pr_daemon_ops *ops, const char *config_path);

#endif
