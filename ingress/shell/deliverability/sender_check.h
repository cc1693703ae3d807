/* sender_check.h - the check at the end of data: would large receivers refuse this mail for a fault of ours
 * (ingress.sender_faults)? Only for mail of clients who may relay, to recipients elsewhere. */
#ifndef PR_INGRESS_SHELL_SENDER_CHECK_H
#define PR_INGRESS_SHELL_SENDER_CHECK_H

#include "ingress/shell/checks/check.h"
#include "ingress/shell/deliverability/senders.h"

struct shared;
/* The same for a thread that may block. Returns what is to be done, and for hold and refuse the reason in out. most: the strictest
 * action that counts. */
enum pr_fault_then ing_sender_check(const struct shared *sh, const struct pr_config *c, enum pr_fault_then most, const struct ing_author *a,
                      struct pr_buf *out);

#endif
