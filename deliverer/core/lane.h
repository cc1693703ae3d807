/* lane.h - the state of one lane: the jobs it holds for each shard and term, the connections each destination may have,
 * the credit of each shard, and the unacknowledged results. Pure.
 *
 *   job:  READY -> STARTED -> DOT -> DONE -> (acknowledged) gone
 *         READY -> returned, gone; STARTED -> READY (another connection)
 *   conn: OPENING -> IDLE <-> BUSY -> CLOSING -> gone
 *
 * Rules it keeps, whatever arrives:
 *   - a job of a term below the highest seen for its shard never starts;
 *   - after self_ms without a message from a shard's leader no job of that shard starts, and unstarted jobs are given
 *     back;
 *   - a connection that is being made or waits for a greeting takes no place from those that move mail, but it
 *     counts against the slots;
 *   - a connection opens only while open < slots and the grant is fresh, counted from when the request was sent; a
 *     lower grant is acknowledged only once open <= slots; after the grant's end nothing starts; after the hold all
 *     connections are cut except those that wait for the reply to a final dot;
 *   - credit outstanding for a destination follows slots x (1 + prefetch) or the pace of a quick host, shared among the shards that asked, by
 *     weight;
 *   - results are repeated until acknowledged.
 *
 * Owns: shards, destinations, accounts. Borrows: jobs and connections, which the caller embeds and frees when they are
 * given back (each call says so). Thread: one at a time. Reentrancy: plain calls, no callbacks. Errors: see each. */
#ifndef PR_DELIVERER_CORE_LANE_H
#define PR_DELIVERER_CORE_LANE_H

#include "common/base/clock.h"
#include "common/base/shares/fair_queue.h"
#include "common/base/list.h"
#include "common/mail/smtp/openings.h"
#include "common/mail/smtp/pushback.h"
#include "common/mail/smtp/reach.h"
#include "deliverer/core/gcra.h"
#include "deliverer/core/journal.h"
#include "deliverer/core/lag.h"
#include "deliverer/core/route.h"

struct dlv_lane_options {
    uint64_t seed;
    unsigned jobs_max;        /* held at once */
    unsigned connections_max; /* that move mail, at once */
    unsigned openings_max;    /* that are being made, wait for a greeting or for their turn to move mail */
    unsigned opens_per_turn;  /* so that quick hosts can answer before thousands more are called; 0: any number */
    unsigned prefetch;        /* jobs beyond the running one, per slot; <= 2 */
    uint64_t idle_ms;         /* an unused connection is closed after this */
    uint64_t self_ms;         /* T_self: longest silence of a shard's leader before its jobs stop */
    uint64_t result_retry_ms;
    uint64_t grant_margin_ms, grant_hold_ms;
};
extern const struct dlv_lane_options dlv_lane_defaults;

enum dlv_phase { DLV_PHASE_READY, DLV_PHASE_STARTED, DLV_PHASE_DOT, DLV_PHASE_DONE };
enum dlv_return_reason {
    DLV_RETURN_NO_SLOT,
    DLV_RETURN_DRAINING,
    DLV_RETURN_STALE_TERM,
    DLV_RETURN_CANCELLED, /* the scheduler cancelled it */
};

struct dlv_lane;
struct dlv_dest;
struct dlv_account;
struct dlv_way;

struct dlv_job {
    /* Set by the caller before dlv_lane_add. */
    struct dlv_ref ref;
    uint32_t shard;
    uint64_t term;
    bool alone; /* no other job may be on its connection at the same time */
    uint64_t line; /* the shard's jobs with this number run one after the other; 0: none */
    bool urgent; /* transactional mail: it overtakes other jobs */
    bool shared; /* there are several tenants, so none may take all connections */
    struct pr_slice tenant;
    /* Written by the lane only. */
    uint8_t overtaken;
    struct {
        unsigned n;       /* connections that were refused while it was next */
        bool unexplained; /* a new connection has refused it */
        bool counted;     /* its deferral has counted for the source */
    } refusals;
    uint64_t way; /* jobs with the same number may share a connection: see way.c */
    enum dlv_phase phase;
    enum dlv_return_reason reason;
    bool cancelled;    /* it must not get another connection */
    bool lacking;      /* its content is not here */
    bool stranded;     /* its connection is */
    pr_mono ask_again; /* for the content, not before */
    unsigned sessions; /* number of connections it has been given to */
    unsigned spared;   /* those of them that did not count */
    struct dlv_dest *dest;
    struct dlv_account *account;
    struct dlv_conn *conn; /* while STARTED or DOT */
    struct dlv_way *waits_in; /* while READY */
    struct dlv_job *ahead, *behind; /* in its line */
    pr_mono received;
    pr_mono sent;           /* when the result was last sent */
    struct pr_list link;    /* in one of these lists: ready, results to send, results sent, returns */
    struct pr_list of_shard;
    struct dlv_job *chain;  /* next job with the same key in the index */
};

enum dlv_conn_state { DLV_CONN_OPENING, DLV_CONN_IDLE, DLV_CONN_BUSY, DLV_CONN_CLOSING };
/* What the host has made of a connection (pushback.h). */
struct dlv_conn_use {
    uint32_t carried, deferred; /* messages */
    bool extra;                 /* it is being made, beyond as many as the host has accepted before */
    bool heard;                 /* the host has said something */
    bool refused;               /* it takes no further job */
    pr_mono began;              /* the present transaction */
};
struct dlv_conn {
    struct dlv_conn_use use;
    struct dlv_dest *dest;
    enum dlv_conn_state state;
    bool draining;  /* closes when its present jobs are done */
    bool aborted;   /* DLV_LANE_ABORT was returned for it */
    bool dot;       /* waits for the reply to a final dot: never cut */
    bool stranded;  /* see dlv_lane_strand */
    bool placed;    /* counts in connections_max; before that it is OPENING */
    bool probe;     /* it is made without a job (reach.h) */
    bool answered;  /* a host has accepted its TCP connection */
    bool gave_way;  /* it is aborted because it got no answer, so that other deliverers try */
    unsigned jobs;  /* on it now */
    bool alone;     /* the latest one must be */
    pr_mono since;  /* when the present state began */
    pr_mono made;   /* when it was ready for the first time */
    uint64_t for_ms; /* how long it takes jobs from then on; 0: no limit */
    uint64_t idle_ms;
    struct dlv_way *way;
    struct pr_list link;
    struct pr_fair_claim opening, place; /* until it has a place or closes; from its greeting on */
    struct pr_list of_way, of_age; /* while IDLE */
};

struct dlv_lane *dlv_lane_new(const struct dlv_lane_options *o, pr_mono now);
/* All jobs and connections must be gone. */
void dlv_lane_free(struct dlv_lane *l);
/* Sets new options for what starts from now on. */
void dlv_lane_configure(struct dlv_lane *l, const struct dlv_lane_options *o);
/* Sets whether the caller lacks memory for more jobs: then new ones are refused. */
void dlv_lane_full(struct dlv_lane *l, bool full);
/* Sets whether the caller is behind with the connections that it has: then no more are opened. */
void dlv_lane_behind(struct dlv_lane *l, bool behind);
/* The caller keeps it up to date. */
struct dlv_lag *dlv_lane_lag(struct dlv_lane *l);
/* For a while now, mail has waited because the lane lacks processor time. */
bool dlv_lane_is_bottleneck(const struct dlv_lane *l, pr_mono now);
/* Sets whether look-ups pile up: then only tenants that make few connections get more. */
void dlv_lane_resolver_busy(struct dlv_lane *l, bool busy);
/* The largest tenant that waits because it has its share of the connections, or an empty name. */
struct pr_slice dlv_lane_over_share(const struct dlv_lane *l);
/* Accepts no new work: unstarted jobs are given back, and the lane wants no more slots. */
void dlv_lane_drain(struct dlv_lane *l);
/* The shard's leader has answered the goodbye of the drained lane. */
void dlv_lane_released(struct dlv_lane *l, uint32_t shard, uint64_t term);
/* False: if the drained lane ended now, a shard might wait for its jobs, or a gate for its slots. */
bool dlv_lane_may_leave(const struct dlv_lane *l);

/* There is a new connection to a node, with a new HELLO: for the shards it leads, credit counts from zero and
 * inventories are due again. Other shards are not affected. */
void dlv_lane_lost(struct dlv_lane *l, uint32_t node);
/* Both ends keep a counter for each destination that a connection has served. True: it is time for a new connection. */
bool dlv_lane_wants_renewal(const struct dlv_lane *l, uint32_t node);

/* --- shards --- */
/* A node (any number chosen by the caller) reports whether it leads a shard. Returns true when the leader speaks to
 * this lane for the first time in this term or on this connection: waiting results go out first, then the inventory,
 * which is due now. A claim with a term below the highest seen is ignored. A report of not leading counts only from the
 * node that led. */
bool dlv_lane_hears(struct dlv_lane *l, uint32_t node, uint32_t shard, uint64_t term, bool leader, pr_mono now);
/* The leader of the shard, as far as known; DLV_NO_NODE: none that can be reached. */
#define DLV_NO_NODE UINT32_MAX
uint32_t dlv_lane_leader(const struct dlv_lane *l, uint32_t shard);
/* Call this for any other message from the leader of the shard's present term. */
void dlv_lane_contact(struct dlv_lane *l, uint32_t shard, uint64_t term, pr_mono now);
/* The same for all shards that the node leads. Returns how many of them have jobs here. */
unsigned dlv_lane_node_lives(struct dlv_lane *l, uint32_t node, pr_mono now);
uint64_t dlv_lane_term(const struct dlv_lane *l, uint32_t shard);
/* Iterates over the jobs of a shard in any phase, for the inventory: start with NULL; NULL ends it. */
struct dlv_job *dlv_lane_shard_next(struct dlv_lane *l, uint32_t shard, const struct dlv_job *after);

/* --- jobs --- */
enum dlv_admit {
    DLV_ADMIT_OK,
    DLV_ADMIT_STALE,     /* old term: give the job back; the lane has not taken it */
    DLV_ADMIT_DUPLICATE, /* the lane has this job already: drop it; not taken */
    DLV_ADMIT_REFUSED,   /* draining or full: give the job back; not taken */
};
enum dlv_admit dlv_lane_add(struct dlv_lane *l, struct dlv_job *job, struct pr_slice destination, struct pr_slice pool,
                            pr_mono now);
/* Adds a result left over by an earlier process; it is reported until acknowledged. */
void dlv_lane_add_done(struct dlv_lane *l, struct dlv_job *job);
struct dlv_job *dlv_lane_find(const struct dlv_lane *l, uint32_t shard, const struct dlv_ref *ref);
/* The leader cancels the job. If READY, it is given back. If STARTED, returns true: the caller aborts the mail on its
 * connection. */
bool dlv_lane_cancel(struct dlv_lane *l, struct dlv_job *job);
/* Gives back a READY job, which cannot be sent from here. It does not count as an attempt. */
void dlv_lane_give_back(struct dlv_lane *l, struct dlv_job *job);
/* The caller has dropped the content of a READY job; it has it again. In between no connection takes the job: DLV_LANE_FETCH says
 * when one is ready for it. */
void dlv_lane_lacks(struct dlv_job *job);
void dlv_lane_has(struct dlv_lane *l, struct dlv_job *job);
/* The next job for a connection that can take one, now STARTED; or NULL. */
struct dlv_job *dlv_lane_take(struct dlv_lane *l, struct dlv_conn *conn, pr_mono now);
/* True if the job's connection is not worth keeping after it: idle ones have to make room, and its destination has no other mail. */
bool dlv_lane_is_last(const struct dlv_lane *l, const struct dlv_job *job, pr_mono now);
/* Call this before the end of the job's content is written. */
void dlv_lane_dot(struct dlv_lane *l, struct dlv_job *job);
/* The host did not read the end of the content, or refused the mail: the job may go to another host. */
void dlv_lane_no_dot(struct dlv_lane *l, struct dlv_job *job);
/* The job is decided. What that means for the destination is reported to the gate; error: text of a failure. */
enum dlv_site { DLV_SITE_OK, DLV_SITE_FAILED, DLV_SITE_UNTOUCHED };
/* Takes a READY job that needs no connection; dlv_lane_done ends it. */
void dlv_lane_begin(struct dlv_lane *l, struct dlv_job *job);
void dlv_lane_done(struct dlv_lane *l, struct dlv_job *job, enum dlv_site site, struct pr_slice error);
/* The job is neither decided nor in doubt: it goes back to the front of the queue. free: this session does not count,
 * up to a limit. False: the job has used all its sessions, so decide it. */
bool dlv_lane_requeue(struct dlv_lane *l, struct dlv_job *job, bool free, pr_mono now);
bool dlv_lane_may_requeue(const struct dlv_job *job, bool free);
/* The scheduler has acknowledged the result: returns the job, for the caller to free. NULL: unknown or not finished. */
struct dlv_job *dlv_lane_ack(struct dlv_lane *l, uint32_t shard, const struct dlv_ref *ref);

/* --- connections --- */
/* The connection counts against the slots of dest from now on. */
void dlv_lane_open(struct dlv_lane *l, struct dlv_conn *conn, struct dlv_dest *dest, pr_mono now);
/* The connection is ready for mail. It becomes IDLE, and gets jobs, once there is a place for it. */
void dlv_lane_ready(struct dlv_lane *l, struct dlv_conn *conn, pr_mono now);
/* The connection takes no further job when it is older than that; 0: no limit. */
void dlv_lane_limit(struct dlv_conn *conn, uint64_t for_ms);
/* It is closed when it has been unused for so long, instead of idle_ms of the options. */
void dlv_lane_keep(struct dlv_conn *conn, uint64_t idle_ms);
/* The connection has no job now, but can take more. */
void dlv_lane_idle(struct dlv_lane *l, struct dlv_conn *conn, pr_mono now);
/* The connection could not be opened. Returns the job that fails with it (now STARTED, to be decided by the caller), or
 * NULL if none is waiting. Call dlv_lane_closed afterwards. */
struct dlv_job *dlv_lane_failed(struct dlv_lane *l, struct dlv_conn *conn, pr_mono now);
void dlv_lane_closing(struct dlv_lane *l, struct dlv_conn *conn);
/* The host's TCP has stopped answering after a final dot. The connection may wait on for the reply, but takes no
 * further job, and no longer uses a slot, a place or credit. */
void dlv_lane_strand(struct dlv_lane *l, struct dlv_conn *conn);
/* The connection is closed; the caller frees it. */
void dlv_lane_closed(struct dlv_lane *l, struct dlv_conn *conn, pr_mono now);

/* Sets the function that tells which jobs may share a connection (way.c). It is called for each new job, and now for
 * all present ones. Connections keep their way, so those made with other settings get no further jobs. NULL: all jobs
 * may share. Returns the previous data. */
typedef uint64_t (*dlv_way_of_fn)(void *data, const struct dlv_job *job);
void *dlv_lane_ways(struct dlv_lane *l, dlv_way_of_fn way_of, void *data);
void *dlv_lane_ways_data(const struct dlv_lane *l);

/* --- destinations --- */
struct pr_slice dlv_dest_name(const struct dlv_dest *d);
struct pr_slice dlv_dest_pool(const struct dlv_dest *d);
uint32_t dlv_dest_gate(const struct dlv_dest *d); /* the shard whose gate keeps its limits */
unsigned dlv_dest_mails_max(const struct dlv_dest *d); /* per connection; 0: no limit */
unsigned dlv_dest_rcpts_max(const struct dlv_dest *d); /* per transaction; 0: no limit */
/* The next job, for choosing the route; NULL if there is none. */
struct dlv_job *dlv_dest_peek(const struct dlv_dest *d);
/* Answers DLV_LANE_OPEN without a connection, after that job has ended. */
void dlv_dest_skip_open(struct dlv_dest *d);

void dlv_lane_demand(struct dlv_lane *l, uint32_t shard, uint64_t term, struct pr_slice destination, struct pr_slice pool,
                     uint32_t backlog, uint32_t weight, pr_mono now);
/* Call it after dlv_lane_demand. urgent: transactional mail waits. asks_why: the shard has seen no mail leave for a while; if the
 * lane or its gate knows a reason, a credit says `explained`. */
void dlv_lane_demand_marks(struct dlv_lane *l, uint32_t shard, struct pr_slice destination, struct pr_slice pool, bool urgent,
                           bool asks_why, pr_mono now);
/* Likewise. Mailings take turns while the lane cannot serve all destinations (admission.h). */
void dlv_lane_demand_mailing(struct dlv_lane *l, struct pr_slice destination, struct pr_slice pool, uint32_t mailing);

/* --- sources --- */
/* Sets the function that tells whether mail can leave from a source (the pool of a destination). It is called for each
 * new destination, and now for all present ones. Where the source cannot be used, the lane asks for no jobs and gives
 * back those that come, but remembers the demand. NULL: always usable. */
typedef bool (*dlv_has_source_fn)(void *data, struct pr_slice pool);
void dlv_lane_sources(struct dlv_lane *l, dlv_has_source_fn has, void *data);

/* The remote host asked for silence. The lane starts nothing more towards it, and tells the gate, which tells all lanes. all: for
 * every pool, not only for this destination's. */
void dlv_lane_silence(struct dlv_lane *l, struct dlv_dest *d, uint64_t for_ms, bool all, pr_mono now);

/* --- gates: one per shard, each for the destinations that hash to it --- */
typedef uint32_t (*dlv_gate_of_fn)(struct pr_slice destination, uint32_t n_shards);
/* Sets the number of gates, as reported by the nodes, and the function that chooses one for a destination. If the
 * number changes, slots lent so far are given up and destinations ask again. */
void dlv_lane_gates(struct dlv_lane *l, uint32_t n_shards, dlv_gate_of_fn gate_of);
struct dlv_want {
    struct pr_slice destination, pool, last_error;
    uint32_t open, wants, ok, site_failures;
    uint64_t acked_seq;
    uint32_t silence_ms; /* of what dlv_lane_silence was told, so much is left; 0: nothing new */
    bool silence_all;
    bool urgent;
    enum mail_reach reach;
    uint32_t openings; /* connections that wait for a turn of the connection rate */
    uint32_t accepted;
    struct mail_pushback pushback;
};
struct dlv_grant {
    struct pr_slice destination, pool;
    uint64_t seq;
    uint32_t slots, mails_per_connection, rcpts_per_mail;
    uint64_t rate_count, rate_per_ms;
    uint32_t idle_ms; /* idle connections close after this time at the latest; 0: as configured */
    bool withheld;    /* there are no slots because of a limit, suspension or back-off */
    bool others_work; /* other lanes deliver mail on this path */
    enum mail_standing standing;
    struct mail_openings openings;
    struct gate_groups groups;
};
/* True when a request should be sent now: something has changed, or the period is over. */
bool dlv_lane_gate_due(const struct dlv_lane *l, uint32_t shard, pr_mono now);
/* Fills one request (its slices are valid until the next call into the lane). full: it has the whole table. */
size_t dlv_lane_gate_request(struct dlv_lane *l, uint32_t shard, struct dlv_want *items, size_t max,
                             uint64_t *ret_epoch, uint64_t *ret_t_seq, bool *ret_full, pr_mono now);
/* The answer to request t_seq. False: ignored, because its epoch is old, or because it came too late to know when the
 * request was sent. */
bool dlv_lane_gate_grant(struct dlv_lane *l, uint32_t shard, uint64_t epoch, uint64_t t_seq, uint32_t ttl_ms,
                         const struct dlv_grant *items, size_t n, pr_mono now);
/* The shard's leader, who runs the gate, has spoken in this term. In a new term the gate knows nothing, so the next
 * request has the whole table. */
void dlv_lane_gate_epoch(struct dlv_lane *l, uint32_t shard, uint64_t epoch, pr_mono now);
/* The gate cannot be reached. After the next epoch is heard, the first request has the whole table. */
void dlv_lane_gate_lost(struct dlv_lane *l, uint32_t shard);

/* --- what to do and to send; call until empty at the end of each turn --- */
enum dlv_lane_action_type {
    DLV_LANE_OPEN,  /* dest: open a connection (dlv_lane_open) */
    DLV_LANE_GIVE,  /* conn, job: a job for an idle connection; it is STARTED and the connection BUSY */
    DLV_LANE_FETCH, /* job: get its content, and call dlv_lane_has; repeated until then */
    DLV_LANE_QUIT,  /* conn: QUIT when its jobs are done */
    DLV_LANE_ABORT, /* conn: close it now */
};
struct dlv_lane_action {
    enum dlv_lane_action_type type;
    struct dlv_dest *dest;
    struct dlv_conn *conn;
    struct dlv_job *job;
};
bool dlv_lane_next(struct dlv_lane *l, struct dlv_lane_action *ret, pr_mono now);
/* The next job to give back, with its reason; the caller sends and frees it. */
struct dlv_job *dlv_lane_next_return(struct dlv_lane *l);
/* The next result to send or to repeat; the lane keeps the job. */
struct dlv_job *dlv_lane_next_result(struct dlv_lane *l, pr_mono now);
struct dlv_credit {
    uint32_t shard;
    uint64_t term;
    struct pr_slice destination, pool;
    uint64_t jobs_allowed;
    bool explained;
    bool declined, has_rate; /* see wire_credit_item */
};
bool dlv_lane_next_credit(struct dlv_lane *l, struct dlv_credit *ret);

/* Call this at dlv_lane_deadline. It handles idle connections, silent shards, ended grants, rates and results to
 * repeat; a request to a gate may be due then as well. */
void dlv_lane_tick(struct dlv_lane *l, pr_mono now);
pr_mono dlv_lane_deadline(const struct dlv_lane *l);

struct dlv_lane_counts {
    size_t jobs, ready, started, done; /* done: unacknowledged results */
    size_t connections, opening, idle, busy;
    size_t destinations, slots;
    size_t waiting; /* destinations in line for a new connection */
};
void dlv_lane_count(const struct dlv_lane *l, struct dlv_lane_counts *ret);
/* No jobs, results or connections left. */
bool dlv_lane_empty(const struct dlv_lane *l);

#endif
