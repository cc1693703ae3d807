/* author.c - one pass over the value. Comments and white space are dropped; the content of quoted strings is ignored.
 * An angle bracket starts the address again, because the text before it was a display name; so does a colon (group name
 * or route). A comma, a semicolon or the closing bracket ends the address. */
#include "common/mailauth/dkim/author.h"

#include "common/mail/address.h"

struct scan {
    struct pr_slice in;
    size_t at;
    struct pr_buf text; /* the address so far, without comments and white space */
    bool angle;
};

/* RFC 5322 3.2.2: comments nest. */
static bool skip_comment(struct scan *s)
{
    size_t depth = 0;
    for (; s->at < s->in.len; s->at++) {
        char c = s->in.ptr[s->at];
        if (c == '\\')
            s->at++;
        else if (c == '(')
            depth++;
        else if (c == ')' && --depth == 0)
            return true;
    }
    return false;
}

/* A quoted string becomes a single '"', because its content cannot matter for the domain. */
static bool skip_quoted(struct scan *s)
{
    for (s->at++; s->at < s->in.len; s->at++) {
        char c = s->in.ptr[s->at];
        if (c == '\\')
            s->at++;
        else if (c == '"')
            break;
    }
    pr_buf_char(&s->text, '"');
    return s->at < s->in.len;
}

/* Processes the next character. False: malformed. *ret_end: the address is complete. */
static bool author_take(struct scan *s, bool *ret_end)
{
    char c = s->in.ptr[s->at];
    switch (c) {
    case '(':
        return skip_comment(s);
    case '"':
        return skip_quoted(s);
    case '<':
        if (s->angle)
            return false;
        s->angle = true;
        pr_buf_clear(&s->text);
        return true;
    case ':':
        pr_buf_clear(&s->text);
        return true;
    case ',':
    case ';':
        /* RFC 5322 4.4: the domains of a route are separated by commas, and lists may have empty members. A member
         * without "@" is part of a name that should have been quoted. */
        if (s->angle || pr_slice_find(pr_buf_slice(&s->text), '@') == SIZE_MAX)
            pr_buf_clear(&s->text);
        else
            *ret_end = true;
        return true;
    case '>':
        *ret_end = true;
        return s->angle;
    case ' ':
    case '\t':
    case '\r':
    case '\n':
        return true;
    default:
        pr_buf_char(&s->text, c);
        return true;
    }
}

static int first_domain(struct pr_slice value, struct pr_buf *out)
{
    struct scan s = {.in = value};
    bool fine = true, end = false;
    for (; fine && !end && s.at < s.in.len; s.at++)
        fine = author_take(&s, &end);
    struct pr_slice text = pr_buf_slice(&s.text);
    size_t at = pr_slice_rfind(text, '@');
    fine = fine && (end || !s.angle) && at != SIZE_MAX && at > 0;
    struct pr_slice domain = fine ? pr_slice_from(text, at + 1) : pr_slice(NULL, 0);
    if (domain.len > 0 && domain.ptr[domain.len - 1] == '.')
        domain.len--;
    fine = fine && pr_mail_domain_valid(domain, true);
    if (fine)
        pr_mail_domain_normalize(domain, out);
    pr_buf_fini(&s.text);
    return fine ? 0 : PR_EPARSE;
}

/* A name that is not quoted may contain anything: We <3 you <shop@example.com>. Readers then take the address at the end. */
int pr_dkim_address_domain(struct pr_slice value, struct pr_buf *out)
{
    size_t angle = pr_slice_rfind(value, '<');
    if (first_domain(value, out) == 0)
        return 0;
    if (angle == SIZE_MAX)
        return PR_EPARSE;
    struct pr_slice after;
    (void)pr_slice_cut(pr_slice_from(value, angle), '>', &after);
    bool only_address = pr_slice_find(pr_slice_head(value, angle), '@') == SIZE_MAX && pr_slice_find(after, '@') == SIZE_MAX;
    return only_address ? first_domain(pr_slice_from(value, angle), out) : PR_EPARSE;
}

int pr_dkim_author_domain(const struct dkim_header *h, struct pr_buf *out)
{
    size_t n = pr_dkim_header_count(h, PR_SLICE_LIT("From"));
    if (n != 1)
        return n == 0 ? PR_ENOTFOUND : PR_EPARSE;
    return pr_dkim_address_domain(pr_dkim_header_first(h, PR_SLICE_LIT("From"))->value, out);
}
