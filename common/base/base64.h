/* base64.h - base64 (RFC 4648 section 4), strict: no line ends, full padding, no stray bits behind the data.
 * Owns: nothing. Thread: any. */
#ifndef PR_MAIL_BASE64_H
#define PR_MAIL_BASE64_H

#include "common/base/buf.h"

void pr_mail_base64_encode(struct pr_slice in, struct pr_buf *out);
/* Appends the decoded octets. PR_EPARSE: out is unchanged. Only one text is accepted for each octet string, so encoding
 * the result gives the same text. */
PR_MUST_USE int pr_mail_base64_decode(struct pr_slice in, struct pr_buf *out);
/* The same without padding, in the alphabet for URLs (section 5). */
void pr_base64url_encode(struct pr_slice in, struct pr_buf *out);
PR_MUST_USE bool pr_base64url_decode(struct pr_slice in, struct pr_buf *out);
/* Would it be decoded? */
bool pr_base64_valid(struct pr_slice text);
/* How many digits the text begins with. */
size_t pr_base64_digits(struct pr_slice text);
/* The value of a digit; -1: c is none. */
int pr_base64_digit(char c);

#endif
