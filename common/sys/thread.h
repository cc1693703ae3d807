/* thread.h - starts threads, and lets them wait for a limited time. Thread: any. */
#ifndef PR_SYS_THREAD_H
#define PR_SYS_THREAD_H

#include <pthread.h>
#include <stdint.h>

/* pthread_create, with all signals blocked in the new thread: only the main thread handles them. */
int pr_thread_start(pthread_t *ret, const pthread_attr_t *attr, void *(*run)(void *data), void *data);
/* For work that no client should wait behind. The calling thread still gets a quarter of a busy processor. */
void pr_thread_lower_priority(void);
/* The processor time that the calling thread has used. */
uint64_t pr_thread_time_us(void);
/* The time that it has waited for a processor; 0: not known. Reads a file. */
uint64_t pr_thread_waited_us(void);

/* A condition variable that ignores changes of the time of day. */
void pr_cond_init(pthread_cond_t *cond);
/* The time ms from now, for pthread_cond_timedwait on such a variable. */
struct timespec pr_cond_deadline(uint64_t ms);

#endif
