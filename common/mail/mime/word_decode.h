/* word_decode.h - the text of an unstructured header field (RFC 5322 2.2.1) as people read it.
 *
 * Owns: nothing. Thread: any. Errors: none; encoded words that cannot be decoded stay as they are written. */
#ifndef PR_MAIL_WORD_DECODE_H
#define PR_MAIL_WORD_DECODE_H

#include "common/base/buf.h"

/* Appends the value without line ends and surrounding blanks, with its encoded words (RFC 2047) in UTF-8, US-ASCII and ISO-8859-1 decoded.
 * The result is valid UTF-8 without control characters: others become '?'. */
void pr_mail_words_decode(struct pr_slice value, struct pr_buf *out);

#endif
