#include "deploy/cli/lists/csv.h"

#include "common/base/alloc.h"
#include "common/base/text.h"

/* A quote that is never closed would make us read the rest of the file again for each line. */
enum { QUOTED_MAX = 256 * 1024 };

void cli_csv_clear(struct cli_csv *r)
{
    if (r->fields == NULL)
        r->fields = pr_calloc(CLI_CSV_FIELDS_MAX, sizeof *r->fields);
    pr_arena_fini(&r->arena);
    pr_arena_init(&r->arena);
    r->n = 0;
    r->lines = 1;
}

void cli_csv_set(struct cli_csv *r, size_t index, struct pr_slice field)
{
    if (index >= CLI_CSV_FIELDS_MAX)
        return;
    while (r->n <= index)
        r->fields[r->n++] = pr_slice(NULL, 0);
    r->fields[index] = field.len > 0 ? pr_text_trim(field) : PR_SLICE_LIT("");
}

void cli_csv_fini(struct cli_csv *r)
{
    pr_free(r->fields);
    pr_arena_fini(&r->arena);
}

static bool ends_field(struct pr_slice s, size_t at, char separator)
{
    return at == s.len || s.ptr[at] == '\n' || s.ptr[at] == '\r' || s.ptr[at] == separator;
}

static size_t end_of_field(struct pr_slice s, size_t at, char separator)
{
    while (!ends_field(s, at, separator))
        at++;
    return at;
}

static struct pr_slice unquoted(struct pr_slice inner, struct pr_slice tail, struct pr_arena *arena)
{
    if (tail.len == 0 && pr_slice_find(inner, '"') == SIZE_MAX)
        return inner;
    char *text = pr_arena_alloc(arena, inner.len + tail.len);
    size_t n = 0;
    for (size_t i = 0; i < inner.len; i += inner.ptr[i] == '"' ? 2 : 1)
        text[n++] = inner.ptr[i];
    memcpy(text + n, tail.ptr, tail.len);
    return pr_slice(text, n + tail.len);
}

/* *at: the opening quote, then the end of the field. */
static bool read_quoted(struct pr_slice s, size_t *at, char separator, struct cli_csv *r)
{
    size_t lines = r->lines, open = *at, i = open + 1;
    for (; i < s.len && i - open < QUOTED_MAX && (s.ptr[i] != '"' || (i + 1 < s.len && s.ptr[i + 1] == '"')); i++) {
        r->lines += s.ptr[i] == '\r' || (s.ptr[i] == '\n' && s.ptr[i - 1] != '\r');
        i += s.ptr[i] == '"';
    }
    if (i == s.len || s.ptr[i] != '"')
        return false;
    *at = end_of_field(s, i + 1, separator);
    struct pr_slice inner = pr_slice(s.ptr + open + 1, i - open - 1), tail = pr_slice(s.ptr + i + 1, *at - i - 1);
    bool in_address = pr_slice_starts(tail, PR_SLICE_LIT("@"));
    cli_csv_set(r, r->n, in_address ? pr_slice(s.ptr + open, *at - open) : unquoted(inner, tail, &r->arena));
    return r->lines == lines || pr_slice_trim(tail).len == 0; /* within a line, "Ann" <ann@example.com> is one field */
}

static bool read_record(struct pr_slice *text, char separator, bool with_quotes, struct cli_csv *r)
{
    struct pr_slice s = *text, line;
    size_t at = 0;
    cli_csv_clear(r);
    for (;; at++) {
        size_t end = end_of_field(s, at, separator);
        struct pr_slice field = pr_text_trim(pr_slice(s.ptr + at, end - at));
        if (!with_quotes || field.len == 0 || field.ptr[0] != '"') {
            cli_csv_set(r, r->n, field);
            at = end;
        } else {
            at = (size_t)(field.ptr - s.ptr);
            if (!read_quoted(s, &at, separator, r))
                return false;
        }
        if (at == s.len || s.ptr[at] != separator)
            break;
    }
    *text = pr_slice_from(s, at);
    (void)pr_text_line(text, &line);
    return true;
}

bool cli_csv_next(struct pr_slice *text, char separator, struct cli_csv *ret)
{
    if (read_record(text, separator, true, ret))
        return true;
    (void)read_record(text, separator, false, ret);
    return false;
}
