/* fsm_internal.h - shared by the fsm_*.c files: one file per group of commands, helpers on messages and groups here.
 *
 * Inside apply, PR_ENOTFOUND from a read becomes a status; every other error comes from the store, and pr_fsm_apply
 * returns it. */
#ifndef PR_QUEUE_FSM_INTERNAL_H
#define PR_QUEUE_FSM_INTERNAL_H

#include "common/base/map.h"
#include "scheduler/storage/queue/event_writers.h"
#include "scheduler/storage/queue/journal_rows.h"
#include "scheduler/storage/queue/records.h"
#include "scheduler/storage/queue/suppress_news.h"
#include "scheduler/storage/store/keyspace.h"

/* The window of remembered tokens: a ring in order of arrival and an index into it by token. */
struct dedup_entry {
    struct cmd_token token;
    uint64_t request; /* 0: not known */
    uint64_t msg_id;
    uint64_t ms;
    uint64_t index; /* index of the log entry that contained it */
};
struct dedup {
    struct dedup_entry *ring; /* cap of them, a power of two */
    uint64_t first, end;      /* positions count up for ever; [first, end) are in use, at position % cap */
    uint32_t cap;
    uint32_t *slots;          /* 2 * cap of them: place in the ring + 1, 0 for empty */
};
void pr_dedup_fini(struct dedup *d);
/* NULL: not known. Valid until the next call that changes the window. */
struct dedup_entry *pr_dedup_find(const struct dedup *d, const struct cmd_token *token);
/* The token must be new. Beyond FSM_DEDUP_MAX the oldest is forgotten. */
void pr_dedup_add(struct dedup *d, const struct dedup_entry *e);
/* Forgets tokens that are older than FSM_DEDUP_MS at the time `ms`. */
void pr_dedup_expire(struct dedup *d, uint64_t ms);
/* Log index of the oldest token, or `none` if there is no token. */
uint64_t pr_dedup_oldest(const struct dedup *d, uint64_t none);

/* Messages by the minute of their arrival, oldest first: fsm_ages.c. */
struct age_row {
    uint32_t minute, messages;
};
struct ages {
    struct age_row *rows;
    size_t n, cap;
};
void pr_ages_add(struct ages *a, uint64_t received_ms);
void pr_ages_remove(struct ages *a, uint64_t received_ms);
void pr_ages_fini(struct ages *a);
void pr_ages_encode(const struct ages *a, struct pr_buf *out);

struct flow {
    struct pr_fsm_flow pub;
    struct flow *next; /* in the list of flows that the present entry has dropped */
    uint64_t rows;     /* of a flow that was made by this process: its rows in the schedule */
    bool loaded;       /* it was in the store, so its rows are not counted */
    char text[];
};

/* fsm_notes.c */
struct note_count {
    uint64_t n;
    bool used;        /* there has been a note, so the number is stored */
    uint64_t from_ms; /* no note ends before this: spares a scan of removed rows */
};

/* fsm_events.c */
struct event_log {
    struct event_head head;
    bool changed;      /* the head, by the present entry */
    struct pr_buf row; /* being written */
    size_t block_at;   /* of its last block */
    uint32_t block_kinds, block_events;
    uint64_t msg_id;   /* of that block, with its group and command; 0: none */
    uint32_t group, command;
    size_t envelope_at, envelope_len; /* in the row, of that message */
    struct pr_buf account;            /* key of `balance`; empty: none is open */
    struct event_balance balance;
    struct pr_buf record;
    struct event_writers writers;
};

/* fsm_journal.c */
struct fsm_journal {
    struct journal_head head;
    bool changed;      /* the head, by the present entry */
    struct pr_buf row; /* being written */
    uint64_t msg_id;   /* whose envelope the next record need not repeat; 0: none */
    struct pr_buf scratch;
};

struct fsm {
    struct kv *kv;
    struct stage *stage;
    uint64_t applied, applied_term;
    struct rec_counters counters;
    struct ages ages;
    struct fsm_tenants *tenants;
    struct fsm_campaigns *campaigns;
    struct note_count notes;
    struct event_log log;
    struct fsm_journal journal;
    struct suppress_news listed;
    struct dedup dedup;
    struct pr_buf dedup_row;  /* tokens of the present entry */
    struct pr_map flows;      /* by id */
    struct pr_map flow_names; /* by class, tenant, pool, domain */
    struct flow *dropped;     /* freed at the next entry, because effects borrow from them */
    size_t spill_bytes, spill_rows;
    unsigned spill_holds;
    struct fsm_watch watch; /* either all callbacks are set or none */
    void (*on_wait)(void *data, const struct fsm_wait *w);
    void *on_wait_data;
    void (*on_edit)(void *data, uint64_t msg_id, enum fsm_edit edit);
    void *on_edit_data;

    /* The entry being applied. */
    struct pr_arena arena;
    struct pr_buf record, name; /* scratch for encoding */
    struct pr_buf released;     /* fsm_dictionary.c */
    int kept_error;             /* fsm_kept.h */
    int readers_error;          /* fsm_readers.h */
    pr_wall now;
    uint64_t index, term;
    bool replaying; /* pr_fsm_replay */
    uint32_t command;
    struct fsm_effects *effects;
    struct fsm_effect sink; /* receives effects when the caller wants none */

    struct pr_buf error;
};

/* A message as the present command changes it. */
struct fsm_msg {
    uint64_t id;
    struct rec_msg rec;
    bool waited;    /* as it is stored; see fsm_waits */
    bool delivered; /* to some recipient, by this command */
};
/* One of its groups, and whether it had pending or unreported recipients before the command. */
struct fsm_group {
    uint64_t msg_id;
    uint16_t index;
    struct rec_group rec;
    bool had_pending, had_unreported;
    uint16_t stored_pending, stored_held;
};

/* Adds an effect of the present command; never NULL. */
struct fsm_effect *pr_fsm_emit(struct fsm *f, enum fsm_effect_type type, enum fsm_status status);

/* Reads. PR_ENOTFOUND or a store error. */
PR_MUST_USE int pr_fsm_load_msg(struct fsm *f, uint64_t id, struct fsm_msg *ret);
PR_MUST_USE int pr_fsm_load_group(struct fsm *f, uint64_t msg_id, uint16_t index, struct fsm_group *ret);
PR_MUST_USE int pr_fsm_load_lease(struct fsm *f, uint64_t msg_id, uint16_t group, struct rec_lease *ret);

void pr_fsm_put_lease(struct fsm *f, uint64_t msg_id, uint16_t group, const struct rec_lease *lease);
void pr_fsm_drop_lease(struct fsm *f, uint64_t msg_id, uint16_t group);

/* The group's schedule row under its present flow, due time and seq. */
void pr_fsm_put_sched(struct fsm *f, const struct fsm_msg *m, const struct fsm_group *g);
void pr_fsm_drop_sched(struct fsm *f, const struct fsm_group *g);
/* Files a group that has no row, under a new key. due_ms 0: now. */
void pr_fsm_refile(struct fsm *f, const struct fsm_msg *m, struct fsm_group *g, uint64_t due_ms);
/* Removes that row and the lease, which may be NULL, and tells the leader. */
void pr_fsm_unschedule(struct fsm *f, const struct fsm_msg *m, const struct fsm_group *g, const struct rec_lease *lease);
struct fsm_row pr_fsm_row_of(const struct fsm_msg *m, const struct fsm_group *g);

/* Makes sure that the group has a status for each recipient. */
void pr_fsm_need_statuses(struct fsm *f, struct fsm_group *g);
/* Counts pending and unreported recipients again, stores or removes the record, and updates the message's counts. */
void pr_fsm_store_group(struct fsm *f, struct fsm_msg *m, struct fsm_group *g);
/* Call after storing the groups: ends the message, or marks it as waiting for its report, or stores it. */
void pr_fsm_store_msg(struct fsm *f, struct fsm_msg *m);
/* Removes the message, its body and its index rows. The groups' records must be removed already. */
void pr_fsm_end_msg(struct fsm *f, const struct fsm_msg *m);
/* Reports a change of fsm_waits. */
void pr_fsm_note_wait(struct fsm *f, struct fsm_msg *m);
void pr_fsm_note_edit(struct fsm *f, uint64_t msg_id, enum fsm_edit edit);
/* Moves the check to a later time. */
void pr_fsm_move_check(struct fsm *f, struct fsm_msg *m, uint64_t check_ms);

/* Call after the counters are loaded. */
PR_MUST_USE int pr_ages_load(struct fsm *f);

/* fsm_held.c */
static inline bool fsm_has_hold(const struct rec_msg *m) { return m->held || m->n_held > 0; }
void pr_fsm_set_held(struct fsm *f, struct fsm_msg *m, bool held);
void pr_fsm_set_held_recipients(struct fsm *f, struct fsm_msg *m, uint32_t n);
/* Adds the message to the held ones or removes it; the caller changes the message itself. */
void pr_held_count(struct fsm *f, const struct fsm_msg *m, bool held);
void pr_held_encode(const struct pr_fsm_counters *c, struct pr_buf *out);
PR_MUST_USE int pr_held_load(struct fsm *f);

/* fsm_notes.c */
PR_MUST_USE int pr_fsm_apply_notes(struct fsm *f, const struct cmd_notes *n);
PR_MUST_USE int pr_notes_load(struct fsm *f);
/* Stores their number. */
void pr_notes_stamp(struct fsm *f);

/* fsm_events.c. While the log is off, nothing is written or counted. */
struct fsm_event {
    enum mail_event kind;
    uint32_t index;
    const struct cmd_result *of;   /* the attempt, which the group has not counted yet; NULL: there was none */
    const struct qread_rcpt *said; /* the reply; may be NULL */
};
void pr_fsm_event(struct fsm *f, const struct fsm_msg *m, const struct fsm_group *g, const struct fsm_event *e);
/* For all pending recipients. why may be NULL. */
void pr_fsm_event_of_pending(struct fsm *f, const struct fsm_msg *m, const struct fsm_group *g, enum mail_event kind, const char *why);
/* The rows of the message have so many pending recipients more. */
void pr_fsm_count_waiting(struct fsm *f, const struct fsm_msg *m, int64_t more);
/* Stores what the entry has written. */
void pr_fsm_events_end(struct fsm *f);
PR_MUST_USE int pr_fsm_events_load(struct fsm *f);
void pr_fsm_events_fini(struct fsm *f);
PR_MUST_USE int pr_fsm_apply_events(struct fsm *f, const struct cmd_events *c);
PR_MUST_USE int pr_fsm_apply_heard(struct fsm *f, const struct cmd_heard *c);
/* Logs items of common/mail/heard.h, and puts them on the suppression list where they say so. */
PR_MUST_USE int pr_fsm_hear(struct fsm *f, struct pr_slice items);

/* fsm_suppress.c */
PR_MUST_USE int pr_fsm_suppress(struct fsm *f, const struct mail_heard *h);

/* Flows: fsm_flow.c */
PR_MUST_USE int pr_fsm_flows_load(struct fsm *f);
void pr_fsm_flows_fini(struct fsm *f);
uint32_t pr_fsm_flow_id(struct fsm *f, enum mail_class class_, struct pr_slice tenant, struct pr_slice pool,
                        struct pr_slice domain);
/* A row of the schedule came to the flow, or left it. */
void pr_fsm_flow_count(struct fsm *f, uint32_t flow_id, bool came);
void pr_fsm_flows_forget_dropped(struct fsm *f);
PR_MUST_USE int pr_fsm_apply_flow_drop(struct fsm *f, uint32_t flow_id);

/* fsm_enqueue.c. *ret_status gives the result. */
PR_MUST_USE int pr_fsm_do_enqueue(struct fsm *f, const struct cmd_enqueue *e, bool nested, enum fsm_status *ret_status);
/* For a command that stores no message. False: the token is known. */
bool pr_fsm_take_token(struct fsm *f, const struct cmd_token *token);
/* Stores the groups of e as groups `first` and up of the message. */
void pr_fsm_add_groups(struct fsm *f, const struct cmd_enqueue *e, const struct fsm_msg *m, uint32_t first);
PR_MUST_USE int pr_fsm_apply_part(struct fsm *f, const struct cmd_part *p);
PR_MUST_USE int pr_fsm_apply_body_reap(struct fsm *f, uint64_t body_id);

/* fsm_attempt.c, fsm_result.c, fsm_report.c, fsm_admin.c, fsm_replace.c */
PR_MUST_USE int pr_fsm_apply_issue(struct fsm *f, const struct cmd_issue *i);
PR_MUST_USE int pr_fsm_apply_release(struct fsm *f, const struct cmd_attempt_ref *r);
PR_MUST_USE int pr_fsm_apply_result(struct fsm *f, const struct cmd_result *r);
PR_MUST_USE int pr_fsm_apply_report(struct fsm *f, const struct cmd_report *r);
PR_MUST_USE int pr_fsm_apply_hold(struct fsm *f, const struct cmd_admin *a);
PR_MUST_USE int pr_fsm_apply_unhold(struct fsm *f, const struct cmd_admin *a);
PR_MUST_USE int pr_fsm_apply_delete(struct fsm *f, const struct cmd_admin *a);
PR_MUST_USE int pr_fsm_apply_retry(struct fsm *f, const struct cmd_admin *a);
PR_MUST_USE int pr_fsm_apply_replace(struct fsm *f, const struct cmd_replace *r);
PR_MUST_USE int pr_fsm_apply_gate(struct fsm *f, enum cmd_type type, const struct cmd_gate *g);
void pr_fsm_apply_epoch(struct fsm *f, const struct cmd_epoch *e);

#endif
