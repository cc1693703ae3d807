#include "scheduler/api/record_edit.h"

#include "common/sys/clock.h"

enum { AGAIN_MS = 50 };

int sched_api_edit_record(struct node *n, struct admin_request *r, uint64_t timeout_ms)
{
    pr_mono until = pr_mono_add(pr_clock_now().mono, timeout_ms);
    for (;;) {
        if (!sched_replicas_has(&n->replicas, 0))
            return PR_ENOTLEADER;
        int rc = sched_admin_request_run(n->replicas.of[0], r, timeout_ms);
        if (rc != PR_EAGAIN || n->stopping || pr_clock_now().mono.ms >= until.ms)
            return rc;
        r->done = false; /* the shard has not kept it */
        uv_sleep(AGAIN_MS);
    }
}
