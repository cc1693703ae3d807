#include "scheduler/shard/stale/stamp.h"

#include <errno.h>
#include <inttypes.h>

#include "common/base/scan.h"
#include "common/conf/joined.h"
#include "common/conf/load/last_queue.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"

#define FILE_NAME "stamp"

static uint64_t stamp_in(const char *dir, struct pr_arena *arena)
{
    uint64_t stamp = 0;
    (void)!pr_parse_u64(pr_slice_str(pr_joined_load_file(dir, FILE_NAME, arena)), INT64_MAX, &stamp);
    return stamp;
}

bool sched_stamp_is_older(const struct pr_config *c, const char *dir)
{
    struct pr_arena arena = {0};
    const struct pr_last_queue last = pr_last_queue_load(c, &arena);
    const bool older = stamp_in(dir, &arena) < last.stamp && strcmp(last.data_dir, c->data_dir) == 0;
    pr_arena_fini(&arena);
    return older;
}

int sched_stamp_queue(const struct pr_config *c, const char *dir)
{
    struct pr_arena arena = {0};
    const uint64_t own = stamp_in(dir, &arena), last = pr_last_queue_load(c, &arena).stamp;
    const uint64_t now_ms = pr_clock_now().wall.ms, before = PR_MAX(own, last);
    const char *text = pr_arena_printf(&arena, "%" PRIu64, PR_MAX(before + 1, now_ms));
    const int err = pr_file_replace(dir, FILE_NAME, 0640, pr_slice_str(text));
    pr_arena_fini(&arena);
    return err;
}

/* A pod's configuration is read-only, and its cluster knows whether it has had a queue. */
void sched_stamp_machine(const struct pr_config *c, const char *dir, struct pr_log *log)
{
    struct pr_arena arena = {0};
    int err = sched_stamp_queue(c, dir);
    if (err == 0)
        err = pr_last_queue_save(c, stamp_in(dir, &arena));
    if (err != 0 && (err != EROFS || !c->cluster.on))
        pr_warn(log, "queue_not_recorded", PR_S("error", strerrordesc_np(err)),
                PR_S("hint", "a missing or older data disk would go unnoticed: let the scheduler write in the "
                             "directory CONFIGURATION.cluster"));
    pr_arena_fini(&arena);
}
