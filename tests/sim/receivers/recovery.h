/* recovery.h - worlds in which something happens before a mailing that says nothing about the receiver's limits:
 * a trickle of mail, a hiccup, an outage, quiet minutes. The mailing must be about as fast as without that. */
#ifndef TESTS_SIM_RECEIVERS_RECOVERY_H
#define TESTS_SIM_RECEIVERS_RECOVERY_H

#include <stdbool.h>
#include <stdint.h>

/* Prints one line. False: the mailing was too slow. */
bool recovery_run(uint64_t seed, bool traces);

#endif
