/* rows.h - replicated state besides mail: typed rows of a shard. rows.inc lists the kinds.
 * A leader writes its own with sched_shard_put (shard_batch.h); all others use scheduler/shard/writes.h.
 *
 * Owns: nothing; results borrow from the arguments and the arena. Thread: any. Errors: those of the store. */
#ifndef PR_SCHEDULER_STORAGE_QUEUE_ROWS_H
#define PR_SCHEDULER_STORAGE_QUEUE_ROWS_H

#include "common/wire/rows.h"
#include "scheduler/storage/queue/command.h"
#include "scheduler/storage/store/kv.h"

struct stage;

enum pr_row_kind {
#define ROW(kind, ...) ROW_##kind,
#include "scheduler/storage/queue/rows.inc"
#undef ROW
    ROW_UNKNOWN /* of a later version; its name is its key */
};

struct pr_row {
    enum pr_row_kind kind;
    struct pr_slice name;
    bool gone;           /* it is deleted */
    bool malformed;      /* set by reads; the value is then zeroed */
    struct pr_slice key; /* set by reads */
    union {
        struct pr_slice bytes;
        uint64_t number;
        struct {
            uint64_t budget_ms, period, spent;
        } budget;
        struct {
            uint64_t told_ms, resumed_s;
        } guard;
#define MEMBER(name, type) struct type name;
        WIRE_ROWS(MEMBER)
#undef MEMBER
    };
};

enum kv_cf pr_row_family(enum pr_row_kind kind);
struct pr_slice pr_row_prefix(enum pr_row_kind kind);
/* These replace the content of `out`, and return it. The second is the upper bound of the kind's keys. */
struct pr_slice pr_row_key(enum pr_row_kind kind, struct pr_slice name, struct pr_buf *out);
struct pr_slice pr_row_keys_end(enum pr_row_kind kind, struct pr_buf *out);
/* The key must be of that kind. */
struct pr_slice pr_row_name(enum pr_row_kind kind, struct pr_slice key);
bool pr_row_belongs(enum pr_row_kind kind, uint32_t shard, uint32_t n_homes);
bool pr_row_is_copied(enum pr_row_kind kind);
bool pr_row_is_journalled(enum pr_row_kind kind);
bool pr_row_holds_addresses(enum pr_row_kind kind);

/* ---- only for the family GATE ---- */

/* A row of BYTES by its whole key; gone if there are none. */
struct pr_row pr_row_at(struct pr_slice key, struct pr_slice bytes);
/* The command has copies in the arena. */
struct cmd pr_row_command(const struct pr_row *row, struct pr_arena *arena);
/* False: it is another command. */
bool pr_row_of_command(const struct cmd *c, struct pr_arena *arena, struct pr_row *ret);

/* Fills in the value for its kind and name, or zeroes it. PR_ENOTFOUND; PR_ECORRUPT: it is malformed. */
PR_MUST_USE int pr_row_read(struct stage *s, struct pr_row *row, struct pr_arena *arena);
/* Of a row without a name; 0 if it is missing. */
uint64_t pr_row_number(struct stage *s, enum pr_row_kind kind);
/* The row is valid during the call. False ends the scan. */
typedef bool (*pr_row_fn)(void *data, const struct pr_row *row);
/* Those whose names begin with `under`, in order. */
PR_MUST_USE int pr_rows_each(struct stage *s, enum pr_row_kind kind, const char *under, pr_row_fn fn, void *data);
/* Also true after an error. */
bool pr_rows_any_timed(struct stage *s);

enum { ROW_CHANGES_MAX = 100, ROW_CHANGES_BYTES = 65536 };
struct pr_row_changes {
    struct cmd_gate of[ROW_CHANGES_MAX];
    bool gone[ROW_CHANGES_MAX];
    size_t n, bytes;
};
/* Appends the changes that make the kind's rows in `copy` equal to those in `original`, until a limit is reached. */
PR_MUST_USE int pr_rows_compare(struct stage *original, struct stage *copy, enum pr_row_kind kind,
                                struct pr_arena *arena, struct pr_row_changes *out);

#endif
