/* xtext (RFC 3461 section 4): printable ASCII with "+XX" for the rest. Addresses of type utf-8 (RFC 6533 section 3) are
 * written with "\x{HEX}" instead. */
#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/base/text.h"
#include "common/mail/address.h"
#include "common/mail/text.h"

/* Raw bytes of xtext: %d33-126 except "+" and "=". UTF-8 passes here because utf-8-addr-unitext (RFC 6533 section 3) is
 * carried in the same parameter; the command parser refuses it where it is not allowed. */
static bool xchar(char c)
{
    unsigned char u = (unsigned char)c;
    return u > 32 && u != 127 && c != '+' && c != '=';
}

/* Decodes one byte into *ret_c; returns the number of bytes of `in` it used, 0 if invalid. */
static size_t decode_one(struct pr_slice in, char *ret_c)
{
    if (in.ptr[0] != '+') {
        *ret_c = in.ptr[0];
        return xchar(in.ptr[0]) ? 1 : 0;
    }
    if (!pr_hex_unescape('+', in, ret_c) || in.ptr[1] >= 'a' || in.ptr[2] >= 'a') /* upper case only: RFC 3461 4 */
        return 0;
    return pr_is_ctl(*ret_c) ? 0 : 3;
}

int pr_mail_xtext_decode(struct pr_slice in, struct pr_buf *out)
{
    size_t start = out->len;
    for (size_t i = 0; i < in.len;) {
        char c;
        size_t n = decode_one(pr_slice_from(in, i), &c);
        if (n == 0) {
            out->len = start;
            return PR_EPARSE;
        }
        pr_buf_char(out, c);
        i += n;
    }
    struct pr_slice decoded = pr_slice(out->ptr == NULL ? NULL : out->ptr + start, out->len - start);
    if (!pr_mail_text_valid(decoded)) {
        out->len = start;
        return PR_EPARSE;
    }
    return 0;
}

void pr_mail_xtext_encode(struct pr_slice in, struct pr_buf *out)
{
    for (size_t i = 0; i < in.len; i++) {
        unsigned char c = (unsigned char)in.ptr[i];
        if (c < 0x80 && xchar(in.ptr[i])) {
            pr_buf_char(out, in.ptr[i]);
        } else {
            pr_hex_escape('+', in.ptr[i], out);
        }
    }
}

/* ---- ORCPT ---- */

static bool is_utf8_type(struct pr_slice type) { return pr_slice_ieq_str(type, "utf-8"); }

/* EmbeddedUnicodeChar: "\x{HEX}". Returns its length, or 0. */
static size_t take_point(struct pr_slice in, uint32_t *ret)
{
    enum { DIGITS_MAX = 6, LAST = 0x10ffff };
    uint64_t code;
    if (!pr_slice_istarts(in, PR_SLICE_LIT("\\x{")))
        return 0;
    struct pr_slice digits = pr_slice_from(in, 3);
    digits = pr_slice_head(digits, pr_slice_find(digits, '}'));
    if (3 + digits.len == in.len || digits.len > DIGITS_MAX || pr_parse_hex64(digits, &code) != 0 || code > LAST ||
        (code >= 0xd800 && code < 0xe000))
        return 0;
    *ret = (uint32_t)code;
    return 3 + digits.len + 1;
}

/* Appends an address of type utf-8. "+" begins xtext only if `xtext` is set; otherwise it is part of the address. */
static int decode_unicode(struct pr_slice in, bool xtext, struct pr_buf *out)
{
    size_t start = out->len;
    while (in.len > 0) {
        uint32_t code;
        char c = in.ptr[0];
        size_t n = take_point(in, &code);
        if (n > 0) {
            pr_text_char(out, code);
        } else {
            n = xtext && c == '+' ? decode_one(in, &c) : 0;
            pr_buf_char(out, c);
        }
        in = pr_slice_from(in, PR_MAX(n, (size_t)1));
    }
    if (pr_mail_text_valid(pr_slice(out->ptr + start, out->len - start)))
        return 0;
    out->len = start;
    return PR_EPARSE;
}

int pr_mail_orcpt_decode(struct pr_slice in, struct pr_buf *out)
{
    size_t start = out->len;
    struct pr_slice address, type = pr_slice_cut(in, ';', &address);
    if (type.len == 0 || address.len == 0)
        return PR_EPARSE;
    pr_buf_add(out, type);
    pr_buf_char(out, ';');
    int rc = !is_utf8_type(type) ? pr_mail_xtext_decode(address, out) : decode_unicode(address, true, out);
    if (rc != 0 && is_utf8_type(type))
        rc = decode_unicode(address, false, out);
    if (rc != 0)
        out->len = start;
    return rc;
}

void pr_mail_unicode_encode(struct pr_slice address, size_t max, struct pr_buf *out)
{
    enum { POINT_MAX = 10 }; /* "\x{10FFFF}" */
    struct pr_buf clean = {NULL, 0, 0};
    size_t start = out->len;
    pr_mail_text_clean(address, true, &clean);
    for (struct pr_slice left = pr_buf_slice(&clean); left.len > 0 && out->len - start + POINT_MAX <= max;) {
        uint32_t code;
        size_t n = pr_utf8_first(left, &code);
        if (n == 1 && xchar(left.ptr[0]) && left.ptr[0] != '\\')
            pr_buf_char(out, left.ptr[0]);
        else
            pr_buf_printf(out, "\\x{%02X}", (unsigned)code);
        left = pr_slice_from(left, PR_MAX(n, (size_t)1));
    }
    pr_buf_fini(&clean);
}

void pr_mail_orcpt_encode(struct pr_slice orcpt, struct pr_buf *out)
{
    struct pr_slice address, type = pr_slice_cut(orcpt, ';', &address);
    pr_buf_add(out, type);
    pr_buf_char(out, ';');
    if (is_utf8_type(type))
        pr_mail_unicode_encode(address, SIZE_MAX, out);
    else
        pr_mail_xtext_encode(address, out);
}
