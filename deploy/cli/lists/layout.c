#include "deploy/cli/lists/layout.h"

#include "common/base/alloc.h"
#include "common/base/text.h"
#include "deploy/cli/lists/cells.h"
#include "deploy/cli/lists/column_names.h"
#include "deploy/cli/lists/json_entries.h"

enum { LINES_LOOKED_AT = 50 };

enum naming { NAMES_NONE, NAMES_SOME_MAIL, NAMES_ADDRESS };

/* What one separator makes of the first lines. */
struct attempt {
    struct cli_layout layout;
    enum naming naming;  /* of the header row */
    size_t header_cells; /* that are filled */
    size_t rows;         /* with an address */
    size_t split_rows;   /* with other cells beside it */
};

bool cli_layout_is_remark(struct pr_slice line)
{
    return pr_slice_starts(line, PR_SLICE_LIT("#")) || pr_slice_starts(line, PR_SLICE_LIT("// ")) ||
           pr_slice_starts(line, PR_SLICE_LIT("```"));
}

static struct pr_slice past_remarks(struct pr_slice text)
{
    struct pr_slice line, rest = text;
    while (pr_text_line(&rest, &line) && (pr_text_trim(line).len == 0 || cli_layout_is_remark(pr_text_trim(line))))
        text = rest;
    return text;
}

static bool ends_item(char c) { return c == ',' || c == ';' || pr_is_blank(c); }

struct pr_slice cli_layout_take_item(struct pr_slice *line)
{
    size_t n = PR_MIN(pr_slice_find(*line, '@'), line->len);
    while (n < line->len && !ends_item(line->ptr[n]))
        n++;
    struct pr_slice item = pr_text_trim(pr_slice_head(*line, n));
    while (n < line->len && ends_item(line->ptr[n]))
        n++;
    *line = pr_slice_from(*line, n);
    return item;
}

/* Several lines of that kind could be senders and recipients. */
static bool is_one_line(struct pr_slice text)
{
    size_t n = 0;
    struct pr_slice line;
    if (!pr_text_line(&text, &line) || past_remarks(text).len > 0)
        return false;
    for (line = pr_text_trim(line); line.len > 0; n++)
        if (cli_cell_address(cli_layout_take_item(&line)).len == 0)
            return false;
    return n > 1;
}

struct line_kind {
    size_t filled;
    bool has_address, has_at;
    enum naming naming;
};

static struct line_kind kind_of(const struct cli_csv *r)
{
    struct line_kind kind = {0};
    for (size_t i = 0; i < r->n; i++) {
        struct pr_slice cell = r->fields[i];
        kind.filled += cell.len > 0;
        kind.has_at = kind.has_at || pr_slice_find(cell, '@') != SIZE_MAX;
        kind.has_address = kind.has_address || cli_cell_address(cell).len > 0;
        if (cli_column_holds(cell) >= CLI_HOLDS_ADDRESS)
            kind.naming = NAMES_ADDRESS;
        else if (kind.naming == NAMES_NONE && r->n > 1 && cli_column_may_hold_address(cell))
            kind.naming = NAMES_SOME_MAIL;
    }
    return kind;
}

/* Of the lines above the first address, it is the fullest one that names an address, or else the fullest one. */
static bool is_better_header(const struct attempt *a, const struct cli_csv *r, struct line_kind kind)
{
    struct pr_slice first = r->fields[0];
    if (kind.has_at || (kind.naming == NAMES_NONE && cli_layout_is_remark(first) && (first.len > 1 || r->n == 1)))
        return false;
    /* A title may have the address of the account. */
    if (a->rows > 0)
        return kind.naming == NAMES_ADDRESS && a->naming == NAMES_NONE && a->rows == a->split_rows && a->rows <= 2 &&
               kind.filled >= a->header_cells;
    if ((kind.naming == NAMES_NONE) == (a->naming == NAMES_NONE) || (a->header_cells == 1) != (kind.filled == 1))
        return kind.filled > a->header_cells || (kind.naming == NAMES_ADDRESS && a->naming == NAMES_NONE);
    return kind.naming != NAMES_NONE;
}

static struct attempt attempt_with(struct pr_slice text, char separator, struct cli_csv *r)
{
    struct attempt a = {.layout = {CLI_LIST_CSV, separator, 0}};
    size_t header_width = 0, row_width = 0;
    for (size_t line = 1; text.len > 0 && line <= LINES_LOOKED_AT; line += r->lines) {
        bool is_hint = pr_slice_istarts(text, PR_SLICE_LIT("sep="));
        (void)cli_csv_next(&text, separator, r);
        struct line_kind kind = kind_of(r);
        if (!is_hint && kind.filled > 0 && is_better_header(&a, r, kind)) {
            a = (struct attempt){{CLI_LIST_CSV, separator, line}, kind.naming, kind.filled, 0, 0};
            header_width = r->n;
        }
        row_width = a.rows == 0 ? r->n : row_width;
        a.rows += kind.has_address;
        a.split_rows += kind.has_address && r->n > 1;
    }
    if (a.naming == NAMES_NONE && header_width == 1 && a.rows > 0 && row_width > 1) /* it is a title */
        a.layout.header_line = 0;
    return a;
}

static size_t score_of(const struct attempt *a)
{
    bool splits_header = a->layout.header_line > 0 && a->header_cells > 1;
    if (a->layout.separator == '|' && !splits_header) /* it may be part of an address */
        return 0;
    return a->rows + a->split_rows + (splits_header ? a->split_rows + 1 : 0) +
           (splits_header && a->naming == NAMES_ADDRESS ? LINES_LOOKED_AT * 4 + a->header_cells : 0);
}

struct cli_layout cli_layout_of(struct pr_slice text)
{
    if (cli_json_begins(past_remarks(text)))
        return (struct cli_layout){.form = CLI_LIST_JSON};
    if (is_one_line(past_remarks(text)))
        return (struct cli_layout){.form = CLI_LIST_ONE_LINE};
    struct cli_csv record = {0};
    struct attempt best = attempt_with(text, ',', &record);
    for (const char *separator = ";\t|"; *separator != '\0'; separator++) {
        struct attempt other = attempt_with(text, *separator, &record);
        if (score_of(&other) > score_of(&best))
            best = other;
    }
    cli_csv_fini(&record);
    return best.layout;
}
