/* queue_read.h - reads of a shard's queue: building jobs on the loop, listings from any thread.
 *
 * All functions take the stage's lock briefly and copy what they return. Scans work in small steps and pass rows on
 * without the lock, so a long listing delays nobody. A scan is not a snapshot: mail that ends or arrives meanwhile may
 * or may not be in it; nothing else is missed or repeated.
 *
 * Owns: nothing. Thread: any. Errors: PR_ENOTFOUND; PR_EIO, PR_ECORRUPT from the store. */
#ifndef PR_QUEUE_QUEUE_READ_H
#define PR_QUEUE_QUEUE_READ_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/shared.h"
#include "scheduler/storage/queue/fsm.h"
#include "common/mail/envelope.h"
#include "scheduler/storage/store/keyspace.h"

struct qread_msg {
    uint64_t msg_id;
    bool held;       /* as a whole */
    uint32_t n_held; /* recipients that are on hold by themselves */
    bool delay_warned;
    enum mail_kind kind;
    enum mail_class class_;
    struct pr_slice tenant, pool;
    struct pr_slice envelope; /* for pr_wire_envelope_decode */
    uint64_t received_ms, expiry_ms, check_ms, size_bytes;
    uint64_t body_id;
    uint32_t n_chunks;
    struct pr_slice packed_with; /* for each chunk up to the last packed one: the id of its dictionary, or zeros */
    struct pr_slice reader_key;  /* of a campaign's reader, whose token it ends with; or empty */
    uint64_t stored_bytes;       /* of its chunks */
    uint32_t n_groups, groups_left; /* at enqueue; those with pending recipients */
    uint32_t groups_unreported;     /* those with failures that await a report */
};

struct qread_rcpt {
    enum mail_rcpt_status status;
    bool reported;
    /* Only while it is pending. */
    bool held;
    bool resting; /* others of its group are tried before their time, and it is not */
    bool deleted; /* during the running attempt, which is its last */
    uint16_t code;
    struct pr_slice enhanced, diagnostic, remote;
};

struct pr_qread_group {
    uint64_t msg_id;
    uint16_t group;
    uint32_t flow_id;
    bool parked;      /* all its pending recipients are held: not in the schedule */
    bool leased;
    uint64_t due_ms;
    uint32_t attempt; /* attempts made so far */
    uint32_t n_rcpts, n_pending, n_unreported;
    struct pr_slice domain;
    struct pr_slice encoded;   /* pr_wire_group_encode as enqueued; the present statuses are in rcpts */
    struct pr_slice signed_as; /* by an earlier attempt, or empty */
    struct qread_rcpt *rcpts;  /* n_rcpts, or NULL when all are pending and untried */
};

struct pr_qread_lease {
    uint64_t msg_id;
    uint16_t group;
    uint64_t attempt_id;
    uint32_t attempt; /* its number, 1.. */
    struct pr_slice node_id;
    uint64_t boot_id;
    uint32_t lane;
    uint64_t issued_ms;
};

/* Strings and arrays of the results live in `arena`. */
PR_MUST_USE int pr_qread_message(struct stage *s, uint64_t msg_id, struct pr_arena *arena, struct qread_msg *ret);
PR_MUST_USE int pr_qread_group(struct stage *s, uint64_t msg_id, uint16_t group, struct pr_arena *arena,
                               struct pr_qread_group *ret);
PR_MUST_USE int pr_qread_lease(struct stage *s, uint64_t msg_id, uint16_t group, struct pr_arena *arena,
                               struct pr_qread_lease *ret);
/* The group as mail_group, its recipients with their present status. */
PR_MUST_USE int pr_qread_group_decode(const struct pr_qread_group *g, struct pr_arena *arena, struct mail_group *ret);
/* Appends the group for a job, encoded with the present statuses; recipients that are not to be tried now look finished.
 * A group that was never tried is copied without decoding. */
PR_MUST_USE int pr_qread_group_encode(const struct pr_qread_group *g, struct pr_arena *arena, struct pr_buf *out);
/* packed_with of a message whose parts are stored, but not yet the message itself. */
PR_MUST_USE int pr_qread_upload(struct stage *s, uint64_t body_id, struct pr_arena *arena, struct pr_slice *ret_packed_with);
/* Appends one chunk as it is stored. To read its content, see content_read.h. */
PR_MUST_USE int pr_qread_body(struct stage *s, uint64_t body_id, uint32_t chunk, struct pr_buf *out);
/* A reference to the chunk if it can be had without a copy; else NULL. */
struct pr_shared *pr_qread_body_shared(struct stage *s, uint64_t body_id, uint32_t chunk);
PR_MUST_USE int pr_qread_gate(struct stage *s, struct pr_slice key, struct pr_buf *out);
/* Calls on_row for the gate's rows whose keys begin with prefix, in order, until it returns false. */
typedef bool (*qread_gate_fn)(void *data, struct pr_slice key, struct pr_slice value);
PR_MUST_USE int pr_qread_gates(struct stage *s, struct pr_slice prefix, qread_gate_fn on_row, void *data);

/* A note: what an ingress has learned. PR_ENOTFOUND also if it has ended at now_ms. The value is appended to `value`. */
struct pr_qread_note {
    uint64_t written_ms, until_ms;
};
PR_MUST_USE int pr_qread_note(struct stage *s, struct pr_slice key, uint64_t now_ms, struct pr_buf *value, struct pr_qread_note *ret);
/* Calls on_row for notes whose keys begin with prefix, from `from` on (empty: the first), in order, until it returns false. */
typedef bool (*qread_note_fn)(void *data, struct pr_slice key, struct pr_slice value, const struct pr_qread_note *n);
PR_MUST_USE int pr_qread_notes(struct stage *s, struct pr_slice prefix, struct pr_slice from, uint64_t now_ms, qread_note_fn on_row,
                               void *data);

/* For rows that are read now and changed soon: keeps them in the stage, so that the store is asked once. The stage's owner only. */
void pr_qread_keep(struct stage *s, uint64_t msg_id, uint16_t group);

/* Reads all that a job needs under one lock: message and group. body may be NULL; otherwise the body is appended, as stored, if the
 * message has exactly one chunk of at most body_max bytes (inlined), unless it can be had without a copy (shared). */
struct pr_qread_job {
    struct qread_msg msg;
    struct pr_qread_group group;
    bool inlined;
    struct pr_shared *shared; /* a reference, or NULL */
};
PR_MUST_USE int pr_qread_job(struct stage *s, uint64_t msg_id, uint16_t group, size_t body_max, struct pr_arena *arena,
                             struct pr_buf *body, struct pr_qread_job *ret);

/* Scans call `on_row` for each row until it returns false, `max_rows` rows were passed on, or the range ends. *cursor
 * says where the next call continues (each function documents its start value); *ret_more whether there may be more. */
typedef bool (*qread_msg_fn)(void *data, const struct qread_msg *m);
/* Ascending by id. *cursor: last id seen, 0 to start. */
PR_MUST_USE int pr_qread_messages(struct stage *s, uint64_t *cursor, uint32_t max_rows, qread_msg_fn on_row, void *data,
                                  bool *ret_more);
/* All groups of a message that still have a record. */
typedef bool (*qread_group_fn)(void *data, const struct pr_qread_group *g);
PR_MUST_USE int pr_qread_groups(struct stage *s, uint64_t msg_id, qread_group_fn on_row, void *data);
/* Both read the ids above `after`, up to `last`, until on_row returns false. The second leaves `leased` false. */
PR_MUST_USE int pr_qread_messages_between(struct stage *s, uint64_t after, uint64_t last, qread_msg_fn on_row,
                                          void *data);
PR_MUST_USE int pr_qread_groups_between(struct stage *s, uint64_t after, uint64_t last, qread_group_fn on_row,
                                        void *data);

/* Rows of one flow in due order, including leased ones (a row stays until its result). To refill a list, keep the
 * cursor; set it to {0} or to a lower position if a row is filed below it. */
struct qread_sched_cursor {
    uint64_t due_ms;
    uint64_t msg_id;
    uint16_t group;
    uint32_t seq;
};
typedef bool (*qread_row_fn)(void *data, const struct fsm_row *row);
/* Rows at or after *cursor with due <= until_ms. On return the cursor is just after the last row handed out.
 * *ret_next_due: due time of the first row not handed out, UINT64_MAX if there is none. */
PR_MUST_USE int pr_qread_sched(struct stage *s, uint32_t flow_id, struct qread_sched_cursor *cursor, uint64_t until_ms,
                               uint32_t max_rows, qread_row_fn on_row, void *data, uint64_t *ret_next_due);
/* *cursor: {0} to start. */
struct qread_lease_cursor {
    uint64_t msg_id;
    uint32_t group; /* next */
};
typedef bool (*qread_lease_fn)(void *data, const struct pr_qread_lease *l);
PR_MUST_USE int pr_qread_leases(struct stage *s, struct qread_lease_cursor *cursor, uint32_t max_rows,
                                qread_lease_fn on_row, void *data, bool *ret_more);
/* expq rows up to and including `minute`, oldest first. */
typedef bool (*qread_expq_fn)(void *data, const struct pr_key_expq *row);
PR_MUST_USE int pr_qread_expq(struct stage *s, uint32_t minute, uint32_t max_rows, qread_expq_fn on_row, void *data);
/* Flows in the store, for any thread (the loop uses pr_fsm_flow_next). *cursor: last id seen, 0 to start. */
typedef bool (*qread_flow_fn)(void *data, const struct pr_fsm_flow *flow);
PR_MUST_USE int pr_qread_flows(struct stage *s, uint32_t *cursor, uint32_t max_rows, qread_flow_fn on_row, void *data,
                               bool *ret_more);

/* Counts the rows of a flow by age of the message. Reads at most max_rows per call; continue with the same struct. */
enum { QREAD_SHAPE_BUCKETS = 10 };
/* The age below which a row is in this bucket: 5 to 1280 minutes. The last bucket has no end. */
static inline unsigned pr_qread_shape_minutes(unsigned bucket) { return 5u << bucket; }
struct pr_qread_shape {
    uint32_t flow_id;
    uint64_t count[QREAD_SHAPE_BUCKETS];
    uint64_t total, bytes;
    uint64_t oldest_ms; /* time in the id of the oldest message; UINT64_MAX for none */
    struct qread_sched_cursor cursor;
    bool done;
};
PR_MUST_USE int pr_qread_shape(struct stage *s, pr_wall now, uint32_t max_rows, struct pr_qread_shape *shape);

#endif
