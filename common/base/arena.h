/* arena.h - memory that is freed all at once: one per transaction, job or decoded message.
 * A zeroed struct is a valid empty arena. Thread: one at a time. */
#ifndef PR_BASE_ARENA_H
#define PR_BASE_ARENA_H

#include <stddef.h>

#include "common/base/buf.h"

struct pr_arena_block;
struct pr_arena {
    struct pr_arena_block *head;
    size_t left;       /* bytes free in head */
    size_t size_bytes; /* given out in all, for budgets */
};

void pr_arena_init(struct pr_arena *a);
void pr_arena_fini(struct pr_arena *a);
/* 16-byte aligned, uninitialised. */
void *pr_arena_alloc(struct pr_arena *a, size_t n);
void *pr_arena_zalloc(struct pr_arena *a, size_t n);
struct pr_slice pr_arena_dup(struct pr_arena *a, struct pr_slice s);
char *pr_arena_cstr(struct pr_arena *a, struct pr_slice s);
/* As pr_arena_cstr, with ASCII letters in lower case. */
char *pr_arena_lower(struct pr_arena *a, struct pr_slice s);
/* These two copy the buffer's bytes and free the buffer. */
struct pr_slice pr_arena_take(struct pr_arena *a, struct pr_buf *b);
char *pr_arena_take_cstr(struct pr_arena *a, struct pr_buf *b);
char *pr_arena_printf(struct pr_arena *a, const char *fmt, ...) PR_PRINTF(2, 3);
/* The same as a slice, which a NUL follows. */
struct pr_slice pr_arena_format(struct pr_arena *a, const char *fmt, ...) PR_PRINTF(2, 3);

#endif
