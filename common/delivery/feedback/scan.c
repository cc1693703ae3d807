#include "common/base/alloc.h"
#include "common/base/text.h"
#include "common/delivery/feedback/report_internal.h"
#include "common/mail/text.h"

enum { NAME_MAX_OCTETS = 76, ADDRESS_MAX = 320 };

bool pr_report_line(struct pr_slice *s, struct pr_slice *ret_line)
{
    if (s->len == 0)
        return false;
    size_t end = PR_MIN(pr_slice_find(*s, '\n'), s->len);
    *ret_line = pr_slice_head(*s, end);
    *s = pr_slice_from(*s, PR_MIN(end + 1, s->len));
    while (ret_line->len > 0 && ret_line->ptr[ret_line->len - 1] == '\r')
        ret_line->len--;
    return true;
}

struct pr_slice pr_report_lines(struct pr_slice s, size_t n)
{
    struct pr_slice line, rest = s;
    while (n > 0 && pr_report_line(&rest, &line))
        n--;
    return pr_slice_head(s, s.len - rest.len);
}

struct pr_slice pr_report_field_name(struct pr_slice line)
{
    size_t n = 0;
    while (n < line.len && n < NAME_MAX_OCTETS && (pr_is_alpha(line.ptr[n]) || (n > 0 && strchr("-_0123456789", line.ptr[n]) != NULL)))
        n++;
    size_t colon = n < line.len && line.ptr[n] == ' ' ? n + 1 : n;
    return pr_slice_head(line, colon < line.len && line.ptr[colon] == ':' ? n : 0);
}

bool pr_report_field(struct pr_slice *s, struct pr_slice *ret_name, struct pr_slice *ret_value)
{
    struct pr_slice line, rest;
    if (!pr_report_line(s, &line))
        return false;
    *ret_name = pr_report_field_name(line);
    *ret_value = pr_slice_head(line, 0);
    if (ret_name->len == 0)
        return true;
    *ret_value = pr_slice_trim(pr_slice_from(line, pr_slice_find(line, ':') + 1));
    for (rest = *s; pr_report_line(&rest, &line) && pr_slice_trim(line).len > 0 && pr_report_field_name(line).len == 0; *s = rest)
        ret_value->len = (size_t)(line.ptr + line.len - ret_value->ptr);
    return true;
}

static bool begins(struct pr_slice s, const char *phrase)
{
    enum { GAP_MAX = 40 };
    size_t at = 0;
    for (; *phrase != '\0'; phrase++) {
        if (at == s.len || (*phrase == ' ' ? !pr_is_space(s.ptr[at]) : pr_lower(s.ptr[at]) != *phrase))
            return false;
        at++;
        for (size_t gap = 0; *phrase == ' ' && gap < GAP_MAX && at < s.len && pr_is_space(s.ptr[at]); gap++)
            at++;
    }
    return true;
}

bool pr_report_starts(struct pr_slice s, const char *const *phrases)
{
    for (char first = s.len == 0 ? '\0' : pr_lower(s.ptr[0]); *phrases != NULL; phrases++)
        if (**phrases == first && begins(s, *phrases))
            return true;
    return false;
}

/* The same for both cases of a letter, and for all white space. */
static unsigned pair_of(const char *p) { return ((unsigned)p[0] & 31) << 5 | (pr_is_space(p[1]) ? 0 : (unsigned)p[1] & 31); }

size_t pr_report_find(struct pr_slice s, const char *const *phrases)
{
    uint32_t pairs[32] = {0}; /* with which a phrase begins */
    for (const char *const *p = phrases; *p != NULL; p++)
        pairs[pair_of(*p) / 32] |= 1u << pair_of(*p) % 32;
    /* Phrases begin with words; scripts without spaces have one anywhere. */
    for (size_t i = 0; i + 1 < s.len; i++) {
        unsigned pair = pair_of(s.ptr + i);
        if ((pairs[pair / 32] >> pair % 32 & 1) != 0 && (i == 0 || !pr_is_alpha(s.ptr[i]) || !pr_is_alpha(s.ptr[i - 1])) &&
            pr_report_starts(pr_slice_from(s, i), phrases))
            return i;
    }
    return SIZE_MAX;
}

static bool in_domain(char c) { return pr_is_alnum(c) || c == '.' || c == '-' || c == '_' || (unsigned char)c >= 0x80; }
static bool in_local_part(char c) { return in_domain(c) || (c != '\0' && strchr("+='%&/#$!~^", c) != NULL); }

/* Does a character from U+3000 to U+FFFF begin with it? */
static bool is_wide(char c) { return (unsigned char)c >= 0xe3 && (unsigned char)c <= 0xef; }

struct pr_slice pr_report_address(struct pr_slice s)
{
    for (size_t at = 1; at + 1 < s.len; at++) {
        if (s.ptr[at] != '@')
            continue;
        size_t start = at, end = at + 1;
        while (start > 0 && in_local_part(s.ptr[start - 1]))
            start--;
        /* Chinese or Japanese text touches an address without a space. */
        for (size_t i = at; i >= start + 3 && (unsigned char)s.ptr[at - 1] < 0x80; i--)
            if (is_wide(s.ptr[i - 3]))
                start = i;
        while (start < at && strchr(".-'", s.ptr[start]) != NULL)
            start++;
        /* Two dots end it: sendmail writes "a@example.com... User unknown". */
        while (end < s.len && in_domain(s.ptr[end]) && !(is_wide(s.ptr[end]) && pr_is_alpha(s.ptr[end - 1])) &&
               !(s.ptr[end] == '.' && s.ptr[end - 1] == '.'))
            end++;
        while (s.ptr[end - 1] == '.' || s.ptr[end - 1] == '-')
            end--;
        if (start < at && end > at + 1 && end - start <= ADDRESS_MAX)
            return pr_slice(s.ptr + start, end - start);
    }
    return pr_slice_head(s, 0);
}

size_t pr_report_code(struct pr_slice s, uint16_t *ret_code)
{
    const char *const *units = PHRASES("bytes", "octets", "kb", "mb", "kib", "seconds", "minutes", "hours", "lines");
    for (size_t i = 0; i + 3 <= s.len; i++) {
        const char *p = s.ptr + i;
        if ((p[0] != '4' && p[0] != '5') || p[1] < '0' || p[1] > '7' || !pr_is_digit(p[2]))
            continue;
        if (i > 0 && !pr_is_space(p[-1]) && strchr("[(;:'\"#", p[-1]) == NULL)
            continue;
        struct pr_slice rest = pr_slice_from(s, i + 3);
        if (rest.len > 0 && !pr_is_space(rest.ptr[0]) && strchr("-,:", rest.ptr[0]) == NULL)
            continue;
        bool in_number = (i > 1 && p[-1] == ':' && pr_is_digit(p[-2])) ||
                         (rest.len > 2 && !pr_is_space(rest.ptr[0]) && pr_is_digit(rest.ptr[1]) && rest.ptr[2] != '.');
        if (in_number || (rest.len > 1 && pr_report_starts(pr_slice_from(rest, 1), units)))
            continue;
        *ret_code = (uint16_t)((p[0] - '0') * 100 + (p[1] - '0') * 10 + p[2] - '0');
        return i;
    }
    return SIZE_MAX;
}

struct pr_slice pr_report_status(struct pr_slice s)
{
    for (size_t i = 0; i + 5 <= s.len; i++) {
        const char *p = s.ptr + i;
        if ((p[0] != '2' && p[0] != '4' && p[0] != '5') || p[1] != '.' || p[2] < '0' || p[2] > '7' || p[3] != '.' || !pr_is_digit(p[4]))
            continue;
        if (i > 0 && (pr_is_alnum(p[-1]) || p[-1] == '.' || p[-1] == '/'))
            continue;
        size_t n = 5;
        while (n < 7 && i + n < s.len && pr_is_digit(p[n]))
            n++;
        bool goes_on = i + n < s.len && (pr_is_alnum(p[n]) || (p[n] == '.' && i + n + 1 < s.len && pr_is_digit(p[n + 1])));
        if (!goes_on)
            return pr_slice(p, n);
    }
    return pr_slice_head(s, 0);
}

struct pr_slice pr_report_clean(struct pr_slice s, struct pr_arena *arena)
{
    struct pr_buf out = {0};
    bool gap = false;
    for (size_t i = 0; i < s.len && out.len + 5 <= PR_REPORT_TEXT_MAX;) {
        unsigned char c = (unsigned char)s.ptr[i];
        size_t n = c < 0x80 ? 1 : pr_mail_text_sequence(pr_slice_from(s, i));
        if (c <= ' ' || c == 0x7f) {
            gap = out.len > 0;
            i++;
            continue;
        }
        if (gap)
            pr_buf_char(&out, ' ');
        gap = false;
        if (n > 0)
            pr_buf_append(&out, s.ptr + i, n);
        else
            pr_text_char(&out, c >= 0xa0 ? c : '?'); /* what is not UTF-8 is most often ISO 8859-1 */
        i += PR_MAX(n, (size_t)1);
    }
    struct pr_slice copy = out.len == 0 ? PR_SLICE_LIT("") : pr_arena_dup(arena, pr_buf_slice(&out));
    pr_buf_fini(&out);
    return copy;
}
