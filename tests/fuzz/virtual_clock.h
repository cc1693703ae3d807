/* virtual_clock.h - replaces common/sys/clock.c, so that an input gives the same history each time. Include it in one
 * file of a target. */
#ifndef FUZZ_VIRTUAL_CLOCK_H
#define FUZZ_VIRTUAL_CLOCK_H

#include "common/base/rng.h"
#include "common/sys/clock.h"

static struct pr_now virtual_now;
static struct pr_rng virtual_rng;

static void clock_reset(void)
{
    virtual_now = (struct pr_now){.mono = {1000000}, .wall = {1800000000000}};
    pr_rng_init(&virtual_rng, 1);
}

static void clock_advance(uint64_t ms)
{
    virtual_now.mono.ms += ms;
    virtual_now.wall.ms += ms;
}

struct pr_now pr_clock_now(void) { return virtual_now; }
pr_mono pr_clock_boot(void) { return virtual_now.mono; }
uint64_t pr_clock_us(void) { return virtual_now.mono.ms * 1000; }
uint64_t pr_random_seed(void) { return pr_rng_next(&virtual_rng); }
void pr_random_bytes(void *out, size_t n) { pr_rng_fill(&virtual_rng, out, n); }

#endif
