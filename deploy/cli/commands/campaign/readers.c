/* The list is read three times: for its columns, for who has left and how tested cells are written, and for the lines.
 */
#include "deploy/cli/commands/campaign/readers.h"

#include <math.h>
#include <stdlib.h>

#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/json/tree.h"
#include "common/mail/suppression.h"
#include "common/sys/clock.h"
#include "deploy/cli/lists/cells.h"

enum { SHOWN_MAX = 40 };

/* The map has pointers to these. */
enum known { KNOWN_SERVED, KNOWN_LEFT, KNOWN_UNREADABLE, KNOWN_NOTHING };
static const enum known knowns[] = {KNOWN_SERVED, KNOWN_LEFT, KNOWN_UNREADABLE};

static uint64_t key_of(struct cli_readers *r, struct pr_slice address)
{
    pr_buf_clear(&r->scratch);
    pr_mail_suppression_address(address, &r->scratch);
    return pr_hash(pr_buf_slice(&r->scratch), r->addresses.seed);
}

static enum known known_of(const struct cli_readers *r, uint64_t key)
{
    const enum known *known = pr_map_get(&r->addresses, key);
    return known == NULL ? KNOWN_NOTHING : *known;
}

static void remember(struct cli_readers *r, uint64_t key, enum known known)
{
    (void)pr_map_put(&r->addresses, key, (void *)(uintptr_t)&knowns[known]);
}

/* ---- columns ---- */

static void add_column(json_t *columns, struct pr_slice name, size_t index)
{
    if (name.len > 0) {
        bool taken = json_object_getn(columns, name.ptr, name.len) != NULL;
        (void)json_object_setn_new(columns, name.ptr, name.len, taken ? json_null() : json_integer((json_int_t)index));
    }
}

static void name_columns(struct cli_readers *r)
{
    json_t *exact = json_object();
    for (size_t index = 0; index < r->list.n_columns; index++) {
        struct pr_slice name = cli_rows_name(&r->list.rows, index);
        struct pr_buf plain = {0};
        for (struct pr_slice word, rest = name; (word = pr_take_word(&rest, " -_./:()*?#\r\n")).len > 0;)
            pr_buf_printf(&plain, "%s%.*s", plain.len > 0 ? "_" : "", PR_SLICE_ARG(word));
        for (size_t i = 0; i < plain.len; i++)
            plain.ptr[i] = pr_lower(plain.ptr[i]);
        add_column(exact, name, index);
        add_column(r->columns, pr_buf_slice(&plain), index);
        pr_buf_fini(&plain);
    }
    (void)json_object_update_new(r->columns, exact);
    pr_tree_put(r->columns, "email", json_true()); /* the address itself */
}

static int check_names(const struct cli_readers *r, const struct cli_letter *letter)
{
    const struct cli_list *l = &r->list;
    if (l->address_column == SIZE_MAX)
        return CLI_OK;
    int code = cli_letter_check_names(letter, r->columns, l->rows.layout.form != CLI_LIST_JSON, l->path);
    for (size_t i = 0; code != CLI_OK && i < l->n_columns; i++)
        if (!pr_utf8_valid(cli_rows_name(&l->rows, i)))
            return cli_fail(code, "the name of column %zu has bytes that are not text: " CLI_LIST_NOT_TEXT, i + 1);
    return code;
}

static int choose_columns(struct cli_readers *r, const struct cli *c, const struct cli_letter *letter)
{
    const char *name;
    json_t *index;
    r->readings = pr_calloc(r->list.n_columns + 1, sizeof *r->readings);
    for (size_t i = 0; i < r->list.n_columns; i++)
        r->readings[i] = (struct cli_reading){.list = &r->list, .column = i, .compared = json_array()};
    json_object_foreach (r->columns, name, index) {
        if (json_is_null(index) || (letter->names != NULL && json_object_get(letter->names, name) == NULL))
            continue;
        pr_tree_put(r->used, name, json_incref(index));
        if (json_is_true(index))
            continue;
        struct cli_reading *reading = &r->readings[json_integer_value(index)];
        reading->uses |= HB_PRINTED | (unsigned)pr_tree_number(letter->names, name);
        reading->is_unknown = letter->names == NULL;
        (void)json_array_extend(reading->compared, json_object_get(letter->compared, name));
    }
    for (size_t at = 0, column = 0; (name = cli_next_value(c, CLI_READ_AS, &at)) != NULL;) {
        struct pr_slice form;
        if (cli_list_find_pair(&r->list, CLI_READ_AS, name, &column, &form) != CLI_OK ||
            cli_reading_set(&r->readings[column], form) != CLI_OK)
            return CLI_USAGE;
    }
    return CLI_OK;
}

/* A template takes a missing number for "not greater", but refuses an empty one. */
static bool needs_value(const struct cli_readers *r, size_t column)
{
    return (r->readings[column].uses & (HB_AS_NUMBER | HB_AS_DATE)) != 0;
}

/* A value of a JSON list that keeps its own type; NULL: the cell is text. */
static json_t *typed_value(const struct cli_readers *r, size_t column)
{
    struct pr_slice name = cli_rows_name(&r->list.rows, column);
    json_t *value = r->list.rows.fields == NULL ? NULL : json_object_getn(r->list.rows.fields, name.ptr, name.len);
    bool is_text = json_is_string(value) || (json_is_boolean(value) && (r->readings[column].uses & HB_COMPARED) != 0);
    return is_text || (json_is_null(value) && needs_value(r, column)) ? NULL : value;
}

/* ---- the second pass ---- */

static bool is_used(const struct cli_readers *r, size_t column)
{
    return r->readings[column].uses != 0 || column == r->list.address_column;
}

/* Nobody knows what a row with a fault says, so its address gets no mail from another row either. */
static void remember_unreadable(struct cli_readers *r)
{
    const struct cli_csv *record = &r->list.rows.record;
    struct pr_slice address = r->list.address;
    for (size_t i = 0; address.len == 0 && record->n != r->list.n_columns && i < record->n; i++)
        address = cli_cell_address(record->fields[i]);
    if (address.len > 0 && r->audience.n > 0 && known_of(r, key_of(r, address)) == KNOWN_NOTHING)
        remember(r, key_of(r, address), KNOWN_UNREADABLE);
}

static int refuse_bad_bytes(const struct cli_list *l, size_t column)
{
    if (!l->columns[column].has_bad_bytes || pr_utf8_valid(cli_csv_field(&l->rows.record, column)))
        return CLI_OK;
    return cli_fail(CLI_USAGE, "%s:%zu: \"%s\" has bytes that are not text: " CLI_LIST_NOT_TEXT, l->path, l->rows.line,
                    cli_list_label(l, column).text);
}

static int study_row(struct cli_readers *r)
{
    const struct cli_list *l = &r->list;
    bool may_get_mail = false;
    int code = l->address_column == SIZE_MAX ? CLI_OK : refuse_bad_bytes(l, l->address_column);
    if (l->rows.fault != NULL) {
        remember_unreadable(r);
        return code;
    }
    for (size_t i = 0; code == CLI_OK && i < r->audience.n; i++)
        if (l->columns[r->audience.gates[i].column].consent != CLI_CONSENT_REFUSED_AT)
            code = refuse_bad_bytes(l, r->audience.gates[i].column);
    if (code == CLI_OK)
        code = cli_audience_judge(&r->audience, &may_get_mail);
    if (!may_get_mail)
        remember(r, key_of(r, l->address), KNOWN_LEFT);
    for (size_t i = 0; code == CLI_OK && i < l->n_columns; i++) {
        if (may_get_mail && r->readings[i].uses != 0)
            code = refuse_bad_bytes(l, i);
        if (cli_reading_is_needed(&r->readings[i]) && typed_value(r, i) == NULL)
            cli_reading_see(&r->readings[i], cli_csv_field(&l->rows.record, i));
    }
    return code;
}

/* A letter with a branch for those who have said no seems to be meant for them too. */
static int refuse_tested_consent(const struct cli_readers *r, const struct cli_gate *gate)
{
    const struct cli_list *l = &r->list;
    const struct cli_reading *reading = &r->readings[gate->column];
    enum cli_consent consent = l->columns[gate->column].consent;
    bool has_branch =
        (consent == CLI_CONSENT_GIVEN || consent == CLI_CONSENT_REFUSED) && (reading->uses & HB_TESTED) != 0;
    for (size_t i = 0; i < json_array_size(reading->compared); i++) {
        struct pr_slice text = pr_slice_str(json_string_value(json_array_get(reading->compared, i)));
        has_branch = has_branch || cli_cell_answer(text) != CLI_ANSWER_NONE ||
                     cli_consent_read(consent, text) >= CLI_SAYS_NO_MAIL;
    }
    if (!has_branch || gate->stopped == 0 || gate->values.ptr != NULL)
        return CLI_OK;
    return cli_fail(CLI_USAGE,
                    "%s: \"%s\" seems to say who gets mail, but the letter tests it too. Name the values that get mail "
                    "with --send-if %s, or add --ignore-column %s",
                    l->path, cli_list_label(l, gate->column).text, cli_list_argument(l, gate->column, "=VALUE").text,
                    cli_list_argument(l, gate->column, "").text);
}

static int study(struct cli_readers *r)
{
    bool is_needed = r->audience.n > 0;
    int code = CLI_OK;
    for (size_t i = 0; i < r->list.n_columns; i++)
        is_needed =
            is_needed || cli_reading_is_needed(&r->readings[i]) || (is_used(r, i) && r->list.columns[i].has_bad_bytes);
    while (is_needed && code == CLI_OK && cli_list_next(&r->list))
        code = study_row(r);
    for (size_t i = 0; code == CLI_OK && i < r->audience.n; i++)
        code = refuse_tested_consent(r, &r->audience.gates[i]);
    for (size_t i = 0; code == CLI_OK && i < r->list.n_columns; i++)
        if (cli_reading_is_needed(&r->readings[i])) {
            r->has_readings = true;
            code = cli_reading_decide(&r->readings[i]);
        }
    cli_list_rewind(&r->list);
    return code;
}

int cli_readers_open(struct cli_readers *r, const struct cli *c, const struct cli_letter *letter)
{
    *r = (struct cli_readers){.columns = json_object(), .used = json_object()};
    pr_map_init(&r->addresses, pr_random_seed());
    int code = cli_list_open(&r->list, c, c->args[1], CLI_LIST_TO_MAIL);
    if (code != CLI_OK)
        return code;
    name_columns(r);
    code = check_names(r, letter);
    if (code == CLI_OK)
        code = choose_columns(r, c, letter);
    if (code == CLI_OK)
        code = cli_audience_init(&r->audience, &r->list, c);
    return code == CLI_OK ? study(r) : code;
}

void cli_readers_fini(struct cli_readers *r)
{
    for (size_t i = 0; r->readings != NULL && i < r->list.n_columns; i++)
        json_decref(r->readings[i].compared);
    pr_free(r->readings);
    cli_audience_fini(&r->audience);
    cli_list_fini(&r->list);
    json_decref(r->columns);
    json_decref(r->used);
    pr_buf_fini(&r->scratch);
    pr_map_fini(&r->addresses);
}

/* ---- the lines ---- */

/* Returns NULL, or what is wrong with the cell. */
static const char *add_value(const struct cli_readers *r, size_t column, struct pr_buf *out)
{
    const json_t *value = typed_value(r, column);
    if (value == NULL)
        return cli_reading_write(&r->readings[column], cli_csv_field(&r->list.rows.record, column), out);
    if (json_is_real(value) && fabs(json_real_value(value)) >= 0x1p53)
        return "too long for a number in JSON: put it in quotes";
    char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
    pr_json(out, J_RAW(NULL, pr_slice_str(text)));
    free(text);
    return NULL;
}

static bool add_values(struct cli_readers *r, struct pr_buf *out)
{
    struct cli_list *l = &r->list;
    const char *name;
    json_t *index;
    json_object_foreach (r->used, name, index) {
        size_t column = (size_t)json_integer_value(index);
        struct pr_slice cell = cli_csv_field(&l->rows.record, column);
        if (!json_is_true(index) && l->rows.fields != NULL && cell.ptr == NULL && !needs_value(r, column))
            continue;
        pr_json(out, J_KEY(pr_slice_str(name)));
        const char *why = json_is_true(index) ? NULL : add_value(r, column, out);
        if (json_is_true(index))
            pr_json(out, J_SLICE(NULL, l->address));
        if (why != NULL) {
            pr_buf_clear(&r->scratch);
            pr_buf_printf(&r->scratch, "\"%s\" of %.*s is \"%.*s\", which is %s", cli_list_label(l, column).text,
                          PR_SLICE_ARG(l->address), PR_SLICE_ARG(pr_utf8_head(cell, SHOWN_MAX)), why);
            l->rows.fault = pr_buf_cstr(&r->scratch);
            return false;
        }
    }
    return true;
}

enum cli_reader cli_readers_next(struct cli_readers *r, const char *to, struct pr_buf *out)
{
    struct cli_list *l = &r->list;
    size_t start = out->len;
    if (!cli_list_next(l))
        return CLI_READER_NR;
    if (l->rows.fault != NULL)
        return CLI_READER_INVALID;
    uint64_t key = key_of(r, l->address);
    enum known known = known_of(r, key);
    if (known == KNOWN_SERVED || known == KNOWN_LEFT) {
        remember(r, key, KNOWN_SERVED);
        return known == KNOWN_LEFT ? CLI_READER_SUPPRESSED : CLI_READER_REPEATED;
    }
    if (known == KNOWN_UNREADABLE) {
        l->rows.fault = "its address is also in an invalid row, which may say that this reader has left";
        return CLI_READER_INVALID;
    }
    pr_json(out, J_OPEN_OBJECT(NULL), J_SLICE("to", to != NULL ? pr_slice_str(to) : l->address),
            J_OPEN_OBJECT("substitutions"));
    if (!add_values(r, out)) {
        out->len = start;
        return CLI_READER_INVALID;
    }
    pr_json(out, J_CLOSE_OBJECT, J_CLOSE_OBJECT, J_END_LINE);
    remember(r, key, KNOWN_SERVED);
    return CLI_READER_GOOD;
}
