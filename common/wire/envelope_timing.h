/* envelope_timing.h - spares ordinary mail the decoding of its envelope. Owns: nothing. Thread: any. */
#ifndef PR_WIRE_ENVELOPE_TIMING_H
#define PR_WIRE_ENVELOPE_TIMING_H

#include "common/base/slice.h"

/* False: the encoded envelope has no times, no lifetime and no priority. True: decode it to find out. */
bool pr_wire_envelope_may_be_timed(struct pr_slice in);
bool pr_wire_envelope_has_sender(struct pr_slice in);

#endif
