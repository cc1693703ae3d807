/* daemons.h - runs the three daemons as children of one supervisor: shared by `run` and `dev`. Thread: main. */
#ifndef PR_DEPLOY_CLI_BASE_DAEMONS_H
#define PR_DEPLOY_CLI_BASE_DAEMONS_H

#include "deploy/cli/base/cli.h"
#include "deploy/cli/base/supervise.h"

struct cli_node_user {
    uid_t uid; /* 0: the present user */
    gid_t gid;
    char *name; /* owned; NULL with uid 0 */
};
/* The user that the daemons run as. Only root can change it. name NULL: postrider, or else nobody. CLI_OK, or an exit
 * code after printing why. */
int cli_node_user(const char *name, struct cli_node_user *ret);
void cli_node_user_fini(struct cli_node_user *u);

/* Like mkdir -p, mode 0750; the folder belongs to the user if we are root. False: errno says why. */
bool cli_node_make_dir(const char *path, const struct cli_node_user *u);
/* Never overwrites a file, and nobody else can read it before it has its mode. CLI_OK, or an exit code after printing why. */
int cli_node_create_file(const char *path, struct pr_slice text, mode_t mode, const struct cli_node_user *user);
/* Makes the data and runtime folders, and checks that the user can use them and read the file; prints errors. */
int cli_node_prepare(const struct pr_config *config, const char *file, const struct cli_node_user *u);
/* Allows only one `postrider run` per runtime folder. Returns the descriptor that holds the lock, or minus the exit
 * code after printing why. */
int cli_node_lock(const struct pr_config *config);
/* Is there a `postrider run` on this machine that starts this daemon? */
bool cli_node_supervises(const struct pr_config *config, const char *role);

/* Adds ingress, deliverer and scheduler, in the order in which they stop. file NULL: defaults. CLI_OK or an exit code. */
int cli_node_add_daemons(struct supervisor *s, const struct pr_config *config, const char *file);
/* Adds the process that hands over mail kept by the sendmail command while no ingress answered. */
int cli_node_add_maildrop(struct supervisor *s, const struct pr_config *config, const char *file);
/* Adds one daemon: postrider-ROLE, called `name` in log lines. */
int cli_node_add_daemon(struct supervisor *s, const char *role, const char *name, const char *file, uint64_t stop_ms);

#endif
