#include "deploy/cli/lists/rows.h"

#include "common/base/alloc.h"
#include "common/base/text.h"
#include "deploy/cli/lists/cells.h"
#include "deploy/cli/lists/column_names.h"
#include "deploy/cli/lists/consent.h"
#include "deploy/cli/lists/json_entries.h"

enum { NESTING_MAX = 3 };

static bool has(struct pr_slice s, char c) { return pr_slice_find(s, c) != SIZE_MAX; }

static struct pr_slice text_of(const json_t *s) { return pr_slice(json_string_value(s), json_string_length(s)); }

struct pr_slice cli_rows_name(const struct cli_rows *r, size_t column)
{
    return text_of(json_array_get(r->names, column));
}

static size_t add_column(struct cli_rows *r, struct pr_slice name)
{
    size_t index = json_array_size(r->names);
    if (index < CLI_CSV_FIELDS_MAX) {
        (void)json_array_append_new(r->names, json_stringn_nocheck(name.ptr, name.len));
        (void)json_object_setn_new_nocheck(r->indexes, name.ptr, name.len, json_integer((json_int_t)index));
    }
    return index;
}

static void set_named(struct cli_rows *r, struct pr_slice name, struct pr_slice cell)
{
    const json_t *index = json_object_getn(r->indexes, name.ptr, name.len);
    cli_csv_set(&r->record, index != NULL ? (size_t)json_integer_value(index) : add_column(r, name), cell);
}

/* ---- JSON ---- */

static struct pr_slice as_cell(const json_t *value, struct pr_arena *arena)
{
    struct pr_buf joined = {0};
    if (json_is_string(value))
        return text_of(value);
    if (json_is_boolean(value))
        return pr_slice_str(json_is_true(value) ? "true" : "false");
    if (json_is_integer(value))
        return pr_arena_format(arena, "%lld", json_integer_value(value));
    if (json_is_real(value))
        return pr_arena_format(arena, "%.15g", json_real_value(value));
    for (size_t i = 0; json_is_string(json_array_get(value, i)); i++)
        pr_buf_printf(&joined, "%s%s", i > 0 ? "," : "", json_string_value(json_array_get(value, i)));
    return pr_arena_take(arena, &joined);
}

/* An inner field is a column only if it bears on who gets mail, like "consent.state" or "customer.email". */
static void read_fields(struct cli_rows *r, json_t *object, struct pr_slice outer, unsigned depth)
{
    const char *key;
    json_t *value;
    json_object_foreach (object, key, value) {
        struct pr_slice name = pr_slice_str(key);
        if (depth > 0)
            name = pr_arena_format(&r->record.arena, "%.*s.%s", PR_SLICE_ARG(outer), key);
        if (depth == 0 || cli_consent_named(name) > CLI_CONSENT_STATE || cli_column_may_hold_address(name))
            set_named(r, name, as_cell(value, &r->record.arena));
        if (depth < NESTING_MAX)
            read_fields(r, value, name, depth + 1);
    }
}

/* Moves to the next value, if there is one. */
static bool find_value(struct cli_rows *r)
{
    while (r->rest.len > 0) {
        struct pr_slice line;
        if (cli_layout_is_remark(r->rest) && pr_text_line(&r->rest, &line)) {
            r->other_lines[CLI_LINE_COMMENT]++;
            r->lines++;
        } else if ((unsigned char)r->rest.ptr[0] <= ' ' || r->rest.ptr[0] == ',' || r->rest.ptr[0] == ']') {
            r->lines += r->rest.ptr[0] == '\n';
            r->rest = pr_slice_from(r->rest, 1);
        } else {
            return true;
        }
    }
    return false;
}

/* Once a value has been an entry, so are all that follow: one without an address is not searched for others'. */
static void take_value(struct cli_rows *r)
{
    struct pr_slice before = r->rest;
    json_error_t error;
    json_decref(r->entries);
    json_t *value = cli_json_take(&r->rest, &error);
    r->is_flat = r->is_flat || cli_json_is_entry(value);
    r->entries = r->is_flat && json_is_object(value) ? json_pack("[O]", value) : cli_json_entries(value);
    r->entry = 0;
    r->line = r->lines + 1;
    for (size_t i = 0; i < before.len - r->rest.len; i++)
        r->lines += before.ptr[i] == '\n';
    if (value == NULL) {
        pr_buf_clear(&r->message);
        pr_buf_printf(&r->message, "the JSON that begins here is not valid: %s (line %zu)%s", error.text,
                      r->line + (size_t)PR_MAX(error.line, 1) - 1,
                      json_error_code(&error) == json_error_invalid_utf8 ? ". Save it as UTF-8, or add --encoding"
                                                                         : "");
        r->fault = pr_buf_cstr(&r->message);
    }
    json_decref(value);
}

static bool next_json(struct cli_rows *r)
{
    cli_csv_clear(&r->record);
    while (r->entry == json_array_size(r->entries)) {
        if (!find_value(r))
            return false;
        take_value(r);
        if (r->fault != NULL)
            return true;
    }
    json_t *entry = json_array_get(r->entries, r->entry++);
    r->fields = cli_json_fields(entry);
    if (json_is_string(entry))
        set_named(r, PR_SLICE_LIT("email"), text_of(entry));
    read_fields(r, r->fields, PR_SLICE_LIT(""), 0);
    return true;
}

/* ---- CSV ---- */

static bool has_later_address(const struct cli_csv *record)
{
    for (size_t i = 1; i < record->n; i++)
        if (cli_cell_address(record->fields[i]).len > 0)
            return true;
    return false;
}

static bool is_empty(const struct cli_csv *record)
{
    for (size_t i = 0; i < record->n; i++)
        if (record->fields[i].len > 0)
            return false;
    return true;
}

/* Like #1001 or #N/A, and unlike #Ann, whose row may have been commented out. */
static bool is_code(struct pr_slice cell)
{
    bool has_digit = false, has_lower = false;
    for (size_t i = 0; i < cell.len; i++) {
        has_digit = has_digit || pr_is_digit(cell.ptr[i]);
        has_lower = has_lower || pr_upper(cell.ptr[i]) != cell.ptr[i];
    }
    return !has(cell, ' ') && !has(cell, '@') && (has_digit || !has_lower);
}

/* For a line that begins like one. In a table, a line with an address is always a row. */
static bool is_comment(struct cli_rows *r)
{
    struct pr_slice first = r->record.fields[0];
    if (cli_cell_is_error(first) || (r->record.n > 1 && is_code(first)))
        return false;
    struct pr_slice unmarked = pr_text_trim(pr_slice_from(first, first.ptr[0] == '#'));
    if (!has_later_address(&r->record) && (json_array_size(r->names) < 2 || cli_cell_address(unmarked).len == 0))
        return true;
    r->fault = "it begins like a comment, but has an address: delete the line, or put its first cell in quotes";
    return false;
}

/* Exports that were joined have a header row each. */
static bool is_further_header(struct cli_rows *r)
{
    size_t same = 0, known = 0, columns = json_array_size(r->names);
    for (size_t i = 0; i < r->record.n; i++) {
        struct pr_slice cell = r->record.fields[i];
        bool is_named = cli_column_may_hold_address(cli_rows_name(r, i)) && cli_column_may_hold_address(cell);
        same += pr_slice_ieq(cell, cli_rows_name(r, i));
        known += is_named ? 2 : cell.len > 0 && json_object_getn(r->indexes, cell.ptr, cell.len) != NULL;
    }
    if (same == columns && r->record.n == columns)
        return true;
    if (known >= 2 && r->other_header == 0)
        r->other_header = r->line;
    return false;
}

static void take_record(struct cli_rows *r, struct pr_slice line, struct pr_slice after_line)
{
    size_t columns = json_array_size(r->names);
    struct pr_slice rest = r->rest, text = pr_text_trim(line);
    struct pr_slice others, first = pr_slice_cut(text, r->layout.separator, &others);
    bool is_alone = r->single_lines || (cli_layout_is_remark(text) && !is_code(first)); /* a comment opens no quote */
    bool sound = cli_csv_next(is_alone ? &line : &rest, r->layout.separator, &r->record);
    /* A stray quote has met the opening one of a later cell. */
    if (r->record.lines > 1 && columns > 1 && r->record.n > columns)
        sound = cli_csv_next(&line, r->layout.separator, &r->record);
    r->rest = r->record.lines > 1 ? rest : after_line;
    r->lines += r->record.lines;
    r->other_lines[CLI_LINE_CONTINUED] += r->record.lines - 1;
    if (!sound)
        r->fault = "a quote is not closed";
    else if (r->after_open_quote && r->record.n > 1 && columns > 1 && r->record.n != columns)
        r->fault = "its columns do not match the header row, so it may be the rest of the field above";
    r->after_open_quote = !r->single_lines && (!sound || (r->after_open_quote && r->record.n != columns));
    /* The name in `Doe, J <j@example.com>` is not a column. */
    if (columns < 2 && r->record.n > 1 && text.len > 0 && text.ptr[text.len - 1] == '>' && !has(text, '\t') &&
        !has(text, ';') && cli_cell_address(text).len > 0) {
        cli_csv_clear(&r->record);
        cli_csv_set(&r->record, 0, text);
    }
}

/* CLI_LINE_NR: it is a row. */
static enum cli_line judge_line(struct cli_rows *r, struct pr_slice line)
{
    bool is_remark = cli_layout_is_remark(line);
    if (r->line == r->layout.header_line) {
        for (size_t i = json_array_size(r->names); i < r->record.n; i++)
            (void)add_column(r, r->record.fields[i]);
        return CLI_LINE_HEADER;
    }
    if (is_empty(&r->record))
        return CLI_LINE_EMPTY;
    if (is_remark && is_comment(r))
        return CLI_LINE_COMMENT;
    if (r->line < r->layout.header_line && has(line, '@')) {
        r->fault = "an address above the header row is not read";
        return CLI_LINE_NR;
    }
    if (r->line < r->layout.header_line || (r->line == 1 && pr_slice_istarts(line, PR_SLICE_LIT("sep="))) ||
        (r->layout.header_line > 0 && !has(line, '@') && is_further_header(r)))
        return CLI_LINE_HEADER;
    return CLI_LINE_NR;
}

static bool next_csv(struct cli_rows *r)
{
    for (struct pr_slice line, rest; rest = r->rest, pr_text_line(&rest, &line);) {
        r->line = r->lines + 1;
        take_record(r, line, rest);
        enum cli_line kind = judge_line(r, pr_text_trim(line));
        if (kind == CLI_LINE_NR)
            return true;
        r->other_lines[kind]++;
        r->after_open_quote = r->after_open_quote && r->fault == NULL;
        r->fault = NULL;
    }
    return false;
}

/* ---- addresses on one line ---- */

static bool next_item(struct cli_rows *r)
{
    for (struct pr_slice line; r->items.len == 0 && pr_text_line(&r->rest, &line);) {
        line = pr_text_trim(line);
        r->line = ++r->lines;
        if (line.len == 0 || cli_layout_is_remark(line))
            r->other_lines[line.len == 0 ? CLI_LINE_EMPTY : CLI_LINE_COMMENT]++;
        else
            r->items = line;
    }
    cli_csv_clear(&r->record);
    cli_csv_set(&r->record, 0, cli_layout_take_item(&r->items));
    return r->record.fields[0].len > 0;
}

void cli_rows_init(struct cli_rows *r, struct pr_slice text)
{
    *r = (struct cli_rows){
        .text = text, .rest = text, .layout = cli_layout_of(text), .names = json_array(), .indexes = json_object()};
}

void cli_rows_fini(struct cli_rows *r)
{
    cli_csv_fini(&r->record);
    json_decref(r->names);
    json_decref(r->indexes);
    json_decref(r->entries);
    pr_buf_fini(&r->message);
}

void cli_rows_rewind(struct cli_rows *r)
{
    r->rest = r->text;
    r->items.len = r->lines = 0;
    r->entry = json_array_size(r->entries);
    r->after_open_quote = r->is_flat = false;
    memset(r->other_lines, 0, sizeof r->other_lines);
}

bool cli_rows_next(struct cli_rows *r)
{
    r->fault = NULL;
    r->fields = NULL;
    if (r->layout.form == CLI_LIST_ONE_LINE)
        return next_item(r);
    return r->layout.form == CLI_LIST_JSON ? next_json(r) : next_csv(r);
}
