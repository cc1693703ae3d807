/* blocks.h - reports one problem for each source that is blocked somewhere, from the back-offs. */
#ifndef PR_SCHEDULER_REPUTATION_BLOCKS_H
#define PR_SCHEDULER_REPUTATION_BLOCKS_H

#include "common/conf/config.h"
#include "scheduler/reputation/findings.h"
#include "scheduler/state/silence.h"

/* elsewhere: the severity of a source that is blocked at no relay or provider. */
void sched_blocks_report(const struct pr_config *c, const struct silences *backoffs, enum pr_severity elsewhere,
                         struct findings *out);

#endif
