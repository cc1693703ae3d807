#include "common/base/text.h"

#include <stdio.h>

#include "common/base/alloc.h"

/* Characters that a reader cannot see. */
static const struct {
    uint32_t first, last;
    const char *name;
} invisible[] = {
    {0x0085, 0x0085, "next line"},
    {0x00a0, 0x00a0, "no-break space"},
    {0x00ad, 0x00ad, "soft hyphen"},
    {0x034f, 0x034f, "grapheme joiner"},
    {0x061c, 0x061c, "direction mark"},
    {0x115f, 0x1160, "filler"},
    {0x1680, 0x1680, "space mark"},
    {0x180e, 0x180e, "vowel separator"},
    {0x2000, 0x200a, "typographic space"},
    {0x200b, 0x200b, "zero-width space"},
    {0x200c, 0x200c, "zero-width non-joiner"},
    {0x200d, 0x200d, "zero-width joiner"},
    {0x200e, 0x200f, "direction mark"},
    {0x2028, 0x2029, "line separator"},
    {0x202a, 0x202e, "direction mark"},
    {0x202f, 0x202f, "narrow no-break space"},
    {0x205f, 0x205f, "typographic space"},
    {0x2060, 0x2060, "word joiner"},
    {0x2061, 0x206f, "invisible format character"},
    {0x3000, 0x3000, "ideographic space"},
    {0x3164, 0x3164, "filler"},
    {0xfeff, 0xfeff, "byte-order mark"},
    {0xffa0, 0xffa0, "filler"},
};

static const char *invisible_name(uint32_t c)
{
    if (c < 0x20 || c == 0x7f)
        return c == '\t' ? NULL : "control character";
    for (size_t i = 0; c >= 0x80 && i < PR_ARRAY_LEN(invisible) && c >= invisible[i].first; i++)
        if (c <= invisible[i].last)
            return invisible[i].name;
    return NULL;
}

static bool is_joiner(uint32_t c) { return c == 0x200c || c == 0x200d; }

/* ---- places ---- */

/* at: an offset into whole. */
static int fault_at(struct pr_slice whole, size_t at, struct pr_text_fault *f)
{
    struct pr_slice rest = pr_slice_head(whole, at), line = rest;
    f->line = 0;
    f->column = 1;
    while (pr_text_line(&rest, &line))
        f->line++;
    /* A line end right before the fault means that the fault is at the start of the next line. */
    if (at == 0 || line.ptr + line.len != whole.ptr + at) {
        f->line++;
        line = pr_slice("", 0);
    }
    for (size_t i = 0; i < line.len; i++)
        f->column += ((unsigned char)line.ptr[i] & 0xc0) != 0x80;
    return PR_EPARSE;
}

/* ---- encodings ---- */

void pr_text_char(struct pr_buf *out, uint32_t c)
{
    if (c < 0x80) {
        pr_buf_char(out, (char)c);
        return;
    }
    unsigned more = c < 0x800 ? 1 : c < 0x10000 ? 2 : 3;
    static const unsigned char lead[] = {0, 0xc0, 0xe0, 0xf0};
    pr_buf_char(out, (char)(lead[more] | c >> (6 * more)));
    while (more-- > 0)
        pr_buf_char(out, (char)(0x80 | ((c >> (6 * more)) & 0x3f)));
}

static uint32_t unit_at(struct pr_slice s, size_t i, bool big)
{
    unsigned a = (unsigned char)s.ptr[i], b = (unsigned char)s.ptr[i + 1];
    return big ? a << 8 | b : b << 8 | a;
}

static int from_utf16(struct pr_slice s, bool big, struct pr_buf *out, struct pr_text_fault *f)
{
    (void)pr_buf_reserve(out, s.len / 2 * 3 + 1); /* reserved at once, so that growing leaves no copy of a secret behind */
    for (size_t i = 0; i < s.len; i += 2) {
        uint32_t c = i + 2 > s.len ? 0xd800 : unit_at(s, i, big);
        if (c >= 0xd800 && c < 0xdc00 && i + 4 <= s.len) {
            uint32_t low = unit_at(s, i + 2, big);
            if (low >= 0xdc00 && low < 0xe000) {
                c = 0x10000 + ((c - 0xd800) << 10) + (low - 0xdc00);
                i += 2;
            }
        }
        if (c >= 0xd800 && c < 0xe000) {
            (void)snprintf(f->text, sizeof f->text, "incomplete character in UTF-16 text: save it as UTF-8");
            return fault_at(pr_buf_slice(out), out->len, f);
        }
        pr_text_char(out, c);
    }
    return 0;
}

static bool starts_with(struct pr_slice s, const char *p, size_t n) { return s.len >= n && memcmp(s.ptr, p, n) == 0; }

int pr_text_open(struct pr_slice text, struct pr_buf *room, struct pr_slice *ret_text,
                 struct pr_text_fault *reterr_fault)
{
    if (starts_with(text, "\xff\xfe\0\0", 4) || starts_with(text, "\0\0\xfe\xff", 4)) {
        *reterr_fault = (struct pr_text_fault){1, 1, "the text is UTF-32: save it as UTF-8"};
        return PR_EPARSE;
    }
    bool marked = starts_with(text, "\xff\xfe", 2) || starts_with(text, "\xfe\xff", 2);
    bool bare = !marked && text.len >= 2 && text.len % 2 == 0 && (text.ptr[0] == '\0') != (text.ptr[1] == '\0');
    if (marked || bare) {
        bool big = marked ? text.ptr[0] == '\xfe' : text.ptr[0] == '\0';
        int rc = from_utf16(pr_slice_from(text, marked ? 2 : 0), big, room, reterr_fault);
        if (rc != 0)
            return rc;
        text = pr_buf_slice(room);
    }
    while (starts_with(text, "\xef\xbb\xbf", 3)) /* some editors add a second byte-order mark */
        text = pr_slice_from(text, 3);
    *ret_text = text;
    return 0;
}

/* Many libraries do not know the CR that ends a line alone. */
static void mend_line_ends(struct pr_buf *text)
{
    char *end = text->ptr + text->len, *cr = text->ptr;
    while (cr != end && (cr = memchr(cr, '\r', (size_t)(end - cr))) != NULL) {
        if (cr + 1 == end || cr[1] != '\n')
            *cr = '\n';
        cr++;
    }
}

int pr_text_open_buf(struct pr_buf *text, struct pr_text_fault *reterr_fault)
{
    struct pr_buf room = {0};
    struct pr_slice t;
    int rc = pr_text_open(pr_buf_slice(text), &room, &t, reterr_fault);
    if (rc == 0 && room.len > 0) {
        struct pr_buf old = *text;
        *text = room;
        room = old;
    }
    if (rc == 0)
        pr_buf_consume(text, text->len - t.len);
    if (rc == 0 && text->len > 0)
        mend_line_ends(text);
    pr_buf_wipe(&room);
    return rc;
}

/* ---- lines and values ---- */

bool pr_text_line(struct pr_slice *text, struct pr_slice *ret_line)
{
    enum { WINDOW = 256 }; /* or a text whose lines end in CR would be searched to its end for each line */
    size_t n = 0;
    if (text->len == 0)
        return false;
    for (size_t plain = WINDOW; plain == WINDOW; n += plain) {
        struct pr_slice window = pr_slice_head(pr_slice_from(*text, n), WINDOW);
        window = pr_slice_head(window, pr_slice_find(window, '\n'));
        plain = pr_slice_head(window, pr_slice_find(window, '\r')).len;
    }
    *ret_line = pr_slice_head(*text, n);
    if (n < text->len)
        n += text->ptr[n] == '\r' && n + 1 < text->len && text->ptr[n + 1] == '\n' ? 2 : 1;
    *text = pr_slice_from(*text, n);
    return true;
}

static bool is_space(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

static bool is_visible_ascii(char c) { return (unsigned char)c > ' ' && (unsigned char)c < 0x7f; }

struct pr_slice pr_text_trim(struct pr_slice s)
{
    uint32_t c;
    for (size_t n; s.len > 0 && !is_visible_ascii(s.ptr[0]); s = pr_slice_from(s, n)) {
        n = pr_utf8_first(s, &c);
        if (n == 0 || !(n == 1 ? is_space(s.ptr[0]) : invisible_name(c) != NULL))
            break;
    }
    while (s.len > 0 && !is_visible_ascii(s.ptr[s.len - 1])) {
        size_t n = 1;
        while (n < s.len && n < 4 && ((unsigned char)s.ptr[s.len - n] & 0xc0) == 0x80)
            n++;
        if (pr_utf8_first(pr_slice_from(s, s.len - n), &c) != n ||
            !(n == 1 ? is_space(s.ptr[s.len - 1]) : invisible_name(c) != NULL))
            break;
        s.len -= n;
    }
    return s;
}

/* Is the joiner that begins at `at` and ends at `end` between two characters that are not ASCII? */
static bool joins(struct pr_slice s, size_t at, size_t end)
{
    return at > 0 && end < s.len && (unsigned char)s.ptr[at - 1] >= 0x80 && (unsigned char)s.ptr[end] >= 0x80;
}

static int check(struct pr_slice whole, struct pr_slice part, bool visible, struct pr_text_fault *f)
{
    size_t i = 0;
    while (i < part.len && is_visible_ascii(part.ptr[i]))
        i++;
    for (size_t n; i < part.len; i += n) {
        uint32_t c;
        const char *name = NULL;
        n = pr_utf8_first(pr_slice_from(part, i), &c);
        if (n > 0 && visible)
            name = invisible_name(c);
        if (n > 0 && (name == NULL || (is_joiner(c) && joins(part, i, i + n))))
            continue;
        if (n == 0)
            (void)snprintf(f->text, sizeof f->text, "the octet 0x%02X is not UTF-8: save the text as UTF-8",
                           (unsigned char)part.ptr[i]);
        else
            (void)snprintf(f->text, sizeof f->text, "U+%04X (%s) is an invisible character: remove it", (unsigned)c,
                           name);
        return fault_at(whole, (size_t)(part.ptr - whole.ptr) + i, f);
    }
    return 0;
}

int pr_text_check_utf8(struct pr_slice text, struct pr_text_fault *reterr_fault)
{
    return pr_is_ascii(text) || pr_utf8_valid(text) ? 0 : check(text, text, false, reterr_fault);
}

int pr_text_check(struct pr_slice whole, struct pr_slice part, struct pr_text_fault *reterr_fault)
{
    return check(whole, part, true, reterr_fault);
}
