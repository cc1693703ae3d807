/* loop_clock.h - replaces the monotonic clock of the thread that runs a test's loop. It leaves out the time in which
 * the machine stalls, so that only what a test does can make a time-out pass. For one source file of a program. */
#ifndef TESTS_RAFT_LOOP_CLOCK_H
#define TESTS_RAFT_LOOP_CLOCK_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { CLOCK_SECOND_NS = 1000000000, CLOCK_STEP_MAX_NS = 5000000, CLOCK_HELD_STEP_NS = 1000 };
enum { CLOCK_WRITE_MS = 20 }; /* a disk that takes longer stalls */

static _Thread_local struct {
    bool on;
    bool held; /* it only creeps: readings must still differ, since files are named by them */
    uint64_t now_ns, machine_ns;
} loop_clock;

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the C library's names are reserved */
int clock_gettime(clockid_t id, struct timespec *t)
{
    if (!loop_clock.on || (id != CLOCK_MONOTONIC && id != CLOCK_MONOTONIC_COARSE))
        return (int)syscall(SYS_clock_gettime, id, t);
    (void)syscall(SYS_clock_gettime, CLOCK_MONOTONIC, t);
    uint64_t machine = (uint64_t)t->tv_sec * CLOCK_SECOND_NS + (uint64_t)t->tv_nsec;
    uint64_t step = machine - loop_clock.machine_ns, most = loop_clock.held ? CLOCK_HELD_STEP_NS : CLOCK_STEP_MAX_NS;
    loop_clock.now_ns += loop_clock.machine_ns == 0 || step < most ? step : most;
    loop_clock.machine_ns = machine;
    *t = (struct timespec){(time_t)(loop_clock.now_ns / CLOCK_SECOND_NS), (long)(loop_clock.now_ns % CLOCK_SECOND_NS)};
    return 0;
}

static inline void loop_clock_advance(uint64_t ms) { loop_clock.now_ns += ms * 1000000; }

#endif
