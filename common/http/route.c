#include "common/http/route.h"

#include <string.h>

#include "common/base/hex.h"

/* Decodes the %XX at the front. False: it is no valid escape, or %00. */
static bool escape(struct pr_slice s, char *ret)
{
    return !pr_slice_starts(s, PR_SLICE_LIT("%00")) && pr_hex_unescape('%', s, ret);
}

void pr_http_unescape(struct pr_slice s, struct pr_buf *out)
{
    char c;
    while (s.len > 0) {
        bool escaped = escape(s, &c);
        pr_buf_char(out, escaped ? c : s.ptr[0]);
        s = pr_slice_from(s, escaped ? 3 : 1);
    }
}

size_t pr_http_unescape_in_place(char *text)
{
    struct pr_slice s = pr_slice_str(text);
    size_t n = 0;
    while (s.len > 0) {
        char c = s.ptr[0];
        bool escaped = escape(s, &c);
        s = pr_slice_from(s, escaped ? 3 : 1);
        text[n++] = c;
    }
    text[n] = '\0';
    return n;
}

/* A star of a pattern stands for one whole, non-empty segment; the tail is that of the first.
 * Two at its end stand for any number, and the tail is the last. */
static bool pattern_matches(struct pr_slice pattern, struct pr_slice raw, struct pr_slice *ret_tail)
{
    struct pr_slice after, before = pr_slice_cut(pattern, '*', &after);
    *ret_tail = (struct pr_slice){NULL, 0};
    if (after.ptr == NULL)
        return pr_slice_eq(raw, before);
    if (!pr_slice_starts(raw, before))
        return false;
    struct pr_slice rest = pr_slice_from(raw, before.len);
    if (pr_slice_eq_str(after, "*")) {
        *ret_tail = pr_slice_from(rest, pr_slice_rfind(rest, '/') + 1);
        return ret_tail->len > 0;
    }
    size_t slash = pr_slice_find(rest, '/');
    size_t end = slash == SIZE_MAX ? rest.len : slash;
    *ret_tail = pr_slice_head(rest, end);
    return end > 0 && pattern_matches(after, pr_slice_from(rest, end), &(struct pr_slice){0});
}

static bool route_path_matches(const struct pr_http_route *route, struct pr_slice raw, struct pr_slice *ret_tail)
{
    return pattern_matches(pr_slice_str(route->path), raw, ret_tail);
}

static bool method_matches(const struct pr_http_route *route, struct pr_slice method)
{
    return pr_slice_eq_str(method, route->method) ||
           (pr_slice_eq_str(method, "HEAD") && strcmp(route->method, "GET") == 0);
}

void pr_http_route_methods(const struct pr_http_route *routes, size_t n, struct pr_slice raw, struct pr_buf *out)
{
    struct pr_slice tail;
    for (size_t i = 0; i < n; i++) {
        if (!route_path_matches(&routes[i], raw, &tail) || strstr(pr_buf_cstr(out), routes[i].method) != NULL)
            continue;
        if (out->len > 0)
            pr_buf_str(out, ", ");
        pr_buf_str(out, routes[i].method);
        if (strcmp(routes[i].method, "GET") == 0)
            pr_buf_str(out, ", HEAD");
    }
}

const struct pr_http_route *pr_http_route_find(const struct pr_http_route *routes, size_t n, struct pr_slice raw,
                                               struct pr_slice method, struct pr_slice *ret_tail)
{
    for (size_t i = 0; i < n; i++)
        if (route_path_matches(&routes[i], raw, ret_tail) && method_matches(&routes[i], method))
            return &routes[i];
    return NULL;
}
