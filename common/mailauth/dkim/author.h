/* author.h - the author's domain: that of the first mailbox in the From field (RFC 5322 3.4, 3.6.2).
 *
 * Owns: nothing. Thread: any. Errors: PR_EPARSE, PR_ENOTFOUND. */
#ifndef PR_DKIM_AUTHOR_H
#define PR_DKIM_AUTHOR_H

#include "common/base/buf.h"
#include "common/mailauth/dkim/field.h"

/* Appends the domain of the first address in the value of an address field, lower case. Comments, quoted strings,
 * display names, groups and routes are handled. PR_EPARSE if there is no well-formed address. */
PR_MUST_USE int pr_dkim_address_domain(struct pr_slice value, struct pr_buf *out);
/* The same for the header's only From field. PR_ENOTFOUND: none. PR_EPARSE: it is malformed, or there are several (RFC
 * 5322 3.6), so the author is not certain. */
PR_MUST_USE int pr_dkim_author_domain(const struct dkim_header *h, struct pr_buf *out);

#endif
