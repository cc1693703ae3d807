/* cond.h - waiting on a condition variable for a limited time, whatever happens to the time of day. Thread: any. */
#ifndef PR_SYS_COND_H
#define PR_SYS_COND_H

#include <pthread.h>
#include <stdint.h>

void pr_cond_init(pthread_cond_t *cond);
/* The time ms from now, for pthread_cond_timedwait on such a variable. */
struct timespec pr_cond_deadline(uint64_t ms);

#endif
