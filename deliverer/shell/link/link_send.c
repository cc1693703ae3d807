/* Apart from link.c, so that the files that send do not depend on those that receive. */
#include "deliverer/shell/link/link.h"

void dlv_link_send(struct pr_link *l, bool bulk, const struct wire_msg *m)
{
    /* Losing a message matters only on control, and not for results, which are repeated. Bulk may connect later than
     * control, and carries only what is repeated. */
    if (l != NULL && !pr_link_send(l, bulk, m, NULL) && l->up && !bulk && m->type != WIRE_RESULT)
        pr_link_lose(l, PR_LINK_DISCONNECTED);
}

struct pr_link *dlv_link_leader(const struct dlv_worker *w, uint32_t shard)
{
    uint32_t node = dlv_lane_leader(w->lane, shard);
    return node < w->links->nodes.n && w->links->nodes.links[node].up ? &w->links->nodes.links[node] : NULL;
}
