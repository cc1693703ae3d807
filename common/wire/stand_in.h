/* stand_in.h - a gate that stands in for that of a home without a leader (scheduler/state/leases.h).
 *
 * It is known by its epoch, which no term reaches. Its node announces it to the deliverers again and again, by a
 * GATE_GRANT with t_seq 0. ttl_ms 0 there says that it has ended; in an answer, that the lease
 * is not prolonged. */
#ifndef PR_WIRE_STAND_IN_H
#define PR_WIRE_STAND_IN_H

#include <stdbool.h>
#include <stdint.h>

static inline uint64_t pr_wire_stand_in_epoch(uint64_t random) { return (uint32_t)random | UINT64_C(1) << 31; }
static inline bool pr_wire_is_stand_in(uint64_t epoch) { return epoch >> 31 == 1; }

#endif
