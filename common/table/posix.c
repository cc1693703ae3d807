#include "common/table/posix.h"

#include "common/base/scan.h"

enum { DEPTH_MAX = 100, REPEATS_MAX = 10 };

struct writer {
    struct pr_slice rest;
    struct posix_syntax syntax;
    struct pr_buf *out;
    size_t atom;      /* where the thing begins that can be repeated; SIZE_MAX: there is none */
    unsigned repeats; /* how many repetitions follow it */
    size_t branch;    /* where the present alternative begins */
    size_t groups[DEPTH_MAX];
    unsigned depth;
};

static bool takes(struct writer *w, const char *text)
{
    bool has = pr_slice_starts(w->rest, pr_slice_str(text));
    if (has)
        w->rest = pr_slice_from(w->rest, strlen(text));
    return has;
}

static char next(struct writer *w)
{
    char c = w->rest.ptr[0];
    w->rest = pr_slice_from(w->rest, 1);
    return c;
}

static bool takes_until(struct writer *w, const char *end, struct pr_slice *ret)
{
    *ret = pr_slice_head(w->rest, pr_slice_find_slice(w->rest, pr_slice_str(end)));
    w->rest = pr_slice_from(w->rest, ret->len);
    return takes(w, end);
}

static bool is_one_of(char c, const char *set) { return c != '\0' && strchr(set, c) != NULL; }

static void literal(struct writer *w, char c)
{
    pr_buf_printf(w->out, pr_is_alnum(c) ? "%c" : "\\x%02x", (unsigned char)c);
}

static void set_atom(struct writer *w, size_t at)
{
    w->atom = at;
    w->repeats = 0;
}

static void anchor(struct writer *w, const char *text)
{
    pr_buf_str(w->out, text);
    set_atom(w, SIZE_MAX);
}

/* A backslash is an ordinary character here. */
static const char *bracket(struct writer *w)
{
    struct pr_slice name;
    pr_buf_str(w->out, !takes(w, "^") ? "[" : w->syntax.lines ? "[^\\n" : "[^");
    for (bool first = true; first || !takes(w, "]"); first = false) {
        if (w->rest.len == 0)
            return "a [ is not closed";
        if (takes(w, "[:")) {
            if (!takes_until(w, ":]", &name) || !pr_all_alnum(name, ""))
                return "a character class is written [:name:]";
            pr_buf_printf(w->out, "[:%.*s:]", PR_SLICE_ARG(name));
        } else if (takes(w, "[.") || takes(w, "[=")) {
            if (!takes_until(w, w->rest.ptr[-1] == '.' ? ".]" : "=]", &name) || name.len != 1)
                return "a collating element is one character";
            literal(w, name.ptr[0]);
        } else if (!first && takes(w, "-")) {
            pr_buf_char(w->out, '-');
        } else {
            literal(w, next(w));
        }
    }
    pr_buf_char(w->out, ']');
    return NULL;
}

static const char *interval(struct writer *w)
{
    struct pr_slice text, most;
    uint32_t n;
    if (!takes_until(w, w->syntax.basic ? "\\}" : "}", &text) || text.len == 0)
        return "a { needs a number and a }";
    struct pr_slice least = pr_slice_cut(text, ',', &most);
    if ((least.len > 0 && pr_parse_u32(least, INT16_MAX, &n) != 0) ||
        (most.len > 0 && pr_parse_u32(most, INT16_MAX, &n) != 0))
        return "an interval is written {1,5}";
    pr_buf_printf(w->out, "{%s%.*s}", least.len == 0 ? "0" : "", PR_SLICE_ARG(text));
    return NULL;
}

/* a+? is (a+)?, where PCRE2 would read a lazy a+. */
static const char *repeat(struct writer *w, char c)
{
    if (w->atom == SIZE_MAX)
        return "there is nothing to repeat before *, +, ? or {";
    if (w->repeats == REPEATS_MAX)
        return "too many repetitions in a row";
    if (w->repeats++ > 0) {
        struct pr_buf atom = {0};
        pr_buf_add(&atom, pr_slice_from(pr_buf_slice(w->out), w->atom));
        w->out->len = w->atom;
        pr_buf_printf(w->out, "(?:%s)", pr_buf_cstr(&atom));
        pr_buf_fini(&atom);
    }
    if (c == '{')
        return interval(w);
    pr_buf_char(w->out, c);
    return NULL;
}

static const char *special(struct writer *w, char c)
{
    switch (c) {
    case '(':
    case '|':
        if (w->depth == DEPTH_MAX)
            return "groups are nested too deeply";
        if (c == '(')
            w->groups[w->depth++] = w->out->len;
        anchor(w, c == '(' ? "(" : "|");
        w->branch = w->out->len;
        return NULL;
    case ')':
        pr_buf_char(w->out, c);
        set_atom(w, w->groups[--w->depth]);
        return NULL;
    case '[':
        set_atom(w, w->out->len);
        return bracket(w);
    case '.':
        set_atom(w, w->out->len);
        pr_buf_str(w->out, w->syntax.lines ? "[^\\n]" : ".");
        return NULL;
    case '^':
    case '$':
        anchor(w, c == '^' ? "^" : "$");
        return NULL;
    default:
        return repeat(w, c);
    }
}

static bool is_special(const struct writer *w, char c, bool escaped)
{
    bool basic = w->syntax.basic;
    if ((c == ')' && w->depth == 0) || (basic && w->atom == SIZE_MAX && is_one_of(c, "*+?")))
        return false;
    if (is_one_of(c, "()|+?{"))
        return escaped == basic;
    if (!escaped && basic && c == '^')
        return w->out->len == w->branch;
    if (!escaped && basic && c == '$')
        return w->rest.len == 0 || pr_slice_starts(w->rest, PR_SLICE_LIT("\\)")) ||
               pr_slice_starts(w->rest, PR_SLICE_LIT("\\|"));
    return !escaped && is_one_of(c, "[.*^$");
}

static void ordinary(struct writer *w, char c, bool escaped)
{
    static const char edges[] = "<>bB`'";
    static const char *const as_pcre[] = {"\\b(?=\\w)", "\\b(?<=\\w)", "\\b", "\\B", "\\A", "\\z"};
    set_atom(w, w->out->len);
    if (escaped && is_one_of(c, edges))
        anchor(w, as_pcre[strchr(edges, c) - edges]);
    else if (escaped && is_one_of(c, "wWsS123456789"))
        pr_buf_printf(w->out, pr_is_digit(c) ? "\\g{%c}" : "\\%c", c);
    else
        literal(w, c);
}

const char *pr_posix_to_pcre(struct pr_slice pattern, struct posix_syntax syntax, struct pr_buf *out)
{
    struct writer w = {.rest = pattern, .syntax = syntax, .out = out, .atom = SIZE_MAX};
    const char *why = NULL;
    while (w.rest.len > 0 && why == NULL) {
        bool escaped = takes(&w, "\\");
        if (w.rest.len == 0)
            return "the pattern ends in a backslash";
        char c = next(&w);
        if (is_special(&w, c, escaped))
            why = special(&w, c);
        else
            ordinary(&w, c, escaped);
    }
    return why;
}
