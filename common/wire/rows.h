/* rows.h - the messages of proto/rows.proto as structs. A struct has one member for each field, in the order of their
 * numbers: uint64_t for uint64, struct pr_slice for bytes, struct wire_numbers for repeated uint64.
 *
 * Thread: any. Errors: PR_EPARSE. */
#ifndef PR_COMMON_WIRE_ROWS_H
#define PR_COMMON_WIRE_ROWS_H

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/mail/smtp/learned.h"

struct wire_numbers {
    size_t n;
    const uint64_t *of;
};

/* These two: scheduler/storage/queue/erasure_rows.h. */
struct wire_erasure {
    struct pr_slice subject; /* the keyed hash of the address */
    struct pr_slice tenant;  /* empty: all */
    uint64_t flags;
    uint64_t ordered_ms, until_ms; /* wall clock; later mail is not affected */
    uint64_t erased_ms, purged_ms; /* when it had left all records, and all disks; 0: not yet */
    struct wire_numbers marks;     /* by shard: the purge that its replicas owe; 0: it has not finished */
    struct wire_numbers members;   /* that have purged their replicas */
    struct wire_numbers counts;    /* by enum erasure_count */
};

struct wire_edit {
    uint64_t op;
    struct pr_slice key, value;
    uint64_t family, seen, msg_id, part;
    uint64_t body_id; /* a new one, from the leader */
    struct wire_numbers recipients;
};

struct wire_in_force {
    uint64_t kind;       /* enum published_kind */
    uint64_t home;       /* where the rows have changed */
    uint64_t home_index; /* 0: the leader need only have published its own rows of that kind */
    uint64_t zero_index;
};

/* A tenant's recipients in one month. */
struct wire_usage {
    uint64_t accepted, bytes, delivered, bounced;
};

/* How far the monthly totals cover a shard's log. */
struct wire_usage_mark {
    uint64_t next;
    uint64_t counted_ms; /* wall time of the last event */
    uint64_t log_since_ms;
};

/* What a tenant has in the queue. */
struct wire_queued {
    uint64_t messages, bytes;
    uint64_t space_bytes; /* an estimate of what it takes on a disk */
};

struct wire_queued_page {
    struct wire_numbers tenants; /* hashes of their names */
    struct wire_numbers messages, bytes;
};

/* scheduler/storage/queue/tombstone.h */
struct wire_tombstone {
    uint64_t created_ms; /* 0: not known, because 0.3.0 has deleted the tenant */
    uint64_t deleted_ms;
    uint64_t mail;      /* enum removal_mail */
    uint64_t step;      /* enum removal_step */
    uint64_t step_ms;   /* when it began; no two steps have the same */
    uint64_t data_left; /* 1: nothing was removed; the times after created_ms are those of the holder before it */
    uint64_t own;       /* 1: it shared the operator's suppression list, which keeps its entries */
};

struct wire_mark {
    uint64_t value;
};

/* The former tenants of a sending domain, latest first. */
struct wire_holders {
    struct pr_slice tenants; /* a blank follows each */
    struct wire_numbers left_ms;
};

/* One node's part in an action (scheduler/api/audit/README.md). */
struct wire_audit {
    uint64_t at_ms, status;
    struct pr_slice tenant, who, act, target, reason;
    uint64_t part, line; /* random; all parts of an action have the same line */
    uint64_t steps;      /* the requests that it sums up */
    uint64_t relayed;    /* 1: another node has passed them on */
    uint64_t form;       /* enum audit_form */
    struct wire_numbers counts;
    struct pr_slice sample;
    struct pr_slice about; /* the tenant whose recipients an operator's action may name */
};

/* These four: scheduler/journal/timeline.h. */
struct wire_runs {
    uint64_t count, term;            /* of all runs; of the last */
    struct wire_numbers ids, starts; /* of the latest, oldest first; a start is the number of a journal row */
};

struct wire_fence {
    uint64_t scope; /* the cluster and the storage that it is about */
    uint64_t cause; /* enum standing */
    uint64_t claimed_ms;
    uint64_t repairs; /* 1: with that claim, each shard first applies what only the storage has */
};

struct wire_writer {
    uint64_t epoch, run, run_number, term, written_ms;
    uint64_t clone;   /* a run that began while this one went on; 0: none */
    uint64_t stopped; /* 1: this is its last object */
};

struct wire_backup {
    uint64_t run;                       /* of shard 0 */
    struct wire_numbers since_ms, next; /* by shard: where its stored journal ended at the start; 0: it had none */
    struct pr_slice master_keys;
};

struct wire_outages {
    struct wire_numbers from_ms, to_ms; /* oldest first */
};

struct wire_waiting {
    uint64_t counted_s;
    struct pr_slice page; /* scheduler/stats/waiting.h */
};

/* scheduler/objective: deadlines.h and tally.h */
struct wire_objective {
    uint64_t counted_s, minute;
    struct wire_numbers on_time, late;
};

/* What a shard has had of a campaign: scheduler/storage/queue/campaigns/campaign_rows.h. */
struct wire_campaign {
    uint64_t first_ms, last_ms;    /* when messages were accepted */
    uint64_t start_ms;             /* the earliest first attempt since it last had nothing queued */
    uint64_t accepted, delivered;  /* recipients */
    uint64_t messages, recipients; /* in the queue */
    uint64_t place;                /* among the remembered campaigns, plus one; 0: it goes with its last message */
};

/* A campaign's sending hours: scheduler/state/hours_book.h. */
struct wire_hours {
    uint64_t from_minute, to_minute;
    struct pr_slice time_zone;
    uint64_t set_ms; /* wall clock */
};

/* The message RowInForce has the name in_force. */
#define WIRE_ROWS(X)                                                                                                   \
    X(learned, mail_learned)                                                                                           \
    X(erasure, wire_erasure)                                                                                           \
    X(edit, wire_edit)                                                                                                 \
    X(in_force, wire_in_force)                                                                                         \
    X(usage, wire_usage)                                                                                               \
    X(usage_mark, wire_usage_mark)                                                                                     \
    X(queued, wire_queued)                                                                                             \
    X(queued_page, wire_queued_page)                                                                                   \
    X(tombstone, wire_tombstone)                                                                                       \
    X(holders, wire_holders)                                                                                           \
    X(audit, wire_audit)                                                                                               \
    X(campaign, wire_campaign)                                                                                         \
    X(hours, wire_hours)                                                                                               \
    X(mark, wire_mark)                                                                                                 \
    X(runs, wire_runs)                                                                                                 \
    X(fence, wire_fence)                                                                                               \
    X(writer, wire_writer)                                                                                             \
    X(backup, wire_backup)                                                                                             \
    X(objective, wire_objective)                                                                                       \
    X(outages, wire_outages)                                                                                           \
    X(waiting, wire_waiting)

struct ProtobufCMessageDescriptor;
struct wire_row_codec {
    const struct ProtobufCMessageDescriptor *message;
    size_t size; /* of the struct */
};
#define DECLARE(name, type) extern const struct wire_row_codec pr_wire_row_##name;
WIRE_ROWS(DECLARE)
#undef DECLARE

struct pr_slice pr_wire_row_encode(const struct wire_row_codec *c, const void *value, struct pr_arena *arena);
PR_MUST_USE int pr_wire_row_decode(const struct wire_row_codec *c, struct pr_slice in, struct pr_arena *arena,
                                   void *ret);

#endif
