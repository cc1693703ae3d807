/* small.h - the first minutes of a mailing and its login codes, at a quick server that takes 60 to 600 messages a
 * minute. The mail comes all at once, as fast as an application submits it, or a fifth faster than the limit, evenly or
 * in bursts. */
#ifndef TESTS_SIM_RECEIVERS_SMALL_H
#define TESTS_SIM_RECEIVERS_SMALL_H

#include <stdbool.h>
#include <stdint.h>

/* Prints a line for each world, and a summary. True: together they keep the bounds. */
bool small_run(uint64_t from, uint64_t seeds, uint64_t every, uint64_t seconds, bool traces);

#endif
