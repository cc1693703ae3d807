/* mime.h - writes header fields and bodies that every server can handle: encoded words (RFC 2047), parameters (RFC
 * 2231), quoted-printable and base64 bodies (RFC 2045), and folded fields into which no input can insert a line end.
 *
 * Owns: nothing. Thread: any, no state. Errors: none; invalid UTF-8 is replaced by '?'. */
#ifndef PR_MAIL_MIME_H
#define PR_MAIL_MIME_H

#include <stdbool.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/base/err.h"
#include "common/base/slice.h"

/* Writes "Name: text CRLF". The text is unstructured; non-ASCII text becomes encoded words, and control characters are
 * removed. */
void pr_mail_field_text(const char *name, struct pr_slice text, struct pr_buf *out);
/* True for fields that contain addresses, URLs or ids instead of free text. Encoded words are not allowed there (RFC
 * 2047 5 (3)), because programs could not find the link. */
bool pr_mail_field_structured(struct pr_slice name);
/* The value as it can be written in such a field. In fields that contain names of people or lists, these are encoded.
 * False: it is not ASCII, or one of its words is too long for a line. */
PR_MUST_USE bool pr_mail_field_plain_value(const char *name, struct pr_slice value, struct pr_buf *out);
/* "Name: value CRLF", folded at blanks. */
void pr_mail_field_plain(const char *name, struct pr_slice value, struct pr_buf *out);
/* Writes one address of a list: `Name <address>` or just the address; begins a new line if it does not fit. */
void pr_mail_mailbox(struct pr_slice name, struct pr_slice address, bool first, size_t *column, struct pr_buf *out);
/* Writes "; name=value" on its own line, quoted, or in the form of RFC 2231 (with continuations) if necessary. */
void pr_mail_parameter(const char *name, struct pr_slice value, struct pr_buf *out);
/* A valid field name: printable ASCII without colon, 1 to 76 octets. */
bool pr_mail_field_name_valid(struct pr_slice name);

/* Encodes a body. The text may have any line ends; the result has CRLF and at most 76 ASCII octets a line. It decodes
 * to the same text, with a line end at its end. */
void pr_mail_quoted_printable(struct pr_slice text, struct pr_buf *out);
/* Writes lines of 76 octets, each with CRLF. */
void pr_mail_base64_lines(struct pr_slice octets, struct pr_buf *out);
/* The same lines for a text that is base64 already, and their size. */
void pr_mail_base64_wrap(struct pr_slice text, struct pr_buf *out);
size_t pr_mail_base64_wrapped_len(size_t len);

/* Writes the fields Date, Message-ID and From that a message lacks (RFC 6409 8), according to `seen` (enum
 * mail_header_seen). Without a sender From is MAILER-DAEMON. */
struct mail_completion {
    pr_wall date;
    struct pr_slice id, hostname; /* <id@hostname> */
    struct pr_slice sender;       /* of the envelope */
    struct pr_slice name;         /* of the sender, perhaps empty */
};
void pr_mail_complete(const struct mail_completion *c, unsigned seen, struct pr_buf *out);

#endif
