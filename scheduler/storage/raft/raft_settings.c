/* raft_settings.c - the settings of a host: defaults, and what is possible. */
#include "common/base/alloc.h"
#include "scheduler/storage/raft/raft_host.h"

#define MB (1024ULL * 1024)

void pr_raft_host_settings_default(struct raft_host_settings *s)
{
    *s = (struct raft_host_settings){
        .node_id = 1,
        .election_timeout_ms = 1000,
        .heartbeat_ms = 200,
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

int pr_raft_host_settings_check(const struct raft_host_settings *s, const char **reterr_field)
{
    const struct {
        const char *name;
        uint64_t value, min, max;
    } fields[] = {
        {"node_id", s->node_id, 1, UINT64_MAX},
        {"election_timeout_ms", s->election_timeout_ms, 100, 60000},
        {"heartbeat_ms", s->heartbeat_ms, 10, s->election_timeout_ms / 2},
        {"segment_bytes", s->segment_bytes, 2 * MB, 1024 * MB},
        {"max_inflight", s->max_inflight, 1, 32},
        {"disk_retry_ms", s->disk_retry_ms, 10, 60000},
        {"flush_bytes", s->flush_bytes, 1 * MB, 1024 * MB},
        {"unflushed_bytes", s->unflushed_bytes, s->flush_bytes, UINT64_MAX},
        {"left_least", s->left_least, 1, 1024 * MB},
        {"trailing_bytes", s->trailing_bytes, 1 * MB, 1024 * MB},
        {"fetch_log_bytes", s->fetch_log_bytes, 1 * MB, 4096 * MB},
        {"dead_bytes", s->dead_bytes, 1 * MB, 1024 * 1024 * MB},
        {"capacity_threshold_kb", s->capacity_threshold_kb, 0, PR_MIN(s->segment_bytes / 1024, (uint64_t)UINT16_MAX)},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(fields); i++) {
        if (fields[i].value < fields[i].min || fields[i].value > fields[i].max) {
            *reterr_field = fields[i].name;
            return PR_ERANGE;
        }
    }
    if (s->segment_bytes % MB != 0) {
        *reterr_field = "segment_bytes";
        return PR_ERANGE;
    }
    return 0;
}
