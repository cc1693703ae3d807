#include "common/mailauth/authres.h"

#include "common/base/alloc.h"
#include "common/mail/address.h"
#include "common/mail/mime/header_rewrite.h"

enum token { TOKEN_END, TOKEN_WORD, TOKEN_SIGN /* one of ; = / */, TOKEN_WRONG };

/* RFC 5322 3.2.2: comments nest. False: it does not end. */
static bool skip_comment(struct pr_slice *s)
{
    size_t depth = 0, i = 0;
    do {
        if (s->ptr[i] == '\\')
            i++;
        else if (s->ptr[i] == '(')
            depth++;
        else if (s->ptr[i] == ')')
            depth--;
        i++;
    } while (depth > 0 && i < s->len);
    *s = pr_slice_from(*s, PR_MIN(i, s->len));
    return depth == 0;
}

static bool take_quoted(struct pr_slice *s, struct pr_buf *out)
{
    size_t i = 1;
    for (; i < s->len && s->ptr[i] != '"'; i++) {
        if (s->ptr[i] == '\\' && i + 1 < s->len)
            i++;
        pr_buf_char(out, s->ptr[i]);
    }
    bool closed = i < s->len;
    *s = pr_slice_from(*s, closed ? i + 1 : s->len);
    return closed;
}

/* Takes the next token; its text is in `out`. */
static enum token next(struct pr_slice *s, struct pr_buf *out)
{
    pr_buf_clear(out);
    while (s->len > 0 && (pr_is_space(s->ptr[0]) || s->ptr[0] == '(')) {
        if (s->ptr[0] == '(' && !skip_comment(s))
            return TOKEN_WRONG;
        else if (s->len > 0 && pr_is_space(s->ptr[0]))
            *s = pr_slice_from(*s, 1);
    }
    if (s->len == 0)
        return TOKEN_END;
    if (s->ptr[0] == '"')
        return take_quoted(s, out) ? TOKEN_WORD : TOKEN_WRONG;
    size_t n = 0;
    while (n < s->len && !pr_is_space(s->ptr[n]) && memchr(";=/(\"", s->ptr[n], 5) == NULL)
        n++;
    pr_buf_append(out, s->ptr, PR_MAX(n, (size_t)1));
    *s = pr_slice_from(*s, PR_MAX(n, (size_t)1));
    return n == 0 ? TOKEN_SIGN : TOKEN_WORD;
}

int pr_authres_id(struct pr_slice value, struct pr_buf *out)
{
    struct pr_buf word = {0};
    int rc = next(&value, &word) == TOKEN_WORD && word.len > 0 ? 0 : PR_EPARSE;
    if (rc == 0)
        pr_buf_add(out, pr_buf_slice(&word));
    pr_buf_fini(&word);
    return rc;
}

static bool is_sign(enum token t, const struct pr_buf *text, char sign)
{
    return t == TOKEN_SIGN && text->ptr[0] == sign;
}

/* method [ / version ] = result, at the front of a part. */
static bool part_says(struct pr_slice *s, const char *method, const char *result, struct pr_buf *word)
{
    bool same = next(s, word) == TOKEN_WORD && pr_slice_ieq_str(pr_buf_slice(word), method);
    if (!same)
        return false;
    enum token t = next(s, word);
    if (is_sign(t, word, '/') && next(s, word) == TOKEN_WORD)
        t = next(s, word);
    return is_sign(t, word, '=') && next(s, word) == TOKEN_WORD && pr_slice_ieq_str(pr_buf_slice(word), result);
}

bool pr_authres_says(struct pr_slice value, const char *method, const char *result)
{
    struct pr_buf word = {0};
    bool found = false;
    for (enum token t = TOKEN_WORD; !found && t != TOKEN_END && t != TOKEN_WRONG;) {
        t = next(&value, &word);
        if (is_sign(t, &word, ';')) {
            struct pr_slice part = value;
            found = part_says(&part, method, result, &word);
        }
    }
    pr_buf_fini(&word);
    return found;
}

/* Is the field one that nobody but us may have written? */
static bool is_forged(struct pr_slice field, struct pr_slice id)
{
    struct pr_slice value, name = pr_slice_trim(pr_slice_cut(field, ':', &value));
    struct pr_buf theirs = {0};
    if (!pr_slice_ieq_str(name, "Authentication-Results"))
        return false;
    bool forged = pr_authres_id(value, &theirs) != 0 || pr_mail_domain_eq(pr_buf_slice(&theirs), id);
    pr_buf_fini(&theirs);
    return forged;
}

size_t pr_authres_remove(char *content, size_t len, struct pr_slice id)
{
    size_t from = 0, to = 0, n;
    while ((n = pr_mail_field_len(pr_slice(content + from, len - from))) > 0) {
        if (!is_forged(pr_slice(content + from, n), id)) {
            memmove(content + to, content + from, to == from ? 0 : n);
            to += n;
        }
        from += n;
    }
    memmove(content + to, content + from, to == from ? 0 : len - from);
    return to + len - from;
}
