/* dev_ports.h - the ports of `postrider dev` on 127.0.0.1: those that the user names, else the usual ones or any that
 * is free. Thread: main. */
#ifndef PR_DEPLOY_CLI_TRIAL_DEV_PORTS_H
#define PR_DEPLOY_CLI_TRIAL_DEV_PORTS_H

#include "deploy/cli/base/cli.h"
#include "deploy/cli/trial/dev_config.h"

struct dev_ports {
    uint16_t smtp, sink;
    uint16_t dashboards[DEV_NODES_MAX]; /* one for each scheduler */
};

/* An exit code. Refuses a named port that is in use, instead of choosing another one. */
int cli_dev_ports_choose(const struct cli *c, unsigned nodes, struct dev_ports *ret);

#endif
