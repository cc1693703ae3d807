/* line.c - jobs that share one of their tenant's connections (scheduler/core/quota_line.c), and so run one after the
 * other. All but the first of a line are READY, but no connection can take them. A line has one destination. */
#include "deliverer/core/lane_internal.h"

void dlv_line_add(struct dlv_shard *s, struct dlv_job *job)
{
    struct dlv_job *last = job->line == 0 ? NULL : pr_map_put(&s->lines, job->line, job);
    job->ahead = last;
    job->behind = NULL;
    if (last == NULL) {
        dlv_way_add_job(job, false);
        return;
    }
    last->behind = job;
    dlv_way_hold_job(job);
}

void dlv_line_remove(struct dlv_lane *l, struct dlv_job *job)
{
    struct pr_map *lines = &l->shards[job->shard]->lines;
    struct dlv_job *ahead = job->ahead, *behind = job->behind;
    if (job->line == 0)
        return;
    job->ahead = job->behind = NULL;
    if (ahead != NULL)
        ahead->behind = behind;
    if (behind == NULL) {
        (void)(ahead != NULL ? pr_map_put(lines, job->line, ahead) : pr_map_del(lines, job->line));
        return;
    }
    behind->ahead = ahead;
    if (ahead == NULL) {
        dlv_way_release_job(behind);
        dlv_dest_touch(l, behind->dest);
    }
}
