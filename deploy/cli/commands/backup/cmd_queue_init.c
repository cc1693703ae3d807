/* postrider queue init: gives up the queue that this machine has had, so that the scheduler makes a new one. */
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/load/last_queue.h"
#include "deploy/cli/base/commands.h"

int cli_cmd_queue_init(struct cli *c)
{
    struct pr_config *config = NULL;
    PR_TRY(cli_load_config(c, false, &config));
    char *shard = pr_strdup_printf("%s/queue/shard-00", config->data_dir);
    const bool has_queue = access(shard, F_OK) == 0;
    const int err = has_queue ? 0 : pr_last_queue_forget(config);
    int code = CLI_OK;
    if (has_queue)
        code =
            cli_fail(CLI_REFUSED, "%s has a queue. To give it up, stop Postrider and move its directory `queue` away",
                     config->data_dir);
    else if (err != 0)
        code = cli_fail(CLI_FAILED, "cannot forget the last queue: %s. Run the command as root", strerrordesc_np(err));
    else
        cli_note("the scheduler will start with an empty queue in %s", config->data_dir);
    pr_free(shard);
    pr_config_unref(config);
    return code;
}
