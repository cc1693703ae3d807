/* A link that goes through another node while the direct one is cut (common/wire/detour.h). */
#include "common/net/problems.h"
#include "deliverer/shell/link/link.h"

enum { PROBLEM_MS = 3000 };

static uint32_t helpers_of(const struct link *l, pr_mono now)
{
    uint32_t helpers = 0;
    for (uint32_t i = 0; i < l->w->n_links; i++) {
        const struct link *other = &l->w->links[i];
        if (other != l && other->registered && pr_wire_detour_can_help(&other->detour, now))
            helpers |= 1U << i;
    }
    return helpers;
}

static void ping(struct link *l)
{
    const struct wire_msg beat = {.type = WIRE_HEARTBEAT};
    pr_buf_clear(&l->w->header);
    pr_wire_encode(&beat, &l->w->header, NULL);
    if (l->scout != NULL)
        (void)!pr_bus_send(l->scout, PR_SLICE_LIT(""), pr_buf_slice(&l->w->header), NULL);
}

static bool step(struct link *l, uint32_t helpers, pr_mono now)
{
    struct pr_bus *scout = l->scout;
    switch (pr_wire_detour_next(&l->detour, helpers, now)) {
    case WIRE_DETOUR_NOTHING:
        return false;
    case WIRE_DETOUR_OPEN:
        dlv_link_open_scout(l);
        break;
    case WIRE_DETOUR_PING:
        ping(l);
        break;
    case WIRE_DETOUR_CLOSE:
        dlv_link_close_scout(l);
        break;
    case WIRE_DETOUR_SWITCH:
        l->scout = NULL;
        dlv_link_new_session(l, scout, now);
        break;
    case WIRE_DETOUR_LEAVE:
        dlv_link_close_scout(l);
        dlv_link_new_session(l, NULL, now);
        break;
    }
    return true;
}

void dlv_link_detour_tick(struct link *l, pr_mono now)
{
    uint32_t helpers = helpers_of(l, now);
    while (step(l, helpers, now))
        continue;
    if (now.ms >= l->next_heartbeat.ms && pr_wire_detour_lasts(&l->detour, now))
        pr_problem(l->w->node->log, PR_PROBLEM_LINK_DOWN, pr_slice_str(l->name), PROBLEM_MS,
                   "This deliverer cannot reach the scheduler %s at %s. It gets its work from there through %s.",
                   l->name, l->address, l->w->links[l->detour.via].name);
}
