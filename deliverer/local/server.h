/* server.h - postrider-local: takes orders from the deliverer's user, and forks a job for each. It has one thread. */
#ifndef PR_DELIVERER_LOCAL_SERVER_H
#define PR_DELIVERER_LOCAL_SERVER_H

#include <stdbool.h>

/* config: an absolute path. Runs until SIGTERM or SIGINT, and waits for its jobs. Returns the exit code. */
int dlv_local_main(const char *config, bool only_check);

#endif
