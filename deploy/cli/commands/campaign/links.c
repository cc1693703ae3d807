#include "deploy/cli/commands/campaign/links.h"

#include "common/base/scan.h"

static bool starts(struct pr_slice s, const char *prefix) { return pr_slice_istarts(s, pr_slice_str(prefix)); }

static bool take(struct pr_slice *s, const char *prefix)
{
    bool found = starts(*s, prefix);
    *s = pr_slice_from(*s, found ? strlen(prefix) : 0);
    return found;
}

static void skip_space(struct pr_slice *s)
{
    while (s->len > 0 && pr_is_space(s->ptr[0]))
        *s = pr_slice_from(*s, 1);
}

/* Takes the text before `end`, and drops that too. */
static struct pr_slice take_before(struct pr_slice *s, const char *end)
{
    struct pr_slice all = *s;
    while (s->len > 0 && !starts(*s, end))
        *s = pr_slice_from(*s, 1);
    all.len -= s->len;
    (void)take(s, end);
    return all;
}

static bool skip_tag(struct pr_slice *s)
{
    bool found = take(s, "{{");
    if (found)
        (void)take_before(s, starts(*s, "!--") ? "--}}" : "}}");
    return found;
}

/* Takes the text before one of these characters. A template's tag may have any of them. */
static struct pr_slice take_until(struct pr_slice *s, const char *ends)
{
    struct pr_slice all = *s;
    while (s->len > 0 && (s->ptr[0] == '\0' || strchr(ends, s->ptr[0]) == NULL)) {
        if (!skip_tag(s))
            *s = pr_slice_from(*s, starts(*s, "\\{{") ? 3 : 1);
    }
    return pr_slice_head(all, all.len - s->len);
}

static struct pr_slice take_value(struct pr_slice *s, const char *unquoted_ends)
{
    skip_space(s);
    const char *quote = take(s, "\"") ? "\"" : take(s, "'") ? "'" : NULL;
    struct pr_slice value = take_until(s, quote != NULL ? quote : unquoted_ends);
    (void)take(s, quote != NULL ? quote : "");
    return pr_slice_strip(value);
}

struct pr_slice cli_link_scheme(struct pr_slice url)
{
    size_t n = 0;
    while (n < url.len && (pr_is_alpha(url.ptr[n]) || (n > 0 && pr_all_alnum(pr_slice(url.ptr + n, 1), "+-"))))
        n++;
    return pr_slice_head(url, n < url.len && url.ptr[n] == ':' ? n : 0);
}

/* A scheme of one letter is a drive. Editors encode the braces of a tag. */
bool cli_link_is_local(struct pr_slice url)
{
    static const char *const others[] = {"#", "//", "{{", "%7B%7B", "&#"};
    struct pr_slice scheme = cli_link_scheme(url);
    for (size_t i = 0; i < PR_ARRAY_LEN(others); i++)
        if (starts(url, others[i]))
            return false;
    return url.len > 0 && (scheme.len <= 1 || pr_slice_ieq_str(scheme, "file"));
}

static bool next_in_css(struct pr_slice *css, struct cli_link *ret)
{
    bool is_picture = false;
    while (css->len > 0) {
        if (take(css, "/*")) {
            (void)take_before(css, "*/");
        } else if (take(css, "background") || take(css, "list-style")) {
            is_picture = true;
        } else if (take(css, "url(")) {
            ret->url = take(css, "&quot;")  ? take_before(css, "&quot;")
                       : take(css, "&#39;") ? take_before(css, "&#39;")
                                            : take_value(css, ")");
            ret->is_picture = is_picture;
            return true;
        } else {
            is_picture &= css->ptr[0] != ';' && css->ptr[0] != '}';
            *css = pr_slice_from(*css, 1);
        }
    }
    return false;
}

/* False: this attribute is not an address. */
static bool read_attribute(struct cli_links *w, struct cli_link *ret)
{
    if (skip_tag(&w->rest))
        return false;
    struct pr_slice name = take_until(&w->rest, " \t\r\n/=>");
    skip_space(&w->rest);
    if (!take(&w->rest, "=")) {
        (void)take(&w->rest, "/");
        return false;
    }
    ret->url = take_value(&w->rest, " \t\r\n>");
    if (pr_slice_ieq_str(name, "style"))
        w->css = ret->url;
    ret->is_picture = pr_has_iword(PR_SLICE_LIT("background poster"), name) ||
                      (pr_slice_ieq_str(name, "src") &&
                       pr_has_iword(PR_SLICE_LIT("img input v:image v:imagedata v:fill"), w->element));
    return ret->is_picture || pr_has_iword(PR_SLICE_LIT("href src"), name);
}

static void close_element(struct cli_links *w)
{
    if (pr_slice_ieq_str(w->element, "style"))
        w->css = take_before(&w->rest, "</style");
    else if (pr_slice_ieq_str(w->element, "script"))
        (void)take_before(&w->rest, "</script");
    w->element.len = 0;
}

static void find_element(struct cli_links *w)
{
    (void)take_until(&w->rest, "<");
    (void)take(&w->rest, "<");
    if (w->rest.len > 0 && pr_is_alpha(w->rest.ptr[0]))
        w->element = take_until(&w->rest, " \t\r\n/>");
    else if (!take(&w->rest, "!--[if") && take(&w->rest, "!"))
        (void)take_before(&w->rest, starts(w->rest, "--") ? "-->" : ">");
}

bool cli_links_next(struct cli_links *w, struct cli_link *ret)
{
    for (bool found = false; !found;) {
        if (w->css.len > 0)
            found = next_in_css(&w->css, ret);
        else if (w->rest.len == 0)
            return false;
        else if (w->element.len == 0)
            find_element(w);
        else if (take(&w->rest, ">"))
            close_element(w);
        else
            found = read_attribute(w, ret);
    }
    ret->element = w->element;
    ret->is_local = cli_link_is_local(ret->url);
    return true;
}
