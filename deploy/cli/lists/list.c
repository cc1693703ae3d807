#include "deploy/cli/lists/list.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/scan.h"
#include "common/base/text.h"
#include "deploy/cli/base/decode.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/lists/cells.h"

enum { PIPED_MAX = 1 << 30, RELEASE_BYTES = 8 << 20, LABEL_MAX = 80, COLUMNS_SHOWN = 30, SHOWN_MAX = 100 };

/* ---- names of columns ---- */

struct cli_label cli_list_label(const struct cli_list *l, size_t column)
{
    struct cli_label label;
    struct pr_slice name = cli_rows_name(&l->rows, column);
    if (name.len > 0 && name.len <= LABEL_MAX && cli_cell_is_name(name))
        (void)snprintf(label.text, sizeof label.text, "%.*s", PR_SLICE_ARG(name));
    else
        (void)snprintf(label.text, sizeof label.text, "column %zu", column + 1);
    return label;
}

struct cli_label cli_list_argument(const struct cli_list *l, size_t column, const char *more)
{
    struct cli_label name = cli_list_label(l, column), word;
    const json_t *last = json_object_get(l->rows.indexes, name.text);
    bool is_unique = last != NULL && (size_t)json_integer_value(last) == column;
    for (size_t i = 0; i < column; i++)
        is_unique = is_unique && !pr_slice_eq_str(cli_rows_name(&l->rows, i), name.text);
    if (!is_unique || strpbrk(name.text, "'=") != NULL)
        (void)snprintf(name.text, sizeof name.text, "%zu", column + 1);
    const char *quote = pr_all_alnum(pr_slice_str(name.text), "_-.") && strchr(more, '*') == NULL ? "" : "'";
    (void)snprintf(word.text, sizeof word.text, "%s%.*s%.30s%s", quote, LABEL_MAX, name.text, more, quote);
    return word;
}

int cli_list_find(const struct cli_list *l, enum cli_option option, struct pr_slice name, size_t *ret_column)
{
    struct cli_word wanted = cli_cell_word(name);
    uint64_t number = 0;
    size_t found = 0;
    for (unsigned loosely = 0; loosely < 2 && found == 0 && name.len > 0; loosely++)
        for (size_t i = 0; i < l->n_columns; i++) {
            struct pr_slice has = cli_rows_name(&l->rows, i);
            if (loosely ? has.len > 0 && strcmp(cli_cell_word(has).text, wanted.text) == 0 : pr_slice_eq(has, name)) {
                *ret_column = i;
                found++;
            }
        }
    if (found == 0 && pr_parse_u64(name, l->n_columns, &number) == 0 && number > 0)
        *ret_column = (size_t)number - 1;
    if (found == 1 || number > 0)
        return CLI_OK;
    struct pr_buf all = {0};
    for (size_t i = 0; i < PR_MIN(l->n_columns, (size_t)COLUMNS_SHOWN); i++)
        pr_buf_printf(&all, "%s%zu %.*s", i > 0 ? ", " : "", i + 1,
                      PR_SLICE_ARG(pr_utf8_head(cli_rows_name(&l->rows, i), LABEL_MAX)));
    int code = cli_fail(CLI_USAGE, "--%s: %s has %s \"%.*s\". Give a name or a number: %s", cli_options[option].name,
                        l->path, found == 0 ? "no column" : "several columns", PR_SLICE_ARG(name), pr_buf_cstr(&all));
    pr_buf_fini(&all);
    return code;
}

int cli_list_find_pair(const struct cli_list *l, enum cli_option option, const char *pair, size_t *ret_column,
                       struct pr_slice *ret_value)
{
    struct pr_slice name = pr_slice_cut(pr_slice_str(pair), '=', ret_value);
    if (ret_value->ptr == NULL)
        return cli_fail(CLI_USAGE, "--%s takes %s", cli_options[option].name, cli_options[option].metavar);
    *ret_value = pr_text_trim(*ret_value);
    return cli_list_find(l, option, pr_text_trim(name), ret_column);
}

/* ---- rows ---- */

void cli_list_rewind(struct cli_list *l)
{
    cli_rows_rewind(&l->rows);
    l->released = SIZE_MAX;
}

static bool next_row(struct cli_list *l)
{
    if (l->mapped.len > 0 && l->released - l->rows.rest.len >= RELEASE_BYTES) {
        (void)madvise((void *)(uintptr_t)l->mapped.ptr, l->mapped.len, MADV_DONTNEED);
        l->released = l->rows.rest.len;
    }
    return cli_rows_next(&l->rows);
}

static const char *why_no_address(struct cli_list *l, struct pr_slice cell)
{
    const char *why = "there is no address like ann@example.com";
    if (!pr_utf8_valid(cell))
        why = "the address has bytes that are not text: " CLI_LIST_NOT_TEXT;
    else if (pr_slice_find(cell, '@') != pr_slice_rfind(cell, '@'))
        why = "one field has several addresses: give each its own line";
    if (l->rows.fields == NULL)
        return why;
    pr_buf_clear(&l->message);
    pr_buf_printf(&l->message, "%s in ", why); /* one line of JSON may have many entries */
    size_t n = json_dumpb(l->rows.fields, NULL, 0, JSON_COMPACT | JSON_ENCODE_ANY);
    char *entry = pr_buf_reserve(&l->message, n + 1);
    (void)json_dumpb(l->rows.fields, entry, n, JSON_COMPACT | JSON_ENCODE_ANY);
    l->message.len += pr_utf8_head(pr_slice(entry, n), SHOWN_MAX).len;
    return pr_buf_cstr(&l->message);
}

bool cli_list_next(struct cli_list *l)
{
    struct cli_rows *r = &l->rows;
    if (!next_row(l))
        return false;
    struct pr_slice cell = cli_csv_field(&r->record, l->address_column);
    l->address = cli_cell_address(cell);
    if (r->fault == NULL && l->address.len == 0)
        r->fault = why_no_address(l, cell);
    /* Its values would be in the wrong columns. */
    if (r->fault == NULL && l->use == CLI_LIST_TO_MAIL && r->layout.header_line > 0)
        for (size_t i = json_array_size(r->names); i < r->record.n; i++)
            if (r->record.fields[i].len > 0)
                r->fault =
                    "it has more fields than the header row: put quotes around a value that contains the separator";
    return true;
}

/* ---- the first pass ---- */

static struct cli_list_column *column_at(struct cli_list *l, size_t index)
{
    for (; l->n_columns <= index; l->n_columns++) {
        struct pr_slice name = cli_rows_name(&l->rows, l->n_columns);
        l->columns[l->n_columns].holds = cli_column_holds(name);
        l->columns[l->n_columns].consent = cli_consent_named(name);
    }
    return &l->columns[index];
}

/* Two stray quotes make one valid cell of the rows between them. */
static void look_for_swallowed_rows(struct cli_list *l, size_t column)
{
    struct pr_slice text = l->rows.record.fields[column], line;
    char separator = l->rows.layout.separator;
    if (pr_slice_find(text, '\n') == SIZE_MAX && pr_slice_find(text, '\r') == SIZE_MAX)
        return;
    for (; pr_text_line(&text, &line); column = 0) {
        if (l->rows.record.n > 1 && pr_slice_find(line, separator) == SIZE_MAX)
            continue;
        for (; line.ptr != NULL && column < CLI_CSV_FIELDS_MAX; column++)
            if (cli_cell_address(pr_text_trim(pr_slice_cut(line, separator, &line))).len > 0 &&
                l->columns[column].swallowed_line == 0)
                l->columns[column].swallowed_line = l->rows.line;
    }
}

static void survey_cell(struct cli_list_column *column, struct pr_slice cell, size_t row)
{
    struct pr_slice address = cli_cell_address(cell);
    bool is_filled = !cli_cell_is_blank(cell);
    column->filled += is_filled;
    column->addresses += address.len > 0;
    column->has_bad_bytes = column->has_bad_bytes || !pr_utf8_valid(cell);
    if (address.len > 0) {
        uint64_t hash = row;
        for (size_t i = 0; i < address.len; i++)
            hash = hash * 31 + (unsigned char)pr_lower(address.ptr[i]);
        column->address_hash += pr_hash_u64(hash);
    } else if (is_filled && column->consent <= CLI_CONSENT_DOUBTFUL) {
        enum cli_says says = cli_consent_read(column->consent, cell);
        column->in_favour += says == CLI_SAYS_STAYS;
        column->against += says >= CLI_SAYS_UNCLEAR;
    }
}

static void survey(struct cli_list *l)
{
    const struct cli_csv *record = &l->rows.record;
    cli_list_rewind(l);
    for (size_t row = 0; next_row(l); row++)
        for (size_t i = 0; i < record->n; i++) {
            if (record->lines > 1)
                look_for_swallowed_rows(l, i);
            /* What lies beyond the header row is no column. */
            if (l->rows.fault == NULL && (l->rows.layout.header_line == 0 || i < json_array_size(l->rows.names)))
                survey_cell(column_at(l, i), record->fields[i], row);
        }
    if (json_array_size(l->rows.names) > 0)
        (void)column_at(l, json_array_size(l->rows.names) - 1);
    cli_list_rewind(l);
}

/* ---- decisions ---- */

static enum cli_consent consent_by_cells(const struct cli_list_column *column, bool has_plain_consent)
{
    if (column->filled == 0 || column->addresses > column->filled / 2 ||
        (column->consent == CLI_CONSENT_GIVEN_AT && has_plain_consent))
        return CLI_CONSENT_IGNORED;
    if (column->consent > CLI_CONSENT_DOUBTFUL)
        return column->consent;
    bool is_worded = column->in_favour + column->against > column->filled / 2;
    if (column->consent == CLI_CONSENT_DOUBTFUL && is_worded)
        return CLI_CONSENT_DOUBTFUL;
    if (is_worded)
        return column->in_favour > 0 ? CLI_CONSENT_STATUS : column->consent;
    if (column->against == 0)
        return CLI_CONSENT_IGNORED;
    return column->consent == CLI_CONSENT_STATE ? CLI_CONSENT_STATE : CLI_CONSENT_UNNAMED;
}

static int decide_consent(struct cli_list *l, const struct cli *c)
{
    bool has_plain_consent = false;
    for (size_t i = 0; i < l->n_columns; i++)
        has_plain_consent =
            has_plain_consent || (l->columns[i].filled > 0 && (l->columns[i].consent == CLI_CONSENT_GIVEN ||
                                                               l->columns[i].consent == CLI_CONSENT_STATUS));
    for (size_t i = 0; i < l->n_columns; i++)
        l->columns[i].consent =
            i == l->address_column ? CLI_CONSENT_IGNORED : consent_by_cells(&l->columns[i], has_plain_consent);
    const char *name;
    for (size_t at = 0, column = 0; (name = cli_next_value(c, CLI_IGNORE_COLUMN, &at)) != NULL;) {
        if (cli_list_find(l, CLI_IGNORE_COLUMN, pr_slice_str(name), &column) != CLI_OK)
            return CLI_USAGE;
        l->columns[column].consent = CLI_CONSENT_IGNORED;
        l->columns[column].holds = CLI_HOLDS_UNKNOWN;
    }
    return CLI_OK;
}

static int refuse_swallowed_rows(const struct cli_list *l)
{
    for (size_t i = 0; i < CLI_CSV_FIELDS_MAX; i++)
        if (l->columns[i].swallowed_line > 0 && (i == l->address_column || l->address_column == SIZE_MAX))
            return cli_fail(CLI_USAGE,
                            "%s:%zu: a quoted cell runs on over lines that look like rows. Remove the stray quote, or "
                            "add --multiline no. If those lines do belong to the cell, add --multiline yes",
                            l->path, l->columns[i].swallowed_line);
    return CLI_OK;
}

static int decide(struct cli_list *l, const struct cli *c)
{
    if (l->n_columns == CLI_CSV_FIELDS_MAX)
        return cli_fail(CLI_FAILED, "%s has %d columns or more: remove those that you do not need", l->path,
                        CLI_CSV_FIELDS_MAX);
    if (l->rows.other_header > 0)
        return cli_fail(CLI_FAILED,
                        "%s:%zu: another header row begins here, with other columns. Give each table a "
                        "file of its own",
                        l->path, l->rows.other_header);
    int code =
        cli_has(c, CLI_ADDRESS_COLUMN) && l->n_columns > 0
            ? cli_list_find(l, CLI_ADDRESS_COLUMN, pr_slice_str(c->values[CLI_ADDRESS_COLUMN]), &l->address_column)
            : cli_list_choose_address(l);
    if (code == CLI_OK && !cli_has(c, CLI_MULTILINE))
        code = refuse_swallowed_rows(l);
    return code == CLI_OK ? decide_consent(l, c) : code;
}

/* ---- the file ---- */

static int start(struct cli_list *l, const struct cli *c, struct pr_slice bytes)
{
    struct pr_slice text, multiline = pr_slice_str(c->values[CLI_MULTILINE]);
    if (multiline.ptr != NULL && !pr_has_word(PR_SLICE_LIT("yes no"), multiline))
        return cli_fail(CLI_USAGE, "--multiline takes yes or no");
    int code = cli_decode(l->path, bytes, c->values[CLI_ENCODING], &l->converted, &text);
    if (code != CLI_OK)
        return code;
    if (pr_slice_find(pr_slice_head(text, 16), '\0') != SIZE_MAX)
        return cli_fail(CLI_FAILED, "%s is not a text file in UTF-8: save the list as \"CSV UTF-8\"", l->path);
    if (l->converted.len > bytes.len && pr_utf8_valid(bytes))
        return cli_fail(CLI_USAGE, "%s is valid UTF-8, which --encoding would garble. Leave the option out", l->path);
    cli_rows_init(&l->rows, text);
    l->rows.single_lines = pr_slice_eq_str(multiline, "no");
    l->columns = pr_calloc(CLI_CSV_FIELDS_MAX, sizeof *l->columns);
    survey(l);
    return decide(l, c);
}

int cli_list_init(struct cli_list *l, const struct cli *c, const char *path, enum cli_list_use use,
                  struct pr_slice bytes)
{
    *l = (struct cli_list){.path = path, .use = use};
    return start(l, c, bytes);
}

/* A file is mapped, so that only the part that is being read takes memory. */
int cli_list_open(struct cli_list *l, const struct cli *c, const char *path, enum cli_list_use use)
{
    struct stat st;
    *l = (struct cli_list){.path = path, .use = use};
    if (strcmp(path, "-") != 0 && stat(path, &st) == 0 && S_ISREG(st.st_mode)) {
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        void *first = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
        (void)close(fd);
        if (first != MAP_FAILED)
            l->mapped = pr_slice(first, (size_t)st.st_size);
    }
    int error = l->mapped.len > 0 ? 0 : cli_read_file(path, PIPED_MAX, &l->bytes, NULL);
    if (error != 0)
        return cli_fail(CLI_FAILED, "cannot read %s: %s", path, strerror(error));
    return start(l, c, l->mapped.len > 0 ? l->mapped : pr_buf_slice(&l->bytes));
}

void cli_list_fini(struct cli_list *l)
{
    if (l->mapped.len > 0)
        (void)munmap((void *)(uintptr_t)l->mapped.ptr, l->mapped.len);
    cli_rows_fini(&l->rows);
    pr_free(l->columns);
    pr_buf_fini(&l->bytes);
    pr_buf_fini(&l->converted);
    pr_buf_fini(&l->message);
}
