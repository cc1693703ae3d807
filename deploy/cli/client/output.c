#include "deploy/cli/client/output.h"

#include "common/base/alloc.h"
#include "common/base/controls/controls.h"
#include "common/json/read.h"
#include "deploy/cli/base/duration.h"

int cli_show(const struct cli *c, const json_t *o, const char *name, cli_print_fn *print)
{
    struct pr_buf out = {0};
    if (c->output == CLI_JSON || c->output == CLI_JSONL)
        cli_api_dump(o, c->output == CLI_JSONL, &out);
    else if (c->output == CLI_NAME && name != NULL)
        pr_buf_printf(&out, "%s\n", name);
    else
        print(c, o, &out);
    return cli_print(&out);
}

void cli_dump_rows(const struct cli *c, const json_t *rows, const char *name_member, struct pr_buf *out)
{
    if (c->output == CLI_JSON)
        cli_api_dump(rows, false, out);
    for (size_t i = 0; i < json_array_size(rows); i++)
        if (c->output == CLI_JSONL)
            cli_api_dump(json_array_get(rows, i), true, out);
        else if (c->output == CLI_NAME)
            pr_buf_printf(out, "%s\n", cli_api_str(json_array_get(rows, i), name_member));
}

void cli_dump_row_text(const json_t *row, struct pr_buf *out)
{
    pr_controls_replace(pr_tree_row_text(row), PR_CONTROLS_JSON, out);
    pr_buf_char(out, '\n');
}

void cli_dump_list_row(const char *name, uint64_t n, const json_t *row, struct pr_buf *out)
{
    struct pr_buf text = {0};
    if (n == 0)
        pr_buf_printf(out, "{\n  \"%s\": [", name);
    else
        pr_buf_char(out, ',');
    cli_api_dump(row, false, &text);
    for (struct pr_slice rest = pr_buf_slice(&text); rest.len > 0;) {
        pr_buf_str(out, "\n    ");
        pr_buf_add(out, pr_slice_cut(rest, '\n', &rest));
    }
    pr_buf_fini(&text);
}

void cli_dump_list_end(const char *name, uint64_t n, const json_t *rest, struct pr_buf *out)
{
    if (n == 0)
        pr_buf_printf(out, "{\n  \"%s\": []", name);
    else
        pr_buf_str(out, "\n  ]");
    size_t brace = out->len;
    cli_api_dump(rest, false, out);
    out->ptr[brace] = ',';
}

void cli_field(const char *label, const char *text, struct pr_buf *out)
{
    if (text[0] == '\0')
        return;
    pr_buf_printf(out, "%-12s", label);
    cli_clean(pr_slice_str(text), out);
    pr_buf_char(out, '\n');
}

static const char *text_of(const json_t *value) { return json_is_string(value) ? json_string_value(value) : ""; }
static uint64_t number_of(const json_t *value) { return (uint64_t)PR_MAX(json_integer_value(value), 0); }
static uint64_t span(uint64_t from, uint64_t to) { return to > from ? to - from : 0; }

void cli_join(const json_t *list, const char *between, const char *none, struct pr_buf *out)
{
    if (json_array_size(list) == 0)
        pr_buf_str(out, none);
    for (size_t i = 0; i < json_array_size(list); i++)
        pr_buf_printf(out, "%s%s", i == 0 ? "" : between, text_of(json_array_get(list, i)));
}

void cli_as_text(const json_t *v, struct pr_buf *out) { pr_buf_str(out, text_of(v)); }
void cli_as_text_or_dash(const json_t *v, struct pr_buf *out)
{
    pr_buf_str(out, text_of(v)[0] == '\0' ? "-" : text_of(v));
}
void cli_as_number(const json_t *v, struct pr_buf *out) { pr_buf_u64(out, number_of(v)); }
void cli_as_size(const json_t *v, struct pr_buf *out) { cli_format_size(number_of(v), out); }
void cli_as_sender(const json_t *v, struct pr_buf *out) { pr_buf_printf(out, "<%s>", text_of(v)); }
void cli_as_seconds(const json_t *v, struct pr_buf *out) { cli_format_duration(number_of(v) / 1000 * 1000, out); }
void cli_as_time(const json_t *v, struct pr_buf *out) { cli_format_time(number_of(v), out); }
void cli_as_age(const json_t *v, struct pr_buf *out) { cli_format_duration(span(number_of(v), cli_wall_ms()), out); }

void cli_as_until(const json_t *v, struct pr_buf *out)
{
    pr_buf_printf(out, "in %s", cli_duration(span(cli_wall_ms(), number_of(v))).text);
}

void cli_columns_init(struct cli_columns *t, const struct cli *c, const struct cli_column *columns)
{
    *t = (struct cli_columns){0};
    for (size_t n = 0; columns->header != NULL; columns++) {
        bool wide = columns->header[0] == '+';
        if (wide && c->variant != CLI_WIDE)
            continue;
        t->shown[n] = columns;
        t->headers[n++] = columns->header + wide;
    }
    cli_table_init(&t->table, t->headers, !cli_has(c, CLI_NO_HEADERS));
}

void cli_columns_add(struct cli_columns *t, const json_t *row)
{
    struct pr_buf text = {0};
    for (size_t i = 0; i < t->table.n_columns; i++) {
        const struct cli_column *column = t->shown[i];
        pr_buf_clear(&text);
        column->cell(column->member == NULL ? row : json_object_get(row, column->member), &text);
        cli_table_text(&t->table, pr_buf_slice(&text));
    }
    pr_buf_fini(&text);
}

void cli_columns_print(const struct cli *c, const struct cli_column *columns, const json_t *rows, struct pr_buf *out)
{
    struct cli_columns t;
    cli_columns_init(&t, c, columns);
    for (size_t i = 0; i < json_array_size(rows); i++)
        cli_columns_add(&t, json_array_get(rows, i));
    cli_table_end(&t.table, out);
}
