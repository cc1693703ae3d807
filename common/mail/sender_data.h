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

/* Would a scheduler before WIRE_LEVEL_CUSTOMERS ignore something that the sender has asked for? Tags do not count,
 * because 0.2.0 has accepted them. */
static inline bool mail_needs_sender_data(const struct mail_envelope *e)
{
    return e->data.metadata.len + e->placeholder.len > 0 || e->lifetime_s != 0;
}

/* Writes the members "metadata" and "tags" of an open JSON object, as far as there is data. */
void pr_mail_sender_data_json(const struct mail_sender_data *d, struct pr_buf *out);

#endif
