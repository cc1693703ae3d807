/* Tenants' shares of a lane's connections, so that one's silent hosts do not keep another's mail waiting. */
#include "deliverer/core/lane_internal.h"

enum { FEW_OPENINGS = 4, JOBS_COMPARED = 16 };

static size_t openings_limit(const struct dlv_lane *l)
{
    return pr_fair_queue_limit(&l->openings, l->o.openings_max, l->shared);
}

size_t dlv_shares_of_openings(const struct dlv_lane *l)
{
    size_t limit = openings_limit(l);
    bool enough_ready = l->places.waiting >= l->o.connections_max;
    if (!l->shared)
        return enough_ready ? 0 : limit;
    return enough_ready || l->resolver_busy ? PR_MIN(limit, (size_t)FEW_OPENINGS) : limit;
}

size_t dlv_shares_of_places(const struct dlv_lane *l)
{
    return pr_fair_queue_limit(&l->places, l->o.connections_max, l->shared);
}

bool dlv_shares_openings_taken(const struct dlv_lane *l)
{
    return l->openings.waiting > 0 && pr_fair_queue_next(&l->openings, openings_limit(l)) == NULL;
}

/* The one that has least, or its mail would wait for the turn of the job before it. */
struct pr_slice dlv_shares_tenant(const struct pr_fair_queue *q, const struct dlv_way *w)
{
    struct pr_slice least = PR_SLICE_LIT("");
    const struct pr_list *it = w->ready.next;
    for (int i = 0; i < JOBS_COMPARED && it != &w->ready; i++, it = it->next) {
        struct pr_slice tenant = pr_list_entry(it, const struct dlv_job, link)->tenant;
        if (!pr_slice_eq(tenant, least) && (i == 0 || pr_fair_queue_held(q, tenant) < pr_fair_queue_held(q, least)))
            least = tenant;
    }
    return least;
}

void dlv_shares_review(struct dlv_lane *l, struct dlv_dest *d)
{
    if (!l->shared || l->places.waiting == 0 || d->opening == 0)
        return;
    for (struct pr_list *it = d->conns.next; it != &d->conns; it = it->next) {
        struct dlv_conn *conn = pr_list_entry(it, struct dlv_conn, link);
        if (pr_fair_claim_waits(&conn->place))
            pr_fair_queue_wait(&l->places, &conn->place, dlv_shares_tenant(&l->places, conn->way));
    }
}

struct pr_slice dlv_lane_over_share(const struct dlv_lane *l)
{
    if (!l->shared)
        return PR_SLICE_LIT("");
    struct pr_slice tenant = pr_fair_queue_over(&l->places, dlv_shares_of_places(l));
    return tenant.len > 0 ? tenant : pr_fair_queue_over(&l->openings, openings_limit(l));
}
