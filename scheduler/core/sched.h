/* sched.h - the scheduler core of one shard: decides what may be sent now, by which lane, and when to try again. It exists only on the
 * shard's leader; a new leader builds it again from the store. scheduler/DESIGN.md explains the algorithms.
 *
 * A row is one entry of the store's schedule: (flow, due, message, group). There is at most one row per (message, group), and it stays
 * until the result of its attempt is applied. The core keeps flows and a small window of rows in memory; the rest stays on disk.
 *
 * Owns: everything it allocates. Borrows: slices and arrays of an event until the call returns; `actions` and its data for its whole
 * life. Thread: one. Reentrancy: actions are called synchronously, in order, from within an event, and must not call back into the
 * core. Errors: wrong input from a peer (unknown destination, lane, attempt) is ignored or answered with a value; a contradiction from
 * our own shell is an assertion. */
#ifndef PR_SCHEDULER_CORE_SCHED_H
#define PR_SCHEDULER_CORE_SCHED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/clock.h"
#include "common/base/err.h"
#include "common/base/list.h"
#include "common/base/slice.h"
#include "common/mail/envelope.h"
#include "scheduler/core/quota.h"

enum { SCHED_RETRY_MAX = 64, SCHED_SCAN_MAX = 512, SCHED_BACKLOG_MAX = 65535, SCHED_GROUPS_MAX = 64 };

struct sched_config {
    uint64_t retry_ms[SCHED_RETRY_MAX]; /* delay after the 1st, 2nd ... attempt; the last one repeats */
    size_t n_retry;
    uint64_t retry_transactional_ms; /* a step before those; 0: none */
    unsigned retry_jitter_percent;
    bool probes;              /* mail that reached no host leaves as soon as one answers */
    uint64_t hold_time_ms;    /* how long leases of a silent lane are held */
    uint64_t flush_time_ms;   /* a flush pass that takes longer is dropped */
    size_t jobs_max;          /* rows in memory: ready, in flight, held */
    size_t inflight_max;      /* issued and unfinished */
    unsigned window_min, window_max;            /* rows a flow reads ahead; window_max <= SCHED_SCAN_MAX */
    unsigned class_weight[MAIL_CLASS_NR];       /* stride: 16 : 4 : 1 */
    unsigned reserve_percent; /* of a destination's credit, for transactional mail ... */
    unsigned reserve_from;    /* ... if it has at least this much: 4 slots with prefetch 2 */
    unsigned poison_limit;    /* a job that was lost with its lane so often is quarantined */
    uint64_t seed;
    uint32_t shard, n_shards; /* this one; the number of homes, which keep the quotas */
};
/* Sets the defaults of scheduler/DESIGN.md. */
void sched_config_default(struct sched_config *c);

/* ---- rows and attempts ---- */

/* Position in a flow; ordered by due, msg_id, group, like the keys of the store. */
struct sched_key {
    uint64_t due_ms; /* wall */
    uint64_t msg_id;
    uint32_t group;
};
struct sched_row {
    uint32_t flow;
    struct sched_key key;
    uint32_t attempt; /* attempts made so far */
    uint32_t n_rcpts;
    uint64_t size_bytes;
    bool untried; /* in the scans of a flush: it has had no attempt, and waits for a back-off, not for its release */
};
struct sched_ref {
    uint64_t msg_id;
    uint32_t group;
    uint64_t attempt_id; /* unique in the shard for ever: term << 40 | counter */
};
/* An ISSUE record and the job that follows it. holder identifies the lane across connections and restarts: a hash of
 * node id and lane number, computed by the shell. */
struct sched_issue {
    struct sched_ref ref;
    struct sched_row row;
    uint32_t lane; /* connection */
    uint64_t holder, boot_id;
    pr_wall issued;
    struct pr_slice pool; /* whose credit and ticket it has used, wherever its flow has moved since; borrowed until the next event */
    struct pr_slice destination; /* likewise */
    uint64_t line; /* the lane must run the jobs with this number one after the other; 0: none */
    bool alone; /* its tenant may have so many messages on their way: each has a connection of its own */
};

/* ---- actions ---- */

struct sched_scan {
    uint32_t flow;
    struct sched_key from; /* inclusive; as high as possible, so that the seek skips tombstones */
    uint64_t until_due_ms; /* inclusive */
    size_t limit;          /* <= SCHED_SCAN_MAX */
};
struct sched_scan_end {
    size_t n;             /* rows given */
    uint64_t next_due_ms; /* due time of the flow's next row after those given, even if it is later than until_due_ms; UINT64_MAX: none */
};

/* A destination as known to limits and the bus. ids are small numbers, and stay the same while the destination is known. */
struct sched_dest_ref {
    uint32_t id;
    struct pr_slice destination, pool; /* borrowed until the destination is forgotten */
};

struct sched_actions {
    /* Fills rows[limit] with the rows of a flow in key order, from the applied state (including leased rows). */
    void (*scan)(void *data, const struct sched_scan *scan, struct sched_row *rows, struct sched_scan_end *ret);
    /* Commits an ISSUE record and then calls sched_issue_done. Collect them for the next log entry. */
    void (*issue)(void *data, const struct sched_issue *issue);
    /* The ISSUE is committed: sends the job. */
    void (*send_job)(void *data, const struct sched_issue *issue);
    /* Tells the lane that it need not finish this attempt. */
    void (*cancel)(void *data, uint32_t lane, const struct sched_ref *ref);
    /* Releases the lease of this attempt if it still has one. In the log this must come before any ISSUE that is asked
     * for later. */
    void (*free_lease)(void *data, const struct sched_ref *ref);
    /* Reports a backlog to the lanes of demand.h. Called only for changes that matter, and not for each single one. backlog 0: nothing waits. */
    void (*demand)(void *data, const struct sched_dest_ref *dest, uint32_t backlog, uint32_t weight);
    /* Searches the index of expiry and delay warnings up to this time, commits what is due, and then calls sched_checks_done. */
    void (*check)(void *data, pr_wall until);
    /* This row was lost with its lane poison_limit times. It stays in memory, held. Log it, and commit a hold. */
    void (*quarantine)(void *data, const struct sched_row *row, uint32_t losses);
    /* Returns the destination's group (sched_group_rows), below SCHED_GROUPS_MAX. Called once, and by sched_regroup. NULL: 0. */
    unsigned (*group)(void *data, struct pr_slice destination);
    /* The quota of a tenant at a destination, or everywhere (empty). False: none. Called for new combinations, and by
     * sched_quotas_configure. NULL: there are no quotas. */
    bool (*quota)(void *data, struct pr_slice tenant, struct pr_slice destination, struct sched_quota *ret);
    /* The same for a quota that all tenants share with other destinations; it appends a name for those. */
    bool (*shared_quota)(void *data, struct pr_slice destination, struct pr_buf *name, struct sched_quota *ret);
    /* Sends it to the leader of shard ask->keeper; if its epoch is 0, to whoever may be that. */
    void (*quota_ask)(void *data, const struct quota_ask *ask);
    /* Appends the name of the warm-up budget that mail to this destination needs. False: none. Called like `quota`. NULL: none. */
    bool (*warmup)(void *data, const struct sched_dest_ref *dest, struct pr_buf *ret_name, uint32_t *ret_keeper);
    /* The destination's own intervals between attempts, borrowed; returns their number, or 0. NULL: none has any. */
    size_t (*retry)(void *data, struct pr_slice destination, const uint64_t **ret_intervals_ms);
    /* True: no job may leave for it, whatever credit there is. Called once, and by sched_suspensions_changed. NULL: false. */
    bool (*suspended)(void *data, const struct sched_dest_ref *dest);
    /* The row's last attempt reached no host; a route names the flow's next hop. NULL: false. */
    bool (*unreached)(void *data, const struct sched_row *row);
    bool (*routed)(void *data, uint32_t flow);
    /* Called now and then during a pass over all flows. May be NULL. */
    void (*working)(void *data);
};

/* ---- lifecycle ---- */

struct sched;
struct sched *sched_new(const struct sched_config *config, const struct sched_actions *actions, void *data);
void sched_free(struct sched *s);
/* Applies changed settings: retry list, limits. */
void sched_configure(struct sched *s, const struct sched_config *config);

/* Takeover, after the barrier of the term was committed:
 *   sched_start, sched_flow_added for each flow of the store (cold = true), sched_lease_found for each lease,
 *   sched_leases_done. From then on it dispatches, and reads cold flows in the background.
 * Entries applied since the start of the scans are reported as usual, in their order. */
void sched_start(struct sched *s, struct pr_now now, uint64_t term);
/* Leadership is lost: forgets everything and calls no action. Also required before a new sched_start. */
void sched_stop(struct sched *s);

/* ---- effects of applied entries ---- */

struct sched_flow_spec {
    uint32_t flow;
    struct pr_slice tenant;      /* see pr_mail_flow_tenant */
    enum mail_class class_;
    struct pr_slice pool;
    struct pr_slice destination; /* from the routes: the routing domain or the next hop's text */
    uint32_t weight;             /* of the tenant, 0 for 1 */
    bool cold;                   /* rows may exist already: they are read and counted in the background */
};
/* Call it once per flow id. */
void sched_flow_added(struct sched *s, struct pr_now now, const struct sched_flow_spec *spec);
/* The route changed: same flow, other destination. */
void sched_flow_moved(struct sched *s, struct pr_now now, uint32_t flow, struct pr_slice destination,
                      struct pr_slice pool);
/* counted: the flow's mail has been counted in today's warm-up budget of its source, and needs no other ticket of it. */
void sched_flow_counted(struct sched *s, struct pr_now now, uint32_t flow, bool counted);
/* The lanes have not heard of this destination's backlog: reports it to them (again). */
void sched_demand_repeat(struct sched *s, struct pr_now now, struct pr_slice destination, struct pr_slice pool);
/* Calls the action `suspended` again for all destinations. */
void sched_suspensions_changed(struct sched *s, struct pr_now now);
/* What a demand says besides its numbers; the action `demand` may call this. See wire_demand_item. */
struct sched_demand_marks {
    bool urgent, asks_why;
    uint32_t mailing;
};
struct sched_demand_marks sched_demand_marks(const struct sched *s, const struct sched_dest_ref *dest);
/* True if the flow has no rows and has sent nothing for this time. */
bool sched_flow_unused(const struct sched *s, struct pr_now now, uint32_t flow, uint64_t for_ms);
/* The store has deleted the flow, because it had no rows for a long time. */
void sched_flow_gone(struct sched *s, struct pr_now now, uint32_t flow);

/* A row was added: a new message, a deferral, a release. Everything that can be issued is issued within this call. */
void sched_row_filed(struct sched *s, struct pr_now now, const struct sched_row *row);
/* A row was removed: its result was applied (if it was deferred, the new row is filed next), or it was held, deleted,
 * expired, or moved by a retry. A running attempt is cancelled. */
void sched_row_gone(struct sched *s, struct pr_now now, uint32_t flow, const struct sched_key *key);

/* ---- issue ---- */

/* An ISSUE was committed (ok) or refused; call it in log order. The row of a refused one returns to its flow. */
void sched_issue_done(struct sched *s, struct pr_now now, const struct sched_ref *ref, bool ok);

/* May the job of this row, which is about to be proposed, be issued in the same log entry? 0: yes; put *ret_issue into
 * the entry after the row. Capacity is reserved. Afterwards call
 *   - if the entry is applied: sched_row_filed(row), then sched_issue_done(ref, ok);
 *   - otherwise: sched_propose_abort(ref).
 * PR_EAGAIN: no (no credit, other jobs wait, unknown flow, not dispatching): propose the row alone. lane: allow only
 * this one (for further groups of a message, which share a lane in one ENQUEUE), 0: any. */
PR_MUST_USE int sched_propose(struct sched *s, struct pr_now now, const struct sched_row *row, uint32_t lane,
                              struct sched_issue *ret_issue);
void sched_propose_abort(struct sched *s, struct pr_now now, const struct sched_ref *ref);

/* ---- lanes ---- */

/* A thread of a deliverer has connected (HELLO). lane: id of this connection, not 0, never used before in this term. An
 * older connection of the same holder counts as down. Its INVENTORY must follow, after the results of its crash journal. */
void sched_lane_up(struct sched *s, struct pr_now now, uint32_t lane, uint64_t holder, uint64_t boot_id, uint32_t jobs_max);
/* The connection is lost or silent. Its jobs are held until the holder's inventory, but at most for hold_time. */
void sched_lane_down(struct sched *s, struct pr_now now, uint32_t lane);
/* The lane is stopping, and refuses every job from now on. Its inventory must follow: what that lacks is ready at once. */
void sched_lane_goodbye(struct sched *s, struct pr_now now, uint32_t lane);
/* In any state in which the store has, or may get, a lease for it. */
bool sched_lane_has_jobs(const struct sched *s, uint32_t lane);
/* A total since sched_lane_up. The latest value counts, and may be lower than the one before. */
void sched_credit(struct sched *s, struct pr_now now, uint32_t lane, struct pr_slice destination, struct pr_slice pool,
                  uint64_t jobs_allowed);
enum sched_return { SCHED_RETURN_NO_SLOT, SCHED_RETURN_DRAINING, SCHED_RETURN_STALE_TERM, SCHED_RETURN_NR };
void sched_returned(struct sched *s, struct pr_now now, uint32_t lane, const struct sched_ref *refs, size_t n,
                    enum sched_return reason);

enum { SCHED_ATTEMPT_TERM_SHIFT = 40 }; /* an attempt id begins with its leader's term */
struct sched_lease {
    struct sched_row row; /* of the leased group */
    uint64_t attempt_id;
    uint64_t holder, boot_id;
    bool restored;     /* from a backup: the attempt ended long ago, so nobody is waited for */
    bool site_unknown; /* its flow may yet move to a site; sched_flow_site_known follows */
};
/* Only during a takeover: a lease of the store. It is held until its holder's inventory. */
void sched_lease_found(struct sched *s, struct pr_now now, const struct sched_lease *lease);
void sched_leases_done(struct sched *s, struct pr_now now);
/* The flow has its real destination now, where its leases count from now on. */
void sched_flow_site_known(struct sched *s, struct pr_now now, uint32_t flow);

struct sched_inventory_item {
    struct sched_ref ref;
    bool done; /* finished; its result follows or is on its way */
};
/* The attempts that the lane has, in one or more calls; last marks the final one. Listed attempts are in flight again. Held
 * ones of the same holder that are not listed are ready at once. Listed ones that are no longer current are cancelled. */
void sched_inventory(struct sched *s, struct pr_now now, uint32_t lane, const struct sched_inventory_item *items, size_t n,
                     bool last);

/* ---- results ---- */

struct sched_result {
    struct sched_ref ref;
    uint32_t lane;
    bool pending_left;   /* some recipient is neither delivered nor failed */
    bool aborted;        /* every recipient is ABORTED: nothing was decided, and nothing is in doubt */
    bool untried;        /* the lane has kept it from the host, which counts as no attempt */
    bool site_failure;   /* scope SITE: the failure concerns the whole destination */
    bool unheard;        /* the host has answered nothing about the message */
    bool unreached;      /* no host was there to hear of it */
    pr_wall expiry;      /* expiry of the message, {0}: unknown */
};
struct sched_decision {
    bool current;        /* the attempt is the current one; otherwise the state machine accepts only DELIVERED */
    bool expire;         /* the message has expired: bounce its pending recipients instead of deferring them */
    bool uncounted;      /* it was a probe that reached no host, which counts as no attempt */
    uint64_t next_due_ms; /* for the new row, if a recipient stays pending; includes the jitter */
};
/* The source of the current attempt, wherever its flow has moved since; empty: none. Borrowed until the next event. */
struct pr_slice sched_attempt_source(const struct sched *s, const struct sched_ref *ref);
/* 0: propose the result with *ret_decision; report the effects (row_gone, row_filed), then call sched_result_done.
 * PR_EEXIST: a result of this attempt is already being committed: drop this copy, its acknowledgement will follow.
 * PR_ECLOSED: the journal says that the process died before it began to send. The job counts as lost once, and is ready
 * again or in quarantine. Commit nothing, but acknowledge the result. */
PR_MUST_USE int sched_result(struct sched *s, struct pr_now now, const struct sched_result *result,
                             struct sched_decision *ret_decision);
/* Call it after the effects: if the state machine accepted the attempt as current, these are sched_row_gone for its row
 * and sched_row_filed for what was deferred. ok false: not committed; the lane will repeat its result. */
void sched_result_done(struct sched *s, struct pr_now now, const struct sched_ref *ref, bool ok);

/* The shell has not sent this job, and will commit a result of its own: lane and destination get back what it has used. Go on as after
 * sched_result. False: the job is no longer in flight. */
PR_MUST_USE bool sched_withdraw(struct sched *s, struct pr_now now, const struct sched_ref *ref);

/* ---- operator ---- */

/* Tries again now (destination empty: everything): one pass over the rows that were filed before now, whatever their
 * due times. Writes nothing; limits and credit still apply. (Call gate_flush too.) */
void sched_flush(struct sched *s, struct pr_now now, struct pr_slice destination);
/* Number of rows that a flush concerns: neither in progress, nor of a suspended tenant. */
uint64_t sched_waiting(const struct sched *s, struct pr_slice destination);
/* The same for one flow, where a destination has the mail of many domains. */
void sched_flush_flow(struct sched *s, struct pr_now now, uint32_t flow);
uint64_t sched_flow_waiting(const struct sched *s, uint32_t flow);

#define SCHED_GUARD_MARK "\x1c" /* before a name: a second suspension of it, which the reputation guard has made */
#define SCHED_HOURS_MARK "\x1b" /* before the name of a campaign that is outside its sending hours */
#define SCHED_ALL_TENANTS ""
#define SCHED_UNREAD_TENANTS "\x7f" /* all too, with an end of its own: their limits cannot be read */
#define SCHED_ALL_CAMPAIGNS "\x7f\x7f" /* all mail that has a campaign */
/* Issues nothing more of this tenant until that time (PR_MONO_NEVER: until it is resumed), not even in a flush. The shell recalls
 * the jobs that have left. Writes nothing, and does not affect other tenants. Call it after sched_start; the flows need not be known yet.
 * A campaign is named as pr_mail_flow_campaign does. */
void sched_suspend_tenant(struct sched *s, struct pr_now now, struct pr_slice tenant, pr_mono until);
/* The same with exceptions; it replaces a suspension of that name. All zero: none. */
struct sched_leeway {
    bool transactional;               /* such mail is not affected */
    uint64_t rate_count, rate_per_ms; /* the rest is sent at this rate, which is a quota over all shards and destinations */
};
void sched_restrain_tenant(struct sched *s, struct pr_now now, struct pr_slice tenant, pr_mono until, struct sched_leeway leeway);
void sched_resume_tenant(struct sched *s, struct pr_now now, struct pr_slice tenant);
/* These are all the campaigns that are outside their sending hours now. They are stopped like suspended ones.
 * True: that has changed. */
bool sched_close_campaigns(struct sched *s, struct pr_now now, const struct pr_slice *names, size_t n);
/* When the row was due, or when its campaign's hours began after that. */
uint64_t sched_row_sendable_ms(const struct sched *s, const struct sched_row *row);

/* ---- quotas (quota.h) ---- */

/* The keeper to listen to. Unless it stands in, its epoch is stored: no leader of this shard will listen to an earlier one. */
void sched_quota_keeper_known(struct sched *s, struct pr_now now, uint32_t keeper, uint64_t epoch);
/* Call it for each entry that is committed. */
void sched_commit_took(struct sched *s, uint64_t ms);
void sched_quota_grant(struct sched *s, struct pr_now now, const struct quota_grant *grant);
/* Call it after each batch of events, and at its deadline: asks for what is wanted, and gives back what is not. */
void sched_quotas_ask(struct sched *s, struct pr_now now);
pr_mono sched_quotas_deadline(const struct sched *s);
/* For how long mail has waited for tickets without an answer from the keeper on this shard. */
uint64_t sched_quotas_unanswered_ms(const struct sched *s, uint32_t keeper);
/* No ticket of this warm-up budget can be had for now, so such mail should use other sources. The number changes with any answer. */
bool sched_quota_spent(const struct sched *s, struct pr_slice name, enum mail_class class_);
uint64_t sched_quotas_moves(const struct sched *s);
/* A host has accepted a message under this warm-up budget. */
void sched_quota_accepted(struct sched *s, struct pr_slice name, uint32_t keeper, enum mail_class class_);
/* Other quotas apply. */
void sched_quotas_configure(struct sched *s, struct pr_now now);
/* The same for one tenant, at the cost of its queues and of the jobs that are on their way. */
void sched_quotas_configure_tenant(struct sched *s, struct pr_now now, struct pr_slice tenant);

/* ---- time ---- */

/* Call sched_tick at or soon after this time. Events may change it, so ask again after each batch. */
pr_mono sched_deadline(const struct sched *s);
void sched_tick(struct sched *s, struct pr_now now);
/* more: some rows below the `until` of the check are left. */
void sched_checks_done(struct sched *s, struct pr_now now, bool more);

/* ---- looking in ---- */

struct sched_stats {
    uint64_t rows;  /* all rows of the shard that were counted so far */
    uint64_t waiting, later; /* of rows: not in progress; of these, not due yet */
    size_t flows, destinations, lanes;
    size_t ready;   /* in memory, could be sent now */
    size_t issuing, inflight, held, committing, quarantined;
    uint64_t ready_bytes, inflight_bytes; /* content of the ready and of the active jobs, as far as known */
    size_t cold, uncounted; /* flows that were not read or not counted yet since the takeover */
    uint64_t issued, returned, released, evicted, unknown_results; /* since sched_start */
};
void sched_stats(const struct sched *s, struct sched_stats *ret);

struct sched_dest_info {
    struct sched_dest_ref ref;
    uint64_t rows;         /* all */
    uint64_t later;        /* of rows: not due yet, and not stopped */
    uint64_t backlog;      /* what lanes are told of: due now, of long queues a part */
    uint64_t limited;      /* rows, due or not, that wait for a quota of their tenant; not in backlog */
    uint64_t unanswered;   /* of limited: the keeper of the quota does not answer, so the limit may not be reached */
    struct pr_slice limited_tenant; /* the one with the most rows; borrowed until the next event */
    bool limited_everywhere;        /* its quota for all destinations */
    uint64_t stopped;      /* rows of suspended tenants and campaigns: included in rows, but in neither later, backlog nor next_due_ms */
    struct pr_slice stopped_tenant; /* the suspended tenant or campaign with the most rows; borrowed until the next event */
    size_t inflight, held;
    uint64_t next_due_ms;  /* earliest due time of the waiting rows, UINT64_MAX: none waits */
    uint32_t next_flow;    /* the flow of that row */
    uint64_t credit;       /* jobs that the lanes would accept now */
    unsigned site_failures; /* in a row */
};
/* Fills up to cap entries, starting at *cursor (0 at first). Sets *cursor to the next position, 0 at the end. */
size_t sched_dest_list(const struct sched *s, uint32_t *cursor, struct sched_dest_info *out, size_t cap);
/* The same without a look at their flows, which takes most of the time. */
struct sched_dest_size {
    struct sched_dest_ref ref;
    uint64_t rows, name_hash; /* pr_hash of the destination, with the seed 0 */
};
size_t sched_dest_sizes(const struct sched *s, uint32_t *cursor, struct sched_dest_size *out, size_t cap);
/* Also those of jobs; 0 for an unknown flow. */
uint64_t sched_flow_rows(const struct sched *s, uint32_t flow);
struct sched_flow_info {
    uint64_t rows, later, last; /* all; of these, not due yet; of those, due within a minute of the last one */
    uint64_t issued;            /* of the due ones: an attempt has begun, and its result is not stored yet */
    uint64_t last_due_ms;       /* of the later ones, rounded down by some seconds */
    bool flushing;              /* rows are being taken out of their order */
    bool counted;               /* false: the leader is new, and the numbers are still too small */
    bool limited, limited_everywhere, unanswered; /* as in sched_dest_info */
    bool restrained;            /* its tenant or campaign is suspended or slowed */
    bool failing;               /* the last attempt at its destination was a site failure */
};
struct sched_flow_info sched_flow_info(const struct sched *s, uint32_t flow);
/* What the shell knows of a flow. The core only keeps it, so that a census needs no look at the shell's own record. */
struct sched_flow_label {
    uint32_t way;  /* a hash of pool and source */
    bool provider; /* the recipients' destination is one */
    bool diverted; /* the mail goes to a relay instead */
};
void sched_flow_label(struct sched *s, uint32_t flow, struct sched_flow_label label);
struct sched_listed_flow {
    uint32_t flow;
    struct sched_flow_label label;
    enum mail_class class_;
    uint64_t campaign_id, campaign_flows; /* of its tenant if it has no campaign */
    uint64_t dest_rows, dest_hash;        /* as in sched_dest_size */
    struct sched_flow_info info;
};
/* Works like sched_dest_list. */
enum { SCHED_FLOW_PAGE = 32 };
size_t sched_flow_list(const struct sched *s, uint32_t *cursor, struct sched_listed_flow out[SCHED_FLOW_PAGE]);
/* A new leader has not counted all rows yet. */
bool sched_is_counting(const struct sched *s);
/* The pause between two steps of reading in the background: longer than this while mail is being sent. */
uint64_t sched_background_pause_ms(const struct sched *s, uint64_t least_ms);
/* Works like sched_dest_list, but no event may come between the calls. A tenant is known while it has flows. */
struct sched_tenant_info {
    struct pr_slice tenant; /* borrowed until the next event */
    uint64_t rows;
};
size_t sched_tenant_list(const struct sched *s, size_t *cursor, struct sched_tenant_info *out, size_t cap);
/* PR_ENOTFOUND. */
PR_MUST_USE int sched_dest_get(const struct sched *s, struct pr_slice destination, struct pr_slice pool,
                               struct sched_dest_info *ret);

typedef bool (*sched_skip_fn)(void *data, const struct sched_dest_ref *dest);

/* Since when the mail has been due that has waited longest at a destination although it could be sent. UINT64_MAX: there
 * is none, or no lane serves the destination although there are lanes (failing hosts). */
struct sched_backlog {
    const struct sched_dest_ref *dest;
    uint64_t due_ms;
    uint64_t unthrottled_due_ms; /* without mail under a rate limit or a quota */
};
typedef void (*sched_backlog_fn)(void *data, const struct sched_backlog *backlog);
/* Calls fn for those with due mail among up to `max` destinations from *cursor on, which is 0 at first and after the last. */
void sched_backlogs_each(const struct sched *s, uint32_t *cursor, size_t max, sched_backlog_fn fn, void *data);
/* A lane says that the destination has a rate limit. That counts for some minutes, in which lanes repeat it. */
void sched_dest_has_rate(struct sched *s, struct pr_now now, struct pr_slice destination, struct pr_slice pool);

/* The waiting rows of all destinations of a group; this does not look at each destination. */
struct sched_group_info {
    uint64_t ready;     /* due now, also of suspended tenants */
    uint64_t scheduled; /* due later */
};
struct sched_group_info sched_group_rows(const struct sched *s, unsigned group);
/* Asks for the group of each destination again, because it may have changed. */
void sched_regroup(struct sched *s);

/* Where a row is: for `msg get` and for tests. */
enum sched_where {
    SCHED_ON_DISK, SCHED_READY, SCHED_PROPOSED, SCHED_ISSUING, SCHED_INFLIGHT, SCHED_HELD, SCHED_COMMITTING,
    SCHED_QUARANTINED, SCHED_WHERE_NR,
};
extern const char *const sched_where_names[SCHED_WHERE_NR];
enum sched_where sched_where(const struct sched *s, uint64_t msg_id, uint32_t group);
/* The flow of a job that a lane has; 0: none has it. *ret_suspended: it would not be issued now. */
uint32_t sched_flow_at_lane(const struct sched *s, const struct sched_ref *ref, bool *ret_suspended);

#endif
