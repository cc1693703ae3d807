#include "deploy/cli/commands/suppress/address_list.h"

#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/text.h"
#include "common/mail/suppression.h"
#include "deploy/cli/commands/suppress/json_entries.h"

enum { TITLES_MAX = 20 };

const char *const cli_column_names[CLI_COLUMN_NR] = {"address", "tenant", "list", "cause", "reason"};

static bool has(struct pr_slice s, char c) { return pr_slice_find(s, c) != SIZE_MAX; }

static bool is_remark(struct pr_slice line)
{
    return pr_slice_starts(line, PR_SLICE_LIT("#")) || pr_slice_starts(line, PR_SLICE_LIT("// ")) || pr_slice_starts(line, PR_SLICE_LIT("```"));
}

/* Without the empty lines and comments at its beginning. */
static struct pr_slice past_remarks(struct pr_slice text)
{
    for (struct pr_slice line, rest = text; pr_text_line(&rest, &line) && ((line = pr_text_trim(line)).len == 0 || is_remark(line));)
        text = rest;
    return text;
}

/* ---- one record ---- */

static struct pr_slice bare(struct pr_slice field)
{
    const struct pr_slice no_break = PR_SLICE_LIT("\xa0"); /* in Windows-1252 */
    field = pr_slice_from(field, pr_slice_starts(field, no_break));
    field.len -= pr_slice_iends(field, no_break) && !pr_utf8_valid(field);
    size_t open = pr_slice_rfind(field, '<');
    if (open != SIZE_MAX && field.ptr[field.len - 1] == '>') {
        struct pr_slice name = pr_text_trim(pr_slice_head(field, open)), inner = pr_text_trim(pr_slice(field.ptr + open + 1, field.len - open - 2));
        field = !has(name, '@') || (!has(name, '<') && pr_slice_find_slice(name, inner) != SIZE_MAX) ? inner : field;
    }
    return pr_slice_istarts(field, PR_SLICE_LIT("mailto:")) ? pr_slice_from(field, 7) : field;
}

static bool is_name(struct pr_slice text)
{
    struct pr_text_fault fault;
    return text.len <= MAIL_SUPPRESS_NAME_MAX && pr_text_check(text, text, &fault) == 0 && !has(text, '\t') && !pr_slice_eq_str(text, "*");
}

static bool is_address(struct pr_slice s) { return has(s, '@') && pr_mail_suppression_address_valid(s) && is_name(s); }

/* From the best of the columns whose names say so; if there are none, from the one field that is an address. */
static const char *find_address(const struct cli_csv *r, const enum cli_holds *holds, size_t n_columns, struct pr_slice *ret)
{
    enum cli_holds best = CLI_HOLDS_UNKNOWN;
    bool named = false, twice = false, crowded = false;
    for (size_t i = 0; i < n_columns; i++)
        named = named || holds[i] >= CLI_HOLDS_ADDRESS;
    for (size_t i = 0; i < r->n; i++) {
        enum cli_holds h = i < n_columns ? holds[i] : CLI_HOLDS_UNKNOWN;
        struct pr_slice s = bare(r->fields[i]);
        if (named ? h < CLI_HOLDS_ADDRESS || h < best || !has(s, '@') : h != CLI_HOLDS_UNKNOWN)
            continue;
        crowded = crowded || pr_slice_find(s, '@') != pr_slice_rfind(s, '@');
        if (!named && !is_address(s))
            continue;
        twice = h == best && (twice || (ret->len > 0 && !pr_slice_ieq(s, *ret)));
        best = h;
        *ret = s;
    }
    if (twice)
        return "there are several addresses: name the column of the right one \"recipient\" in a header row, or give each its own line";
    if (is_address(*ret))
        return NULL;
    return crowded ? "one field has several addresses: give each its own line" : "there is no address like ann@example.com";
}

/* On one line, and cut between characters. */
static struct pr_slice as_reason(struct pr_slice s, struct pr_buf *room)
{
    pr_buf_clear(room);
    for (size_t i = 0; i < s.len && room->len <= MAIL_SUPPRESS_REASON_MAX; i++)
        if (s.ptr[i] != '\n' || i == 0 || s.ptr[i - 1] != '\r')
            pr_buf_char(room, pr_is_ctl(s.ptr[i]) ? ' ' : s.ptr[i]);
    size_t len = PR_MIN(room->len, (size_t)MAIL_SUPPRESS_REASON_MAX);
    while (len > 0 && len < room->len && ((unsigned char)room->ptr[len] & 0xc0) == 0x80)
        len--;
    return pr_slice_head(pr_buf_slice(room), len);
}

/* Of two columns of one kind, such as "bounce" and "soft", the more specific one counts. */
static int weight_of(struct pr_slice word)
{
    return cli_column_harmless(word, true) ? 2 : cli_column_cause(word) != MAIL_CAUSE_NR;
}

/* Services export the fields that their customers have defined. Without its tenant, an entry would count for all. */
static void ignore_contact_fields(struct cli_address_list *l)
{
    const bool foreign[CLI_COLUMN_NR] = {
        [CLI_COLUMN_TENANT] = l->tenant_given,
        [CLI_COLUMN_LIST] = true,
        [CLI_COLUMN_CAUSE] = pr_mail_cause_named(l->of[CLI_COLUMN_CAUSE]) == MAIL_CAUSE_NR,
    };
    for (unsigned k = 0; k < CLI_COLUMN_NR; k++)
        if (foreign[k] && l->of[k].len > 0) {
            l->of[k] = PR_SLICE_LIT("");
            l->ignored[k] = true;
        }
}

static void read_reader(struct cli_address_list *l)
{
    l->fault = find_address(&l->record, l->holds, l->n_columns, &l->of[CLI_COLUMN_ADDRESS]);
    for (size_t i = 0; i < l->record.n && l->n_columns > 0; i++) {
        struct pr_slice value = l->record.fields[i];
        if (value.len == 0)
            continue;
        if (i >= l->n_columns)
            l->fault = "it has more fields than the header row: put quotes around a value that contains the separator";
        else if (l->holds[i] == CLI_HOLDS_UNSUBSCRIBED || l->holds[i] == CLI_HOLDS_CLEANED ||
                 (l->holds[i] == CLI_HOLDS_STATUS && cli_column_cause(value) != MAIL_CAUSE_NR))
            l->says.cause = MAIL_CAUSE_UNSUBSCRIBE;
    }
}

static void read_record(struct cli_address_list *l)
{
    struct pr_slice *of = l->of, cells[CLI_HOLDS_NR] = {{NULL, 0}};
    if (l->of_readers) {
        read_reader(l);
        return;
    }
    for (size_t i = 0; i < PR_MIN(l->record.n, l->n_columns); i++) {
        struct pr_slice value = l->record.fields[i];
        enum cli_holds h = l->holds[i];
        if (h == CLI_HOLDS_TENANT || h == CLI_HOLDS_LIST || h == CLI_HOLDS_CAUSE)
            of[h == CLI_HOLDS_TENANT ? CLI_COLUMN_TENANT : h == CLI_HOLDS_LIST ? CLI_COLUMN_LIST : CLI_COLUMN_CAUSE] = value;
        if ((h == CLI_HOLDS_REASON && value.len > 0) || (h == CLI_HOLDS_DETAIL && of[CLI_COLUMN_REASON].len == 0))
            of[CLI_COLUMN_REASON] = as_reason(value, &l->reason);
        if (cells[h].len == 0 || weight_of(value) > weight_of(cells[h]))
            cells[h] = value.len > 0 ? value : PR_SLICE_LIT("");
    }
    l->says = cli_export_judge(cells, l->file);
    if (cli_export_is_known(cells, l->file))
        ignore_contact_fields(l);
    l->fault = find_address(&l->record, l->holds, l->n_columns, &of[CLI_COLUMN_ADDRESS]);
    if (l->fault == NULL && (!is_name(of[CLI_COLUMN_TENANT]) || !is_name(of[CLI_COLUMN_LIST])))
        l->fault = "tenant and list are names in UTF-8 of at most 255 octets, or empty";
    else if (l->fault == NULL && of[CLI_COLUMN_CAUSE].len > 0 && pr_mail_cause_named(of[CLI_COLUMN_CAUSE]) == MAIL_CAUSE_NR)
        l->fault = "the cause is bounce, complaint, unsubscribe or manual";
}

/* ---- JSON ---- */

static void skip_to(struct cli_address_list *l, struct pr_slice rest)
{
    for (const char *p = l->rest.ptr; p < l->rest.ptr + (l->rest.len - rest.len); p++)
        l->lines += *p == '\n';
    l->rest = rest;
}

static void add_field(struct cli_address_list *l, enum cli_holds holds, const json_t *value)
{
    const char *text = json_is_false(value) && holds == CLI_HOLDS_INACTIVE ? "false" : json_string_value(value);
    if (holds == CLI_HOLDS_TAGS && json_is_array(value) && l->tags.len == 0) {
        for (size_t i = 0; i < json_array_size(value); i++)
            pr_buf_printf(&l->tags, "%s%.*s", i > 0 ? "," : "",
                          PR_SLICE_ARG(pr_slice_str(json_string_value(json_array_get(value, i)))));
        text = l->tags.len > 0 ? pr_buf_cstr(&l->tags) : "";
    }
    if ((text == NULL && holds != CLI_HOLDS_CREATED) || l->n_columns == CLI_CSV_FIELDS_MAX)
        return;
    l->holds[l->n_columns] = holds;
    l->record.fields[l->n_columns++] = pr_text_trim(pr_slice_str(text));
    l->record.n = l->n_columns;
}

static void read_entry(struct cli_address_list *l, json_t *entry)
{
    const char *key;
    json_t *value;
    bool named = json_is_string(entry);
    l->record.n = l->n_columns = 0;
    add_field(l, CLI_HOLDS_EMAIL, entry);
    json_object_foreach(entry, key, value) {
        add_field(l, cli_column_holds(pr_slice_str(key)), value);
        named = named || cli_column_holds(pr_slice_str(key)) >= CLI_HOLDS_ADDRESS;
    }
    read_record(l);
    l->fault = named ? l->fault : "no field is named like \"email\", \"address\" or \"recipient\"";
    if (l->fault != NULL) {
        char *shown = json_dumps(entry, JSON_COMPACT | JSON_ENCODE_ANY | JSON_ENSURE_ASCII);
        pr_buf_printf(&l->message, "%s in %.100s", l->fault, shown == NULL ? "an entry" : shown);
        free(shown);
        l->fault = pr_buf_cstr(&l->message);
    }
}

static bool next_json(struct cli_address_list *l)
{
    while (l->entry == json_array_size(l->entries)) {
        struct pr_slice rest = l->rest;
        json_error_t error;
        while (rest.len > 0 && ((unsigned char)rest.ptr[0] <= ' ' || rest.ptr[0] == ',' || rest.ptr[0] == ']'))
            rest = pr_slice_from(rest, 1);
        bool remark = is_remark(rest);
        skip_to(l, remark ? past_remarks(rest) : rest);
        if (remark)
            continue;
        if (rest.len == 0)
            return false;
        json_decref(l->entries);
        l->entries = cli_json_entries(&rest, &error);
        l->entry = 0;
        l->line = l->lines + 1;
        skip_to(l, rest);
        if (l->entries == NULL) {
            pr_buf_printf(&l->message, "the JSON that begins here is not valid: %s (line %zu)", error.text, l->line + (size_t)PR_MAX(error.line, 1) - 1);
            l->fault = pr_buf_cstr(&l->message);
            return true;
        }
    }
    read_entry(l, json_array_get(l->entries, l->entry++));
    return true;
}

/* ---- addresses on one line, as a mail program copies them ---- */

/* Takes the text up to the next separator behind an address: names may have commas. */
static struct pr_slice next_of_line(struct pr_slice *s)
{
    size_t n = PR_MIN(pr_slice_find(*s, '@'), s->len);
    while (n < s->len && s->ptr[n] != ',' && s->ptr[n] != ';' && s->ptr[n] != '\t' && s->ptr[n] != ' ')
        n++;
    struct pr_slice item = pr_text_trim(pr_slice_head(*s, n));
    while (n < s->len && (s->ptr[n] == ',' || s->ptr[n] == ';' || s->ptr[n] == '\t' || s->ptr[n] == ' '))
        n++;
    *s = pr_slice_from(*s, n);
    return bare(item);
}

/* Several lines of that kind could be senders and recipients. */
static bool is_one_line(struct pr_slice text)
{
    size_t n = 0;
    struct pr_slice line;
    if (!pr_text_line(&text, &line) || past_remarks(text).len > 0)
        return false;
    text = pr_text_trim(line);
    for (; text.len > 0; n++)
        if (!is_address(next_of_line(&text)))
            return false;
    return n > 1;
}

/* ---- CSV ---- */

static char separator_of(struct pr_slice line)
{
    bool quoted = false;
    for (size_t i = 0; i < line.len; i++) {
        quoted = quoted != (line.ptr[i] == '"');
        if (!quoted && (line.ptr[i] == ',' || line.ptr[i] == ';' || line.ptr[i] == '\t'))
            return line.ptr[i];
    }
    return ',';
}

/* The separator with which the line is a header row that names the address; 0: there is none. */
static char header_separator(struct pr_slice text, struct pr_slice line, struct cli_csv *r)
{
    size_t most = 0;
    char found = 0;
    for (const char *s = ",;\t|"; *s != '\0' && !has(line, '@'); s++) {
        struct pr_slice rest = text;
        bool named = false, sound = cli_csv_next(&rest, (char[]){*s, '\0'}, r);
        for (size_t i = 0; i < r->n; i++) {
            named = named || cli_column_holds(r->fields[i]) >= CLI_HOLDS_ADDRESS;
            sound = sound && !has(r->fields[i], '@');
        }
        if (named && sound && r->n > most) {
            most = r->n;
            found = *s;
        }
    }
    return found;
}

/* Titles may have addresses too, such as that of the account. A line that is only an address is no title. */
static size_t count_titles(struct pr_slice text, struct cli_csv *r)
{
    struct pr_slice line, rest = text;
    for (size_t n = 0; n < TITLES_MAX && pr_text_line(&rest, &line) && !is_address(pr_text_trim(line)); n++, text = rest)
        if (header_separator(text, line, r) != 0)
            return n;
    return 0;
}

static void take_record(struct cli_address_list *l, char separator)
{
    struct pr_slice line, rest = l->rest;
    bool sound = cli_csv_next(&rest, (char[]){separator, '\0'}, &l->record);
    /* Two stray quotes look like one field of several lines. */
    if (!sound || (l->record.lines > 1 && l->begun && l->n_columns > 1 && l->record.n > l->n_columns)) {
        l->fault = "a quote is not closed";
        l->after_open_quote = true;
        (void)pr_text_line(&l->rest, &line);
        l->lines++;
        return;
    }
    l->rest = rest;
    l->lines += l->record.lines;
}

static void read_header(struct cli_address_list *l, struct pr_slice line, char separator)
{
    l->header = pr_text_trim(line);
    l->n_columns = l->record.n;
    l->separator[0] = l->record.n > 1 ? separator : '\0';
    json_decref(l->names);
    l->names = json_array();
    for (size_t i = 0; i < l->record.n; i++) {
        l->holds[i] = cli_column_holds(l->record.fields[i]);
        (void)json_array_append_new(l->names, json_stringn_nocheck(l->record.fields[i].ptr, l->record.fields[i].len));
    }
}

/* Below a header row whose first column is not the address, "#" may begin a number. */
static bool is_comment(const struct cli_address_list *l, struct pr_slice text)
{
    bool numbered = l->separator[0] != '\0' && l->holds[0] < CLI_HOLDS_ADDRESS && text.len > 1 && pr_is_digit(text.ptr[1]);
    return is_remark(text) && !numbered;
}

static bool next_csv(struct cli_address_list *l)
{
    struct pr_slice line, rest;
    while (rest = l->rest, pr_text_line(&rest, &line)) {
        struct pr_slice text = pr_text_trim(line);
        bool title = l->lines < l->titles, header = !l->begun && !has(line, '@');
        char named = header ? header_separator(l->rest, line, &l->record) : 0;
        l->line = l->lines + 1;
        if (text.len == 0 || (named == 0 && is_comment(l, text)) || title || pr_slice_eq(text, l->header) ||
            (!l->begun && pr_slice_istarts(text, PR_SLICE_LIT("sep=")))) {
            l->rest = rest;
            l->lines++;
            l->fault = title && text.len > 0 && !is_remark(text) && has(text, '@') ? "an address above the header row is not read" : NULL;
            if (l->fault != NULL)
                return true;
            continue;
        }
        char separator = named != 0 ? named : l->separator[0] != '\0' ? l->separator[0] : separator_of(line);
        take_record(l, separator);
        if (l->fault != NULL)
            return true;
        bool filled = false, addressed = false;
        for (size_t i = 0; i < l->record.n; i++) {
            filled = filled || l->record.fields[i].len > 0;
            addressed = addressed || has(l->record.fields[i], '@');
        }
        if (!filled)
            continue;
        if (header && !addressed && (named != 0 || !l->named)) {
            read_header(l, line, separator);
            l->named = named != 0;
            continue;
        }
        l->begun = true;
        l->after_open_quote = l->after_open_quote && l->record.n != l->n_columns;
        read_record(l);
        if (l->after_open_quote && l->record.n > 1 && l->n_columns > 1)
            l->fault = "its columns do not match the header row, so it may be the rest of the field above";
        return true;
    }
    return false;
}

void cli_address_list_init(struct cli_address_list *l, struct pr_slice text)
{
    *l = (struct cli_address_list){.rest = text, .file = ""};
    struct pr_slice start = past_remarks(text);
    l->form = cli_json_begins(start) ? CLI_LIST_JSON : is_one_line(start) ? CLI_LIST_ONE_LINE : CLI_LIST_CSV;
    if (l->form == CLI_LIST_CSV)
        l->titles = count_titles(text, &l->record);
    else if (l->form == CLI_LIST_ONE_LINE && pr_text_line(&start, &l->rest))
        l->rest = pr_text_trim(l->rest);
}

void cli_address_list_fini(struct cli_address_list *l)
{
    cli_csv_fini(&l->record);
    json_decref(l->entries);
    json_decref(l->names);
    pr_buf_fini(&l->reason);
    pr_buf_fini(&l->message);
    pr_buf_fini(&l->tags);
}

bool cli_address_list_next(struct cli_address_list *l)
{
    for (unsigned k = 0; k < CLI_COLUMN_NR; k++)
        l->of[k] = PR_SLICE_LIT("");
    l->says = (struct cli_export_verdict){.cause = MAIL_CAUSE_NR};
    pr_buf_clear(&l->tags);
    l->fault = NULL;
    pr_buf_clear(&l->message);
    if (l->form != CLI_LIST_ONE_LINE)
        return l->form == CLI_LIST_JSON ? next_json(l) : next_csv(l);
    l->line = 1;
    l->of[CLI_COLUMN_ADDRESS] = next_of_line(&l->rest);
    return l->of[CLI_COLUMN_ADDRESS].len > 0;
}
