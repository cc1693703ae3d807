/* erasure_rows.h - the rows of erasures, and the edits of the command ERASE (scheduler/erasure/README.md).
 *
 *   ROW_ERASURE   tenant "/" id -> an order and its progress
 *   ROW_ERASING   the same      -> the order alone, until it has left all records
 *   ROW_ERASED    the same      -> a finished order, without its subject
 *   ROW_HASH_KEY                -> the cluster's key for hashes of addresses. It never changes
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_SCHEDULER_STORAGE_QUEUE_ERASURE_ROWS_H
#define PR_SCHEDULER_STORAGE_QUEUE_ERASURE_ROWS_H

#include "scheduler/storage/queue/rows.h"

enum { ERASURE_DRY_RUN = 1, ERASURE_BY_TENANT = 2, ERASURE_OF_TENANT = 4 /* all its data; there is no subject */ };
enum erasure_count {
    ERASED_RECIPIENTS,
    ERASED_KEPT,
    ERASED_EVENTS,
    ERASED_DICTIONARIES,
    ERASED_SUPPRESSIONS,
    ERASED_FINISHED, /* mail that was kept after its delivery */
    ERASED_NR
};

/* Stored: never reorder. An edit does nothing if its target is not as `seen`, or is being delivered. */
enum erasure_op {
    ERASE_HASH_KEY,     /* value: the key, unless there is one */
    ERASE_ORDER,        /* key: the name of a new order; value: the order */
    ERASE_PROGRESS,     /* likewise; value is merged into it */
    ERASE_ROW,          /* family, key: gets a value of equal length. seen: its pr_hash. part: its first event */
    ERASE_RECIPIENTS,   /* the same for the group `part` of msg_id; its `recipients` end without a report */
    ERASE_CHUNK,        /* value replaces the chunk `part` of msg_id. key: its dictionary. seen: the body id */
    ERASE_DICTIONARY,   /* key: it is retired */
    ERASE_SUPPRESSIONS, /* value: quiet items (common/mail/heard.h). key: the hash key, if they use it */
    ERASE_PURGE,        /* every replica is to purge its files */
    ERASE_NOTE,         /* key: becomes an empty note that lasts `part` milliseconds; with 0 it goes */
    ERASE_OP_NR,
};
struct cmd pr_erasure_command(const struct wire_edit *e, struct pr_arena *arena);

static inline uint64_t pr_erasure_number(struct wire_numbers list, size_t i) { return i < list.n ? list.of[i] : 0; }
bool pr_erasure_has_member(const struct wire_erasure *e, uint64_t member);

/* A subject is "#" and hexadecimal digits. In the suppression list it takes the place of the address. */
enum { ERASURE_KEY_LEN = 32, ERASURE_SUBJECT_LEN = 33 };
/* Replaces the content of `out`, and returns it. The address may have any spelling. */
struct pr_slice pr_erasure_subject(struct pr_slice key, struct pr_slice address, struct pr_buf *out);
/* A row of meta with the hash key. It exists once the suppression list has had a subject. */
#define ERASURE_LIST_KEY PR_SLICE_LIT("suppress-key")
/* With subject, "/" and tenant: a note that keeps out dictionaries that name this person. */
#define ERASURE_NOTE "erased/"

/* Marks are log indexes: of the last request for a purge, and of the last edit in each range of events. */
enum { ERASURE_PURGE = 0, ERASURE_EVENT_RANGE = 65536, ERASURE_EVENT_MARKS = 4096 };
static inline uint32_t pr_erasure_mark_of_event(uint64_t number)
{
    return 1 + (uint32_t)(number / ERASURE_EVENT_RANGE % ERASURE_EVENT_MARKS);
}
/* Takes the stage's lock. 0: none. */
uint64_t pr_erasure_mark(struct stage *s, uint32_t which);
/* While applying. */
void pr_erasure_set_mark(struct stage *s, uint32_t which, uint64_t index);

#endif
