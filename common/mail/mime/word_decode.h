/* word_decode.h - undoes MIME's encodings of header fields, parameters and bodies.
 *
 * Owns: nothing. Thread: any. Errors: none; encoded words that cannot be decoded stay as they are written. */
#ifndef PR_MAIL_WORD_DECODE_H
#define PR_MAIL_WORD_DECODE_H

#include "common/mail/mime/entity.h"

/* Appends the value without line ends and surrounding blanks, with its encoded words (RFC 2047) in UTF-8, US-ASCII and ISO-8859-1 decoded.
 * The result is valid UTF-8 without control characters: others become '?'. */
void pr_mail_words_decode(struct pr_slice value, struct pr_buf *out);
/* The same with further charsets. `convert` appends the text as UTF-8, or nothing and returns false. */
typedef bool pr_mail_charset_fn(struct pr_slice charset, struct pr_slice text, struct pr_buf *out);
void pr_mail_words_convert(struct pr_slice value, pr_mail_charset_fn *convert, struct pr_buf *out);
/* Appends the value of a parameter of an unfolded field: a token, a quoted string, or the forms of RFC 2231. */
void pr_mail_parameter_decode(struct pr_slice value, const char *name, struct pr_buf *out);
/* Appends a body that is in base64 or quoted-printable. False: it has another encoding. */
bool pr_mail_body_decode(struct pr_slice body, enum mail_entity_encoding encoding, struct pr_buf *out);
/* Appends s with its escapes, such as %2F, decoded. The character `space` stands for one. */
void pr_mail_unescape(struct pr_slice s, char prefix, char space, struct pr_buf *out);
bool pr_mail_is_latin1(struct pr_slice charset);
/* Appends ISO-8859-1 as UTF-8. Like browsers, it reads that as Windows-1252, which has more characters. */
void pr_mail_latin1_decode(struct pr_slice s, struct pr_buf *out);

#endif
