#include "deploy/cli/base/table.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/controls/controls.h"
#include "common/base/json.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/base/screen.h"
#include "deploy/cli/base/width.h"

void cli_table_init(struct cli_table *t, const char *const *headers, bool with_headers)
{
    *t = (struct cli_table){.headers = headers, .with_headers = with_headers, .fits = cli_screen_columns()};
    while (headers[t->n_columns] != NULL)
        t->n_columns++;
    pr_assert(t->n_columns <= CLI_COLUMNS_MAX);
}

void cli_table_fini(struct cli_table *t)
{
    pr_buf_fini(&t->cells);
    *t = (struct cli_table){0};
}

void cli_clean(struct pr_slice s, struct pr_buf *out) { pr_controls_replace(s, PR_CONTROLS_VALUE, out); }

void cli_table_text(struct cli_table *t, struct pr_slice text)
{
    cli_clean(text, &t->cells);
    pr_buf_char(&t->cells, '\0');
    t->n_cells++;
}

void cli_table_row(struct cli_table *t)
{
    while (t->n_cells % t->n_columns != 0)
        cli_table_text(t, PR_SLICE_LIT(""));
}

void cli_table_cell(struct cli_table *t, const char *fmt, ...)
{
    struct pr_buf raw = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&raw, fmt, ap);
    va_end(ap);
    cli_table_text(t, pr_buf_slice(&raw));
    pr_buf_fini(&raw);
}

static size_t width_of(const char *s)
{
    size_t width;
    (void)cli_width_head(pr_slice_str(s), SIZE_MAX, &width);
    return width;
}

/* Number of octets in the next line of a cell: up to a blank if there is one, and never cut inside a character.
 * *ret_width: its number of columns. */
static size_t line_of(const char *s, size_t width, size_t *ret_width)
{
    size_t fits = cli_width_head(pr_slice_str(s), width, ret_width).len;
    if (s[fits] == '\0')
        return fits;
    size_t blank = pr_slice_rfind(pr_slice(s, fits + 1), ' ');
    return blank == 0 || blank == SIZE_MAX ? fits : cli_width_head(pr_slice(s, blank), width, ret_width).len;
}

/* Prints one line of each cell; true: there is more to print. */
static bool print_line(const struct cli_table *t, const char **cells, const size_t *widths, struct pr_buf *out)
{
    bool more = false;
    for (size_t i = 0; i < t->n_columns; i++) {
        size_t width, n = line_of(cells[i], widths[i], &width), pad = widths[i] - width;
        bool right = t->headers[i][0] == '>', last = i + 1 == t->n_columns;
        for (size_t j = 0; right && j < pad; j++)
            pr_buf_char(out, ' ');
        pr_buf_append(out, cells[i], n);
        for (size_t j = 0; !right && !last && j < pad; j++)
            pr_buf_char(out, ' ');
        if (!last)
            pr_buf_str(out, "  ");
        cells[i] += n;
        while (cells[i][0] == ' ')
            cells[i]++;
        more = more || cells[i][0] != '\0';
    }
    while (out->len > 0 && out->ptr[out->len - 1] == ' ') /* padding before empty cells */
        out->len--;
    pr_buf_char(out, '\n');
    return more;
}

static void print_row(const struct cli_table *t, const char *const *cells, const size_t *widths, struct pr_buf *out)
{
    const char *rest[CLI_COLUMNS_MAX] = {NULL};
    for (size_t i = 0; i < t->n_columns; i++)
        rest[i] = cells[i];
    while (print_line(t, rest, widths, out))
        ;
}

/* Makes the widest text columns narrower first; numbers, names and ids keep their width. */
static void fit(const struct cli_table *t, size_t *widths)
{
    enum { LEAST = 16 /* a queue id */, PADDED_MAX = 1000 };
    size_t total = 2 * (t->n_columns - 1);
    for (size_t i = 0; i < t->n_columns; i++) {
        if (i + 1 < t->n_columns) /* or one huge cell would be paid for in every row */
            widths[i] = PR_MIN(widths[i], (size_t)PADDED_MAX);
        total += widths[i];
    }
    for (; t->fits > 0 && total > t->fits; total--) {
        size_t most = 0;
        for (size_t i = 1; i < t->n_columns; i++)
            most = widths[i] >= widths[most] ? i : most;
        if (widths[most] <= LEAST)
            return;
        widths[most]--;
    }
}

void cli_table_print(const struct cli_table *t, struct pr_buf *out)
{
    size_t widths[CLI_COLUMNS_MAX] = {0};
    const char *head[CLI_COLUMNS_MAX];
    locale_t begun = cli_widths_begin();
    for (size_t i = 0; i < t->n_columns; i++) {
        head[i] = t->headers[i] + (t->headers[i][0] == '>');
        widths[i] = t->with_headers ? width_of(head[i]) : 0;
    }
    const char *cell = t->cells.ptr, *row[CLI_COLUMNS_MAX];
    for (size_t i = 0; i < t->n_cells; i++, cell += strlen(cell) + 1) {
        size_t width = width_of(cell);
        widths[i % t->n_columns] = PR_MAX(widths[i % t->n_columns], width);
    }
    fit(t, widths);
    if (t->with_headers)
        print_row(t, head, widths, out);
    cell = t->cells.ptr;
    for (size_t i = 0; i < t->n_cells; i++, cell += strlen(cell) + 1) {
        row[i % t->n_columns] = cell;
        if ((i + 1) % t->n_columns == 0)
            print_row(t, row, widths, out);
    }
    cli_widths_end(begun);
}

void cli_json_next_row(const struct cli *c, struct pr_buf *out)
{
    if (c->output == CLI_JSON)
        pr_json(out, out->len == 0 ? J_OPEN_ARRAY(NULL) : J_BREAK);
    else if (c->output == CLI_JSONL && out->len > 0)
        pr_json(out, J_END_LINE);
}

void cli_json_end_rows(const struct cli *c, struct pr_buf *out)
{
    if (c->output == CLI_JSON)
        pr_json(out, J_IF(out->len == 0, J_OPEN_ARRAY(NULL)), J_CLOSE_ARRAY, J_END_LINE);
    else
        cli_json_next_row(c, out);
}
