#include "common/delivery/replies/pattern.h"

enum { CODE_MAX = 7 /* S3150, TSS04, AS750 */ };

struct census {
    size_t digits, letters, non_hex, dots, colons, ats, others;
};

static struct census census_of(struct pr_slice word)
{
    struct census n = {0};
    for (size_t i = 0; i < word.len; i++) {
        char c = pr_lower(word.ptr[i]);
        n.non_hex += c > 'f' && c <= 'z';
        ++*(pr_is_digit(c)   ? &n.digits
            : pr_is_alpha(c) ? &n.letters
            : c == '.'       ? &n.dots
            : c == ':'       ? &n.colons
            : c == '@'       ? &n.ats
                             : &n.others);
    }
    return n;
}

static bool is_reply_code(struct pr_slice word)
{
    return word.len == 3 && word.ptr[0] >= '2' && word.ptr[0] <= '5' && census_of(word).digits == 3;
}

/* "4.7.28", also as "#4.7.28" and "421-4.7.28". */
static bool is_status_code(struct pr_slice word)
{
    word = pr_slice_from(word, word.ptr[0] == '#' ? 1 : word.len > 4 && word.ptr[3] == '-' ? 4 : 0);
    struct census n = census_of(word);
    return n.dots == 2 && n.digits + 2 == word.len && word.ptr[1] == '.' && word.len <= 9;
}

/* NULL: the word stays. */
static const char *placeholder(struct pr_slice word, bool may_be_code)
{
    struct census n = census_of(word);
    if (n.ats > 0)
        return "<address>";
    if ((may_be_code && is_reply_code(word)) || is_status_code(word))
        return NULL;
    if ((n.dots == 3 && n.letters == 0 && n.digits >= 4) || pr_slice_istarts(word, PR_SLICE_LIT("ipv6:")) ||
        (n.non_hex == 0 && (n.colons > 2 || pr_slice_find_slice(word, PR_SLICE_LIT("::")) != SIZE_MAX)))
        return "<ip>";
    if (n.dots > 0 && word.len > 3 && pr_is_alpha(word.ptr[word.len - 1]) && pr_is_alpha(word.ptr[word.len - 2]))
        return "<host>";
    if (n.digits == 0)
        return NULL;
    if (n.letters == 0)
        return "<n>";
    return word.len <= CODE_MAX && n.non_hex > 0 && pr_is_alpha(word.ptr[0]) ? NULL : "<id>";
}

static bool is_blank(char c) { return c == ' ' || pr_is_ctl(c); }

/* Without the punctuation that follows it. */
static struct pr_slice first_word(struct pr_slice s)
{
    size_t n = 0;
    while (n < s.len && !is_blank(s.ptr[n]) && strchr("<>()[]{},;\"", s.ptr[n]) == NULL)
        n++;
    while (n > 0 && strchr(".:!?'", s.ptr[n - 1]) != NULL)
        n--;
    return pr_slice_head(s, n);
}

static void put_text(struct pr_slice s, struct pr_buf *out)
{
    for (size_t n; s.len > 0; s = pr_slice_from(s, n == 0 ? 1 : n)) {
        uint32_t code;
        n = pr_utf8_first(s, &code);
        pr_buf_add(out, n == 0 ? PR_SLICE_LIT("?") : pr_slice_head(s, n));
    }
}

/* Blocklists and filters put the address into their links. */
static void put_link(struct pr_slice link, struct pr_buf *out)
{
    while (link.len > 0) {
        size_t n = 0;
        while (n < link.len && strchr("/?&=#", link.ptr[n]) == NULL)
            n++;
        struct pr_slice part = pr_slice_head(link, n);
        struct census c = census_of(part);
        bool varies =
            c.ats > 0 || pr_slice_find(part, '%') != SIZE_MAX || (c.digits > 3 && (n > CODE_MAX || c.dots > 0));
        put_text(varies ? PR_SLICE_LIT("<id>") : part, out);
        pr_buf_add(out, pr_slice_head(pr_slice_from(link, n), 1));
        link = pr_slice_from(link, n + (n < link.len));
    }
}

/* Appends what `rest` begins with, and returns its length. */
static size_t put_next(struct pr_slice rest, bool may_be_code, struct pr_buf *out)
{
    size_t bracket = rest.ptr[0] == '<';
    struct pr_slice word = first_word(pr_slice_from(rest, bracket));
    bool is_link = pr_slice_istarts(word, PR_SLICE_LIT("http://")) || pr_slice_istarts(word, PR_SLICE_LIT("https://"));
    const char *instead = word.len == 0 || is_link ? NULL : placeholder(word, may_be_code);
    if (word.len == 0 || (bracket && (instead == NULL || word.len + 2 > rest.len || rest.ptr[word.len + 1] != '>'))) {
        pr_buf_char(out, rest.ptr[0]);
        return 1;
    }
    if (is_link)
        put_link(word, out);
    else
        put_text(instead != NULL ? pr_slice_str(instead) : word, out);
    return word.len + 2 * bracket;
}

void pr_reply_pattern(struct pr_slice reply, struct pr_buf *out)
{
    size_t start = out->len, end = start;
    while (reply.len > 0) {
        if (is_blank(reply.ptr[0])) {
            if (out->len == end && end > start)
                pr_buf_char(out, ' ');
            reply = pr_slice_from(reply, 1);
            continue;
        }
        reply = pr_slice_from(reply, put_next(reply, end == start || out->ptr[end - 1] == ':', out));
        if (out->len - start > PR_REPLY_PATTERN_MAX)
            break;
        end = out->len;
    }
    out->len = end;
}
