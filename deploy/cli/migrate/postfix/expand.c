/* expand.c - the values of parameters: defaults, $name, ${name?value}, ${name:value} and comparisons (postconf(5)). */
#include "deploy/cli/migrate/postfix/cf.h"

enum { DEPTH_MAX = 100, STEPS_MAX = 10000, VALUE_MAX = 1 << 20 };

struct expansion {
    struct pf_config *cf;
    const struct pf_service *service;
    const char *mark; /* the parameter on whose behalf entries are marked, or NULL */
    unsigned depth, steps;
};

static bool expand(struct expansion *x, struct pr_slice text, struct pr_buf *out);

static const char *default_hostname(struct pf_config *cf)
{
    const char *domain = cli_pf_entry(cf, NULL, "mydomain") != NULL ? ".$mydomain" : ".localdomain";
    return pr_arena_printf(&cf->arena, "%s%s", cf->machine, strchr(cf->machine, '.') != NULL ? "" : domain);
}

static const char *raw_value(struct expansion *x, const char *name)
{
    struct pf_entry *e = cli_pf_entry(x->cf, x->service, name);
    if (e != NULL && x->mark != NULL && x->depth > 0 && e->verdict < PF_INDIRECT) {
        e->verdict = PF_INDIRECT;
        e->text = x->mark;
    }
    if (strcmp(name, "config_directory") == 0)
        return x->cf->directory;
    if (e != NULL)
        return e->value;
    if (strcmp(name, "myhostname") == 0)
        return default_hostname(x->cf);
    if (x->service != NULL && strcmp(name, "service_name") == 0)
        return x->service->name;
    if (strcmp(name, "mydomain") != 0)
        return cli_pf_default(name);
    struct pr_buf host = {0};
    const char *dot = expand(x, PR_SLICE_LIT("$myhostname"), &host) ? strchr(pr_buf_cstr(&host), '.') : NULL;
    const char *domain = dot == NULL ? "localdomain" : pr_arena_cstr(&x->cf->arena, pr_slice_str(dot + 1));
    pr_buf_fini(&host);
    return domain;
}

static void skip_blanks(struct pr_slice *s)
{
    while (s->len > 0 && (s->ptr[0] == ' ' || s->ptr[0] == '\t'))
        *s = pr_slice_from(*s, 1);
}

static bool take(struct pr_slice *s, const char *prefix)
{
    bool found = pr_slice_starts(*s, pr_slice_str(prefix));
    *s = pr_slice_from(*s, found ? strlen(prefix) : 0);
    return found;
}

static bool take_group(struct pr_slice *s, const char brackets[2], struct pr_slice *ret)
{
    for (size_t i = 0, depth = 0; i < s->len && s->ptr[0] == brackets[0]; i++) {
        depth += s->ptr[i] == brackets[0];
        if (s->ptr[i] == brackets[1] && --depth == 0) {
            *ret = pr_slice(s->ptr + 1, i - 1);
            *s = pr_slice_from(*s, i + 1);
            return true;
        }
    }
    return false;
}

/* {text}, with the blanks around it. */
static bool take_braced(struct pr_slice *s, struct pr_slice *ret)
{
    struct pr_slice rest = *s;
    skip_blanks(&rest);
    if (!take_group(&rest, "{}", ret))
        return false;
    skip_blanks(&rest);
    *s = rest;
    return true;
}

/* Takes a name, and gives its value as written. */
static bool take_name(struct expansion *x, struct pr_slice *s, struct pr_slice *ret_value)
{
    struct pr_buf name = {0};
    for (; s->len > 0 && (pr_is_alnum(s->ptr[0]) || s->ptr[0] == '_'); *s = pr_slice_from(*s, 1))
        pr_buf_char(&name, s->ptr[0]);
    bool found = name.len > 0;
    *ret_value = pr_slice_str(raw_value(x, pr_buf_cstr(&name)));
    pr_buf_fini(&name);
    return found;
}

static int compare(struct pr_slice a, struct pr_slice b)
{
    uint64_t m, n;
    if (pr_parse_u64(a, UINT64_MAX, &m) == 0 && pr_parse_u64(b, UINT64_MAX, &n) == 0)
        return (m > n) - (m < n);
    return pr_slice_cmp(a, b);
}

static int compare_levels(struct pr_slice a, struct pr_slice b)
{
    int order = 0;
    while (order == 0 && a.len + b.len > 0) {
        struct pr_slice m = pr_slice_cut(a, '.', &a), n = pr_slice_cut(b, '.', &b);
        order = compare(m.len == 0 ? PR_SLICE_LIT("0") : m, n.len == 0 ? PR_SLICE_LIT("0") : n);
    }
    return order;
}

static bool take_comparison(struct expansion *x, struct pr_slice left, struct pr_slice *s, bool *ret)
{
    struct pr_buf a = {0}, b = {0};
    struct pr_slice right;
    bool differs = take(s, "!="), less = differs || take(s, "<"), more = differs || (!less && take(s, ">"));
    bool equal = !differs && take(s, less || more ? "=" : "=="), levels = take(s, "level");
    bool good = (less || more || equal) && take_braced(s, &right) && expand(x, left, &a) && expand(x, right, &b);
    int order = (levels ? compare_levels : compare)(pr_buf_slice(&a), pr_buf_slice(&b));
    *ret = order < 0 ? less : order > 0 ? more : equal;
    pr_buf_fini(&a);
    pr_buf_fini(&b);
    return good;
}

/* What is between ${ and }. A name counts as true if its value is not empty before it is expanded. */
static bool expression(struct expansion *x, struct pr_slice s, struct pr_buf *out)
{
    struct pr_slice value, first, second = {0};
    bool holds = false;
    skip_blanks(&s);
    if (take_braced(&s, &value)) {
        if (!take_comparison(x, value, &s, &holds))
            return false;
        value = pr_slice_str(holds ? "true" : "");
    } else if (!take_name(x, &s, &value)) {
        return false;
    }
    skip_blanks(&s);
    if (s.len == 0)
        return expand(x, value, out);
    bool if_set = take(&s, "?");
    if (!if_set && !take(&s, ":"))
        return false;
    if (!take_braced(&s, &first)) {
        first = s;
        s.len = 0;
    } else if (if_set && take(&s, ":") && !take_braced(&s, &second)) {
        second = s;
        s.len = 0;
    }
    return s.len == 0 && expand(x, (value.len > 0) == if_set ? first : second, out);
}

static bool expand(struct expansion *x, struct pr_slice text, struct pr_buf *out)
{
    bool good = ++x->depth <= DEPTH_MAX && ++x->steps <= STEPS_MAX;
    while (good && text.len > 0) {
        struct pr_slice inner;
        pr_buf_add(out, pr_slice_cut(text, '$', &text));
        if (text.ptr == NULL)
            break;
        if (take(&text, "$"))
            pr_buf_char(out, '$');
        else if (take_group(&text, "{}", &inner) || take_group(&text, "()", &inner))
            good = expression(x, inner, out);
        else
            good = take_name(x, &text, &inner) && expand(x, inner, out);
    }
    x->depth--;
    return good && out->len <= VALUE_MAX;
}

const char *cli_pf_raw(struct pf_config *cf, const struct pf_service *s, const char *name)
{
    return raw_value(&(struct expansion){.cf = cf, .service = s}, name);
}

const char *cli_pf_expand(struct pf_config *cf, const struct pf_service *s, const char *name, bool mark)
{
    struct expansion x = {.cf = cf, .service = s, .mark = mark ? name : NULL};
    struct pr_buf b = {0};
    const char *value = expand(&x, pr_slice_str(raw_value(&x, name)), &b)
                            ? pr_arena_cstr(&cf->arena, pr_slice_trim(pr_buf_slice(&b)))
                            : NULL;
    pr_buf_fini(&b);
    return value;
}
