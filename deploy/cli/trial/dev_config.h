/* dev_config.h - the configuration of `postrider dev`: loopback, a sink for all mail, one scheduler or several. Thread: main. */
#ifndef PR_DEPLOY_CLI_TRIAL_DEV_CONFIG_H
#define PR_DEPLOY_CLI_TRIAL_DEV_CONFIG_H

#include <stdbool.h>
#include <stdint.h>

#include "deploy/cli/init/safe_start.h"

/* Environment variable that tells a scheduler of the trial which node it is. */
#define DEV_NODE_VARIABLE "POSTRIDER_NODE"
/* The same for the port of its dashboard. */
#define DEV_DASHBOARD_VARIABLE "POSTRIDER_DASHBOARD"
enum { DEV_NODES_MAX = 12 };

struct dev_config {
    const char *dir; /* folder for all files */
    uint16_t smtp_port, sink_port, dashboard_port /* of the first scheduler */;
    unsigned nodes;  /* number of schedulers, 1..DEV_NODES_MAX */
    const struct safe_start *start;
    bool sample_data;
};

/* Everybody can read the file, because the daemons may run as another user. False: errno says why. */
bool cli_dev_config_write(const struct dev_config *d, const char *path);

#endif
