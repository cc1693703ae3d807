#include "common/mail/rewrite/alias_list.h"

#include "common/base/alloc.h"
#include "common/base/text.h"

#define INCLUDE PR_SLICE_LIT(":include:")

/* The position after the quoted string, comment or character at s[i]. */
static size_t skip_one(struct pr_slice s, size_t i)
{
    unsigned depth = 0;
    if (s.ptr[i] == '"') {
        for (i++; i < s.len && s.ptr[i] != '"'; i++)
            i += s.ptr[i] == '\\';
    } else if (s.ptr[i] == '(') {
        for (; i < s.len; i++) {
            depth += s.ptr[i] == '(';
            if (s.ptr[i] == ')' && --depth == 0)
                break;
            i += s.ptr[i] == '\\';
        }
    }
    return PR_MIN(i + 1, s.len);
}

static bool is_between(char c) { return c == ',' || c == ';' || c == ' ' || c == '\t'; }

/* Skips commas, white space and comments before an address. */
static struct pr_slice skip_between(struct pr_slice s)
{
    while (s.len > 0 && (is_between(s.ptr[0]) || s.ptr[0] == '('))
        s = pr_slice_from(s, skip_one(s, 0));
    return s;
}

/* Position of the < in `Name <address>` before the next comma; SIZE_MAX: none. */
static size_t find_angle(struct pr_slice s)
{
    enum { NAME_BYTES_MAX = 998 }; /* or else a list without commas would be read to its end for each member */
    if (pr_slice_find(pr_slice_head(s, NAME_BYTES_MAX), '<') == SIZE_MAX)
        return SIZE_MAX;
    for (size_t i = 0; i < s.len && s.ptr[i] != ',' && s.ptr[i] != ';'; i = skip_one(s, i))
        if (s.ptr[i] == '<')
            return i;
    return SIZE_MAX;
}

/* A name has no unquoted address, except the one that follows it. So `ann@a.example Bob <bob@b.example>` is two
 * members, although Postfix drops the first. */
static bool is_name(struct pr_slice text, struct pr_slice rest)
{
    struct pr_slice address = pr_text_trim(pr_slice_head(rest, pr_slice_find(rest, '>')));
    while ((text = skip_between(text)).len > 0) {
        size_t n = 0;
        bool has_at = false;
        for (; n < text.len && !is_between(text.ptr[n]); n = skip_one(text, n))
            has_at = has_at || (text.ptr[n] == '@' && n > 0);
        if (has_at && !pr_slice_ieq(pr_slice_head(text, n), address))
            return false;
        text = pr_slice_from(text, n);
    }
    return true;
}

static struct pr_slice after_quote(struct pr_slice s) { return pr_slice_from(s, s.len > 0 && s.ptr[0] == '"'); }

enum mail_alias_kind pr_mail_alias_kind(struct pr_slice member)
{
    struct pr_slice s = after_quote(member);
    if (pr_slice_eq_str(member, "/dev/null") || pr_slice_eq_str(member, "\"/dev/null\""))
        return MAIL_ALIAS_DISCARD;
    switch (s.len == 0 ? '\0' : s.ptr[0]) {
    case '|':
        return MAIL_ALIAS_COMMAND;
    case '/':
        return MAIL_ALIAS_FILE;
    case ':':
        return MAIL_ALIAS_INCLUDE;
    default:
        return MAIL_ALIAS_ADDRESS;
    }
}

void pr_mail_alias_target(struct pr_slice member, struct pr_buf *out)
{
    struct pr_slice s = after_quote(member);
    bool quoted = s.len < member.len;
    s = pr_slice_from(s, pr_slice_istarts(s, INCLUDE) ? INCLUDE.len : pr_slice_starts(s, PR_SLICE_LIT("|")));
    s = pr_slice_trim(s);
    if (!quoted && s.len > 0 && s.ptr[0] == '"' && skip_one(s, 0) == s.len) {
        quoted = true;
        s = after_quote(s);
    }
    for (size_t i = 0; i < s.len; i++) {
        if (quoted && s.ptr[i] == '"')
            continue;
        i += quoted && s.ptr[i] == '\\' && i + 1 < s.len;
        pr_buf_char(out, s.ptr[i]);
    }
}

struct pr_slice pr_mail_alias_next(struct pr_slice *value)
{
    struct pr_slice s = skip_between(*value), word;
    size_t n = 0, open = pr_mail_alias_kind(s) != MAIL_ALIAS_ADDRESS ? SIZE_MAX : find_angle(s);
    if (open != SIZE_MAX && is_name(pr_slice_head(s, open), pr_slice_from(s, open + 1))) {
        struct pr_slice inside = pr_slice_from(s, open + 1);
        size_t close = pr_slice_find(inside, '>');
        word = pr_text_trim(pr_slice_head(inside, close));
        *value = close == SIZE_MAX ? pr_slice("", 0) : pr_slice_from(inside, close + 1);
        return word.len == 0 || close == SIZE_MAX ? pr_slice_from(s, open) : word;
    }
    bool command = pr_slice_starts(s, PR_SLICE_LIT("|")) && !pr_slice_starts(s, PR_SLICE_LIT("|\""));
    if (pr_slice_istarts(s, INCLUDE))
        n = s.len - skip_between(pr_slice_from(s, INCLUDE.len)).len;
    while (n < s.len && (command ? s.ptr[n] != ',' : !is_between(s.ptr[n]) && s.ptr[n] != '(' && n != open))
        n = skip_one(s, n);
    word = pr_slice_head(s, n);
    *value = pr_slice_from(s, n);
    if (word.len > 0 && word.ptr[0] == '#' && pr_slice_find(word, '@') == SIZE_MAX)
        word = *value = pr_slice("", 0);
    return word;
}
