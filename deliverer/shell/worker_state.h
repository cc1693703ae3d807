/* worker_state.h - the state of a lane that the files of the shell share. Thread: the worker's. */
#ifndef PR_DELIVERER_SHELL_WORKER_STATE_H
#define PR_DELIVERER_SHELL_WORKER_STATE_H

#include "common/base/rng.h"
#include "common/base/timerq.h"
#include "common/daemon/daemon_metrics.h"
#include "common/sys/clock.h"
#include "common/wire/messages.h"
#include "deliverer/core/habits.h"
#include "deliverer/nexthop/events.h"
#include "deliverer/nexthop/lookup.h"
#include "deliverer/shell/link/resolver_watch.h"
#include "deliverer/shell/link/route_check.h"
#include "deliverer/shell/metrics.h"
#include "deliverer/shell/settings.h"

struct dlv_worker {
    struct dlv_node *node;
    unsigned index;
    uv_loop_t *loop;
    uv_idle_t idle;
    unsigned handles; /* what must close before the loop can end */
    bool stopping, closing;
    struct settings *set;
    struct dlv_lane *lane;
    struct dlv_deadlist dead;
    struct dlv_habits habits;
    struct pr_rng rng;
    struct pr_resolver *resolver;
    struct dlv_resolver_watch resolver_watch;
    struct pr_tables *tables; /* NULL: no table of logins or of TLS policies */
    struct dlv_https *https;
    struct dlv_sts *sts;
    struct pr_list policy_waits; /* policy_wait.h */
    struct pr_timerq timers;     /* of the connections */
    struct pr_list conns;
    struct dlv_links *links;
    struct dlv_journal_file journal;
    size_t leftovers; /* results of earlier processes not acknowledged yet; atomic */
    /* Each of the rest belongs to one file. */
    struct pr_list graves;   /* conn.c */
    struct pr_buf send;      /* conn.c: output of a step */
    struct pr_list fetches;  /* body.c */
    struct pr_list agents;   /* agents.c: processes whose end is not known yet */
    struct pr_list silences; /* silences.c: what the queue does not know yet */
    struct route_check route_check;
    struct dlv_notes *notes;
    struct dlv_refused_logins *refused_logins;
    struct pr_customers *customers; /* common/link/customers.h */
    struct dlv_sites *sites;
    struct dlv_contents *contents;
    struct dlv_unpacking *unpacking;
    struct dlv_tls_counts *tls_counts; /* this and the following: NULL until needed */
    struct dlv_generic *generic;
    struct dlv_seals *seals;
    struct dlv_domain_keys *domain_keys;
    struct dlv_gauges *gauges;
};

static inline void dlv_worker_on_idle(uv_idle_t *h) { (void)h; }

/* Call this when there may be something to do before the loop sleeps. */
static inline void dlv_worker_touch(struct dlv_worker *w)
{
    /* An active idle handle keeps the loop from sleeping, so the end of the turn comes soon. */
    if (!w->closing)
        (void)uv_idle_start(&w->idle, dlv_worker_on_idle);
}

#endif
