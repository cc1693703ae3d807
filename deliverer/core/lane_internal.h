/* lane_internal.h - the inside of the lane, shared by its files:
 *   lane.c (life, ticks, what to do next), shard.c (terms, index, results), job.c (phases), dest.c (connections of a
 *   destination), way.c (which of them a job may use), credit.c (shares of the shards), gate.c (slots), reach.c (own failures),
 *   pushback.c (the receiver's limits). */
#ifndef PR_DELIVERER_CORE_LANE_INTERNAL_H
#define PR_DELIVERER_CORE_LANE_INTERNAL_H

#include "common/base/buf.h"
#include "common/base/map.h"
#include "common/base/timerq.h"
#include "deliverer/core/admission.h"
#include "deliverer/core/lane.h"
#include "deliverer/core/openings.h"
#include "deliverer/core/pushback_internal.h"
#include "deliverer/core/reach_internal.h"

enum {
    DLV_SHARDS_MAX = 256,
    DLV_GATES_MAX = 64,
    DLV_TICK_MS = 1000,
    URGENT_JOBS = 2,       /* beyond its share, for a shard where transactional mail waits */
    URGENT_JOBS_MAX = 8,   /* if other mail has taken those places */
    FAILURES_IN_A_ROW = 3, /* failures in a row after which nothing is opened until the gate knows of them */
    GATE_NEW_MS = 1000,   /* so long a gate counts as new */
    GATE_GAP_MS = 3,      /* shortest time between two requests */
    GATE_PERIOD_MS = 1000,
    GATE_PAUSE_MS = 200, /* a request after such a pause counts as the periodic one */
    GATE_FEEDBACK_MS = 100, /* longest delay of reported successes if the destination wants more slots */
    GATE_SENT_MAX = 256,  /* number of requests whose time of sending is remembered */
    GATE_REPORT_MS = 3000, /* feedback not acknowledged after this time is sent again */
    DEMAND_STICKY_MS = 5000, /* a shard keeps its share this long after its last demand or job */
    SELF_ABORT_MS = 180000,  /* added to T_self: then unfinished transactions are cut, long before the jobs are leased to another lane */
    RESULT_RETRY_MAX_MS = 8000,
    FETCH_AGAIN_MS = 2000,
    RATE_AHEAD_MS = 1000,    /* jobs are held in advance for this time if there is a rate */
    PACE_MS = 50,            /* and for this time if the host is quick, */
    QUICK_JOBS = 10,         /* but no more for each slot: urgent mail waits behind them when the host turns slow */
    ERROR_TEXT_MAX = 256,
    SILENT_MS = 1000,  /* a way whose connections have got no answer for this time opens no more */
    UNPROVEN_JOBS = 12, /* most jobs in hand for a destination without a working connection */
    PATIENCE_MS = 10000, /* a host that says nothing may take this long where others wait for its place */
    SLOW_MS = 300,  /* jobs that wait so long behind others ask for connections of their own */
    TURN_MS = 1000, /* a connection is kept for its own way this long, though jobs of another way wait for its slot */
};

struct dlv_shard {
    uint32_t number;
    uint64_t term; /* highest seen */
    uint32_t node; /* the node that claimed this term; valid while led */
    bool led;      /* its leader has spoken to this lane in this term */
    bool silent;   /* the leader has not spoken for self_ms */
    bool released; /* a leader has answered the goodbye */
    bool moves;    /* its leader has stepped down during our stop, and is still connected */
    pr_mono contact;
    uint64_t retry_ms;
    size_t n_accounts;
    struct pr_map past; /* jobs received in this term for destinations dropped since: hash -> count + 1 */
    struct pr_map lines;   /* number -> its last job */
    struct pr_list jobs;   /* of_shard, any phase */
    struct pr_list unsent; /* results */
    struct pr_list sent;   /* results, oldest first */
};

/* A shard's credit for a destination. in_hand counts jobs of all terms, the other counters those of the present one. */
struct dlv_account {
    struct dlv_dest *dest;
    struct dlv_shard *shard;
    uint64_t term;
    uint64_t received, allowed /* allowed: as last sent */;
    uint32_t in_hand, stranded, urgent_in_hand /* both of those */;
    uint32_t backlog, weight;
    uint32_t share;
    bool force; /* send the credit in any case: the shard may have lost it */
    bool urgent, asks_why, explained;
    bool declines, declined; /* the last demand: that is to be sent; it has been */
    uint64_t served; /* virtual time: jobs x 1000 / weight */
    pr_mono asked;   /* last demand or job */
    struct pr_list of_dest;
    struct pr_list changed; /* in lane->credits */
    uint64_t next_allowed;
};

/* The lane's state towards one shard's gate. One lease covers all that it lent; any answer renews it. */
struct dlv_gate {
    uint32_t shard;
    uint64_t epoch;    /* highest seen */
    uint64_t stand_in; /* the epoch of the gate that is asked in its place; 0: none */
    uint32_t stand_in_node;
    uint64_t t_seq;    /* last sent */
    uint64_t answered;
    pr_mono sent;
    pr_mono waiting;   /* when the oldest unanswered request was sent */
    pr_mono period;    /* latest time of the next request */
    pr_mono lease;     /* the slots are valid until then */
    pr_mono new_until; /* it has replaced another gate */
    struct {
        uint64_t t_seq;
        pr_mono at;
    } times[GATE_SENT_MAX];
    bool heard;        /* its epoch is known on this connection; before that no request is sent */
    bool soon, full;   /* a request is due; it has the whole table */
    size_t n_dests;
    struct pr_list news;  /* destinations with changes for the next request */
    struct pr_list later; /* and for that at the end of the period */
};

/* Jobs that may share connections, and these connections. Freed when it has neither. */
struct dlv_way {
    uint64_t key;
    struct pr_list of_dest;
    struct pr_list ready; /* jobs */
    struct pr_list idle;  /* connections, the one used last first */
    uint32_t n_ready, n_held, n_idle, n_opening, n_conns;
    pr_mono opened; /* the latest connection */
};

struct dlv_dest {
    struct dlv_lane *lane;
    struct pr_buf key; /* name, NUL, pool */
    size_t name_len;
    struct pr_list ways;  /* those with jobs or connections */
    struct pr_list held;  /* jobs that have another ahead of them in their line */
    struct dlv_way *turn; /* way that the connection being opened is for */
    struct pr_list conns;
    uint32_t n_ready, n_running /* jobs */;
    uint64_t received; /* jobs, since the lane has last forgotten it */
    uint32_t opening, idle, busy, closing;
    uint32_t draining; /* busy connections that will close */
    struct pr_list accounts;
    uint32_t pace, taken; /* jobs that the host has taken: in the PACE_MS before pace_since, and since then */
    pr_mono pace_since;
    pr_mono last_take; /* of a job, by any connection */
    bool held_up;      /* jobs wait behind slow transactions */
    bool rate_bound;   /* a job has long to wait for the rate */
    /* gate */
    struct dlv_gate *gate;
    bool barred;    /* mail cannot leave from its source now */
    uint32_t slots; /* slots lent by the gate, valid as long as its lease */
    bool growing;   /* they became more since the last feedback */
    bool told_urgent;
    uint32_t idle_ms; /* as granted */
    uint64_t seq, acked_seq;
    unsigned mails_max, rcpts_max;
    struct dlv_gcra rate;
    struct dlv_openings openings;
    uint32_t told_wants, told_open;
    uint64_t told_ack;
    uint32_t streak;                 /* failures of the site since the last success */
    uint32_t ok, failures;           /* not yet acknowledged by the gate */
    uint32_t told_ok, told_failures; /* part of them reported in request told_seq */
    uint64_t told_seq;               /* 0: no request under way */
    pr_mono told_at;
    struct pr_buf last_error;
    bool error_new; /* the gate has not been told */
    pr_mono silent_until; /* the remote host asked for silence */
    bool silent_all, silence_new; /* new: the gate has not acknowledged it */
    struct dest_reach reach;
    struct dest_pushback pushback;
    /* lane */
    struct pr_timer timer; /* rate */
    struct dest_admission admission;
    struct pr_list all, awake, dirty, news;
    struct pr_fair_claim crowd; /* waits in lane->openings */
    bool needs_room;      /* as found when it was last looked at */
};

struct dlv_lane {
    struct dlv_lane_options o;
    struct dlv_shard *shards[DLV_SHARDS_MAX];
    uint32_t shards_end; /* none from this number on */
    struct pr_map index; /* jobs by hash of shard and ref, chained */
    struct pr_map dests; /* by key */
    struct pr_list all, dirty; /* destinations */
    struct pr_list awake;      /* all but those that only wait for admission, which may be a million */
    struct pr_list credits;    /* accounts */
    struct pr_list returns;    /* jobs */
    struct pr_timerq timers;
    pr_mono next_tick;
    bool drained, full, behind;
    uint8_t jobless_ticks; /* since it has taken a job, at most 2 */
    struct pr_list idle;  /* connections of all destinations, the one idle for longest first */
    struct pr_fair_queue openings; /* connections that are being made, and destinations that wait to make one */
    struct pr_list making; /* connections that wait for their hosts, the one that has waited longest first */
    struct pr_fair_queue places; /* connections that move mail, and those that are ready and wait for that */
    bool shared, resolver_busy;
    pr_mono urgent_until; /* lately it had transactional mail */
    pr_mono scarce_until; /* lately an idle connection had to give up its place */
    uint32_t opened; /* since dlv_lane_next has last returned false */
    uint32_t closing; /* connections that have a place */
    size_t n_jobs, n_ready, n_running, n_done, n_dests;
    uint32_t open; /* connections, including closing ones */
    struct dlv_gate *gates[DLV_GATES_MAX];  /* created when a destination or an epoch needs one */
    uint32_t n_gates;                       /* number of gates that destinations are spread over */
    dlv_gate_of_fn gate_of;                 /* NULL: all use the first gate */
    dlv_way_of_fn way_of;                   /* NULL: all jobs may share connections */
    void *way_of_data;
    dlv_has_source_fn has_source;           /* NULL: all sources can be used */
    void *has_source_data;
    struct lane_reach reach;
    struct dlv_lag lag;
    struct lane_admission admission;
    unsigned result_turn;        /* the next shard to look at for results */
};

/* Full, and not just between two jobs. */
static inline bool lane_clogged(const struct dlv_lane *l) { return (l->full || l->n_jobs >= l->o.jobs_max) && l->jobless_ticks >= 2; }
static inline uint32_t dest_open(const struct dlv_dest *d) { return d->opening + d->idle + d->busy + d->closing; }
/* Connections that stay open if nothing changes. */
static inline uint32_t dest_staying(const struct dlv_dest *d) { return d->opening + d->idle + d->busy - d->draining; }
/* True while the lease allows new transactions. */
static inline bool dest_fresh(const struct dlv_dest *d, pr_mono now)
{
    return d->slots > 0 && !d->barred && now.ms < d->gate->lease.ms && now.ms >= d->silent_until.ms;
}

/* shard.c */
struct dlv_shard *dlv_shard_get(struct dlv_lane *l, uint32_t number); /* NULL: out of range */
/* Notes a term, whatever message it came with: older terms are refused from now on. */
void dlv_shard_seen(struct dlv_lane *l, struct dlv_shard *s, uint64_t term);
/* The shard has no leader that can be reached, and so no gate. */
void dlv_shard_unled(struct dlv_lane *l, struct dlv_shard *s);
void dlv_index_put(struct dlv_lane *l, struct dlv_job *job);
void dlv_index_del(struct dlv_lane *l, struct dlv_job *job);
void dlv_shard_result(struct dlv_lane *l, struct dlv_job *job);
void dlv_shards_tick(struct dlv_lane *l, pr_mono now);

/* job.c */
void dlv_job_return(struct dlv_lane *l, struct dlv_job *job, enum dlv_return_reason reason);
/* Gives back all jobs that have not started. */
void dlv_dest_return_ready(struct dlv_lane *l, struct dlv_dest *d, enum dlv_return_reason reason);

/* way.c */
struct dlv_way *dlv_way_get(struct dlv_dest *d, uint64_t key);
/* Adds a READY job to its way, or removes it. */
void dlv_way_add_job(struct dlv_job *job, bool front);
void dlv_way_remove_job(struct dlv_job *job);
/* Adds a job that no connection may take until it is released. */
void dlv_way_hold_job(struct dlv_job *job);
void dlv_way_release_job(struct dlv_job *job);
/* line.c. The first adds a new job to its way too. The second is for one that is done or given back. */
void dlv_line_add(struct dlv_shard *s, struct dlv_job *job);
void dlv_line_remove(struct dlv_lane *l, struct dlv_job *job);
void dlv_way_add_conn(struct dlv_way *w, struct dlv_conn *conn);
void dlv_way_remove_conn(struct dlv_conn *conn);
/* Call this after conn_move. */
void dlv_way_conn_moved(struct dlv_dest *d, struct dlv_conn *conn, enum dlv_conn_state from);
/* The way that needs a connection most: one without any first, then the one whose job has waited longest. NULL: none. */
struct dlv_way *dlv_way_next_to_open(const struct dlv_dest *d, pr_mono now);
/* The next job of the way, if it lacks its content. */
struct dlv_job *dlv_way_lacking(const struct dlv_way *w);
struct dlv_conn *dlv_way_idle_for_job(const struct dlv_dest *d);
struct dlv_conn *dlv_way_oldest_idle(const struct dlv_dest *d);
/* True when all slots are taken and jobs of another way have waited long enough. */
bool dlv_way_must_yield(const struct dlv_dest *d, const struct dlv_conn *conn, pr_mono now);

/* dest.c */
/* Gives free places to connections that are ready. False: none got one. */
bool dlv_places_give(struct dlv_lane *l, pr_mono now);
/* If connections wait for a place, closes the one that has been idle for longest. */
bool dlv_places_free(struct dlv_lane *l, struct dlv_lane_action *ret, pr_mono now);
/* If others need its place, ends the attempt that has waited longest for a host. */
bool dlv_making_free(struct dlv_lane *l, struct dlv_lane_action *ret, pr_mono now);
/* Destinations that this turn had no room for go on in the next one. */
void dlv_dests_end_turn(struct dlv_lane *l);
/* The connection should take no further mail, though there is some. */
bool dlv_conn_is_over(const struct dlv_dest *d, const struct dlv_conn *conn, pr_mono now);
struct dlv_dest *dlv_dest_find(const struct dlv_lane *l, struct pr_slice name, struct pr_slice pool);
struct dlv_dest *dlv_dest_get(struct dlv_lane *l, struct pr_slice name, struct pr_slice pool);
void dlv_dest_error(struct dlv_dest *d, struct pr_slice error);
void dlv_dest_touch(struct dlv_lane *l, struct dlv_dest *d);
bool dlv_dest_plan(struct dlv_lane *l, struct dlv_dest *d, struct dlv_lane_action *ret, pr_mono now);
/* The destination has no jobs, connections or slots, and no shard asks for it. */
bool dlv_dest_unused(const struct dlv_dest *d, pr_mono now);
void dlv_dest_free(struct dlv_lane *l, struct dlv_dest *d);
/* Marks all destinations that are awake to be looked at again. */
void dlv_dests_touch(struct dlv_lane *l);
void dlv_conn_move(struct dlv_dest *d, struct dlv_conn *conn, enum dlv_conn_state state, pr_mono now);

/* shares.c */
/* A tenant gets another one if it has fewer than this. */
size_t dlv_shares_of_openings(const struct dlv_lane *l);
size_t dlv_shares_of_places(const struct dlv_lane *l);
/* Destinations wait, and none may open a connection before others have ended. */
bool dlv_shares_openings_taken(const struct dlv_lane *l);
/* Whose share a connection for this way uses. */
struct pr_slice dlv_shares_tenant(const struct pr_fair_queue *q, const struct dlv_way *w);
/* Call it when another job may have come for connections that wait for a place. */
void dlv_shares_review(struct dlv_lane *l, struct dlv_dest *d);

/* credit.c */
struct dlv_account *dlv_account_get(struct dlv_dest *d, struct dlv_shard *s);
void dlv_account_free(struct dlv_account *a);
/* Divides the jobs of d among the shards that ask, and sends credits that changed enough. */
void dlv_credit_settle(struct dlv_lane *l, struct dlv_dest *d, pr_mono now);
uint64_t dlv_credit_backlog(const struct dlv_dest *d); /* in the shards that have a leader */
bool dlv_credit_urgent(const struct dlv_dest *d);
/* Tells the shards that have asked that their mail waits for a reason. */
void dlv_credit_explain(struct dlv_lane *l, struct dlv_dest *d);
/* Resets the counters of a shard: new term, or new connection. */
void dlv_credit_begin(struct dlv_lane *l, struct dlv_shard *s);

/* gate.c */
/* Connects a new destination with its gate; gate_leave ends that. */
void dlv_gate_join(struct dlv_lane *l, struct dlv_dest *d);
void dlv_gate_leave(struct dlv_dest *d);
/* When a request to any gate is due. */
pr_mono dlv_gate_next(const struct dlv_lane *l);
uint32_t dlv_gate_wants(const struct dlv_lane *l, const struct dlv_dest *d);
/* The gate need not know of this destination. */
bool dlv_gate_blank(const struct dlv_lane *l, const struct dlv_dest *d);
void dlv_gate_settle(struct dlv_lane *l, struct dlv_dest *d, pr_mono now);
/* Puts the destination into the next request, so that the gate answers for it. */
/* A gate that can be asked has yet to take back slots of the lane. */
bool dlv_gates_have_lent(const struct dlv_lane *l);
void dlv_gate_ask(struct dlv_dest *d);

#endif
