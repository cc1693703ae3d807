/* raft_settings.c - the default settings of a host. */
#include "scheduler/storage/raft/raft_host.h"

#include "common/base/tick/tick.h"

#define MB (1024ULL * 1024)

void pr_raft_host_settings_default(struct raft_host_settings *s)
{
    *s = (struct raft_host_settings){
        .node_id = 1,
        .election_timeout_ms = 1000,
        .heartbeat_ms = PR_TICK_SLOW_MS,
        .segment_bytes = 8 * MB,
        .max_inflight = 32,
        .disk_retry_ms = 1000,
        .flush_bytes = 32 * MB,
        .unflushed_bytes = UINT64_MAX,
        .left_least = 4096,
        .trailing_bytes = 8 * MB,
        .fetch_log_bytes = 256 * MB,
        .dead_bytes = 256 * MB,
        .capacity_threshold_kb = 4096,
    };
}
