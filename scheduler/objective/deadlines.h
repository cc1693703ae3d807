/* deadlines.h - counts each message of a shard once, as on time or as late.
 *
 * A message is counted when it ends or when its time runs out, whichever comes first. One number keeps the two apart:
 * all mail that was due before the second `counted_s` has been counted. The shard stores that number whenever it passes
 * waiting mail, so the next leader continues there.
 *
 * Pure; all zero is a valid start. Owns: its waits. Thread: one. */
#ifndef PR_SCHEDULER_OBJECTIVE_DEADLINES_H
#define PR_SCHEDULER_OBJECTIVE_DEADLINES_H

#include <stdbool.h>

#include "common/mail/envelope.h"
#include "scheduler/objective/tally.h"
#include "scheduler/objective/waits.h"

struct deadlines {
    uint64_t within_ms; /* the objective */
    uint64_t counted_s;
    struct class_deadlines {
        struct waits waits;
        uint64_t late_waiting; /* those before counted_s */
        uint64_t totals[TALLY_RESULT_NR];
    } classes[MAIL_CLASS_NR];
    struct tally tally; /* of transactional mail */
};

struct due_message {
    enum mail_class class_;
    uint64_t due_ms; /* its arrival, or the time for which it was scheduled */
};
void sched_deadlines_add(struct deadlines *d, struct due_message m);
void sched_deadlines_remove(struct deadlines *d, struct due_message m);
/* Counts a message that has no recipients left. One that fails or is deleted in time counts as nothing. */
void sched_deadlines_end(struct deadlines *d, struct due_message m, bool delivered, pr_wall now);

/* The time has run out for all mail that was due before this second. */
uint64_t sched_deadlines_overdue_s(const struct deadlines *d, pr_wall now);
/* The waiting mail that sched_deadlines_advance would count. */
uint64_t sched_deadlines_uncounted(const struct deadlines *d, enum mail_class class_, uint64_t until_s);
void sched_deadlines_advance(struct deadlines *d, uint64_t until_s, pr_wall now);

/* For how long the oldest waiting message has been due, less up to a second. */
uint64_t sched_deadlines_oldest_ms(const struct deadlines *d, enum mail_class class_, pr_wall now);
void sched_deadlines_fini(struct deadlines *d);

#endif
