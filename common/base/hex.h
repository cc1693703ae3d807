/* hex.h - octets as hexadecimal digits, alone or in escapes such as %2F. Owns: nothing. Thread: any. */
#ifndef PR_BASE_HEX_H
#define PR_BASE_HEX_H

#include "common/base/buf.h"

/* Writes 2 * n digits in lower case, and no NUL. */
void pr_hex_write(const void *bytes, size_t n, char *out);
void pr_hex_encode(struct pr_slice in, struct pr_buf *out);
/* False unless `in` is exactly 2 * n digits, of either case. */
PR_MUST_USE bool pr_hex_read(struct pr_slice in, size_t n, void *out);
/* Appends the octets. False: out is unchanged. */
PR_MUST_USE bool pr_hex_decode(struct pr_slice in, struct pr_buf *out);

/* Writes the prefix and two digits in upper case. */
static inline void pr_hex_write_escape(char prefix, char c, char *out)
{
    static const char digits[] = "0123456789ABCDEF";
    out[0] = prefix;
    out[1] = digits[(unsigned char)c >> 4];
    out[2] = digits[c & 15];
}
void pr_hex_escape(char prefix, char c, struct pr_buf *out);
/* Does s begin with the prefix and two digits? Only then *ret is set. */
bool pr_hex_unescape(char prefix, struct pr_slice s, char *ret);
/* For a part of a URL: escapes all but the unreserved characters (RFC 3986 2.3). */
void pr_percent_encode(struct pr_slice in, struct pr_buf *out);

#endif
