/* records.h - the values of the column families: little-endian, versioned, strictly decoded. Stable on disk.
 *
 * Borrows: decoded records point into the row they were decoded from, vectors into the arena. Thread: any. Errors:
 * PR_ECORRUPT (also for an unknown version, because only programs that know the version open the store). */
#ifndef PR_QUEUE_RECORDS_H
#define PR_QUEUE_RECORDS_H

#include "scheduler/storage/queue/fsm.h"
#include "scheduler/storage/queue/queue_read.h"

struct rec_msg {
    bool held, delay_warned;
    bool purges; /* its content names an erased person, so the disks are purged when it ends */
    enum mail_kind kind;
    enum mail_class class_;
    uint64_t received_ms, expiry_ms, check_ms, size_bytes, body_id;
    uint32_t n_chunks;
    uint16_t n_groups, groups_left, groups_unreported;
    uint32_t check_minute;  /* minute of its EXPQ_CHECK row; only ever increases */
    uint32_t report_minute; /* minute of its EXPQ_REPORT row, 0 for none; written at most once */
    struct pr_slice tenant, pool, envelope;
    struct pr_slice packed_with; /* as in qread_msg */
    uint64_t stored_bytes;       /* of its chunks; recorded only with packed_with */
    struct pr_slice reader_key;  /* the key of its ROW_READER_KEY; empty: it has none */
    uint16_t reader_group;       /* with that: the group whose first recipient is the reader; others may be copies */
    uint32_t n_held;             /* as in qread_msg */
    uint32_t keep_s;             /* as in cmd_enqueue */
    bool has_kept_groups;        /* with that: some group has ended, and was sent */
};

struct rec_group {
    bool parked; /* held: no row in sched */
    uint32_t flow_id;
    uint64_t due_ms;
    uint64_t rest_due_ms; /* of its resting recipients; 0: it has none */
    uint32_t seq; /* number of the present sched row; the next one gets seq + 1 */
    uint32_t attempt;
    uint16_t n_rcpts, n_pending, n_unreported;
    struct pr_slice domain, encoded;
    struct pr_slice signed_as; /* of cmd_result; stored only while a recipient is pending */
    struct qread_rcpt *rcpts; /* n_rcpts, or NULL: all pending and untried */
};

struct rec_lease {
    uint64_t attempt_id;
    uint32_t attempt;
    struct pr_slice node_id;
    uint64_t boot_id;
    uint32_t lane;
    uint64_t issued_ms;
};

struct rec_sched {
    uint64_t size_bytes;
    uint32_t n_rcpts, attempt;
};

struct rec_upload {
    uint32_t n_parts;
    uint64_t bytes, reap_ms;
    uint32_t reap_minute; /* minute of its EXPQ_BODY row; only ever increases */
    struct pr_slice packed_with; /* as in qread_msg */
};

/* State that is not in rows of its own; written with each spill. */
struct rec_counters {
    struct pr_fsm_counters shown;
    uint64_t last_id;
    uint64_t dedup_ms;   /* latest time of the dedup window */
    uint64_t dedup_first; /* rows of earlier log entries are removed */
    uint32_t flow_next;
    bool has_customers; /* there has been a CUSTOMERS */
};

/* All encoders clear `out` first. */
void pr_rec_msg_encode(const struct rec_msg *m, struct pr_buf *out);
PR_MUST_USE int pr_rec_msg_decode(struct pr_slice in, struct rec_msg *ret);
void pr_rec_group_encode(const struct rec_group *g, struct pr_buf *out);
/* Decodes the recipients' statuses into the arena. With arena NULL it leaves them out (rcpts NULL). */
PR_MUST_USE int pr_rec_group_decode(struct pr_slice in, struct pr_arena *arena, struct rec_group *ret);
void pr_rec_lease_encode(const struct rec_lease *l, struct pr_buf *out);
PR_MUST_USE int pr_rec_lease_decode(struct pr_slice in, struct rec_lease *ret);
void pr_rec_sched_encode(const struct rec_sched *s, struct pr_buf *out);
PR_MUST_USE int pr_rec_sched_decode(struct pr_slice in, struct rec_sched *ret);
void pr_rec_upload_encode(const struct rec_upload *u, struct pr_buf *out);
PR_MUST_USE int pr_rec_upload_decode(struct pr_slice in, struct rec_upload *ret);
void pr_rec_flow_encode(const struct pr_fsm_flow *f, struct pr_buf *out);
PR_MUST_USE int pr_rec_flow_decode(struct pr_slice in, struct pr_fsm_flow *ret);
void pr_rec_counters_encode(const struct rec_counters *c, struct pr_buf *out);
PR_MUST_USE int pr_rec_counters_decode(struct pr_slice in, struct rec_counters *ret);
void pr_rec_applied_encode(uint64_t index, uint64_t term, struct pr_buf *out);
void pr_rec_note_encode(const struct pr_qread_note *n, struct pr_slice value, struct pr_buf *out);
PR_MUST_USE int pr_rec_note_decode(struct pr_slice in, struct pr_qread_note *ret, struct pr_slice *ret_value);
PR_MUST_USE int pr_rec_applied_decode(struct pr_slice in, uint64_t *ret_index, uint64_t *ret_term);

#endif
