/* queue_read_internal.h - shared by queue_read.c and queue_read_named.c. */
#ifndef PR_QUEUE_QUEUE_READ_INTERNAL_H
#define PR_QUEUE_QUEUE_READ_INTERNAL_H

#include "scheduler/storage/queue/queue_read.h"

enum { QREAD_STEP = 64 }; /* rows under one lock */

struct qread_row {
    struct pr_slice key, value;
};

struct rec_msg;
struct qread_msg pr_qread_msg_of(uint64_t msg_id, const struct rec_msg *m);

/* Copies up to max rows of [from, upper). Fewer than max means that the end was reached. */
PR_MUST_USE int pr_qread_rows(struct stage *s, enum kv_cf cf, struct pr_slice from, struct pr_slice upper, size_t max,
                              struct pr_arena *arena, struct qread_row *rows, size_t *ret_n);

#endif
