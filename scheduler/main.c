/* postrider-scheduler: holds the queue (Raft and RocksDB, in shards) and decides what is sent when. */
#include <string.h>

#include "common/sys/heap.h"
#include "scheduler/api/context.h"
#include "scheduler/node/restore.h"

int main(int argc, char **argv)
{
    pr_heap_watch();
    if (argc == 3 && strcmp(argv[1], "verify") == 0)
        return sched_verify_run(argv[2]);
    return argc > 1 && strcmp(argv[1], "restore") == 0 ? sched_restore_run(argc - 1, argv + 1)
                                                       : sched_node_run(argc, argv, NULL);
}
