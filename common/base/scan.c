#include "common/base/scan.h"

static bool is_in(const char *set, char c) { return c != '\0' && strchr(set, c) != NULL; }

bool pr_all_alnum(struct pr_slice s, const char *also)
{
    for (size_t i = 0; i < s.len; i++)
        if (!pr_is_alnum(s.ptr[i]) && !is_in(also, s.ptr[i]))
            return false;
    return true;
}

bool pr_all_printable(struct pr_slice s, const char *except)
{
    for (size_t i = 0; i < s.len; i++)
        if (s.ptr[i] < ' ' || s.ptr[i] > '~' || is_in(except, s.ptr[i]))
            return false;
    return true;
}

bool pr_no_controls(struct pr_slice s)
{
    for (size_t i = 0; i < s.len; i++)
        if (pr_is_ctl(s.ptr[i]))
            return false;
    return true;
}

bool pr_is_number(struct pr_slice s)
{
    for (size_t i = 0; i < s.len; i++)
        if (!pr_is_digit(s.ptr[i]))
            return false;
    return s.len > 0;
}

size_t pr_name_index(struct pr_slice s, const char *const *names, size_t n)
{
    size_t i = 0;
    while (i < n && (names[i] == NULL || !pr_slice_eq_str(s, names[i])))
        i++;
    return i;
}

size_t pr_name_iindex(struct pr_slice s, const char *const *names, size_t n)
{
    size_t i = 0;
    while (i < n && (names[i] == NULL || !pr_slice_ieq_str(s, names[i])))
        i++;
    return i;
}

bool pr_name_listed(struct pr_slice s, char *const *names, size_t n)
{
    return pr_name_index(s, (const char *const *)names, n) < n;
}

bool pr_has_word(struct pr_slice words, struct pr_slice word)
{
    while (words.len > 0)
        if (pr_slice_eq(pr_slice_cut(words, ' ', &words), word))
            return true;
    return false;
}

bool pr_has_iword(struct pr_slice words, struct pr_slice word)
{
    while (words.len > 0)
        if (pr_slice_ieq(pr_slice_cut(words, ' ', &words), word))
            return true;
    return false;
}

struct pr_slice pr_take_word(struct pr_slice *rest, const char *blanks)
{
    size_t n = 0;
    while (rest->len > 0 && is_in(blanks, rest->ptr[0]))
        *rest = pr_slice_from(*rest, 1);
    while (n < rest->len && !is_in(blanks, rest->ptr[n]))
        n++;
    struct pr_slice word = pr_slice_head(*rest, n);
    *rest = pr_slice_from(*rest, n);
    return word;
}

struct pr_slice pr_utf8_head(struct pr_slice s, size_t max)
{
    while (max > 0 && max < s.len && ((unsigned char)s.ptr[max] & 0xc0) == 0x80)
        max--;
    return pr_slice_head(s, max);
}

struct pr_slice pr_domain_of(struct pr_slice address)
{
    size_t at = pr_slice_rfind(address, '@');
    return at == SIZE_MAX ? PR_SLICE_LIT("") : pr_slice_from(address, at + 1);
}

size_t pr_domain_labels(struct pr_slice domain)
{
    size_t n = 1;
    for (size_t i = 0; i < domain.len; i++)
        n += domain.ptr[i] == '.';
    return n;
}

bool pr_domain_within(struct pr_slice name, struct pr_slice domain)
{
    return pr_slice_iends(name, domain) && (name.len == domain.len || name.ptr[name.len - domain.len - 1] == '.');
}

void pr_add_quoted(struct pr_slice s, struct pr_buf *out)
{
    pr_buf_char(out, '"');
    for (size_t i = 0; i < s.len; i++) {
        if (s.ptr[i] == '"' || s.ptr[i] == '\\')
            pr_buf_char(out, '\\');
        pr_buf_char(out, s.ptr[i]);
    }
    pr_buf_char(out, '"');
}
