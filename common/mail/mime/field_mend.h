/* field_mend.h - converts a header field written by others for hosts that accept only ASCII, or only lines of 998
 * octets.
 *
 * Text for people stays readable: encoded words (RFC 2047) in texts, names and comments, RFC 2231 in parameters. Lines
 * are folded at white space, preferably between addresses. Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_MAIL_FIELD_MEND_H
#define PR_MAIL_FIELD_MEND_H

#include <stdbool.h>

#include "common/base/buf.h"

enum mail_mend {
    MAIL_MEND_ASCII = 1, /* no octet above 127 */
    MAIL_MEND_LINES = 2, /* no line over 998 octets, unless nothing in it can be folded (a long link) */
};

/* Does the field need this? It may have folded lines, and a line end. */
bool pr_mail_field_needs_mending(struct pr_slice field, unsigned how);
/* Appends the converted field. False: it contains an address without an ASCII form, which is written with '?'. */
bool pr_mail_field_mend(struct pr_slice field, unsigned how, struct pr_buf *out);
/* Appends the content after folding the long lines of its header. */
void pr_mail_header_fold(struct pr_slice content, struct pr_buf *out);

#endif
