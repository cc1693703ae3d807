/* in_force.h - the one wait until a committed change holds in the whole cluster.
 *
 * A change's revision is an index of the log of shard 0, which every scheduler has. Those who act on the change confirm
 * that revision, and with it all earlier ones. Whoever does not is named in the header Postrider-Unconfirmed, and finds
 * the change by itself later. A request with "Postrider-Confirm: no" does not wait.
 *
 * Thread: an HTTP worker. */
#ifndef PR_SCHEDULER_API_IN_FORCE_H
#define PR_SCHEDULER_API_IN_FORCE_H

#include "scheduler/api/context.h"
#include "scheduler/shard/writes.h"
#include "scheduler/state/published.h"

/* Every scheduler confirms each change. These say who else does. */
enum change_kind {
    CHANGE_CUSTOMERS = 1 << 0,    /* all threads of ingresses and deliverers */
    CHANGE_SUPPRESSIONS = 1 << 1, /* the leaders of all shards */
    CHANGE_LIMITS = 1 << 2,       /* likewise: suspensions, overrides or back-offs */
    CHANGE_LEADERS = 1 << 3,      /* each shard, by having the leader that the record of members prefers */
};

struct committed_change {
    unsigned kinds;
    uint64_t revision;             /* 0: all that this node has applied, or with LIMITS what the home has to publish */
    uint32_t home;                 /* LIMITS: the shard with the changed row */
    enum published_kind published; /* LIMITS */
    uint64_t record;               /* LEADERS: the revision of that record */
};

/* True: no shard is missing. */
bool sched_api_await_in_force(struct node *n, const struct pr_http_request *req, struct committed_change c);
/* For a shard that the change has not reached. */
void sched_api_name_unconfirmed(const struct pr_http_request *req, uint32_t shard);
bool sched_api_wants_confirmation(const struct pr_http_request *req);
/* Waits until this node has all that shard 0 has committed. PR_EAGAIN: it cannot find out, or is too far behind. */
PR_MUST_USE int sched_api_catch_up(struct node *n);
/* As sched_write_wait, but after election_ms it ends with PR_ENOTLEADER as soon as the shard has no leader. */
int sched_api_wait_while_led(struct node *n, uint32_t shard, struct write *w, uint64_t election_ms,
                             uint64_t *ret_index);

/* Until when each is hardly waited for, because it has let a whole wait pass; monotonic. */
struct overdue {
    _Atomic uint64_t shards_ms[WIRE_SHARDS_MAX], members_ms[WIRE_MEMBERS_MAX];
};

#endif
