/* sender_data.h - the sender's own data (struct mail_sender_data): its limits, and lists of tags.
 *
 * Metadata is a compact JSON object without control characters; the ingress sees to that (ingress/inject/metadata.h).
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_MAIL_SENDER_DATA_H
#define PR_MAIL_SENDER_DATA_H

#include "common/base/buf.h"
#include "common/mail/envelope.h"

enum { MAIL_METADATA_MAX = 12288, MAIL_METADATA_DEPTH = 8, MAIL_TAGS_MAX = 20, MAIL_TAG_MAX = 255 };

/* Adds the tags of a list with commas to those in `tags`, without blanks around them and without repeats. False: one is
 * too long or has a control character, or there are too many. */
PR_MUST_USE bool pr_mail_tags_add(struct pr_slice list, struct pr_buf *tags);

/* Writes the members "metadata" and "tags" of an open JSON object, as far as there is data. */
void pr_mail_sender_data_json(const struct mail_sender_data *d, struct pr_buf *out);

#endif
