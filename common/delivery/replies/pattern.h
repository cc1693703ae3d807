/* pattern.h - a reply without what differs from one message to the next, so that like refusals can be grouped. Thread:
 * any. */
#ifndef PR_REPLIES_PATTERN_H
#define PR_REPLIES_PATTERN_H

#include "common/base/buf.h"

enum { PR_REPLY_PATTERN_MAX = 300 };

/* Appends one line of UTF-8, with <address>, <ip>, <host>, <id> and <n> in place of such words. Codes and links stay.
 */
void pr_reply_pattern(struct pr_slice reply, struct pr_buf *out);

#endif
