/* inspect.h - is a configuration good? What would stop a daemon, refuse mail or have no effect is found with the rights of the user who runs
 * the daemons: --user, else the owner of data_dir, else postrider. Root may read everything, and would find all to be well. */
#ifndef PR_DEPLOY_CLI_INSPECT_H
#define PR_DEPLOY_CLI_INSPECT_H

#include "common/conf/load.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/base/daemons.h"

/* The user who runs the daemons. uid 0: we are not root, or nobody knows; then as we are. */
int cli_daemons_user(const struct cli *c, const struct pr_config *config, struct cli_node_user *ret);
/* fn's exit code; it runs in another process when we are root and the daemons are not. user: NULL, or as whom it runs. config: for
 * data_dir; NULL: unknown. */
int cli_as_daemons(const struct cli *c, const struct pr_config *config, int (*fn)(const char *user, void *data), void *data);

struct cli_inspection {
    const char *file;     /* as messages call it, in whose folder relative names begin; NULL: defaults */
    struct pr_slice text; /* to take its place; ptr NULL: as it is */
    const char *part;     /* if `file` is a directory: the file in it that gets the text */
    bool in_use;          /* the daemons read this file */
    bool offline;         /* open no socket */
    bool errors_only;     /* some warnings may be left out */
    int (*tell)(const struct pr_conf_errors *e, const char *user, void *data); /* once; its exit code is the result */
    void *data;
};
int cli_inspect(const struct cli *c, const struct cli_inspection *what);
/* Prints the errors that the daemons' user would meet, if that is another user than we are. */
void cli_warn_of_unusable_files(const struct cli *c, const char *file);

#endif
