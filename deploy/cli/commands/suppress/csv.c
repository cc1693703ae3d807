#include "deploy/cli/commands/suppress/csv.h"

#include "common/base/text.h"

/* A quote that is never closed would make us read the rest of the file again for each line. */
enum { QUOTED_MAX = 256 * 1024 };

static bool ends_field(struct pr_slice s, size_t at, const char *separators)
{
    return at == s.len || s.ptr[at] == '\n' || s.ptr[at] == '\r' ||
           (s.ptr[at] != '\0' && strchr(separators, s.ptr[at]) != NULL);
}

/* *at: the opening quote, then what follows the closing one. */
static bool read_quoted(struct pr_slice s, size_t *at, const char *separators, struct cli_csv *r)
{
    size_t lines = r->lines, start = r->room.len, i = *at + 1;
    for (; i < s.len && i - *at < QUOTED_MAX && (s.ptr[i] != '"' || (i + 1 < s.len && s.ptr[i + 1] == '"')); i++) {
        r->lines += s.ptr[i] == '\r' || (s.ptr[i] == '\n' && s.ptr[i - 1] != '\r');
        pr_buf_char(&r->room, s.ptr[i]);
        i += s.ptr[i] == '"';
    }
    if (i == s.len || s.ptr[i++] != '"')
        return false;
    if (i < s.len && s.ptr[i] == '@') { /* the quotes belong to an address */
        r->room.len = start;
        pr_buf_append(&r->room, s.ptr + *at, i - *at);
    }
    *at = i;
    while (i < s.len && s.ptr[i] == ' ')
        i++;
    return r->lines == lines || ends_field(s, i, separators); /* within a line, "Ann" <ann@example.com> is one field */
}

bool cli_csv_next(struct pr_slice *text, const char *separators, struct cli_csv *ret)
{
    struct pr_slice s = *text, line;
    size_t ends[CLI_CSV_FIELDS_MAX] = {0}, at = 0;
    pr_buf_clear(&ret->room);
    (void)pr_buf_reserve(&ret->room, 1);
    ret->n = 0;
    ret->lines = 1;
    for (;; at++) {
        size_t first = at;
        while (!ends_field(s, at, separators) && s.ptr[at] != '"')
            at++;
        bool quoted = at < s.len && s.ptr[at] == '"' && pr_text_trim(pr_slice(s.ptr + first, at - first)).len == 0;
        if (quoted && !read_quoted(s, &at, separators, ret)) {
            ret->n = 0;
            ret->lines = 1;
            (void)pr_text_line(text, &line);
            return false;
        }
        first = quoted ? at : first;
        while (!ends_field(s, at, separators))
            at++;
        pr_buf_append(&ret->room, s.ptr + first, at - first);
        if (ret->n < CLI_CSV_FIELDS_MAX)
            ends[ret->n++] = ret->room.len;
        if (ends_field(s, at, ""))
            break;
    }
    for (size_t i = 0, start = 0; i < ret->n; start = ends[i++])
        ret->fields[i] = pr_text_trim(pr_slice(ret->room.ptr + start, ends[i] - start));
    *text = pr_slice_from(s, at);
    (void)pr_text_line(text, &line);
    return true;
}

void cli_csv_fini(struct cli_csv *r) { pr_buf_fini(&r->room); }
