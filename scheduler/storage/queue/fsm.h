/* fsm.h - the state machine of one shard: applies log entries to the queue and reports what changed.
 *
 * Deterministic: the same entries give the same rows on every replica. The effects tell a leader's scheduler all it
 * needs, so that it does not have to read the store; followers pass NULL.
 *
 * Owns: the stage, the flow table, the dedup window, the counters. Borrows: the kv for its lifetime.
 * Thread: one (the shard's loop); counters and store reads from others only through queue_read.h.
 * Errors: no mail can make pr_fsm_apply fail: a command that cannot be done is refused, and its effect says so. An error
 * (PR_EPARSE, PR_EVERSION: entry of a newer program; PR_EIO, PR_ECORRUPT: store) means that the process must stop. */
#ifndef PR_QUEUE_FSM_H
#define PR_QUEUE_FSM_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/arena.h"
#include "scheduler/storage/queue/command.h"
#include "scheduler/storage/queue/event.h"
#include "scheduler/storage/store/stage.h"

enum {
    /* Tokens are remembered for ten minutes, at most half a million of them. That is far longer than an ingress resends
     * (30 s). All replicas must agree on these numbers: changing them needs a new command version. */
    FSM_DEDUP_MS = 10 * 60 * 1000,
    FSM_DEDUP_MAX = 512 * 1024,
    FSM_DICTIONARY_KEEP_MS = 60 * 1000, /* after its last chunk has gone; all replicas must agree on this too */
    FSM_SPILL_ROWS = 16 * 1024,
};

enum fsm_status {
    FSM_OK,
    FSM_DUPLICATE, /* ENQUEUE: token known; PART: already stored */
    FSM_GONE,      /* the message, group, attempt, upload or row does not exist (any more) */
    FSM_STALE,     /* RESULT: another attempt is current (deliveries still count); ISSUE: the row has changed */
    FSM_HELD,      /* ISSUE: message is held */
    FSM_LEASED,    /* ISSUE, REPORT: another attempt holds the group */
    FSM_CONFLICT,  /* REPORT: an item is in another state; FLOW_DROP: in use; HOLD of held, UNHOLD of not held */
    FSM_INVALID,   /* ENQUEUE, PART: id not new, chunks missing, no groups */
    FSM_TAKEN,     /* ENQUEUE: the token is known, but stands for another request */
    FSM_NO_DICTIONARY, /* ENQUEUE, PART: the chunk is packed with a dictionary that is not stored */
    FSM_STATUS_NR,
};
extern const char *const pr_fsm_status_names[FSM_STATUS_NR];

enum fsm_effect_type {
    FSM_FLOW_ADDED,
    FSM_FLOW_DROPPED,
    FSM_MSG_STORED,   /* answer to an ENQUEUE, also of a nested one (nested = true) */
    FSM_PART_STORED,  /* answer to a PART */
    FSM_ROW_FILED,    /* a group is waiting in its flow (new, or its old row replaced) */
    FSM_ROW_GONE,     /* a waiting row was removed without an attempt: held, deleted, expired, retried */
    FSM_ISSUED,       /* answer to an ISSUE, and for each group issued by an ENQUEUE */
    FSM_LEASE_FREED,  /* answer to a RELEASE_LEASE; if OK, the row waits again as before */
    FSM_RESULT_DONE,  /* answer to a RESULT */
    FSM_CANCEL,       /* a running attempt has become pointless: the message was deleted, or an older attempt delivered it */
    FSM_NEEDS_REPORT, /* nothing is left to deliver and failures are unreported: the leader proposes a REPORT */
    FSM_MSG_GONE,     /* message ended */
    FSM_REPORT_DONE,  /* answer to a REPORT */
    FSM_ADMIN_DONE,   /* answer to HOLD, UNHOLD, DELETE, RETRY, REPLACE, GATE_*, EPOCH, BODY_REAP, FLOW_DROP, EVENTS, HEARD, DICTIONARY* */
    FSM_EFFECT_TYPE_NR,
};

struct pr_fsm_flow {
    uint32_t flow_id;
    enum mail_class class_;
    struct pr_slice tenant, pool, domain;
};

/* A row of the schedule: one group that waits for its due time. */
struct fsm_row {
    uint32_t flow_id;
    uint64_t due_ms;
    uint64_t msg_id;
    uint16_t group;
    uint32_t attempt; /* attempts made so far */
    uint64_t size_bytes;
    uint32_t n_rcpts; /* pending */
};

struct fsm_effect {
    enum fsm_effect_type type;
    enum fsm_status status;
    uint32_t command; /* position in the entry */
    union {
        struct pr_fsm_flow flow; /* FLOW_ADDED, FLOW_DROPPED: borrowed from the fsm, until the flow is dropped */
        struct {
            struct cmd_token token;
            uint64_t msg_id; /* if DUPLICATE: id of the first copy */
            bool nested;
            uint32_t n_groups;
            uint64_t size_bytes, expiry_ms, check_ms;
        } msg;
        struct {
            uint64_t body_id;
            uint32_t seq;
        } part;
        struct fsm_row row; /* ROW_FILED, ROW_GONE */
        struct {
            struct cmd_attempt_ref ref;
            struct fsm_row row;
        } attempt; /* ISSUED, LEASE_FREED, CANCEL */
        struct {
            struct cmd_attempt_ref ref;
            struct fsm_row row;   /* the row that the attempt worked on, with due time and attempt number from before the result */
            bool group_done;      /* no recipient of the group is pending any more; otherwise a ROW_FILED follows (unless held) */
            bool held;            /* some are pending, but the message is held: there is no row */
            bool bounce_dropped;  /* the nested DSN was not queued */
            uint32_t n_delivered, n_failed, n_pending; /* delivered and failed by this command */
        } result;
        struct {
            uint64_t msg_id;
        } gone; /* MSG_GONE, NEEDS_REPORT */
        struct {
            uint64_t msg_id;
            uint64_t next_check_ms; /* 0: no further check, message ended */
            uint32_t n_ended; /* pending recipients that expired or were returned */
        } report;
        struct {
            enum cmd_type type;
            uint64_t id;    /* message, body or flow */
            uint32_t count; /* groups concerned */
            uint32_t recipients;
            bool ending; /* DELETE: some of them go only when their attempt is over */
        } admin;
    };
};

/* Filled by pr_fsm_apply; reusable. Slices in it live until the next pr_fsm_apply. */
struct fsm_effects {
    struct fsm_effect *items;
    size_t n, cap;
};
void pr_fsm_effects_fini(struct fsm_effects *e);

struct pr_fsm_packing {
    uint64_t dictionaries, dictionary_bytes; /* one copy of each, as stored */
    uint64_t real_bytes, stored_bytes;       /* content of the messages that have a packed chunk */
};

struct pr_fsm_kept {
    uint64_t messages, bytes;       /* as stored, without dictionaries */
    uint64_t dropped, last_dropped; /* before their time, ever; the highest id of those */
};

struct pr_fsm_counters {
    uint64_t messages, bytes; /* content bytes */
    uint64_t held;            /* messages, also those of which only some recipients are */
    uint64_t groups_waiting;  /* groups with pending recipients: scheduled, leased or held */
    uint64_t leases;
    uint64_t reports_owed;    /* messages that only wait for a report */
    uint64_t uploads, upload_bytes;
    /* Totals since the shard was created; from `delivered` on they count recipients. */
    uint64_t enqueued, duplicates, delivered, failed, expired, deferred; /* recipients from delivered on */
    uint64_t held_bytes; /* content bytes of held messages; new fields go behind it (pr_rec_counters_encode) */
    struct pr_fsm_packing packing;
    struct pr_fsm_kept kept;
};
/* What the content of the messages takes in the store, without dictionaries. */
static inline uint64_t fsm_stored_bytes(const struct pr_fsm_counters *c)
{
    return c->bytes - c->packing.real_bytes + c->packing.stored_bytes;
}

struct fsm;

/* Loads flows, dedup window and counters from the store, but not the queue itself. On failure *reterr says why. */
PR_MUST_USE int pr_fsm_open(struct kv *kv, struct fsm **ret_fsm, struct pr_buf *reterr);
/* Does not spill. NULL is a no-op. */
void pr_fsm_free(struct fsm *f);

/* Applies one entry. Entries at or below pr_fsm_applied are skipped (0, no effects). effects may be NULL. */
PR_MUST_USE int pr_fsm_apply(struct fsm *f, uint64_t index, uint64_t term, struct pr_slice entry,
                             struct fsm_effects *effects);
/* For a restore: applies an entry from the backups' journal as the next one. Its events count in the balances and are not written again, and
 * changes to customers are made whatever has become of their objects. */
PR_MUST_USE int pr_fsm_replay(struct fsm *f, struct pr_slice entry);
/* Callbacks that note which command is being applied, so that a command that crashes the process again and again can be
 * left out. The watcher must leave out the same commands on all replicas, because their states must stay equal. */
struct fsm_watch {
    void *data;
    /* False: the command is not applied, and left_out is called instead. */
    bool (*begin)(void *data, uint64_t index, uint32_t command);
    void (*left_out)(void *data, uint64_t index, uint32_t command, enum cmd_type type, struct pr_slice payload);
    void (*end)(void *data); /* the entry is applied */
};
void pr_fsm_set_watch(struct fsm *f, const struct fsm_watch *w);

/* A message waits while it has pending recipients and none of them is held. */
static inline bool fsm_waits(enum mail_kind kind, uint32_t groups_left, bool has_hold)
{
    return groups_left > 0 && !has_hold && pr_mail_kind(kind)->counted;
}
struct fsm_wait {
    enum { FSM_WAIT_BEGINS, FSM_WAIT_HELD, FSM_WAIT_DELIVERED, FSM_WAIT_FAILED /* or deleted */ } change;
    uint64_t msg_id, received_ms;
    enum mail_class class_;
    struct pr_slice envelope;
    pr_wall now; /* of the entry */
};
/* fn hears when a message begins or ceases to wait. It runs within pr_fsm_apply, and must not read the store. NULL: nobody. */
void pr_fsm_watch_waits(struct fsm *f, void (*fn)(void *data, const struct fsm_wait *w), void *data);
/* Likewise, fn hears when a queued message is put on hold, or its envelope or recipients change. */
enum fsm_edit { FSM_EDIT_HELD, FSM_EDIT_ADDRESSES };
void pr_fsm_watch_edits(struct fsm *f, void (*fn)(void *data, uint64_t msg_id, enum fsm_edit edit), void *data);

/* For an entry without commands (barrier, membership): only advances the applied index. */
void pr_fsm_skip(struct fsm *f, uint64_t index, uint64_t term);
/* Writes everything applied so far to the store. pr_fsm_apply calls it when the stage has grown too large. */
PR_MUST_USE int pr_fsm_spill(struct fsm *f);
/* Stage limits: spill when it holds more than this. */
void pr_fsm_set_spill(struct fsm *f, size_t bytes, size_t rows);

/* While held, pr_fsm_apply does not spill, and the store stays as the last pr_fsm_spill left it. Calls nest: each `true`
 * needs its `false`. Hold whenever another thread makes the store flush: RocksDB 7.8 chooses the families to flush
 * before it waits for a running write, so a batch written meanwhile could reach the disk in part. */
void pr_fsm_hold_spill(struct fsm *f, bool held);
bool pr_fsm_spill_held(const struct fsm *f);

uint64_t pr_fsm_applied(const struct fsm *f);
uint64_t pr_fsm_applied_term(const struct fsm *f);
/* The applied index that the store would have after a crash. */
PR_MUST_USE int pr_fsm_durable(struct fsm *f, uint64_t *ret_index);
/* Latest time in any entry so far, milliseconds since 1970; 0 if there was no entry. */
uint64_t pr_fsm_time(const struct fsm *f);
/* The last EPOCH; all zero if there was none. */
PR_MUST_USE int pr_fsm_epoch(struct fsm *f, struct cmd_epoch *ret);
/* Highest message or body id ever used. */
uint64_t pr_fsm_last_id(const struct fsm *f);
const struct pr_fsm_counters *pr_fsm_counters(const struct fsm *f);
const struct event_head *pr_fsm_events(const struct fsm *f);
/* Counts messages by age: ret[i] of them are younger than below_ms[i] (ascending) but not counted in ret[i - 1]; ret[n]
 * are older. Exact to the minute, and for old messages to 1/32 of their age. */
void pr_fsm_by_age(const struct fsm *f, uint64_t now_ms, const uint64_t *below_ms, size_t n, uint64_t *ret);
struct stage *pr_fsm_stage(struct fsm *f);
/* By id, or NULL. */
const struct pr_fsm_flow *pr_fsm_flow(const struct fsm *f, uint32_t flow_id);
/* NULL: there is none of these names. */
const struct pr_fsm_flow *pr_fsm_flow_named(struct fsm *f, enum mail_class class_, struct pr_slice tenant, struct pr_slice pool,
                                            struct pr_slice domain);
/* Iterates: *it starts at 0. */
const struct pr_fsm_flow *pr_fsm_flow_next(const struct fsm *f, size_t *it);
/* Replaces the state by that of another replica's checkpoint. Pointers to the counters, stage and kv stay valid,
 * pointers to flows do not. On failure *reterr says why, and the fsm may only be freed. */
PR_MUST_USE int pr_fsm_adopt(struct fsm *f, const char *path, struct pr_buf *reterr);
/* Hash of the whole logical state; equal on replicas that have applied the same commands. */
PR_MUST_USE int pr_fsm_hash(struct fsm *f, uint64_t *ret_hash);
/* The same, to be computed in another thread (stage.h). Spills first, so that the store is complete. */
PR_MUST_USE int pr_fsm_scan_new(struct fsm *f, struct stage_scan **ret_scan);
/* Text for the last error of pr_fsm_apply or pr_fsm_spill. */
const char *pr_fsm_error(struct fsm *f);

#endif
