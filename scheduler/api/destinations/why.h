/* why.h - explains in one sentence why mail for a destination still waits, and names the setting responsible, with file
 * and line. Pure: facts in, text out. */
#ifndef PR_SCHEDULER_API_WHY_H
#define PR_SCHEDULER_API_WHY_H

#include "common/conf/tenant_terms.h"
#include "scheduler/api/destinations/reason.h"
#include "scheduler/gate/gate.h"
#include "scheduler/state/silence.h"
#include "scheduler/state/suspension.h"

struct why {
    const struct pr_config *config;
    struct pr_slice destination;
    uint64_t now_ms;
    uint64_t ready, scheduled, inflight; /* groups of recipients */
    uint64_t held;                       /* those that a silent deliverer has */
    bool on_hold;                        /* operators hold messages of the queue, for whatever destination */
    uint64_t more;                             /* estimate of jobs in other nodes' shards that lanes could run */
    uint64_t next_due_ms;                      /* next attempt of the scheduled ones; 0: unknown */
    enum wait_reason later;                    /* why that one is not due; WAIT_NONE: it was deferred */
    const char *state;                         /* state of the gate: one of the names of enum gate_state */
    uint64_t state_until_ms;                   /* end of the suspension after failures; 0: unknown */
    uint32_t connections, limit, window;       /* open; configured; allowed now: for all sources together */
    bool some_normal;                          /* a source is in the state normal, whatever `state` is */
    const struct gate_path_info *path;         /* one with the bound that holds back most mail; or NULL */
    unsigned n_alike, n_paths;                 /* paths with that bound; all */
    bool rated;                                /* mail leaves as fast as the rate allows */
    const struct suspensions *limits;          /* overrides by operators; or NULL */
    const struct suspension *suspension;       /* suspension of the whole destination by an operator; or NULL */
    uint64_t stopped;                          /* further mail that waits because its tenant or source is suspended */
    const struct suspension *stop;             /* the suspension that most of it waits for */
    struct pr_slice closed;                    /* or the campaign whose sending hours most of it waits for */
    uint64_t limited;                          /* further mail that waits for a quota of its tenant ... */
    const char *limited_tenant;                /* ... most of it of this one ... */
    bool limited_everywhere;                   /* ... for its quota for all destinations */
    bool limited_unanswered;                   /* ... or for an answer of the shard that keeps it */
    const struct cust_tenant *stored;          /* what the cluster has stored for that tenant; or NULL */
    const struct silence *asked;               /* of what the host has asked for and the state does not show, what ends last; or NULL */
    struct pr_slice last_error;
    struct pr_slice pause; /* the mail that waits for a probe; or empty */
    bool paused;           /* all its mail waits for that, or for `asked` */
    bool no_deliverer;
    bool unproven; /* none of its latest attempts has delivered */
    /* A source suspended after failures at this destination; `state` is that of the other sources. NULL: none. */
    const char *apart;
    uint64_t apart_ready, apart_until_ms; /* mail waiting for it, not included in `ready`; its end, 0: unknown */
    struct pr_slice apart_error;
    const char *source; /* the source that the state belongs to, if there is only one; or NULL */
    const struct pr_conf_source *lost; /* a source that no deliverer can use, although all ready mail needs it; or NULL */
};
/* Returns the reason of its first sentence. */
enum wait_reason sched_why_write(const struct why *w, struct pr_buf *out);

#endif
