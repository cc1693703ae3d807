/* letter.h - a whole message, as a mail program shows it and as it is sent again. No I/O. Thread: any. */
#ifndef PR_SCHEDULER_API_KEPT_LETTER_H
#define PR_SCHEDULER_API_KEPT_LETTER_H

#include "common/base/buf.h"
#include "common/base/clock.h"

/* Writes members of an open object: from, to, cc, subject, date, text, html and attachments. The HTML has its embedded
 * pictures as data: URLs, and is otherwise as the sender wrote it. */
void sched_letter_json(struct pr_slice content, struct pr_buf *out);

/* Appends it with a new Date and Message-ID, and without the signatures that those would break. to: replaces To and Cc,
 * unless it is empty. */
void sched_letter_renew(struct pr_slice content, struct pr_slice message_id, pr_wall now, struct pr_slice to,
                        struct pr_buf *out);

#endif
