/* clock.h - reads the clocks. Only shells do that; cores get the time with each event. Thread: any. */
#ifndef PR_NET_CLOCK_H
#define PR_NET_CLOCK_H

#include <stddef.h>

#include "common/base/clock.h"

struct pr_now pr_clock_now(void);
/* Monotonic like pr_now.mono, but also counts while the machine sleeps. Never mix the two. */
pr_mono pr_clock_boot(void);
/* The clock of pr_now.mono in microseconds: for durations in metrics. */
uint64_t pr_clock_us(void);
/* A random seed from the kernel. */
uint64_t pr_random_seed(void);
/* Cryptographic random bytes (tokens, ids); aborts if the kernel has none. */
void pr_random_bytes(void *out, size_t n);

#endif
