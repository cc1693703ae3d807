/* rcpt_set.h - some of a message's recipients, as a command names them. The empty set stands for all. Pure.
 *
 * For each recipient it has the group and the place in that, in ascending order. Thread: any. */
#ifndef PR_MAIL_RCPT_SET_H
#define PR_MAIL_RCPT_SET_H

#include "common/base/buf.h"

static inline uint32_t rcpt_place(uint16_t group, size_t index) { return (uint32_t)group << 16 | (uint32_t)index; }

/* It must come after all that the set has. */
void pr_rcpt_set_add(struct pr_buf *set, uint16_t group, size_t index);
bool pr_rcpt_set_has(struct pr_slice set, uint16_t group, size_t index);
bool pr_rcpt_set_has_group(struct pr_slice set, uint16_t group);
bool pr_rcpt_set_valid(struct pr_slice set);

#endif
