#include "scheduler/api/limit_rows.h"

#include "scheduler/api/api.h"
#include "scheduler/shard/customers.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/state/published.h"

enum origin { FROM_NOWHERE, FROM_REPLICA, FROM_SHARD_0, FROM_BAD_REPLICA };

bool sched_api_has_state(struct node *n, uint32_t shard)
{
    struct sched_shard_view view;
    if (!sched_replicas_has(&n->replicas, shard))
        return false;
    if (n->join == NULL)
        return true; /* no other replica can know more */
    sched_shard_view(n->replicas.of[shard], &view);
    return !sched_shard_is_lost(n->replicas.of[shard]) && (view.applied > 0 || !n->identity.added);
}

/* One that is being added or dropped may be far behind. */
static bool is_current(struct node *n, uint32_t shard)
{
    struct sched_shard_view view;
    sched_shard_view(n->replicas.of[shard], &view);
    return view.applied > 0 && view.leader_id != 0 && sched_api_can_read(n, shard);
}

static enum origin origin_of(struct node *n, uint32_t shard)
{
    bool here = sched_replicas_has(&n->replicas, shard);
    bool readable = here && sched_api_has_state(n, shard);
    if (shard > 0 && (!here || (sched_node_has_places(n) && !(readable && is_current(n, shard))))) {
        if (shard >= n->replicas.homes)
            return FROM_NOWHERE;
        if (sched_api_has_state(n, 0))
            return FROM_SHARD_0;
    }
    if (!here)
        return FROM_NOWHERE;
    return readable ? FROM_REPLICA : FROM_BAD_REPLICA;
}

bool sched_api_rows_lag(struct node *n, uint32_t home, uint64_t index)
{
    struct sched_shard_view view;
    if (origin_of(n, home) != FROM_REPLICA)
        return false;
    sched_shard_view(n->replicas.of[home], &view);
    return view.applied < index;
}

bool sched_api_rows_in_doubt(struct node *n, uint32_t home)
{
    if (sched_api_holds(n, home))
        return false;
    return !sched_customers_are_fresh(n->customers) ||
           (origin_of(n, home) == FROM_REPLICA && sched_api_leader_of(n, home) == 0);
}

int sched_api_known_suspensions(struct node *n, struct suspensions *l, uint64_t *ret_unread)
{
    int first_error = 0;
    *ret_unread = 0;
    for (uint32_t s = 0; s < n->replicas.end; s++) {
        enum origin from = origin_of(n, s);
        int rc = 0;
        if (from == FROM_SHARD_0)
            rc = sched_published_suspensions(l, sched_shard_stage(n->replicas.of[0]), s,
                                             l->now_ms - (uint64_t)sched_shard_ahead_ms(n->replicas.of[0]));
        else if (from != FROM_NOWHERE)
            rc = sched_api_suspensions_add(n, s, l);
        if (s < n->replicas.homes && (rc != 0 || from == FROM_NOWHERE || from == FROM_BAD_REPLICA))
            *ret_unread |= 1ULL << s;
        first_error = first_error != 0 ? first_error : rc;
    }
    return first_error;
}

void sched_api_known_silences(struct node *n, struct silences *l)
{
    for (uint32_t s = 0; s < n->replicas.homes; s++) {
        enum origin from = origin_of(n, s);
        if (from == FROM_NOWHERE)
            continue;
        struct shard *replica = n->replicas.of[from == FROM_SHARD_0 ? 0 : s];
        int64_t ahead_ms = sched_shard_ahead_ms(replica);
        if (from == FROM_SHARD_0)
            (void)!sched_published_silences(l, sched_shard_stage(replica), s, sched_shard_stored_now_ms(replica),
                                            ahead_ms);
        else
            (void)!sched_silences_read(l, sched_shard_stage(replica), ahead_ms);
    }
}
