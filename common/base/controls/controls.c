#include "common/base/controls/controls.h"

bool pr_is_control(uint32_t code)
{
    return code < ' ' || (code >= 0x7f && code <= 0x9f) || code == 0x061c || code == 0x200e || code == 0x200f ||
           (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
}

void pr_controls_replace(struct pr_slice s, enum pr_controls_form form, struct pr_buf *out)
{
    size_t copied = 0, plain = form != PR_CONTROLS_VALUE && pr_is_ascii(s) ? s.len : 0;
    for (size_t i = plain, n; i < s.len; i += n) {
        /* An octet that is not UTF-8 counts as Latin-1, where 0x80 to 0x9f are controls too. */
        uint32_t code = (unsigned char)s.ptr[i];
        n = code < 0x80 ? 0 : pr_utf8_first(pr_slice_from(s, i), &code);
        n += n == 0;
        if ((code < 0x80 && form != PR_CONTROLS_VALUE) || !pr_is_control(code))
            continue;
        pr_buf_append(out, s.ptr + copied, i - copied);
        copied = i + n;
        if (form == PR_CONTROLS_JSON)
            pr_buf_printf(out, "\\u%04x", (unsigned)code);
        else
            pr_buf_char(out, '?');
    }
    pr_buf_add(out, copied == 0 ? s : pr_slice_from(s, copied));
}

void pr_controls_label(struct pr_slice s, struct pr_buf *out)
{
    pr_buf_char(out, '"');
    for (size_t n; s.len > 0; s = pr_slice_from(s, n + (n == 0))) {
        uint32_t code = 0;
        n = pr_utf8_first(s, &code);
        if (code == '"' || code == '\\')
            pr_buf_char(out, '\\');
        if (code < ' ' || code == 0x7f)
            pr_buf_char(out, '?');
        else
            pr_buf_append(out, s.ptr, n);
    }
    pr_buf_char(out, '"');
}
