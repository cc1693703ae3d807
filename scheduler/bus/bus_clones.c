/* Two processes with the same name: a deliverer whose machine was cloned with its directory. Each would be taken for
 * the other's successor, and its jobs would be given out again.
 *
 * A newcomer therefore waits while the connection of the earlier process is open. After a restart that is closed, or
 * falls silent. If the earlier one goes on speaking, the newcomer is a clone, and is refused for as long as it runs.
 * Boot ids grow with the time of the start, so all schedulers choose the same one, whichever reaches them first. */
#include "common/net/problems.h"
#include "scheduler/bus/bus_server_internal.h"

/* Frames of a process that has ended may still be read for a while. */
enum { PROOF_MS = 3000, FORGET_MS = 15000 };

static struct lane *earlier_process(struct bus_server *b, const struct wire_hello *h)
{
    size_t it = 0;
    for (struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;)
        if (l->facts.role == h->role && l->facts.boot_id < h->boot_id &&
            pr_slice_eq(pr_slice(l->facts.node, l->facts.node_len), h->node_id))
            return l;
    return NULL;
}

/* Its entry, or else the one that has been silent longest. */
static struct newcomer *entry_for(struct bus_server *b, uint64_t boot_id)
{
    struct newcomer *oldest = b->newcomers;
    for (size_t i = 0; i < NEWCOMERS_MAX; i++) {
        if (b->newcomers[i].boot_id == boot_id)
            return &b->newcomers[i];
        if (b->newcomers[i].asked.ms < oldest->asked.ms)
            oldest = &b->newcomers[i];
    }
    return oldest;
}

bool sched_bus_keeps_out(struct bus_server *b, const struct wire_hello *h)
{
    pr_mono now = pr_clock_now().mono;
    struct newcomer *n = entry_for(b, h->boot_id);
    bool known = n->boot_id == h->boot_id && pr_mono_since(now, n->asked) < FORGET_MS;
    if (!known || !n->is_clone) {
        const struct lane *l = earlier_process(b, h);
        if (l == NULL || !sched_bus_is_connected(b, l))
            return false;
        if (!known)
            *n = (struct newcomer){.boot_id = h->boot_id, .since = now};
        n->is_clone = l->last_seen.ms > n->since.ms + PROOF_MS;
    }
    n->asked = now;
    if (n->is_clone)
        pr_problem(b->o.log, PR_PROBLEM_IDENTITY_CONFLICT, h->node_id, FORGET_MS,
                   "Two deliverers have run with the same data directory, as after a machine was cloned. The one that "
                   "started later is fenced, and gets no mail. Shut it down.");
    return true;
}
