#include "common/daemon/resources.h"

#include <inttypes.h>
#include <malloc.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/tick/tick.h"
#include "common/conf/parse/lost.h"
#include "common/conf/shares.h"
#include "common/net/descriptors.h"
#include "common/net/problems.h"
#include "common/sys/heap.h"
#include "common/sys/memory_limit.h"

enum { LOOK_MS = 500, PROBLEM_MS = 10 * 1000, MIB = 1024 * 1024, OF_MACHINE_MIB = 3072, OTHER_FILES = 512 };
enum { TRIM_PERCENT = 70, LOW_PERCENT = 90, RELIEVED_PERCENT = 85 };

/* For the databases of a scheduler, or the connections of a deliverer. In one process both must fit into what the
 * clients of the ingress leave. */
static uint64_t files_of(unsigned reader, bool seated)
{
    uint64_t limit = pr_descriptors_limit();
    if (seated)
        return (limit - pr_descriptors_for_clients()) / 2;
    return reader == PR_CONF_BY_SCHEDULER ? limit / 2 : limit - PR_MIN(limit / 4, (uint64_t)OTHER_FILES);
}

void pr_resources_init(struct pr_resources *r, const struct pr_config *c, unsigned reader, bool seated,
                       struct pr_log *log)
{
    static const char *const sources[] = {"machine", "parent_cgroup", "cgroup"};
    struct pr_memory_limit limit = pr_memory_limit("");
    bool set = c->memory_bytes > 0;
    uint64_t all = set ? c->memory_bytes : limit.bytes;
    /* Without a limit of its own, the other two daemons may live on the same memory. */
    bool shared = seated || getenv(PR_TOGETHER_VARIABLE) != NULL || (!set && limit.source != PR_MEMORY_OF_CGROUP);
    uint64_t own = shared ? pr_share_of_daemon(all, reader) : all;
    *r = (struct pr_resources){
        .budget = {.memory_bytes = own, .files = files_of(reader, seated)},
        .process_bytes = seated ? all : own,
        .log = log,
    };
    /* Other programs need the machine too. */
    if (!set && limit.source == PR_MEMORY_OF_MACHINE)
        r->budget.memory_bytes = PR_MIN(own, (uint64_t)OF_MACHINE_MIB * MIB);
    pr_info(log, "memory_budget", PR_U("bytes", r->budget.memory_bytes), PR_U("of_bytes", all),
            PR_S("from", set ? "setting" : sources[limit.source]));
    if (limit.bytes > 0 && all > limit.bytes)
        pr_warn(log, "memory_above_limit", PR_U("limit_bytes", limit.bytes),
                PR_S("hint", "the setting memory is more than the system allows; lower or remove it"));
    /* Each of the allocator's heaps keeps this much free memory. */
    if (r->process_bytes > 0)
        (void)mallopt(M_TRIM_THRESHOLD, (int)PR_MIN(r->process_bytes / 128, (uint64_t)32 * MIB));
}

static void look_at_memory(struct pr_resources *r)
{
    uint64_t percent = r->process_bytes / 100, used = pr_heap_used();
    if (used > TRIM_PERCENT * percent && (used > r->trimmed_bytes + 2 * percent || used > RELIEVED_PERCENT * percent)) {
        pr_heap_trim();
        used = r->trimmed_bytes = pr_heap_used();
    }
    r->trimmed_bytes = PR_MIN(r->trimmed_bytes, used);
    r->memory_low = used > (r->memory_low ? RELIEVED_PERCENT : LOW_PERCENT) * percent;
    if (r->memory_low)
        pr_problem(r->log, PR_PROBLEM_MEMORY_LOW, PR_SLICE_LIT("memory"), PROBLEM_MS,
                   "The process uses %" PRIu64 " MiB of its budget of %" PRIu64
                   " MiB. New mail may be slowed down or deferred until it uses less.",
                   used / MIB, r->process_bytes / MIB);
}

static void on_look(uv_timer_t *t)
{
    struct pr_resources *r = t->data;
    (void)uv_timer_start(t, on_look, pr_tick_in(uv_now(t->loop), LOOK_MS), 0);
    if (r->process_bytes > 0)
        look_at_memory(r);
    if (pr_descriptors_used_up())
        pr_descriptors_complain(r->log);
}

void pr_resources_watch(struct pr_resources *r, uv_loop_t *loop)
{
    (void)uv_timer_init(loop, &r->timer);
    r->timer.data = r;
    (void)uv_timer_start(&r->timer, on_look, LOOK_MS, 0);
}

void pr_resources_close(struct pr_resources *r) { uv_close((uv_handle_t *)&r->timer, NULL); }
