/* template.h - texts with parts of the key in them, written as in Postfix: inside common/table only.
 *
 *   %s %u %d   the whole key, its part before the @ (or the whole key), its domain
 *   %1 ... %9  labels of the domain, from the last one on
 *   %%         a percent sign
 *
 * In a format of results, %s %u %d are parts of the value found; %S %U %D and digits are parts of the key. In a query capital
 * letters mean the same as small ones. Thread: any, no state. */
#ifndef PR_TABLE_TEMPLATE_H
#define PR_TABLE_TEMPLATE_H

#include "common/base/buf.h"

/* Appends s so that it can only be data in the text around it. */
typedef void (*pr_template_encode)(struct pr_slice s, struct pr_buf *out);

/* NULL, or what is wrong with the template. */
const char *pr_template_fault(struct pr_slice text);
/* Does it use the key (or value)? */
bool pr_template_varies(struct pr_slice text);
/* Appends the template with the parts of the key in it. encode may be NULL. False: the key has no such part, so there is
 * nothing to look up. */
bool pr_template_fill(struct pr_slice text, struct pr_slice key, pr_template_encode encode, struct pr_buf *out);
/* The same for a value found. False: the value is skipped. */
bool pr_template_result(struct pr_slice text, struct pr_slice key, struct pr_slice value, struct pr_buf *out);

/* RFC 4515 3, RFC 4514 2.4 */
void pr_encode_ldap_filter(struct pr_slice s, struct pr_buf *out);
void pr_encode_ldap_dn(struct pr_slice s, struct pr_buf *out);

#endif
