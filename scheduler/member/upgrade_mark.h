/* upgrade_mark.h - an empty file beside the identity, which says that 0.4.0 has used this data directory. The
 * identity's level shows that only until the upgrade is final. Thread: any. */
#ifndef PR_SCHEDULER_MEMBER_UPGRADE_MARK_H
#define PR_SCHEDULER_MEMBER_UPGRADE_MARK_H

#include <stdbool.h>
#include <stdint.h>

/* level: that of the identity at the start. */
void sched_upgrade_mark_note(const char *dir, uint32_t level);
bool sched_upgrade_mark_exists(const char *dir);

#endif
