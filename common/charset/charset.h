/* charset.h - converts bytes in a named encoding to UTF-8, with iconv.
 *
 * Thread: any, no state. */
#ifndef PR_CHARSET_CHARSET_H
#define PR_CHARSET_CHARSET_H

#include "common/base/buf.h"

/* Appends the text. What is not a character in that encoding becomes the byte 0xff, which is never valid UTF-8, so the
 * caller decides where it matters. False: the encoding is unknown. */
PR_MUST_USE bool pr_charset_decode(struct pr_slice encoding, struct pr_slice bytes, struct pr_buf *out);

#endif
