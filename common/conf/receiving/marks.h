/* marks.h - the marks of a message on its way through a content filter.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_CONF_MARKS_H
#define PR_CONF_MARKS_H

#include "common/conf/config.h"
#include "common/mail/envelope.h"

/* Appends header fields that name the marks for the listener to which the filter returns the message. any_tenant: also
 * "default", so that a field of the client's, kept for its signature, cannot name a tenant that has sending domains. */
void pr_conf_marks_header(const struct pr_config *c, const struct mail_envelope *e, bool any_tenant, struct pr_buf *out);

#endif
