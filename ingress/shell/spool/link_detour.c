/* A link that goes through another node while the direct one is cut (common/wire/detour.h). */
#include "common/net/problems.h"
#include "ingress/shell/spool/spool_internal.h"

enum { PROBLEM_MS = 3000 };

static uint32_t helpers_of(const struct spool_link *l, pr_mono now)
{
    uint32_t helpers = 0;
    for (uint32_t i = 0; i < l->spool->n_links; i++) {
        const struct spool_link *other = &l->spool->links[i];
        if (other != l && other->up && pr_wire_detour_can_help(&other->detour, now))
            helpers |= 1U << i;
    }
    return helpers;
}

static void close_socket(struct spool_link *l, struct pr_bus **socket)
{
    if (*socket != NULL)
        pr_bus_close(*socket, ing_spool_on_socket_closed, l->spool);
    *socket = NULL;
}

static void replace(struct spool_link *l, struct pr_bus **socket, struct pr_bus *by)
{
    if (by == NULL)
        return; /* logged; the old socket fails, and the detour is left */
    close_socket(l, socket);
    *socket = by;
}

static struct pr_bus *open_socket(struct spool_link *l, bool bulk, bool detour)
{
    struct pr_bus *socket = NULL;
    return ing_link_socket(l, bulk, detour, false, &socket) == 0 ? socket : NULL;
}

static void change_way(struct spool_link *l, struct pr_bus *control)
{
    ing_link_down(l, l->detour.taken ? "going through another node" : "going direct again", false);
    replace(l, &l->control, control);
    replace(l, &l->bulk, open_socket(l, true, l->detour.taken));
}

static void ping(struct spool_link *l)
{
    const struct wire_msg beat = {.type = WIRE_HEARTBEAT};
    struct pr_buf *header = &l->spool->header;
    pr_buf_clear(header);
    pr_wire_encode(&beat, header, NULL);
    if (l->scout != NULL)
        (void)!pr_bus_send(l->scout, PR_SLICE_LIT(""), pr_buf_slice(header), NULL);
}

static bool step(struct spool_link *l, pr_mono now)
{
    switch (pr_wire_detour_next(&l->detour, helpers_of(l, now), now)) {
    case WIRE_DETOUR_NOTHING:
        return false;
    case WIRE_DETOUR_OPEN:
        l->scout = open_socket(l, false, !l->detour.taken);
        break;
    case WIRE_DETOUR_PING:
        ping(l);
        break;
    case WIRE_DETOUR_CLOSE:
        close_socket(l, &l->scout);
        break;
    case WIRE_DETOUR_SWITCH:
        change_way(l, l->scout);
        l->scout = NULL;
        break;
    case WIRE_DETOUR_LEAVE:
        close_socket(l, &l->scout);
        change_way(l, open_socket(l, false, false));
        break;
    }
    return true;
}

void ing_link_detour_tick(struct spool_link *l, pr_mono now)
{
    while (step(l, now))
        continue;
    if (pr_wire_detour_lasts(&l->detour, now))
        pr_problem(l->spool->o.log, PR_PROBLEM_LINK_DOWN, pr_slice_str(l->name), PROBLEM_MS,
                   "This ingress cannot reach the scheduler %s at %s. Its mail goes there through %s.", l->name,
                   l->address, l->spool->links[l->detour.via].name);
}
