#include "common/mail/mime/html_links.h"

#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/base/scan.h"

enum { ESCAPE = 0x1b, DELETE = 0x7f };

struct rewriting {
    const struct mail_tracker *tracker;
    struct pr_buf *out;
    const char *copied;   /* the input before it is in `out` */
    size_t body_end;      /* where the last </body> begins in `out`; SIZE_MAX: there was none */
    struct pr_buf target; /* of the present link */
};

static bool is_space(char c) { return c == ' ' || c == '\t' || c == '\n' || c == '\r' || c == '\f'; }

/* ---- the target of a link ---- */

/* Browsers decode these even without a semicolon, unless a letter, digit or equals sign follows. */
static bool needs_no_semicolon(struct pr_slice name)
{
    static const char names[] =
        "AElig AMP Aacute Acirc Agrave Aring Atilde Auml COPY Ccedil ETH Eacute Ecirc Egrave Euml GT Iacute Icirc "
        "Igrave Iuml LT Ntilde Oacute Ocirc Ograve Oslash Otilde Ouml QUOT REG THORN Uacute Ucirc Ugrave Uuml Yacute "
        "aacute acirc acute aelig agrave amp aring atilde auml brvbar ccedil cedil cent copy curren deg divide eacute "
        "ecirc egrave eth euml frac12 frac14 frac34 gt iacute icirc iexcl igrave iquest iuml laquo lt macr micro "
        "middot nbsp not ntilde oacute ocirc ograve ordf ordm oslash otilde ouml para plusmn pound quot raquo reg sect "
        "shy sup1 sup2 sup3 szlig thorn times uacute ucirc ugrave uml uuml yacute yen yuml";
    for (struct pr_slice rest = PR_SLICE_LIT(names); rest.len > 0;)
        if (pr_slice_eq(pr_slice_cut(rest, ' ', &rest), name))
            return true;
    return false;
}

/* name: between the ampersand and the semicolon. 0: it is no printable character of ASCII that we know. */
static char character_of(struct pr_slice name)
{
    static const char *const names[] = {"amp", "quot", "apos", "lt", "gt"};
    unsigned char octet = 0;
    uint64_t number = 0;
    const size_t i = pr_name_index(name, names, PR_ARRAY_LEN(names));
    if (i < PR_ARRAY_LEN(names))
        return "&\"'<>"[i];
    if (name.len == 4 && pr_slice_istarts(name, PR_SLICE_LIT("#x")) && pr_hex_read(pr_slice_from(name, 2), 1, &octet))
        number = octet;
    else if (!pr_slice_starts(name, PR_SLICE_LIT("#")) || pr_parse_u64(pr_slice_from(name, 1), DELETE, &number) != 0)
        return 0;
    return (char)(number > ' ' && number < DELETE ? number : 0);
}

/* *rest follows an ampersand. Returns the character that stands there, or 0 if we cannot tell. */
static char take_reference(struct pr_slice *rest)
{
    const bool is_number = pr_slice_starts(*rest, PR_SLICE_LIT("#"));
    size_t n = is_number;
    while (n < rest->len && pr_is_alnum(rest->ptr[n]))
        n++;
    const struct pr_slice name = pr_slice_head(*rest, n), after = pr_slice_from(*rest, n);
    if (n > 0 && pr_slice_starts(after, PR_SLICE_LIT(";"))) {
        *rest = pr_slice_from(after, 1);
        return character_of(name);
    }
    const bool is_text = !is_number && (pr_slice_starts(after, PR_SLICE_LIT("=")) || !needs_no_semicolon(name));
    return is_text ? '&' : '\0';
}

/* As a browser reads the attribute, with percent signs where a header field needs them. */
static bool read_target(struct pr_slice value, struct pr_buf *out)
{
    pr_buf_clear(out);
    while (value.len > 0 && (unsigned char)value.ptr[0] <= ' ')
        value = pr_slice_from(value, 1);
    while (value.len > 0 && (unsigned char)value.ptr[value.len - 1] <= ' ')
        value.len--;
    const bool is_web =
        pr_slice_istarts(value, PR_SLICE_LIT("https://")) || pr_slice_istarts(value, PR_SLICE_LIT("http://"));
    if (!is_web || value.len > MAIL_LINK_TARGET_MAX || !pr_utf8_valid(value))
        return false;
    while (value.len > 0) {
        char c = value.ptr[0];
        value = pr_slice_from(value, 1);
        if (c == '&')
            c = take_reference(&value);
        if (c == '\0')
            return false;
        if ((unsigned char)c > ' ' && (unsigned char)c < DELETE)
            pr_buf_char(out, c);
        else if (c != '\t' && c != '\r' && c != '\n')
            pr_hex_escape('%', c, out);
    }
    return out->len <= MAIL_LINK_TARGET_MAX;
}

static void copy_until(struct rewriting *r, const char *end)
{
    pr_buf_add(r->out, pr_slice(r->copied, (size_t)(end - r->copied)));
    r->copied = end;
}

static void replace(struct rewriting *r, struct pr_slice value)
{
    if (r->tracker->link == NULL || !read_target(value, &r->target))
        return;
    copy_until(r, value.ptr);
    const size_t before = r->out->len;
    r->tracker->link(r->tracker->data, pr_buf_slice(&r->target), r->out);
    if (r->out->len > before)
        r->copied += value.len;
}

/* ---- tags ---- */

static void skip_spaces(struct pr_slice *in)
{
    while (in->len > 0 && is_space(in->ptr[0]))
        *in = pr_slice_from(*in, 1);
}

/* Takes at least `least` octets, and ends before a space, a closing bracket or one of the other two. */
static struct pr_slice take_word(struct pr_slice *in, size_t least, char end, char other_end)
{
    size_t n = least;
    while (n < in->len && !is_space(in->ptr[n]) && in->ptr[n] != '>' && in->ptr[n] != end && in->ptr[n] != other_end)
        n++;
    const struct pr_slice word = pr_slice_head(*in, n);
    *in = pr_slice_from(*in, word.len);
    return word;
}

static struct pr_slice take_value(struct pr_slice *in)
{
    skip_spaces(in);
    if (in->len == 0 || in->ptr[0] != '=')
        return pr_slice_head(*in, 0);
    *in = pr_slice_from(*in, 1);
    skip_spaces(in);
    if (in->len == 0 || (in->ptr[0] != '"' && in->ptr[0] != '\''))
        return take_word(in, 0, '>', '>');
    const struct pr_slice rest = pr_slice_from(*in, 1), value = pr_slice_head(rest, pr_slice_find(rest, in->ptr[0]));
    *in = pr_slice_from(rest, PR_MIN(value.len + 1, rest.len));
    return value;
}

/* The marks of SendGrid, Mailgun, Amazon SES and Postmark. */
static bool opts_out(struct pr_slice name, struct pr_slice value)
{
    return (pr_slice_ieq_str(name, "clicktracking") && pr_slice_ieq_str(value, "off")) ||
           (pr_slice_ieq_str(name, "disable-tracking") && pr_slice_ieq_str(value, "true")) ||
           pr_slice_ieq_str(name, "ses:no-track") || pr_slice_ieq_str(name, "data-pm-no-track");
}

/* Takes the rest of a tag. False: it does not end. */
static bool take_attributes(struct rewriting *r, struct pr_slice *in, bool is_link)
{
    struct pr_slice href = {0};
    while (in->len > 0 && in->ptr[0] != '>') {
        if (is_space(in->ptr[0]) || in->ptr[0] == '/') {
            *in = pr_slice_from(*in, 1);
            continue;
        }
        const struct pr_slice name = take_word(in, 1, '/', '='), value = take_value(in);
        is_link = is_link && !opts_out(name, value);
        if (is_link && href.ptr == NULL && pr_slice_ieq_str(name, "href"))
            href = value;
    }
    if (in->len == 0)
        return false;
    *in = pr_slice_from(*in, 1);
    if (is_link && href.len > 0)
        replace(r, href);
    return true;
}

/* Moves to the end tag of an element whose content is no markup. False: there is none. */
static bool skip_raw_text(struct pr_slice *in, struct pr_slice name)
{
    for (size_t at; (at = pr_slice_find_slice(*in, PR_SLICE_LIT("</"))) != SIZE_MAX;) {
        const struct pr_slice tag = pr_slice_from(*in, at);
        *in = pr_slice_from(tag, 2);
        struct pr_slice word = pr_slice_head(*in, name.len + 1);
        if (pr_slice_ieq(take_word(&word, 0, '/', '/'), name)) {
            *in = tag;
            return true;
        }
    }
    return false;
}

/* *in begins with the name of a start tag. */
static bool take_element(struct rewriting *r, struct pr_slice *in)
{
    static const char *const raw[] = {"script", "style", "textarea", "title", "xmp", "iframe", "noembed", "noframes"};
    static const char *const links[] = {"a", "area", "v:roundrect", "v:rect", "v:shape", "v:oval"};
    const struct pr_slice name = take_word(in, 1, '/', '/');
    return take_attributes(r, in, PR_IS_ONE_OF(name, links)) && !pr_slice_ieq_str(name, "plaintext") &&
           (!PR_IS_ONE_OF(name, raw) || skip_raw_text(in, name));
}

/* *in follows the opening dashes. False: the comment does not end. */
static bool take_comment(struct pr_slice *in, struct pr_slice *ret_text)
{
    const struct pr_slice all = *in;
    for (size_t at; (at = pr_slice_find(*in, '>')) != SIZE_MAX;) {
        *ret_text = pr_slice(all.ptr, (size_t)(in->ptr + at - all.ptr));
        *in = pr_slice_from(*in, at + 1);
        if (ret_text->len == 0 || pr_slice_eq_str(*ret_text, "-") || pr_slice_iends(*ret_text, PR_SLICE_LIT("--")) ||
            pr_slice_iends(*ret_text, PR_SLICE_LIT("--!")))
            return true;
    }
    return false;
}

/* *in follows an opening bracket, and is neither a comment nor a start tag. */
static bool take_other(struct rewriting *r, struct pr_slice *in, bool in_comment)
{
    const char *bracket = in->ptr - 1;
    if (in->len > 1 && in->ptr[0] == '/' && pr_is_alpha(in->ptr[1])) {
        if (pr_slice_ieq_str(take_word(in, 1, '/', '/'), "/body") && !in_comment) {
            copy_until(r, bracket);
            r->body_end = r->out->len;
        }
        return take_attributes(r, in, false);
    }
    if (in->ptr[0] != '/' && in->ptr[0] != '!' && in->ptr[0] != '?')
        return true;
    const size_t end = pr_slice_find(*in, '>');
    *in = pr_slice_from(*in, PR_MIN(end, in->len));
    return end != SIZE_MAX;
}

/* False: it ends inside a tag, a comment or raw text. */
static bool walk(struct rewriting *r, struct pr_slice in, bool in_comment) // NOLINT(misc-no-recursion): one level
{
    bool whole = true;
    for (size_t at; whole && (at = pr_slice_find(in, '<')) != SIZE_MAX && at + 1 < in.len;) {
        struct pr_slice text;
        in = pr_slice_from(in, at + 1);
        if (pr_is_alpha(in.ptr[0])) {
            whole = take_element(r, &in);
        } else if (pr_slice_starts(in, PR_SLICE_LIT("!--"))) {
            in = pr_slice_from(in, strlen("!--"));
            whole = take_comment(&in, &text);
            if (whole && !in_comment && pr_slice_istarts(text, PR_SLICE_LIT("[if")))
                (void)walk(r, text, true);
        } else {
            whole = take_other(r, &in, in_comment);
        }
    }
    return whole;
}

void pr_mail_html_track(struct pr_slice html, const struct mail_tracker *t, struct pr_buf *out)
{
    struct rewriting r = {t, out, html.ptr, .body_end = SIZE_MAX};
    /* In UTF-16 and ISO-2022-JP, a bracket or a quote may be half of another character. */
    if (html.len == 0 || pr_slice_find(html, '\0') != SIZE_MAX || pr_slice_find(html, ESCAPE) != SIZE_MAX) {
        pr_buf_add(out, html);
        return;
    }
    const bool whole = walk(&r, html, false);
    copy_until(&r, html.ptr + html.len);
    const size_t at = r.body_end == SIZE_MAX && whole ? out->len : r.body_end;
    if (t->picture.len > 0 && at != SIZE_MAX) {
        pr_buf_clear(&r.target);
        pr_buf_add(&r.target, pr_slice_from(pr_buf_slice(out), at));
        out->len = at;
        pr_buf_printf(out, "<img src=\"%.*s\" alt=\"\" width=\"1\" height=\"1\" border=\"0\">",
                      PR_SLICE_ARG(t->picture));
        pr_buf_add(out, pr_buf_slice(&r.target));
    }
    pr_buf_fini(&r.target);
}
