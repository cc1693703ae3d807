/* command.h - the content of a Raft log entry: one batch of commands, applied in order as one unit.
 *
 * Entry: version u8, flags u8 (0), count u16, four zero bytes, now_ms u64 (the leader's wall clock at proposal), acked
 * u64 (highest index the leader had acknowledged at proposal), then `count` times {type u8, length u32, payload}, then
 * zero bytes up to a multiple of 8. All integers little-endian. Apply is a pure function of (state, entry): the entry
 * carries the time, random values, ids and generated mail. `acked` is no part of the state: with it, the check of a
 * damaged log can tell whether a lost entry had been acknowledged (seglog.h).
 *
 * Versions: an unknown version or type, or a byte too many or too few, makes the whole entry invalid, and the process
 * stops. Nothing is ever skipped.
 *
 * Ids (message and body ids share one space) are made by the leader, each greater than all before it, in the order in
 * which the commands are added: max(pr_fsm_last_id() + 1, now_ms << CMD_ID_TIME_SHIFT).
 *
 * Borrows: encoding copies; decoded commands borrow from the entry and from the arena.
 * Thread: any. Errors: PR_EPARSE, PR_EVERSION, PR_ETOOBIG. */
#ifndef PR_QUEUE_COMMAND_H
#define PR_QUEUE_COMMAND_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/slice.h"
#include "common/mail/smtp/classify.h"
#include "common/mail/envelope.h"
#include "common/wire/messages.h"

enum {
    CMD_VERSION = 1,
    CMD_ID_TIME_SHIFT = WIRE_ID_TIME_SHIFT,
    CMD_ENTRY_SOFT_MAX = 256 * 1024,   /* soft limit: no more commands are added */
    CMD_ENTRY_HARD_MAX = 1024 * 1024,  /* hard limit */
    CMD_BODY_CHUNK_MAX = 256 * 1024,   /* one part of a body, or an inline body */
    CMD_CHUNKS_MAX = 65536,
    CMD_GROUPS_MAX = 4096,
    CMD_RCPTS_MAX = 1000,              /* per group */
    CMD_ENVELOPE_MAX = 64 * 1024,
    CMD_GROUP_BYTES_MAX = 512 * 1024,
    CMD_NAME_MAX = 255,                /* tenant, pool, domain, node id */
    CMD_TEXT_MAX = 1024,               /* a diagnostic; the encoder cuts longer ones */
    CMD_SIGNED_MAX = 4096,             /* cmd_result.signed_as */
    CMD_GATE_KEY_MAX = 512,
    CMD_GATE_VALUE_MAX = 512 * 1024,
    CMD_COUNT_MAX = 8192,              /* commands per entry */
    CMD_NOTE_KEY_MAX = 128,
    CMD_NOTE_VALUE_MAX = 1024,
    CMD_NOTES_MAX = 1024,              /* in one command */
    CMD_CODE_DROPPED = 1,              /* with PERM: it was not sent, and is deleted; the diagnostic says why */
};

#define CMD_DELETED_TEXT "deleted by an operator"
#define CMD_ERASED_TEXT "erased"

enum cmd_type {
    CMD_NONE,
    CMD_ENQUEUE,
    CMD_PART,
    CMD_ISSUE,
    CMD_RELEASE_LEASE,
    CMD_RESULT,
    CMD_REPORT,
    CMD_HOLD,
    CMD_UNHOLD,
    CMD_DELETE,
    CMD_RETRY,
    CMD_GATE_PUT,
    CMD_GATE_DEL,
    CMD_EPOCH,
    CMD_BODY_REAP,
    CMD_FLOW_DROP,
    CMD_REPLACE,
    CMD_NOTES = 90,
    CMD_EVENTS,
    CMD_HEARD,
    CMD_DICTIONARY,
    CMD_DICTIONARY_REAP,
    CMD_CUSTOMERS,
    CMD_STATS,
    CMD_INDEX,     /* adds so many more messages to the index by tenant */
    CMD_ERASE,
    CMD_JOURNAL,
    CMD_READERS,
    CMD_KEPT,
    CMD_TYPE_NR,
};
extern const char *const pr_cmd_type_names[CMD_TYPE_NR];

struct cmd_token {
    uint8_t bytes[16];
};

/* A group of an ENQUEUE. With attempt_id != 0 the same command also issues it, so it gets its lease at once. */
struct cmd_group {
    struct pr_slice domain;  /* routing domain, normalised */
    struct pr_slice encoded; /* pr_wire_group_encode; stored as it is */
    uint32_t n_rcpts;
    uint64_t due_ms;
    uint64_t attempt_id; /* 0: not issued */
};

struct cmd_enqueue {
    uint64_t msg_id;
    struct cmd_token token; /* all zero: no dedup (mail made by the queue itself) */
    uint64_t request;       /* fingerprint of what the token stands for; 0: not known */
    bool request_row;       /* with request: see fsm_requests.h */
    bool lasting;           /* the token is the key of imported mail: see fsm_requests.h */
    enum wire_key_life key_life; /* see fsm_requests.h */
    enum mail_kind kind;
    bool states_kind; /* false in entries of 0.2.0: replicas go by common/wire/old_callout.h */
    uint64_t received_ms, expiry_ms;
    uint64_t check_ms; /* when the leader must check it next, for a delay warning or expiry */
    enum mail_class class_;
    struct pr_slice tenant, pool;
    struct pr_slice envelope; /* pr_wire_envelope_encode */
    uint64_t size_bytes;      /* content */
    struct pr_slice body;     /* inline content; empty if the body came in parts: */
    uint64_t body_id;         /* id of the committed parts, 0 for inline */
    uint32_t n_chunks;
    struct pr_slice packed_with; /* id of the dictionary of the inline content; empty: it is not packed */
    struct cmd_group *groups;
    uint32_t n_groups;
    /* For groups with attempt_id: the deliverer lane that gets them. */
    struct pr_slice issue_node;
    uint64_t issue_boot_id;
    uint32_t issue_lane;
    /* These need WIRE_LEVEL_0_7. */
    uint32_t keep_s;  /* after it has left the queue; 0: it is not kept */
    uint64_t resends; /* the kept message that it is a copy of; 0: none */
};

struct cmd_part {
    uint64_t body_id;
    uint32_t seq; /* 0, 1, 2 ... without gaps */
    uint64_t reap_ms; /* when the upload is dropped if no ENQUEUE has used it; later parts may postpone this */
    struct pr_slice bytes;
    struct pr_slice packed_with; /* as in an ENQUEUE; only below PACK_CHUNKS_MAX */
};

/* Stores a dictionary (common/pack/pack.h), or stores it again. It goes when no chunk has needed it for a while. */
struct cmd_dictionary {
    struct pr_slice id, packed; /* DICTIONARY_REAP: only the id */
    uint64_t body_id;           /* a new one */
};

struct cmd_issue {
    uint64_t msg_id;
    uint16_t group;
    uint64_t due_ms;  /* due time of the row that the leader saw: the command is refused if the row has changed since */
    uint32_t attempt; /* number of this attempt, 1.. */
    uint64_t attempt_id;
    struct pr_slice node_id;
    uint64_t boot_id;
    uint32_t lane;
    uint64_t issued_ms;
};

struct cmd_attempt_ref {
    uint64_t msg_id;
    uint16_t group;
    uint64_t attempt_id;
};

/* The leader replaces outcome UNKNOWN by TEMP (policy "retry") or DELIVERED (policy "assume delivered") before it
 * proposes the result. If UNKNOWN still arrives here, it counts as TEMP. */
struct cmd_rcpt_result {
    uint32_t index; /* in the group */
    enum mail_outcome outcome;
    bool no_report; /* PERM: no DSN is wanted (NOTIFY, null sender), so none is owed */
    uint16_t code;
    struct pr_slice enhanced;
    struct pr_slice diagnostic;
};
struct cmd_result {
    struct cmd_attempt_ref ref;
    struct cmd_rcpt_result *rcpts;
    uint32_t n_rcpts;
    struct pr_slice remote; /* "mx.example [192.0.2.1]" */
    uint64_t next_due_ms;   /* when recipients that are still pending are due next; 0: now */
    /* A ready-made DSN for the recipients with outcome PERM. It is queued, and they count as reported, only if this
     * command changes each of them from pending to failed. Otherwise it is dropped and the report stays owed. */
    const struct cmd_enqueue *bounce;
    bool for_events; /* the entry has the rest */
    struct pr_slice source, local, tls;
    enum mail_stage stage;
    struct pr_slice pool; /* of the flow for recipients that are still pending; empty: as before */
    struct pr_slice signed_as; /* kept for them, and not read here; empty: as before */
    struct pr_slice tenant;    /* of their flow, whose pool is then `pool` even if that is empty */
    bool interim;              /* its deferrals are only counted, and the lease stays. Needs WIRE_LEVEL_0_7 */
};
/* Flags before its pool. */
enum { CMD_RESULT_FOR_EVENTS = 1, CMD_RESULT_SIGNED = 2, CMD_RESULT_TENANT = 4, CMD_RESULT_INTERIM = 8 };

enum cmd_report_kind {
    CMD_REPORT_NONE,    /* no items: only changes the check time */
    CMD_REPORT_FAILURE, /* items are failed and unreported, and become reported */
    CMD_REPORT_DELAY,   /* items are pending and stay so */
    CMD_REPORT_EXPIRE,  /* items are pending (become expired and reported) or failed (become reported) */
    CMD_REPORT_RETURN,  /* as EXPIRE, but pending items become failed; asked for by an operator */
    CMD_REPORT_KIND_NR,
};
struct cmd_report_item {
    uint16_t group;
    uint32_t index;
};
/* All or nothing: the command is refused if an item is not in the state that its kind requires, or (EXPIRE, RETURN) if
 * its group is leased. The leader then looks at the message again. */
struct cmd_report {
    uint64_t msg_id;
    enum cmd_report_kind kind;
    struct cmd_report_item *items;
    uint32_t n_items;
    const struct cmd_enqueue *dsn; /* may be NULL: no DSN is wanted */
    uint64_t next_check_ms;        /* 0: unchanged */
    uint64_t expiry_ms;            /* likewise; needs WIRE_LEVEL_0_7 */
};
enum { CMD_REPORT_HAS_EXPIRY = 0x80 }; /* encoded with the kind */

/* HOLD, UNHOLD, DELETE, RETRY */
struct cmd_admin {
    uint64_t msg_id;
    uint64_t due_ms; /* UNHOLD, RETRY: when the groups are due; DELETE, HOLD: unused */
    /* These need WIRE_LEVEL_0_7. */
    struct pr_slice only; /* the recipients (rcpt_set.h); empty: all */
    bool lets_finish;     /* DELETE: a running attempt goes on, and what it leaves pending is deleted then */
};

/* Replaces all recipients that are still pending by others. The message keeps its id and content, starts with new expiry and check
 * times, and is no longer held. Refused while an attempt is running, or if the message has changed since the leader saw it. */
struct cmd_replace {
    uint32_t seen_groups, seen_pending; /* groups it has had so far, and recipients that were pending */
    /* Uses only msg_id, expiry, check, class, tenant, pool, envelope and groups; there must be no token, body or attempt. */
    const struct cmd_enqueue *by;
    struct pr_slice only; /* as in cmd_admin: only these are replaced and count as seen; the others keep their hold */
};

struct cmd_gate {
    struct pr_slice key, value; /* DEL: value unused */
};

/* What ingress nodes have learned, for all of them: short values by key, each with its end. */
struct cmd_note {
    struct pr_slice key, value;
    uint64_t written_ms; /* when the ingress learned it */
    uint64_t until_ms;   /* 0: forget it */
};
struct cmd_notes {
    uint32_t keep; /* notes that the shard may have; beyond them those go that would end first */
    struct cmd_note *items;
    uint32_t n;
};

/* Turns the event log on or off, drops its oldest rows, or skips numbers. */
enum cmd_events_op { CMD_EVENTS_OFF, CMD_EVENTS_ON, CMD_EVENTS_DROP, CMD_EVENTS_JUMP, CMD_EVENTS_OP_NR };
struct cmd_events {
    enum cmd_events_op op;
    uint64_t first, dropped; /* DROP: number and offset of the first row that stays. JUMP: `first` is the next number */
};

struct cmd_heard {
    struct cmd_token token; /* as of an ENQUEUE */
    struct pr_slice items;  /* common/mail/heard.h */
};

/* Changes of tenants, domains, credentials and webhooks, in shard 0: all or none. */
struct cmd_customers {
    struct cmd_token token;  /* the outcome is stored under it, and a second command with it has no effect */
    uint64_t wall_ms;        /* for the times in the objects */
    struct pr_slice changes; /* common/wire/customer.h */
    struct pr_slice heard;   /* as of a HEARD, if the changes are made; may be empty */
};

/* Statistics, in shard 0 (stats_rows.h). */
enum cmd_stats_op {
    CMD_STATS_EVENTS,  /* adds a row to the journal and moves the shard's position to `to`, if that is still `from` */
    CMD_STATS_ADD,     /* adds a row that does no harm if it comes twice */
    CMD_STATS_SAMPLES, /* adds a row, and marks the statistics as made up */
    CMD_STATS_EDIT,    /* changes rows and sets the revision to `to`, if that is still `from` */
    CMD_STATS_USAGE,   /* CMD_STATS_EVENTS with `usage` */
    CMD_STATS_OP_NR,
};
struct cmd_stats {
    enum cmd_stats_op op;
    uint8_t shard;
    uint64_t from, to;
    uint64_t missed; /* events that the log had dropped */
    struct pr_slice bytes;
    struct pr_slice usage; /* edits of the monthly totals */
};

/* The journal for backups (journal_rows.h). */
enum cmd_journal_op {
    CMD_JOURNAL_OFF,
    CMD_JOURNAL_ON,     /* `bytes` may wait */
    CMD_JOURNAL_DROP,   /* the rows [from, to), of so many `bytes`, are stored outside the cluster */
    CMD_JOURNAL_FINISH, /* in a restore: that recipient has had this final event. Only a replay ends a lease */
    CMD_JOURNAL_REPLAY, /* applies the commands of `entry` as pr_fsm_replay does */
    CMD_JOURNAL_OP_NR,
};
struct cmd_journal {
    enum cmd_journal_op op;
    uint64_t from, to, bytes;
    uint64_t msg_id;
    uint16_t group, index;
    uint8_t event;
    struct pr_slice entry;
};

/* Who has had a campaign (campaigns/reader_rows.h). Needs WIRE_LEVEL_0_7. */
enum cmd_readers_op {
    CMD_READERS_BEGIN,   /* from now on readers are stored by campaign. The next two imply this */
    CMD_READERS_RENEW,   /* it was run, or had mail, at that time */
    CMD_READERS_EXPIRE,  /* forgets it, unless it has mail or was renewed after that time */
    CMD_READERS_RESTORE, /* the journal says that this reader has had the message */
    CMD_READERS_OP_NR,
};
struct cmd_readers {
    enum cmd_readers_op op;
    struct pr_slice key; /* the campaign's id. RESTORE: the key of the reader's row */
    uint64_t time_ms, msg_id;
};

/* Drops kept mail (kept/kept_rows.h). Needs WIRE_LEVEL_0_7. */
enum cmd_kept_op {
    CMD_KEPT_EXPIRE,
    CMD_KEPT_YIELD, /* before its time, which is counted */
    CMD_KEPT_ERASE, /* a message that is still queued will not be kept */
    CMD_KEPT_OP_NR,
};
struct cmd_kept {
    enum cmd_kept_op op;
    struct pr_slice ids; /* each as le64 */
};

/* A new leader announces its term, and the difference between its wall clock and the time of its entries. */
struct cmd_epoch {
    uint64_t term;
    uint64_t ahead_ms; /* wall clock minus entry time, modulo 2^64 */
};

struct cmd {
    enum cmd_type type;
    union {
        struct cmd_enqueue enqueue;
        struct cmd_part part;
        struct cmd_issue issue;
        struct cmd_attempt_ref release;
        struct cmd_result result;
        struct cmd_report report;
        struct cmd_admin admin; /* HOLD, UNHOLD, DELETE, RETRY */
        struct cmd_gate gate;   /* GATE_PUT, GATE_DEL */
        struct cmd_epoch epoch;
        uint64_t body_id; /* BODY_REAP */
        uint16_t n_messages; /* INDEX */
        uint32_t flow_id; /* FLOW_DROP */
        struct cmd_replace replace;
        struct pr_slice erase; /* an encoded struct wire_edit (erasure_rows.h) */
        struct cmd_notes notes;
        struct cmd_events events;
        struct cmd_heard heard;
        struct cmd_customers customers;
        struct cmd_stats stats;
        struct cmd_journal journal;
        struct cmd_readers readers;
        struct cmd_kept kept;
        struct cmd_dictionary dictionary; /* DICTIONARY, DICTIONARY_REAP */
    };
};

/* An entry under construction. A zeroed struct is empty; pr_buf_fini(&b->buf) frees it. */
struct cmd_batch {
    struct pr_buf buf;
    uint32_t count;
};

/* Appends a command. PR_ETOOBIG, with nothing appended, if the entry would exceed CMD_ENTRY_HARD_MAX or CMD_COUNT_MAX,
 * or a field its limit. Diagnostics are cut to CMD_TEXT_MAX. */
PR_MUST_USE int pr_cmd_batch_add(struct cmd_batch *b, const struct cmd *c);
/* Position of the last command; its effects have it in `command`. */
static inline uint32_t cmd_batch_last(const struct cmd_batch *b) { return b->count - 1; }
static inline size_t cmd_batch_size(const struct cmd_batch *b) { return b->buf.len; }
/* Completes header and padding. The entry belongs to b until pr_cmd_batch_clear. Empty if no command was added: do not
 * propose it. */
struct pr_slice pr_cmd_batch_finish(struct cmd_batch *b, pr_wall now);
void pr_cmd_batch_clear(struct cmd_batch *b);

/* Sets `acked` in a finished entry. */
void pr_cmd_entry_set_acked(char *entry, size_t len, uint64_t acked);
/* 0 if it is not an entry of this format. */
uint64_t pr_cmd_entry_acked(struct pr_slice entry);

struct cmd_reader {
    struct pr_slice rest;
    uint32_t left;
    pr_wall now;
};
/* Checks the header. */
PR_MUST_USE int pr_cmd_reader_init(struct cmd_reader *r, struct pr_slice entry);
/* Next command; *ret_more false (and the padding checked) at the end. */
PR_MUST_USE int pr_cmd_reader_next(struct cmd_reader *r, struct pr_arena *arena, struct cmd *ret, bool *ret_more);
/* As pr_cmd_reader_next, but returns only type and payload without decoding. There must be a next command. */
PR_MUST_USE int pr_cmd_reader_skip(struct cmd_reader *r, enum cmd_type *ret_type, struct pr_slice *ret_payload);
/* Message id that such a command is about; 0 if it is about none. */
uint64_t pr_cmd_subject(enum cmd_type type, struct pr_slice payload);

#endif
