#include "deploy/cli/base/width.h"

#include <wchar.h>

#include "common/base/alloc.h"

locale_t cli_widths_begin(void)
{
    locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    (void)uselocale(utf8);
    return utf8;
}

void cli_widths_end(locale_t begun)
{
    (void)uselocale(LC_GLOBAL_LOCALE);
    if (begun != (locale_t)0)
        freelocale(begun);
}

struct pr_slice cli_width_head(struct pr_slice text, size_t columns, size_t *ret_width)
{
    size_t at = 0;
    while (at < text.len && at < columns && text.ptr[at] >= ' ' && text.ptr[at] < 0x7f)
        at++;
    *ret_width = at;
    while (at < text.len) {
        uint32_t code = '?';
        size_t bytes = pr_utf8_first(pr_slice_from(text, at), &code);
        int known = wcwidth((wchar_t)code);
        size_t width = known < 0 ? 1 : (size_t)known; /* terminals show a box for what is not printable */
        if (width > columns - *ret_width)
            break;
        *ret_width += width;
        at += PR_MAX(bytes, (size_t)1);
    }
    return pr_slice_head(text, at);
}
