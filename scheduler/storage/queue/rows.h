/* rows.h - small replicated state: typed rows of a shard, which every replica keeps in memory. rows.inc lists the
 * kinds. A leader writes its own with sched_shard_put (shard_batch.h); all others use scheduler/shard/writes.h.
 *
 * Owns: nothing; results borrow from the arguments and the arena. Thread: any. Errors: those of the store. */
#ifndef PR_SCHEDULER_STORAGE_QUEUE_ROWS_H
#define PR_SCHEDULER_STORAGE_QUEUE_ROWS_H

#include "common/wire/rows.h"
#include "scheduler/storage/queue/command.h"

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
        struct mail_learned learned;
        struct wire_in_force in_force;
        struct wire_outages outages;
        struct wire_waiting waiting;
    };
};

struct pr_slice pr_row_prefix(enum pr_row_kind kind);
/* A row of BYTES by its whole key; gone if there are none. */
struct pr_row pr_row_at(struct pr_slice key, struct pr_slice bytes);
bool pr_row_belongs(enum pr_row_kind kind, uint32_t shard, uint32_t n_homes);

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

#endif
