/* quota.h - the quota of a Maildir, in its file maildirsize (Maildir++). box: the Maildir's folder. Errors: a file that
 * cannot be used sets no quota. */
#ifndef PR_DELIVERER_AGENT_QUOTA_H
#define PR_DELIVERER_AGENT_QUOTA_H

#include <stdbool.h>
#include <stdint.h>

/* Before it says yes by an old file, it counts the messages: not every program that removes mail notes that. */
bool dlv_quota_exceeded(int box, uint64_t size);
void dlv_quota_add(int box, uint64_t size);

#endif
