/* left.h - a list of the bodies that the stage leaves to the Raft log (stage.h): which, and in which entry each one is. Ascending by entry.
 *
 * Stored as one row of the family `flow`, whose other keys have four octets. A program that does not know this row finds a flow with a
 * wrong key and does not open the store; otherwise it would take these bodies for lost.
 *
 * Owns: its items. Thread: one at a time. Errors: PR_ECORRUPT. */
#ifndef PR_STORE_LEFT_H
#define PR_STORE_LEFT_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"

enum { LEFT_KEY_LEN = 12 }; /* pr_key_body */
#define LEFT_ROW PR_SLICE_LIT("left to the log")

struct left_body {
    char key[LEFT_KEY_LEN];
    uint64_t index; /* of the log entry */
};
struct left_list {
    struct left_body *items;
    size_t n, cap;
};
static inline struct pr_slice left_key(const struct left_body *b) { return pr_slice(b->key, LEFT_KEY_LEN); }

void pr_store_left_push(struct left_list *l, struct pr_slice key, uint64_t index);
void pr_store_left_fini(struct left_list *l);
void pr_store_left_encode(const struct left_list *l, struct pr_buf *out);
/* Replaces the items. */
PR_MUST_USE int pr_store_left_decode(struct pr_slice row, struct left_list *l);

#endif
