/* shard_internal.h - private to shard_*.c: one shard's parts, and the tasks of each file.
 *
 *   shard.c           thread, loop, mailbox, end of turn, admission, views
 *   shard_batch.c     commands gathered into log entries, entries in flight, effects back to the waiters
 *   shard_takeover.c  becoming leader: flows and leases into the core; leadership lost
 *   shard_enqueue.c   ENQUEUE and PART of ingress, acknowledgements
 *   shard_jobs.c      the core's actions towards deliverers: issue, job, demand, cancel; bodies
 *   shard_results.c   RESULT, RETURN, CREDIT, INVENTORY of deliverers
 *   shard_reports.c   expiry, delay warnings, failure reports: DSNs
 *   shard_dsn.c       reports as messages, for senders and the postmaster
 *   shard_timing.c    releases and deadlines
 *   shard_warmup.c    what may leave from new sources each day
 *   shard_admin.c     actions of operators
 *   shard_listing.c   destinations, sources and tenants with their waiting mail
 *   shard_replace.c   other recipients for a message
 *   shard_raft.c      the Raft host: start, frames in and out, statistics
 *   shard_cluster.c   members of the group and its leader, as the cluster's record requires
 *   shard_repeat.c     commands that must be proposed again if they were not accepted
 *   shard_clock.c     the shard's time, which decides when mail expires
 *   shard_history.c   events of messages, for operators who follow one
 *   shard_suspend.c   suspensions by operators
 *   shard_silence.c   silences that remote hosts have asked for
 *   shard_blocked.c   another way for transactional mail where a source is not wanted
 *   shard_damage.c    a store that cannot be read
 *   shard_members.c   the deliverers that may hold slots of this shard's gate
 *   shard_held.c      the gate's records of what lanes may hold
 *   shard_notes.c     what ingress nodes have learned about clients
 *   shard_events.c    the event log; what ingress nodes have heard
 *   shard_suppress.c  recipients that must not get mail
 *   shard_sites.c     the destination of a domain's mail, by its mail exchangers */
#ifndef PR_SCHEDULER_SHARD_SHARD_INTERNAL_H
#define PR_SCHEDULER_SHARD_SHARD_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

#include "common/base/map.h"
#include "common/base/rng.h"
#include "common/conf/shares.h"
#include "scheduler/storage/raft/raft_host.h"
#include "common/mail/dsn/dsn.h"
#include "common/sys/clock.h"
#include "common/daemon/daemon.h"
#include "common/daemon/daemon_metrics.h"
#include "scheduler/core/queue_clock.h"
#include "scheduler/core/site_book.h"
#include "scheduler/state/metrics.h"
#include "scheduler/shard/shard.h"
#include "scheduler/shard/reports/shard_suppress.h"
#include "scheduler/shard/limits/shard_walls.h"
#include "scheduler/state/silence.h"

enum { ISSUE_REFS_MAX = 16, SHARD_HISTORY_GROUPS = 1000, SHARD_HISTORY_REPLIES = 16 };

/* What to do when a command has been applied. */
enum waiter_kind { WAIT_NONE, WAIT_ENQUEUE, WAIT_PART, WAIT_ISSUE, WAIT_RESULT, WAIT_CHECK, WAIT_ADMIN, WAIT_MEMBER,
                   WAIT_CLUSTER, WAIT_AGAIN, WAIT_REPORT, WAIT_FLOW, WAIT_SILENCE, WAIT_HELD, WAIT_NOTES,
                   WAIT_TLS_REPORT, WAIT_SWITCH /* of the event log */,
                   WAIT_WRITE /* admin: a reference, or NULL; key and seq: heard items and their length, or NULL */,
                   WAIT_HEARD /* the same, answered like an ENQUEUE */,
                   WAIT_KEEPER /* seq: the shard; msg_id: its epoch */,
                   WAIT_BUDGET /* msg_id: id of the account; ref: period and amount. Or msg_id 0, seq: the shard whose bounds are stored */ };
struct waiter {
    enum waiter_kind kind;
    struct peer peer;        /* ENQUEUE, PART, RESULT: who gets the answer */
    struct wire_token token; /* ENQUEUE, PART */
    uint64_t size_bytes;     /* ENQUEUE: counts against the window */
    bool api;                /* ENQUEUE: arrived over HTTP */
    bool callout;            /* ENQUEUE, RESULT: a question to the next hop, which counts as no mail */
    uint64_t body_id;        /* PART */
    uint32_t seq;
    struct sched_ref ref;    /* ISSUE, RESULT */
    struct sched_ref *reserved; /* ENQUEUE: attempts reserved by sched_propose; owned */
    size_t n_reserved;
    uint64_t msg_id;         /* CHECK, ADMIN; REPORT: the message that it reports on; RESULT: check this message afterwards, 0 for none */
    struct admin_request *admin; /* ADMIN: a reference; SILENCE: one, or NULL */
    char *key;                   /* SILENCE: of its row; owned */
    uint32_t lane_id;        /* MEMBER */
    uint32_t flow_id;        /* FLOW */
    enum cmd_type again;     /* AGAIN: RELEASE_LEASE of ref, or HOLD of its message; SILENCE: GATE_PUT or GATE_DEL */
    bool bounce;             /* RESULT, CHECK: the entry contains a DSN */
    bool counted;            /* CHECK: one of s->checks_open */
    bool failed, expired;    /* RESULT, CHECK, ADMIN: how the message ends, if this ends it */
    bool null_sender;        /* RESULT, ADMIN: no sender to inform of a failure */
    bool withheld;           /* RESULT: the leader's own, for a job that it has not sent to lane_id */
    bool more;               /* CHECK, ADMIN: the message has more recipients than fit in one command */
    uint32_t report_next;    /* CHECK, a delay: position of the first recipient for the next report */
    bool answered;           /* an effect has answered it */
};

/* Commands of one log entry, being collected or in flight. */
struct entry {
    struct pr_list link;
    struct shard *shard;
    struct cmd_batch batch;
    struct waiter *waiters; /* one per command */
    size_t cap;
    struct stage_twin *twins; /* its large bodies as the bus has brought them; references */
    size_t n_twins;
    bool urgent;   /* it has a command that cannot wait for others */
    pr_mono since; /* when its first command was added */
    uint64_t proposed_us;
};

/* Messages to one lane, sent together at the end of the turn. */
struct ack_list {
    struct peer peer;
    struct wire_enqueue_ack_item *items;
    size_t n, cap;
    uint64_t bytes;
};
struct ref_list {
    struct peer peer;
    struct wire_attempt_ref *items;
    size_t n, cap;
};

struct flow_entry {
    uint32_t flow_id;
    struct pr_slice domain, tenant, pool; /* borrowed from the fsm */
    char *destination, *source;   /* names used in the core; source is empty for none */
    char *refusing;               /* the destination that refuses its mail, which goes to a relay; NULL: none does */
    enum mail_class class_;
    struct pr_list of_movable;
    uint64_t turn; /* shard->silence_turn when it was last arranged */
    struct site_domain *home;     /* NULL: its mail exchangers do not matter */
    bool by_site; /* the destination is that of its site */
    struct pr_list of_home;
    struct pr_list of_warmup; /* shard_warmup.c */
    uint64_t warmup_turn;
    struct pr_slice tried; /* the day and new source of its mail's earlier attempt; empty: none */
    bool dropping; /* a command to drop it is on its way: no job may be reserved for it */
};

struct shard {
    struct shard_options o;
    struct pr_config *config;
    uint8_t *has_source; /* by index in config->sources: usable when the flows were last arranged */
    size_t n_sources;
    struct pr_worker *worker;
    uv_loop_t *loop;
    uv_timer_t timer, second;
    uv_prepare_t prepare;
    uv_check_t check;
    struct kv *kv;
    struct fsm *fsm;
    struct stage *stage; /* owned by fsm; for readers on other threads */
    struct raft_host *raft;
    struct sched *sched;
    struct pr_rng rng;
    struct pr_arena turn; /* scratch, freed at the end of the turn */
    char *log_dir, *flush_dir;

    struct raft_link link, bulk;
    struct cluster_map *map; /* this shard's copy of the cluster's record; NULL: none yet */
    bool map_open;           /* a newer one has been proposed */
    bool changing;           /* a change of members, or a transfer, is under way */
    struct admin_request *edit; /* an edit that removes a voter: waits until the remaining ones have answered; a reference, or NULL */
    pr_mono edit_asked;
    pr_mono change_next;     /* earliest time of the next one */
    uint64_t change_wait_ms;
    _Atomic bool leads;      /* for other threads */
    bool leaving;
    uint64_t raft_term;      /* last one seen, for the log */

    struct queue_clock clock;
    uint64_t heard_ms;        /* time of the latest entry, as read a second ago */
    pr_mono beat_next;        /* earliest time of the next one */
    pr_mono spared_until;     /* until then expired mail is tried before it is returned */
    struct shard_walls walls;
    uint64_t outvoted_ms;     /* this node's wall clock minus that of the majority; modulo 2^64 */
    pr_mono was_set;          /* since when the wall clock differs from the queue's; 0: it does not */
    _Atomic uint64_t boot_to_queue_ms; /* for other threads: queue time minus pr_clock_boot, which no step of the wall clock changes */

    bool leading, stopping, failed, in_turn_end;
    pr_mono led_since;
    uint64_t term;
    uint64_t last_id;
    _Atomic unsigned admission;
    unsigned told_admission;
    struct shard_quotas *quotas; /* shard_quota.c; NULL: another node leads */
    struct pr_map lanes;    /* lane_id -> struct lane_facts */
    struct pr_map flow_ids; /* flow id -> struct flow_entry */
    struct site_book sites; /* shard_sites.c */
    size_t site_turn;
    uint64_t site_stops; /* as last seen */
    struct silences silences; /* while leading: shard_silence.c */
    struct pr_list movable;   /* flows whose mail may go another way when it is refused; those arranged last are at the end */
    pr_mono hastened_since;   /* shard_blocked.c */
    unsigned hastened;
    uint64_t silence_mark, silence_turn; /* of the silence book, and how often that has changed */
    size_t sweep_cursor;    /* shard_sweep.c: position in flow_ids */
    pr_mono next_sweep;
    struct pr_map warnings; /* id of a message with a delay report under way -> the shard */

    struct shard_notes *notes;   /* shard_notes.c; NULL: none are open */
    struct shard_suppress *suppress; /* shard_suppress.c */
    struct shard_damage *damage;     /* shard_damage.c */
    bool events_switching;
    struct shard_tls_reports *tls_reports; /* shard_tls_reports.c; NULL: this node does not lead, or there are none */
    struct shard_warmup *warmup; /* shard_warmup.c; NULL: no source is new, or another node leads */

    struct pr_list gathering; /* entries; the last one is open */
    pr_mono refused_until; /* do not propose to the log before this time */
    size_t gathered_bytes;
    bool same_entry;   /* the next command must join the one before */
    size_t entry_room; /* likely size of an entry, reserved so that it need not move while it grows */
    struct pr_shard_shares shares;
    uint64_t enqueue_bytes; /* acknowledged so far, for windows */

    struct bus_post *out; /* sent at the end of the turn; NULL when empty */
    struct ack_list *acks;
    size_t n_acks, cap_acks;
    size_t members_open; /* number of lane records not yet committed */
    bool held_told;      /* the gate keeps records */
    size_t held_open;    /* number of its records not yet committed */
    bool held_failed;
    struct pr_map gone;  /* holder -> when it was lost (monotonic ms) */
    struct waiter *again; /* waiters of kind MEMBER and AGAIN whose commands were not accepted */
    size_t n_again, cap_again;
    struct ref_list *result_acks;
    size_t n_result_acks, cap_result_acks;
    struct sched_issue *jobs;
    size_t n_jobs, cap_jobs;
    size_t turn_bodies; /* octets that have left with jobs in this turn */
    struct wire_demand_item *demands; /* their names are in demand_arena */
    size_t n_demands, cap_demands;
    struct pr_arena demand_arena;
    struct pr_arena job_arena; /* the pools of `jobs` */

    bool check_wanted;
    pr_wall check_until;
    size_t checks_open;
    struct pr_list late; /* struct late_report, oldest first */
    bool checks_more;

    struct history *history;
    pthread_mutex_t lock; /* protects the view */
    struct sched_shard_view view;
    uint64_t told_released, told_written, told_prepared, told_snapshots[4]; /* values already added to the metrics */
    int64_t told_providers[PR_PROVIDER_LABELS + 1][2]; /* the same for ready and scheduled */
    uint64_t by_age[SM_AGES], ready_age_ms, replay_from, replay_until; /* for the view */
    uint64_t oldest_due;     /* among the destinations checked in this round */
    uint32_t oldest_cursor;
    bool closed; /* handles are being closed */
};

/* shard.c */
/* Adds the growth of another module's counter, which may restart from 0. */
void sched_shard_add_growth(struct shard *s, enum sm_metric metric, unsigned l0, unsigned l1, uint64_t now,
                            uint64_t *told);
void sched_shard_fatal(struct shard *s, const char *text);
uint64_t sched_shard_next_id(struct shard *s, pr_wall now);
void sched_shard_tell_bus_state(struct shard *s);
struct bus_post *sched_shard_out(struct shard *s);

/* shard_batch.c */
/* Adds a command to the next entry, and copies and owns the waiter. PR_ETOOBIG: it fits no entry. */
PR_MUST_USE int sched_shard_propose(struct shard *s, const struct cmd *c, const struct waiter *w);
/* The command that was proposed last ends with these octets. Takes a reference of its own; NULL is a no-op. */
void sched_shard_batch_twin(struct shard *s, struct pr_shared *body);
void sched_shard_batch_offer(void *entry, struct pr_slice bytes);
void sched_shard_batch_flush(struct shard *s);
/* The time of the next flush if nothing else happens. */
pr_mono sched_shard_batch_deadline(const struct shard *s);
void sched_shard_batch_drop_all(struct shard *s, int status);

/* shard_takeover.c */
void sched_shard_on_leader(void *data, uint64_t term);
void sched_shard_on_follower(void *data);
void sched_shard_flow_added(struct shard *s, const struct pr_fsm_flow *flow, bool cold);
void sched_shard_flow_dropped(struct shard *s, const struct pr_fsm_flow *flow);
void sched_shard_flows_configure(struct shard *s);
/* Finds the flow's destination and source again. False: they are the same. */
bool sched_shard_flow_arrange(struct shard *s, struct flow_entry *f);
/* Checks which sources can be used now; returns true if that has changed. Call it before flows are arranged for another
 * configuration. */
bool sched_shard_sources_look(struct shard *s);
struct flow_entry *sched_shard_flow_find(struct shard *s, enum mail_class class_, struct pr_slice tenant,
                                         struct pr_slice pool, struct pr_slice domain);
void sched_shard_lane_up(struct shard *s, const struct lane_facts *lane);
void sched_shard_lane_down(struct shard *s, const struct lane_facts *lane);
void sched_shard_sched_config(const struct pr_config *c, uint64_t seed, struct sched_config *ret);
struct sched_row sched_shard_row(const struct fsm_row *row);

/* shard_enqueue.c */
/* large: the payload if it is the content of one message or a part; else NULL. */
void sched_shard_on_enqueue(struct shard *s, const struct peer *from, const struct wire_enqueue *m, struct pr_shared *large);
void sched_shard_on_part(struct shard *s, const struct peer *from, const struct wire_part *m, struct pr_shared *large);
void sched_shard_enqueue_done(struct shard *s, struct waiter *w, enum wire_ack_status status, uint64_t msg_id);
void sched_shard_part_done(struct shard *s, const struct waiter *w, enum wire_ack_status status);
void sched_shard_flush_acks(struct shard *s);
/* sched_shard_draw_sources: the sources that the message may leave from; see config.h. Allocated in s->turn. */
/* shard_expanded.c: the first function removes the request for success reports from recipients that come from one
 * alias, and returns the aliases concerned. The second, called after the command that stores the message, reports to
 * the sender that they were expanded. */
size_t sched_shard_expand(struct shard *s, const struct wire_enqueue_item *it, struct cmd_group *commands,
                          const struct mail_rcpt ***ret_originals);
void sched_shard_report_expanded(struct shard *s, const struct cmd_enqueue *c, const struct mail_rcpt *const *originals,
                                 size_t n);
struct pr_slice sched_shard_draw_sources(struct shard *s, const struct wire_enqueue_item *it);
/* The tenant of the mail's flow, with its campaign once all members know that; in s->turn or borrowed. */
struct pr_slice sched_shard_flow_tenant(struct shard *s, struct pr_slice tenant, struct pr_slice campaign);

/* shard_jobs.c */
extern const struct sched_actions sched_shard_sched_actions;
void sched_shard_flush_jobs(struct shard *s);
void sched_shard_on_body_get(struct shard *s, const struct peer *from, const struct wire_body_get *m);

/* shard_results.c */
void sched_shard_on_results(struct shard *s, const struct peer *from, const struct wire_results *m);
void sched_shard_on_return(struct shard *s, const struct peer *from, const struct wire_return *m);
void sched_shard_on_credit(struct shard *s, const struct peer *from, const struct wire_credit *m);
void sched_shard_on_inventory(struct shard *s, const struct peer *from, const struct wire_inventory *m);
void sched_shard_flush_result_acks(struct shard *s);
void sched_shard_result_committed(struct shard *s, const struct waiter *w);
void sched_shard_result_failed(struct shard *s, const struct waiter *w);

/* shard_notes.c */
void sched_shard_on_notes(struct shard *s, const struct peer *from, const struct wire_notes_req *m);
/* ADMIN_FORGET_NOTE */
void sched_shard_note_forget(struct shard *s, struct admin_request *r);
/* Keeps a note for all ingress nodes, or forgets it (left_ms 0). */
void sched_shard_note(struct shard *s, struct pr_slice key, struct pr_slice value, uint64_t age_ms, uint64_t left_ms);
void sched_shard_notes_turn(struct shard *s);
/* The time of the next turn that has something to do. */
pr_mono sched_shard_notes_deadline(const struct shard *s);
/* The proposed notes are applied, or lost. */
void sched_shard_notes_done(struct shard *s);
void sched_shard_notes_end(struct shard *s);

/* What is known under this key; empty: nothing. Borrowed until the next turn. */
struct pr_slice sched_shard_noted(struct shard *s, struct pr_slice key);

/* shard_events.c */
/* Call it before a new leader takes mail, after a reload, and once a second. */
void sched_shard_events_configure(struct shard *s);
/* Sets key and seq of the waiter. PR_EVERSION, PR_EPARSE, PR_ETOOBIG. */
PR_MUST_USE int sched_shard_propose_heard(struct shard *s, const struct cmd_token *token, struct pr_slice items, struct waiter *w);
/* Proposes what the item has heard, and answers it. */
void sched_shard_take_heard(struct shard *s, const struct peer *from, const struct wire_enqueue_item *it);
/* ADMIN_WRITE */
void sched_shard_write(struct shard *s, struct admin_request *r);
void sched_shard_written(struct shard *s, struct waiter *w, int status);

/* shard_callouts.c: the next hop has answered; changes out so that the message ends. */
void sched_shard_callout_over(struct shard *s, const struct wire_result *in, struct pr_slice address, struct cmd_rcpt_result *out);

/* shard_warmup.c */
struct shard_warmup;
/* Before the core hears of flows. */
void sched_shard_warmup_lead(struct shard *s);
/* When the core has stopped, and before flows are freed. */
void sched_shard_warmup_end(struct shard *s);
void sched_shard_warmup_configure(struct shard *s);
void sched_shard_warmup_turn(struct shard *s);
void sched_shard_warmup_second(struct shard *s);
/* A remote host refuses one of our sources. */
void sched_shard_warmup_heard(struct shard *s, const struct silence *x);
/* struct sched_actions */
bool sched_shard_warmup_of(void *data, const struct sched_dest_ref *dest, struct pr_buf *ret_name, uint32_t *ret_keeper);
/* No more of the flow's mail may leave from the source for this destination today. */
bool sched_shard_warmup_spent(struct shard *s, const struct flow_entry *f, const struct pr_conf_source *source, const char *destination);
/* The pool of the flow in which mail waits that a host has deferred when it came from this source. Empty: the one that it has. */
struct pr_slice sched_shard_warmup_pool(struct shard *s, uint32_t flow_id, struct pr_slice source);
/* Sets the flow's `pool` and `tried` from such a text. */
void sched_shard_warmup_parse(struct flow_entry *f, struct pr_slice pool);
/* Today's budget of this source has counted the flow's mail. */
bool sched_shard_warmup_counted(struct shard *s, const struct flow_entry *f, const char *source);
/* depends: the flow's source depends on what may leave from a new one. */
void sched_shard_warmup_list(struct shard *s, struct flow_entry *f, bool depends);

/* shard_reports.c */
void sched_shard_run_checks(struct shard *s);
void sched_shard_check_done(struct shard *s, const struct waiter *w, enum fsm_status status);
void sched_shard_needs_report(struct shard *s, uint64_t msg_id);
void sched_shard_check_now(struct shard *s, uint64_t msg_id);
/* Call this before a held message is released. If it has expired, it is tried once more before it is returned: after
 * that attempt, or an hour later if none is possible. */
void sched_shard_grant_try(struct shard *s, uint64_t msg_id);
void sched_shard_report_later(struct shard *s, uint64_t msg_id);
void sched_shard_report_late(struct shard *s);
void sched_shard_forget_late(struct shard *s);
/* ADMIN_BOUNCE, for shard_admin.c. PR_EAGAIN: the message is being delivered. After any other error it stays unchanged. */
PR_MUST_USE int sched_shard_return(struct shard *s, uint64_t msg_id, struct waiter *w);

/* shard_dsn.c */
/* Does the sender hear of this recipient, or for the null sender the postmaster? */
bool sched_shard_report_wanted(const struct shard *s, const struct mail_envelope *e, const struct mail_rcpt *r, enum mail_dsn_kind kind);
/* Makes the command that stores a DSN for these recipients; all its data is in s->turn. NULL if no report is wanted. Proposes
 * the postmaster's copy. */
const struct cmd_enqueue *sched_shard_make_dsn(struct shard *s, const struct qread_msg *msg,
                                               const struct mail_rcpt *const *rcpts, size_t n, enum mail_dsn_kind kind,
                                               bool just_tried);
/* Reports deliveries to a sender who asked for it, in the same entry as the result or in the one before. The token
 * makes sure that a repeated result causes no second report. body: the content, or empty if the queue has it. */
void sched_shard_report_success(struct shard *s, const struct qread_msg *msg, struct pr_slice body,
                                const struct cmd_token *token, const struct mail_rcpt *const *rcpts, size_t n,
                                enum mail_dsn_kind kind);

/* shard_members.c */
/* Tells the bus that this node leads, and which lanes the gate has to wait for. */
void sched_shard_members_lead(struct shard *s);
void sched_shard_member_up(struct shard *s, const struct lane_facts *lane);
void sched_shard_member_down(struct shard *s, const struct lane_facts *lane);
void sched_shard_member_done(struct shard *s, const struct waiter *w, bool committed);

/* shard_history.c */
/* Notes the first part of a body that is sent before its message. */
void sched_shard_note_upload(struct shard *s, uint64_t body_id, struct pr_slice first);
void sched_shard_note_received(struct shard *s, const struct cmd_enqueue *c);
void sched_shard_note_stored(struct shard *s, const struct waiter *w, const struct fsm_effect *f);
void sched_shard_note_sent(struct shard *s, const struct sched_issue *issue);
void sched_shard_note_returned(struct shard *s, const struct sched_ref *ref);
void sched_shard_note_result(struct shard *s, const struct cmd_result *r, uint32_t flow_id, bool expired);
void sched_shard_note_act(struct shard *s, const struct waiter *w);
/* Notes the new recipients, as groups from `first` on. */
void sched_shard_note_replaced(struct shard *s, const struct cmd_enqueue *by, uint32_t first);
void sched_shard_note_gone(struct shard *s, const struct waiter *w, uint64_t msg_id);

/* shard_providers.c */
/* The label of the destination's provider: struct sched_actions.group. */
unsigned sched_shard_provider_of(void *data, struct pr_slice destination);
/* Call this once a second, and when leadership has ended. */
void sched_shard_providers_tell(struct shard *s);

/* shard_held.c */
/* A new leader passes the stored records to its gate. Call it before its own entries are applied, and before lanes are known. */
void sched_shard_held_lead(struct shard *s);
/* Tells the gate to keep records as soon as all members know them. */
void sched_shard_held_second(struct shard *s);
void sched_shard_held_put(struct shard *s, const struct sched_shard_post *p);
void sched_shard_held_done(struct shard *s, bool ok);

/* shard_suspend.c */
/* Passes the suspensions to the gate and the core of a new leader; call it before the core hears of flows. */
void sched_shard_suspend_lead(struct shard *s, struct bus_post *lead);
void sched_shard_suspend_tenants(struct shard *s);
/* Clears the entries of suspended sources, by index in the configuration. */
void sched_shard_suspend_sources(struct shard *s, uint8_t *usable);
/* ADMIN_SUSPEND, ADMIN_RESUME: proposes the row, or answers the request. */
void sched_shard_suspend_edit(struct shard *s, struct admin_request *r);
void sched_shard_suspend_done(struct shard *s, const struct admin_request *r);

/* shard_silence.c */
/* Passes the silences to the gate of a new leader. */
void sched_shard_silences_lead(struct shard *s, struct bus_post *lead);
/* A deliverer has connected. */
void sched_shard_silences_tell(struct shard *s, const struct lane_facts *lane);
void sched_shard_on_silences(struct shard *s, const struct peer *from, const struct wire_credit *m);
void sched_shard_silence_done(struct shard *s, const struct waiter *w, bool committed);
/* ADMIN_FORGET */
void sched_shard_silences_forget(struct shard *s, struct admin_request *r);
void sched_shard_silences_second(struct shard *s);
/* shard_quota.c */
struct shard_quotas;
/* Before the core hears of flows; and when it has heard of the leases. */
void sched_shard_quotas_lead(struct shard *s);
void sched_shard_quotas_led(struct shard *s);
void sched_shard_quotas_end(struct shard *s);
void sched_shard_quotas_turn(struct shard *s);
void sched_shard_quotas_second(struct shard *s);
pr_mono sched_shard_quotas_deadline(const struct shard *s);
/* from: the member, 0 for this node. */
void sched_shard_quota_frame(struct shard *s, uint64_t from, struct pr_slice frame);
void sched_shard_quota_fenced(struct shard *s, const struct waiter *w, bool committed);
void sched_shard_budget_stored(struct shard *s, const struct waiter *w, bool committed);
/* struct sched_actions */
bool sched_shard_quota_of(void *data, struct pr_slice tenant, struct pr_slice destination, struct sched_quota *ret);
void sched_shard_quota_ask(void *data, const struct quota_ask *ask);

/* shard_blocked.c */
/* The destination does not want such mail from the source. */
bool sched_shard_is_unwanted(const struct shard *s, const struct flow_entry *f, const char *destination, const char *source);
/* The relay that takes its mail instead; NULL: none. source: the one that its mail leaves from. */
const char *sched_shard_relay(const struct shard *s, const struct flow_entry *f, const char *destination, const char *source);
/* When a message that was not delivered is tried again. due_ms: with the usual pause, which may be shortened: if it can go another way, or
 * the host has said when it wants such mail. */
uint64_t sched_shard_due(struct shard *s, uint32_t flow_id, const struct wire_result *r, uint64_t due_ms);
/* Called whenever the flow is arranged. */
void sched_shard_flow_list(struct shard *s, struct flow_entry *f);
void sched_shard_blocked_second(struct shard *s);
void sched_shard_ways(struct shard *s, struct admin_request *r);

/* shard_raft.c */
PR_MUST_USE int sched_shard_raft_start(struct shard *s);
void sched_shard_on_peer(struct shard *s, const struct pr_peer_frame *f);
void sched_shard_raft_view(struct shard *s, struct sched_shard_view *v);
void sched_shard_raft_count(struct shard *s, const struct sched_shard_view *v);

/* shard_clock.c */
/* The time for everything that concerns mail: .wall is the queue's time, not the wall clock. */
struct pr_now sched_shard_now(struct shard *s);
void sched_shard_clock_start(struct shard *s);
void sched_shard_clock_lead(struct shard *s);
void sched_shard_clock_second(struct shard *s);
/* The remaining time in which no mail expires, because after an outage of all nodes mail is tried first. 0: mail
 * expires normally. */
uint64_t sched_shard_spared_ms(const struct shard *s);

/* shard_cluster.c; these do nothing without a cluster */
void sched_shard_cluster_second(struct shard *s);
void sched_shard_cluster_lead(struct shard *s);
void sched_shard_cluster_done(struct shard *s);
/* This node no longer leads: answers the waiting edits. */
void sched_shard_cluster_follow(struct shard *s);
void sched_shard_leave(struct shard *s);
/* ADMIN_CLUSTER: proposes a new record, or answers the request. */
void sched_shard_cluster_edit(struct shard *s, struct admin_request *r);

/* True if all members of the cluster support the features of this level (wire/version.h). */
bool sched_shard_may_use(const struct shard *s, uint32_t level);

/* shard_repeat.c */
/* Keeps a waiter whose command was not accepted for the next second. */
void sched_shard_again(struct shard *s, const struct waiter *w);
/* Proposes RELEASE_LEASE, or HOLD (of ref->msg_id). */
void sched_shard_again_propose(struct shard *s, enum cmd_type type, const struct cmd_attempt_ref *ref);
void sched_shard_again_second(struct shard *s);

/* shard_sweep.c */
void sched_shard_sweep_second(struct shard *s);
/* The flow was not dropped. */
void sched_shard_flow_kept(struct shard *s, uint32_t flow_id);
void sched_shard_again_forget(struct shard *s);

/* shard_sites.c */
/* The destination of the flow's mail as far as its site is known; the caller frees it. */
char *sched_shard_destination(struct shard *s, struct flow_entry *f);
/* Mail of the flow is about to leave, or was sent: its site is looked up if necessary. f may be NULL. */
void sched_shard_site_use(struct shard *s, const struct flow_entry *f);
void sched_shard_site_leave(struct shard *s, struct flow_entry *f);
/* What a lane must find for the flow's domain before it connects; empty: anything. */
struct pr_slice sched_shard_site_of(const struct flow_entry *f);
/* True if the destination is a domain whose site is still being looked up. */
bool sched_shard_site_awaited(struct shard *s, struct pr_slice destination);
void sched_shard_on_sites(struct shard *s, const struct wire_credit *m);
/* Sends questions to deliverers. */
void sched_shard_sites_flush(struct shard *s);
void sched_shard_sites_second(struct shard *s);
/* For acts on a domain: NULL unless its mail belongs to a site. */
const struct site_domain *sched_shard_site_domain(struct shard *s, struct pr_slice domain);
/* The name of the destination that it shares with others; the caller frees it. NULL for NULL. */
char *sched_shard_site_shared(const struct site_domain *d);
/* Tries the domain's mail again now, not that of its whole site; returns the number of messages that wait. */
uint64_t sched_shard_site_flush(struct shard *s, const struct site_domain *d, bool dry_run);

/* shard_listing.c: ADMIN_DESTINATIONS */
void sched_shard_list(struct shard *s, struct admin_request *r);

/* shard_admin.c */
void sched_shard_on_admin(struct shard *s, struct admin_request *r);
void sched_shard_admin_done(struct shard *s, const struct waiter *w, enum fsm_status status);
void sched_shard_admin_finish(struct admin_request *r, int status);

/* shard_replace.c */
/* ADMIN_REDIRECT, ADMIN_REQUEUE; the same errors as sched_shard_return. */
PR_MUST_USE int sched_shard_replace(struct shard *s, uint64_t msg_id, const struct waiter *w);

#endif
