#include "common/mail/dsn/dsn_template.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/mail/mime/header.h"

/* ---- the file ---- */

static struct pr_slice *field_of(struct mail_template *t, struct pr_slice name)
{
    return pr_slice_ieq_str(name, "Charset")              ? &t->charset
           : pr_slice_ieq_str(name, "From")               ? &t->from
           : pr_slice_ieq_str(name, "Subject")            ? &t->subject
           : pr_slice_ieq_str(name, "Postmaster-Subject") ? &t->postmaster_subject
                                                          : NULL;
}

/* Takes the fields from the front of t->text, and the empty line after them. */
static const char *take_fields(struct mail_template *t, unsigned *ret_line)
{
    for (*ret_line = t->line + 1; t->text.len > 0; ++*ret_line) {
        struct pr_slice rest, value, line = pr_slice_cut(t->text, '\n', &rest), name = pr_slice_cut(line, ':', &value);
        bool empty = pr_slice_strip(line).len == 0;
        if (!empty && (value.ptr == NULL || !pr_mail_language_valid(name)))
            break;
        t->text = rest;
        if (empty)
            break;
        if (field_of(t, name) == NULL)
            return "the fields of a template are Charset, From, Subject and Postmaster-Subject; an empty line ends them";
        if (value.len > MAIL_DSN_FIELD_MAX)
            return "this field has more than 200 octets";
        *field_of(t, name) = pr_slice_strip(value);
    }
    return NULL;
}

/* Takes the lines up to the one that has only the word `end`. */
static bool take_text(struct pr_slice *file, struct pr_slice end, unsigned *line, struct pr_slice *ret)
{
    const char *start = file->ptr;
    while (file->len > 0) {
        struct pr_slice one = pr_slice_cut(*file, '\n', file);
        ++*line;
        if (pr_slice_starts(one, end) && pr_slice_strip(one).len == end.len) {
            *ret = pr_slice(start, (size_t)(one.ptr - start));
            return true;
        }
    }
    return false;
}

const char *pr_mail_templates_parse(struct pr_slice file, struct mail_template ret[MAIL_DSN_KIND_NR], unsigned *reterr_line)
{
    static const char *const names[MAIL_DSN_KIND_NR + 1] = {
        [MAIL_DSN_FAILURE] = "failure_template", [MAIL_DSN_DELAY] = "delay_template",       [MAIL_DSN_DELIVERED] = "success_template",
        [MAIL_DSN_RELAYED] = "relayed_template", [MAIL_DSN_EXPANDED] = "expanded_template",
        [MAIL_DSN_KIND_NR] = "verify_template", /* for Postfix's sendmail -v; read and left out */
    };
    memset(ret, 0, MAIL_DSN_KIND_NR * sizeof *ret);
    if (pr_slice_starts(file, PR_SLICE_LIT("\xef\xbb\xbf")))
        file = pr_slice_from(file, 3);
    for (unsigned line = 1; file.len > 0; line++) {
        struct pr_slice value, one = pr_slice_strip(pr_slice_cut(file, '\n', &file)), name = pr_slice_strip(pr_slice_cut(one, '=', &value));
        struct mail_template t = {.line = line};
        size_t kind = 0;
        if (one.len == 0 || one.ptr[0] == '#')
            continue;
        *reterr_line = line;
        while (kind < PR_ARRAY_LEN(names) && !pr_slice_eq_str(name, names[kind]))
            kind++;
        value = pr_slice_strip(value);
        if (kind == PR_ARRAY_LEN(names) || !pr_slice_starts(value, PR_SLICE_LIT("<<")) || value.len == 2)
            return "a template begins like failure_template = <<EOF (or delay_, success_, relayed_, expanded_template)";
        if (!take_text(&file, pr_slice_strip(pr_slice_from(value, 2)), &line, &t.text))
            return "this template has no end: a line with the word that follows <<";
        const char *wrong = take_fields(&t, reterr_line);
        if (wrong != NULL)
            return wrong;
        if (kind < MAIL_DSN_KIND_NR)
            ret[kind] = t;
    }
    for (size_t kind = MAIL_DSN_RELAYED; kind <= MAIL_DSN_EXPANDED; kind++)
        if (ret[kind].line == 0)
            ret[kind] = ret[MAIL_DSN_DELIVERED];
    return NULL;
}

/* ---- names in the text ---- */

/* s begins after the dollar sign. */
static struct pr_slice take_name(struct pr_slice *s)
{
    size_t n = 0;
    if (s->len > 0 && (s->ptr[0] == '{' || s->ptr[0] == '(')) {
        struct pr_slice rest, name = pr_slice_cut(pr_slice_from(*s, 1), s->ptr[0] == '{' ? '}' : ')', &rest);
        if (rest.ptr == NULL)
            return pr_slice_head(*s, 1);
        *s = rest;
        return name;
    }
    while (n < s->len && (pr_is_alnum(s->ptr[n]) || s->ptr[n] == '_'))
        n++;
    struct pr_slice name = pr_slice_head(*s, n);
    *s = pr_slice_from(*s, n);
    return name;
}

bool pr_mail_template_expand(struct pr_slice text, mail_template_value_fn value, void *data, struct pr_buf *out,
                             struct pr_slice *reterr_name)
{
    while (text.len > 0) {
        char c = text.ptr[0];
        text = pr_slice_from(text, 1);
        if (c == '$' && !pr_slice_starts(text, PR_SLICE_LIT("$"))) {
            *reterr_name = take_name(&text);
            if (!value(data, *reterr_name, out))
                return false;
        } else if (c != '\r') {
            pr_buf_char(out, c);
            text = pr_slice_from(text, c == '$');
        }
    }
    return true;
}

void pr_mail_template_from(struct pr_slice from, struct pr_slice host, struct pr_buf *out)
{
    size_t end = pr_slice_rfind(from, '>');
    if (from.len == 0 || pr_slice_find(from, '@') != SIZE_MAX) {
        pr_buf_add(out, from);
        return;
    }
    if (end == SIZE_MAX)
        end = PR_MIN(PR_MIN(pr_slice_find(from, ' '), pr_slice_find(from, '(')), from.len);
    pr_buf_add(out, pr_slice_head(from, end));
    pr_buf_char(out, '@');
    pr_buf_add(out, host);
    pr_buf_add(out, pr_slice_from(from, end));
}

/* ---- languages ---- */

bool pr_mail_language_valid(struct pr_slice tag)
{
    return pr_all_alnum(tag, "-") && tag.len > 0 && pr_is_alpha(tag.ptr[0]);
}

/* q=0.8 in thousandths; 1000 if it is not there. */
static unsigned weight_of(struct pr_slice parameter)
{
    unsigned weight = 0, worth = 100;
    parameter = pr_slice_strip(parameter);
    if (!pr_slice_istarts(parameter, PR_SLICE_LIT("q=0")))
        return 1000;
    for (size_t i = strlen("q=0."); i < parameter.len && pr_is_digit(parameter.ptr[i]); i++, worth /= 10)
        weight += worth * (unsigned)(parameter.ptr[i] - '0');
    return weight;
}

/* Adds the members of the list after the first n, sorted by weight. */
static size_t add_languages(struct pr_slice list, struct pr_slice ret[MAIL_LANGUAGES_MAX], size_t n)
{
    unsigned weights[MAIL_LANGUAGES_MAX] = {0};
    size_t first = n;
    while (list.len > 0 && n < MAIL_LANGUAGES_MAX) {
        struct pr_slice parameter, comment, tag = pr_slice_cut(pr_slice_cut(list, ',', &list), ';', &parameter);
        unsigned weight = weight_of(parameter);
        tag = pr_slice_strip(pr_slice_cut(tag, '(', &comment));
        if (weight == 0 || !pr_mail_language_valid(tag))
            continue;
        size_t at = n++;
        for (; at > first && weights[at - 1] < weight; at--) {
            ret[at] = ret[at - 1];
            weights[at] = weights[at - 1];
        }
        ret[at] = tag;
        weights[at] = weight;
    }
    return n;
}

size_t pr_mail_languages(struct pr_slice header, struct pr_slice ret[MAIL_LANGUAGES_MAX])
{
    size_t n = add_languages(pr_mail_header_value(header, "Accept-Language"), ret, 0);
    return add_languages(pr_mail_header_value(header, "Content-Language"), ret, n);
}
