/* internal.h - the data structures of the scheduler core; private to its files.
 *
 * Invariants (sched_check_invariants asserts them):
 *   - a row is on disk only, or it has exactly one job; a job is in exactly one list, named by its state;
 *   - rows of a flow before its cursor all have a job; rows from the cursor on may have one;
 *   - head_due is a lower bound of the due times of the rows of a flow that have no job; if it lies in the future the
 *     flow's timer is armed for it, else the flow is in the heap of its campaign;
 *   - a flow is in the heap iff it has ready jobs, unread due rows or an unfinished flush pass;
 *   - a flow whose tenant or campaign is suspended has no ready jobs, no timer and no backlog, and is in no heap;
 *   - a queue is in the ring of its class, or parked at a quota or at its tenant's share, iff a campaign of it has a flow in its heap;
 *   - sums (available credit, active jobs, backlog) equal what the lists say. */
#ifndef PR_SCHEDULER_CORE_INTERNAL_H
#define PR_SCHEDULER_CORE_INTERNAL_H

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/list.h"
#include "common/base/map.h"
#include "common/base/timerq.h"
#include "scheduler/core/demand_internal.h"
#include "scheduler/core/dues.h"
#include "scheduler/core/probe.h"
#include "scheduler/core/sched.h"

enum {
    SCHED_TENANT_QUANTUM = 8,      /* deficit added per turn, times the tenant's weight */
    SCHED_COST_MAX = 64,           /* a job costs 1 + size / 64 KiB, at most this */
    SCHED_REFUSED_MS = 1000,       /* pause before a row is read again after its ISSUE was refused */
    SCHED_BLOCKED_MS = 5000,       /* a lane that returned a job for lack of a slot gets none for at most so long */
    SCHED_CHECK_MS = 10000,        /* interval of looks at the expiry index */
    SCHED_QUIET_MS = 100,          /* a lower backlog is reported after so long */
    SCHED_TICK_MS = 1000,          /* the longest time without a look at the wall clock, because it may jump */
    SCHED_ABORTED_MS = 1000,       /* pause before an aborted attempt is repeated (nothing was sent, so nothing is in doubt) */
    SCHED_TICK_FLOWS = 128, SCHED_TICK_WAITING = 256, SCHED_STEP_WAITING = 32, SCHED_STEP_DESTS = 1024,
    SCHED_LOAD_SCANS = 8,
    SCHED_COUNT_ROWS = 2048, SCHED_COUNT_MS = 5, /* background counting: after so many rows, a pause of so many ms */
    SCHED_BUSY_JOBS = 16, SCHED_BUSY_FACTOR = 5, /* with so many in flight, such pauses are so much longer */
    SCHED_UNHURRIED_DESTS = 128, SCHED_UNHURRIED_MS = 10,
    SCHED_SMALL_ISSUING = 64,      /* destinations with a small backlog whose ISSUE records are not committed yet */
    SCHED_SEEK_ROWS = 32,          /* to begin a scan costs as much as to read so many */
};

struct flow;
struct dest;
struct lane;

/* A job: a row that is in memory. 128 bytes, from a pool. */
struct job {
    struct pr_list link;    /* list depends on the state: ring of its flow, jobs or held jobs of its lane, refused, quarantined */
    struct job *chain;      /* next in its bucket of the table, or in the free list */
    struct flow *flow;
    struct sched_key key;
    uint64_t size_bytes;
    uint64_t attempt_id;    /* of the last ISSUE; 0: none */
    union {
        uint64_t boot_id;   /* of the process that got it */
        uint64_t wake_ms;   /* for a refused one: monotonic end of the pause */
    };
    struct lane *lane;      /* the lane that got it; NULL in the ring */
    struct dest *dest;      /* whose capacity it uses while active or held */
    struct credit *credit;  /* returned if the job is not sent */
    struct wallet *wallet;  /* the quotas in which it counts as on its way; NULL: none */
    uint32_t n_rcpts;
    uint32_t attempt;
    uint32_t connection;    /* lane's connection id when it was issued */
    uint8_t state;          /* enum sched_where */
    uint8_t losses;
    bool forced : 1;        /* started by a flush: its due time may be in the future */
    bool probe : 1;         /* and by probe.c, not by an operator */
    bool ticket : 1;        /* it has used a ticket of each of them (quota_purse.c) */
    bool unsent : 1, unheard : 1, deferred : 1; /* how its attempt ended */
};

struct flush {
    uint64_t start_ms; /* wall; rows filed later are not in the pass */
    pr_mono until;
    struct sched_key cursor;
    bool only_unreached;
};

struct flow {
    uint32_t id;
    uint8_t class_;
    bool in_heap : 1, cold : 1;
    bool counted : 1;     /* `rows` is exact; until then it leaves out rows that the scan will count */
    bool more : 1;        /* the last scan stopped before the end of the due rows */
    bool unreached : 1;   /* an attempt under this leader has reached no host */
    bool provider : 1, diverted : 1; /* with `way`: its sched_flow_label */
    uint16_t window;
    uint16_t ring_n;
    uint16_t drained;     /* jobs issued since drain_start */
    uint32_t jobs;        /* number in memory, in any state */
    uint32_t rows;
    uint32_t way;
    struct dues dues;     /* of rows: those that are not due yet */
    struct queue *queue;
    struct campaign *campaign;
    struct tenant *tenant;
    struct pr_list ring;  /* ready jobs in key order */
    struct sched_key cursor;
    uint64_t head_due;
    struct pr_timer timer; /* wall clock; fires at head_due */
    struct flow *child, *next, *prev; /* pairing heap */
    uint64_t heap_due;
    struct pr_list of_dest;
    struct pr_list count_link; /* in the list of flows to be counted */
    struct pr_list loaded; /* in sched.loaded, while ring_n > 0 */
    struct flush *flush;
    struct pr_list of_probe; /* while it may have rows that reached no host */
    uint32_t backlog;     /* its part of the destination's backlog */
    uint32_t drain_start; /* the low bits of the monotonic time */
};

struct tenant {
    struct tenant *whole; /* itself, or the tenant that this is a part of: a campaign, or a login or sender of those without a tenant */
    struct tenant *turns; /* itself, or whose turns this campaign uses */
    const struct tenant_stop *stop[2]; /* set while its mail is suspended or slowed; [1]: its transactional mail */
    uint64_t id, rows;    /* rows: of a whole tenant */
    size_t refs;          /* flows and parts */
    struct pr_list queues; /* of a whole tenant */
    size_t active;         /* likewise, for share.c: its jobs in flight, */
    struct pr_list over_share, over_share_link; /* and its queues that wait for fewer of them */
    uint64_t opened_ms; /* wall: when its sending hours last began. Its mail has not been late before that */
    bool changed, rate_changed;
    size_t name_len;
    char name[];
};

/* The flows of a queue that have the same campaign, or none. */
struct campaign {
    struct pr_list link; /* ring of the queue */
    struct flow *root;   /* heap by due time */
    uint32_t n_flows;
};

/* All flows of one tenant and class toward one destination. */
struct queue {
    struct pr_list link; /* ring of the class */
    struct dest *dest;
    struct tenant *tenant;
    struct pr_list campaigns; /* those with work; the first is served next */
    struct campaign unnamed;
    int64_t deficit;
    uint32_t weight;
    uint32_t n_flows;
    uint16_t want;            /* tickets, while it is parked */
    uint8_t class_;
    bool counted;             /* see sched_flow_counted */
    bool over_share;          /* `link` is in that list of its tenant */
    uint32_t told;            /* the part of the backlog that counts for the destination */
    uint64_t backlog;         /* of its flows */
    struct wallet *wallet;    /* its quotas; NULL: none */
    struct purse *parked_at;  /* the one that has no ticket; then `link` is in its list */
    struct pr_list of_tenant;
};

/* A tenant or campaign that the operator has suspended. */
struct tenant_stop {
    char *tenant; /* as in flows; a campaign of all tenants has an empty one */
    pr_mono until;
    struct sched_leeway leeway;
};

static inline const struct tenant_stop *sched_tenant_stop(const struct tenant *t, unsigned class_)
{
    return t->stop[class_ == MAIL_CLASS_TRANSACTIONAL];
}

static inline bool sched_flow_is_stopped(const struct flow *f)
{
    const struct tenant_stop *stop = sched_tenant_stop(f->tenant, f->class_);
    return stop != NULL && stop->leeway.rate_count == 0;
}

struct dest_class {
    struct pr_list queues; /* those with work; the first is served next */
    uint64_t pass;
};

/* Sums over the destinations of a group. */
struct group {
    uint64_t rows, backlog;
    uint64_t busy; /* active and held jobs */
};

/* watchdog.c; all zero while the mail moves. */
struct dest_watch {
    pr_mono since, asked; /* without a result or a reason; when the lanes were first asked for one */
};

struct dest {
    struct sched_dest_ref ref;
    struct group *group;
    struct dest_class classes[MAIL_CLASS_NR];
    uint64_t vtime;
    struct pr_list credits;  /* those with jobs available */
    uint64_t avail;
    uint32_t active;         /* proposed, issuing, in flight */
    uint32_t issuing;
    bool was_small;          /* when the first of those began */
    uint32_t held;
    uint32_t n_flows;
    uint32_t mailing;        /* see sched_demand_marks */
    uint32_t rate_until_s;   /* monotonic; see sched_dest_has_rate */
    uint64_t backlog;
    uint32_t weight;         /* total weight of the flows in heaps */
    uint32_t reported;       /* backlog that was last reported to the lanes */
    struct dest_demand *demand;
    struct dest_watch watch;
    struct dest_probe *probe; /* NULL until it is needed */
    pr_mono quiet_since;     /* since when the backlog has been lower than reported */
    struct pr_list dirty, quiet, waiting; /* waiting: for capacity, or for its next turn */
    struct pr_list flows;
    uint64_t rows, name_hash;
    uint32_t site_failures;
    bool reported_urgent;
    bool unhurried;          /* `dirty` is in that list */
    bool suspended;
    uint64_t failed_bytes;   /* size of the message in the last failure */
    char key[];              /* pool NUL destination */
};

struct credit {
    struct lane *lane;
    struct dest *dest;
    uint64_t allowed, issued;
    uint64_t counted;       /* its part of dest->avail */
    struct pr_list of_lane, of_dest, blocked_link;
    pr_mono blocked_until;
    bool blocked;
    bool yields; /* it is blocked so that other deliverers try first */
};

/* A thread of a deliverer. It keeps its state across connections. */
struct lane {
    struct pr_list link;
    uint64_t holder, boot_id;
    uint32_t connection; /* 0: none */
    uint32_t jobs_max;
    uint32_t active;
    bool draining;
    bool leaving;        /* it has said goodbye */
    bool late, slow;     /* see sched_lane_delayed */
    bool inventoried;    /* its inventory has arrived on this connection */
    struct pr_list jobs; /* proposed, issuing, in flight, committing */
    struct pr_list held;
    pr_mono hold_until;  /* end of the hold time of `held` */
    pr_mono tickets_until; /* until then `held` counts in quotas */
    struct pr_list credits;
    struct lane_demand demand;
    struct pr_map past;  /* credit used on this connection at destinations forgotten since: hash of the name -> jobs + 1 */
};

struct job_table {
    struct job **buckets;
    size_t n_buckets; /* power of two */
    size_t count, max;
    struct job *free_jobs;
    struct job_block *blocks;
};

struct sched {
    struct sched_config cfg;
    const struct sched_actions *act;
    void *data;
    struct pr_now now;
    uint64_t term, attempt_seq;
    bool started, dispatching, in_step;
    bool freed; /* some capacity was freed in this step */

    struct job_table jobs;
    size_t count[SCHED_WHERE_NR];
    size_t active; /* proposed, issuing, in flight */
    uint64_t ready_bytes, active_bytes;
    struct pr_map flows;  /* id -> flow */
    struct pr_map queues; /* destination, class, tenant -> queue */
    struct pr_map campaigns; /* queue, the flows' tenant -> campaign */
    struct pr_map tenants; /* name -> struct tenant */
    uint64_t tenant_ids;
    struct pr_map stops;   /* name -> struct tenant_stop */
    pr_mono stops_next;    /* when the first of them ends */
    struct quotas *quotas; /* quota_purse.h */
    struct pr_map dest_names;
    struct group groups[SCHED_GROUPS_MAX];
    struct dues group_dues[SCHED_GROUPS_MAX];
    struct dest **dests;  /* by id; NULL: free */
    uint32_t *free_ids;   /* n_dests - live_dests of them */
    size_t n_dests, cap_dests, live_dests;
    struct pr_map lanes_by_id, lanes_by_holder, credits;
    struct pr_list lanes;
    struct demands demands;
    struct probes probes;

    struct pr_timerq due;  /* wall: flows by head_due */
    struct pr_list loaded; /* flows with ready jobs, first the one that has sent nothing for longest */
    struct pr_list over_share; /* tenants */
    size_t shared_jobs;        /* see sched_share_jobs */
    struct pr_list dirty, quiet, waiting, again, blocked, refused, quarantined;
    struct pr_list unhurried; /* destinations that become dirty a few at a time */
    pr_mono unhurried_at;
    pr_mono check_at;
    uint32_t watch_cursor;
    bool checking;
    uint64_t rows;
    size_t n_cold, small_issuing;
    size_t n_uncounted;
    struct pr_list uncounted;    /* the first one is being counted */
    struct sched_key count_from; /* of the first flow, rows before this key are counted */
    pr_mono count_at;
    struct sched_row scan_rows[SCHED_SCAN_MAX];
    uint64_t n_issued, n_returned, n_released, n_evicted, n_unknown;
};

/* keys */
static inline int key_cmp(const struct sched_key *a, const struct sched_key *b)
{
    if (a->due_ms != b->due_ms)
        return a->due_ms < b->due_ms ? -1 : 1;
    if (a->msg_id != b->msg_id)
        return a->msg_id < b->msg_id ? -1 : 1;
    return a->group == b->group ? 0 : a->group < b->group ? -1 : 1;
}
/* The smallest key after k. */
static inline struct sched_key key_after(struct sched_key k)
{
    k.group++;
    return k;
}

/* job.c */
void sched_jobs_init(struct job_table *t, size_t max);
void sched_jobs_fini(struct job_table *t);
struct job *sched_job_find(const struct sched *s, uint64_t msg_id, uint32_t group);
/* NULL if the pool is used up, unless `must` is set. Its state is SCHED_ON_DISK; the caller must move it on. */
struct job *sched_job_new(struct sched *s, struct flow *f, const struct sched_row *row, bool must);
/* The only function that changes a state; it updates lists and counters. lane: for states that have one, else NULL. */
void sched_job_move(struct sched *s, struct job *j, enum sched_where to, struct lane *lane);
/* A job that is in flight or held now counts at its flow's destination. */
void sched_job_follow_flow(struct sched *s, struct job *j);
/* Removes the job from memory. Its row must be gone, or the caller must have moved the flow's cursor back. */
void sched_job_free(struct sched *s, struct job *j);
/* The job's row is gone: returns its credit, and cancels its attempt. */
void sched_job_drop(struct sched *s, struct job *j);
void sched_job_to_row(const struct job *j, struct sched_row *ret);
void sched_job_to_issue(const struct sched *s, const struct job *j, struct sched_issue *ret);
static inline bool job_active(enum sched_where state)
{
    return state == SCHED_PROPOSED || state == SCHED_ISSUING || state == SCHED_INFLIGHT;
}

/* heap.c: pairing heap of flows by heap_due */
void sched_heap_insert(struct campaign *c, struct flow *f, uint64_t due);
void sched_heap_remove(struct campaign *c, struct flow *f);
/* The flow has another first job, so equally due flows may now come before it. */
void sched_heap_reorder(struct flow *f);

/* campaign.c; the flow has its queue. */
void sched_campaign_join(struct sched *s, struct flow *f);
void sched_campaign_leave(struct sched *s, struct flow *f);
/* The flow whose turn it is; NULL: none has work. */
struct flow *sched_campaign_next(const struct queue *q);
void sched_campaign_served(const struct flow *f);
uint64_t sched_campaigns_due(const struct queue *q);

/* flow.c */
struct flow *sched_flow_find(const struct sched *s, uint32_t id);
/* The next flows from *cursor on, which begins at 0; 0: there are no more. */
size_t sched_flow_page(const struct sched *s, size_t *cursor, struct flow *page[SCHED_FLOW_PAGE]);
/* Updates timer, heap, backlog and lists. Call it after any change of the flow. */
void sched_flow_update(struct sched *s, struct flow *f);
/* Reads rows until some are ready or none is due. May evict other jobs to make room. False: stopped early (the pool is
 * used up, or enough was read in this turn). Call flow_update afterwards. */
bool sched_flow_load(struct sched *s, struct flow *f);
/* The row at key has no job, so it must be read (again). */
void sched_flow_unread(struct flow *f, const struct sched_key *key);
struct flow *sched_flow_new(struct sched *s, const struct sched_flow_spec *spec);
/* flow_detach removes a flow from its queue and destination; flow_attach adds it to others. */
void sched_flow_detach(struct sched *s, struct flow *f);
void sched_flow_attach(struct sched *s, struct flow *f, struct queue *q);
/* May a row filed now go straight into the ring? */
bool sched_flow_admits(const struct sched *s, const struct flow *f, const struct sched_key *key);
void sched_flow_passed(struct flow *f, const struct sched_key *key);
/* The flow's timer has fired. */
void sched_flow_fire(struct sched *s, struct flow *f);
/* Reads the flow for the first time after a takeover. Call flow_update afterwards. */
void sched_flow_read_cold(struct sched *s, struct flow *f);
void sched_flow_drained(struct sched *s, struct flow *f);
void sched_flow_free(struct sched *s, struct flow *f);
/* Drops the flow's ready jobs from memory. Call flow_update afterwards. */
void sched_flow_unload(struct sched *s, struct flow *f);
/* Drops a job without a lane from memory; its row will be read again. */
void sched_job_forget(struct sched *s, struct job *j);

/* dest.c */
struct dest *sched_dest_find(const struct sched *s, struct pr_slice destination, struct pr_slice pool);
struct dest *sched_dest_open(struct sched *s, struct pr_slice destination, struct pr_slice pool);
/* Frees the destination at the end of the step if nothing refers to it. */
void sched_dest_release(struct sched *s, struct dest *d);
struct queue *sched_queue_get(struct sched *s, struct dest *d, enum mail_class class_, struct tenant *turns, uint32_t weight, bool counted);
void sched_queue_release(struct sched *s, struct queue *q);
void sched_dest_touch(struct sched *s, struct dest *d);
void sched_demand_report(struct sched *s, struct dest *d);
/* The flow had no work, and has some now. */
void sched_demand_joined(const struct flow *f);
void sched_demand_flush(struct sched *s);
void sched_demand_quiet(struct sched *s);
/* A change has touched many destinations at once. Lanes hear of the small ones later, a few at a time. */
void sched_demand_spread(struct sched *s);
void sched_demand_unhurried(struct sched *s);
/* Reports all demand again. */
void sched_demand_again(struct sched *s);
void sched_dest_wait(struct dest *d, struct pr_list *list);

/* pick.c */
void sched_dispatch(struct sched *s, struct dest *d);
/* A credit for the destination whose lane can take a job now; connection 0: of any lane. */
struct credit *sched_pick_credit(struct dest *d, uint32_t connection);
/* May a job of this class use the destination's credit, given the reserve for transactional mail? */
bool sched_class_may_go(const struct sched *s, const struct dest *d, enum mail_class class_);

/* issue.c */
void sched_issue_prepare(struct sched *s, struct job *j, struct credit *c, enum sched_where state);
void sched_credit_give_back(struct job *j);
/* Returns the job to its flow as ready. */
void sched_job_release(struct sched *s, struct job *j, bool lost);

/* Releases jobs whose hold time is over, and forgets lanes without connection and jobs. */
void sched_lanes_expire(struct sched *s);
void sched_refused_wake(struct sched *s);
void sched_credit_update(struct credit *c);
/* NULL: the lane has given none. */
struct credit *sched_credit_find(const struct sched *s, const struct lane *l, const struct dest *d);
/* It gets no more jobs on this connection. */
void sched_lane_drain(struct lane *l);
void sched_credit_block(struct sched *s, struct lane *l, struct dest *d);
void sched_credit_unblock(struct credit *c);
void sched_credits_unblock(struct sched *s);
/* Frees the credits of a destination without mail. Each lane remembers how much it has used. */
void sched_credits_forget(struct sched *s, struct dest *d);

/* count.c */
/* Counts a row that came (by = 1) or went (by = -1). */
void sched_count_row(struct sched *s, struct flow *f, const struct sched_key *key, int by);
/* The flow comes to its destination or leaves it; destinations have other groups. */
void sched_count_move(struct sched *s, const struct flow *f, int by);
void sched_count_regroup(struct sched *s);
void sched_count_step(struct sched *s);
/* The first read of a cold flow has found all its rows. */
void sched_count_whole(struct sched *s, struct flow *f, const struct sched_row *rows, size_t n);

/* flush.c */
/* False if the row was filed after the start of the pass. */
bool sched_flush_includes(const struct sched *s, const struct flow *f, const struct sched_row *row);
void sched_flush_end(struct flow *f);
/* Flushes the rows whose last attempt reached no host. */
void sched_flush_unreached(struct sched *s, struct flow *f);

/* result.c */
/* f: NULL if the flow is not known. */
uint64_t sched_retry_delay(const struct sched *s, const struct flow *f, uint64_t msg_id, uint32_t group, uint32_t attempts_made);

/* share.c */
bool sched_share_admits(const struct sched *s, const struct tenant *whole);
/* May the queue's next job go? False: it has left the ring, and comes back when jobs end. */
bool sched_share_may(struct sched *s, struct queue *q);
void sched_share_job_ends(struct sched *s, struct tenant *whole);
void sched_share_wake(struct sched *s, int tenants_max);

/* tenant.c */
struct tenant *sched_tenant_use(struct sched *s, struct pr_slice name);
void sched_tenant_leave(struct sched *s, struct tenant *t);

/* tenant_stop.c */
/* What mail with this tenant and campaign waits for, or NULL. */
void sched_tenant_stops_find(const struct sched *s, struct tenant *t);
/* Whose queue the flow belongs in. A slowed campaign has its own, because whole queues wait for a quota. */
struct tenant *sched_flow_turns(const struct flow *f);
void sched_tenant_stops_expire(struct sched *s);
void sched_tenant_stops_fini(struct sched *s);

/* quota_purse.c */
void sched_quotas_init(struct sched *s);
void sched_quotas_fini(struct sched *s);
void sched_quota_open(struct sched *s, struct queue *q);
void sched_quota_reopen(struct sched *s, struct queue *q);
/* It waits for the rate of a sched_leeway. */
bool sched_quota_is_slowed(const struct queue *q);
void sched_quota_close(struct sched *s, struct queue *q);
/* It has a wallet: may its next job go? False: it has left the ring, and comes back with a ticket. */
bool sched_quota_may(struct sched *s, struct queue *q);
/* True: it needs no tickets, or has them and nobody else waits for any. */
bool sched_quota_has_plenty(struct sched *s, const struct queue *q);
/* Takes it out of the list of a purse; the caller puts it where it belongs. */
void sched_quota_unpark(struct sched *s, struct queue *q);
/* The job has got a destination; one with a wallet is no longer on its way. */
void sched_quota_job_begins(struct sched *s, struct job *j);
void sched_quota_job_ends(struct sched *s, struct job *j);
/* The lane has been silent for so long that its held jobs are no longer on their way. */
void sched_quota_lane_lost(struct sched *s, struct lane *l);
/* A lease of the takeover whose site is unknown. */
void sched_found_add(struct sched *s, const struct job *j);
/* Counts the queue's backlog at its destination, as far as it can go. */
void sched_queue_tell(struct sched *s, struct queue *q);
/* flow.c: to the end of the ring of its class. */
void sched_queue_join(struct queue *q);
/* Each of its messages needs a connection of its own, because there may be only so many at a time. */
bool sched_quota_alone(const struct queue *q);
/* After sched_quota_may: the credit for the queue's next job, which is c unless the job joins a line of another lane. */
struct credit *sched_quota_credit(struct sched *s, const struct queue *q, struct credit *c);
/* One of its jobs has ended, so the next may join that line. Dispatch afterwards. */
void sched_quota_refill(struct sched *s, struct queue *q);
uint64_t sched_quota_line(const struct job *j);
struct quota_wait {
    struct pr_slice tenant;
    bool everywhere, unanswered;
};
/* False: it does not wait for a quota of its tenant. */
bool sched_quota_waits(const struct sched *s, const struct queue *q, struct quota_wait *ret);

/* sched.c */
void sched_step_begin(struct sched *s, struct pr_now now);
void sched_step_end(struct sched *s);

#endif
