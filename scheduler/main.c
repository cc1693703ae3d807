/* postrider-scheduler: holds the queue (Raft and RocksDB, in shards) and decides what is sent when. */
#include <stdio.h>
#include <string.h>

#include "scheduler/api/routes/routes.h"
#include "scheduler/node/restore.h"

static int print_openapi(void)
{
    struct pr_buf text = {0};
    sched_openapi_write(&text);
    bool failed = fputs(pr_buf_cstr(&text), stdout) < 0 || fflush(stdout) != 0;
    pr_buf_fini(&text);
    return failed;
}

int main(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "openapi") == 0)
        return print_openapi();
    if (argc == 3 && strcmp(argv[1], "verify") == 0)
        return sched_verify_run(argv[2]);
    return argc > 1 && strcmp(argv[1], "restore") == 0 ? sched_restore_run(argc - 1, argv + 1)
                                                       : sched_node_run(argc, argv, NULL);
}
