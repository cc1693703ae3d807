/* waits.h - how many messages wait, by the second in which they were first due. It takes memory for each minute that
 * has any, and none for a message. All zero is empty.
 *
 * Owns: its pages. Thread: one. */
#ifndef PR_SCHEDULER_OBJECTIVE_WAITS_H
#define PR_SCHEDULER_OBJECTIVE_WAITS_H

#include <stddef.h>
#include <stdint.h>

struct waits {
    struct waits_page **pages; /* by time */
    size_t n, cap;
};

void sched_waits_add(struct waits *w, uint64_t due_s);
/* The message must have been added. */
void sched_waits_remove(struct waits *w, uint64_t due_s);
/* Those from from_s up to, but not including, until_s. */
uint64_t sched_waits_count(const struct waits *w, uint64_t from_s, uint64_t until_s);
/* UINT64_MAX: none waits. */
uint64_t sched_waits_first_s(const struct waits *w);
void sched_waits_fini(struct waits *w);

#endif
