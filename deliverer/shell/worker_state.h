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
#include "deliverer/shell/metrics.h"
#include "deliverer/shell/settings.h"

/* Signatures made recently, for the other jobs of the same message. */
enum { SEALS = 64 };
struct seal {
    uint32_t shard;
    uint64_t msg_id; /* 0: empty */
    bool masked;     /* the header was changed by rewrite.generic */
    unsigned fit;    /* how the content was converted */
    struct dlv_signing *signing;
    pr_mono made;
    struct pr_buf fields;
};

struct dlv_worker {
    struct dlv_node *node;
    unsigned index, lanes;
    struct pr_worker *thread;
    uv_loop_t *loop;
    uv_prepare_t prepare;
    uv_idle_t idle;
    uv_timer_t timer;
    unsigned handles; /* how many of the three handles are not closed */
    struct settings *set;
    struct dlv_lane *lane;
    struct dlv_deadlist dead;
    struct dlv_habits habits;
    struct pr_rng rng;
    struct pr_resolver *resolver;
    struct dlv_resolver_watch resolver_watch;
    struct pr_tables *tables; /* NULL: no table of logins or of TLS policies */
    unsigned n_tables;        /* tables not closed yet, including former ones */
    struct dlv_notes *notes;
    struct dlv_https *https;
    struct dlv_sts *sts;
    struct dlv_tls_counts *tls_counts; /* NULL: nothing was counted yet */
    pr_mono next_dnssec_probe;
    struct pr_timerq timers; /* timers of the connections */
    pr_mono timer_due;
    struct pr_list conns, graves;
    struct pr_list fetches;
    struct pr_list agents;             /* agents.c: processes whose end is not known yet */
    struct pr_list questions, answers; /* sites.c */
    struct pr_list silences;           /* silences.c: what the queue does not know yet */
    struct pr_buf send;                /* output of a step */
    struct pr_tables *generic_tables;  /* tables of rewrite.generic; NULL: not needed yet */
    struct pr_config *generic_conf;    /* the configuration they were made from; referenced */
    struct dlv_journal_file journal;
    struct seal seals[SEALS]; /* indexed by message */
    size_t n_fetches;
    size_t pinned;
    size_t held; /* octets of content of all jobs in hand */
    bool full;
    struct pr_list droppable, asked; /* jobs that can do without their contents, oldest first; that want them back */
    size_t leftovers;                /* results of earlier processes not acknowledged yet */
    pr_mono next_second, next_sources;
    struct pr_slice has[WIRE_SOURCES_MAX]; /* names of the sources that can be used; borrowed from set */
    size_t n_has;
    struct { /* values already added to the gauges */
        int64_t jobs[3], connections[PR_PROVIDER_LABELS + 1][DM_CONN_NR], capacity[PR_POOL_LABELS + 1];
    } told;
    /* bus */
    struct pr_links *links;
    uint64_t owed;     /* one bit per shard whose leader is due an inventory */
    uint32_t n_shards; /* 0: not known yet */
    /* stopping */
    bool stopping, closing, resolver_open;
    pr_mono stop_deadline, drained_at;
    /* for other threads */
    unsigned n_registered, n_listed; /* atomic: links */
    bool is_settled, has_ended;      /* atomic */
};

/* Call this when there may be something to do before the loop sleeps. */
void dlv_worker_touch(struct dlv_worker *w);

#endif
