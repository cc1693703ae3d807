#include "ingress/core/authors.h"

#include "common/mail/mime/header_rewrite.h"

static bool is_one_of(char c, const char *set) { return c != '\0' && strchr(set, c) != NULL; }

/* The length of the quoted string or comment at the front; 0: it has no end. RFC 5322 3.2.2: comments nest. */
static size_t enclosed_len(struct pr_slice s)
{
    bool quoted = s.ptr[0] == '"';
    size_t depth = 1;
    for (size_t i = 1; i < s.len; i++) {
        if (s.ptr[i] == '\\')
            i++;
        else if (!quoted && s.ptr[i] == '(')
            depth++;
        else if (s.ptr[i] == (quoted ? '"' : ')') && --depth == 0)
            return i + 1;
    }
    return 0;
}

/* Is an address over here? Obsolete syntax lets a domain go on behind blanks and comments (RFC 5322 4.4). */
static bool ends_address(struct pr_slice s)
{
    while (s.len > 0 && is_one_of(s.ptr[0], " \t\r\n(")) {
        size_t n = s.ptr[0] == '(' ? enclosed_len(s) : 1;
        if (n == 0)
            return false;
        s = pr_slice_from(s, n);
    }
    return s.len == 0 || is_one_of(s.ptr[0], "<>,;");
}

/* False: it is malformed, or has no address. */
static bool read_field(struct pr_slice s, enum ing_party_field field, ing_author_fn fn, void *data)
{
    bool found = false, encloses = true;
    while (s.len > 0) {
        size_t n = 1;
        if (s.ptr[0] == '\\')
            return false;
        if (encloses && is_one_of(s.ptr[0], "\"(")) {
            n = enclosed_len(s);
            encloses = n > 0; /* as in a name with :-( then all the rest counts */
        } else if (s.ptr[0] == '@') {
            while (n < s.len && !is_one_of(s.ptr[n], " \t\r\n()<>,;:@\"\\"))
                n++;
            if (n == 1 || !ends_address(pr_slice_from(s, n)))
                return false;
            fn(data, field, pr_slice(s.ptr + 1, n - 1));
            found = true;
        }
        s = pr_slice_from(s, n);
    }
    return found;
}

static bool has_bare_line_end(struct pr_slice s)
{
    for (size_t i = 0; i < s.len; i++)
        if ((s.ptr[i] == '\n') != (i > 0 && s.ptr[i - 1] == '\r'))
            return true;
    return false;
}

const char *ing_authors_read(struct pr_slice header, ing_author_fn fn, void *data)
{
    bool has_from = false;
    if (pr_slice_starts(header, PR_SLICE_LIT("\r\n")))
        header.len = 0;
    size_t end = pr_slice_find_slice(header, PR_SLICE_LIT("\r\n\r\n"));
    header = pr_slice_head(header, end == SIZE_MAX ? end : end + 2);
    if (has_bare_line_end(header))
        return "The header has a bare CR or LF";
    for (size_t n; (n = pr_mail_field_len(header)) > 0; header = pr_slice_from(header, n)) {
        struct pr_slice value, name = pr_slice_trim(pr_slice_cut(pr_slice_head(header, n), ':', &value));
        if (pr_slice_ieq_str(name, "From")) {
            has_from = true;
            if (!read_field(value, ING_FIELD_FROM, fn, data))
                return "The From field has no well-formed address";
        } else if (pr_slice_ieq_str(name, "Sender") && !read_field(value, ING_FIELD_SENDER, fn, data)) {
            return "The Sender field has no well-formed address";
        }
    }
    return has_from ? NULL : "The header has no From field";
}
