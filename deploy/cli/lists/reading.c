#include "deploy/cli/lists/reading.h"

#include <stdio.h>

#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/handlebars/handlebars.h"
#include "deploy/cli/lists/cells.h"

enum { JUDGED = HB_TESTED | HB_COMPARED | HB_AS_NUMBER | HB_AS_DATE };

static const char *const form_names[CLI_FORM_NR] = {"text", "yes/no", "1,234.5", "1.234,5", "DD/MM/YYYY", "MM/DD/YYYY"};

bool cli_reading_is_needed(const struct cli_reading *r)
{
    return (r->uses & JUDGED) != 0 || r->is_given || r->is_unknown;
}

int cli_reading_set(struct cli_reading *r, struct pr_slice form)
{
    r->form = (enum cli_form)pr_name_iindex(form, form_names, CLI_FORM_NR);
    r->is_given = true;
    if (r->form == CLI_FORM_NR)
        return cli_fail(CLI_USAGE, "--read-as takes COLUMN=FORM, where FORM is text, yes/no, 1,234.5, 1.234,5, "
                                   "DD/MM/YYYY or MM/DD/YYYY");
    return CLI_OK;
}

const char *cli_reading_describe(const struct cli_reading *r)
{
    static const char *const forms[CLI_FORM_NR] = {"text",
                                                   "yes or no",
                                                   "numbers like 1,234.5",
                                                   "numbers like 1.234,5",
                                                   "dates, the day before the month",
                                                   "dates, the month before the day"};
    bool has_order = r->is_given || r->only[0].n + r->only[1].n > 0;
    if (r->form == CLI_FORM_YES_NO && r->words.n == 0 && r->numbers > 0)
        return "numbers, of which zero means no";
    return r->form >= CLI_FORM_DAY_FIRST && !has_order ? "dates" : forms[r->form];
}

static struct pr_slice literal_at(const struct cli_reading *r, size_t i)
{
    return pr_slice_str(json_string_value(json_array_get(r->compared, i)));
}

static bool as_any_number(struct pr_slice cell, double *ret)
{
    return cli_cell_number(cell, '.', ret) || cli_cell_number(cell, ',', ret);
}

/* ---- all cells ---- */

static void sight(struct cli_sighting *s, const struct cli_reading *r, struct pr_slice cell)
{
    if (s->n++ > 0)
        return;
    s->line = r->list->rows.line;
    (void)snprintf(s->cell, sizeof s->cell, "%.*s", PR_SLICE_ARG(pr_utf8_head(cell, sizeof s->cell - 1)));
}

static void see_two_ways(struct cli_reading *r, struct pr_slice cell)
{
    bool fits[2], differs;
    if ((r->uses & HB_AS_DATE) != 0) {
        struct cli_date dates[2] = {0};
        fits[0] = cli_cell_date(cell, true, &dates[0]);
        fits[1] = cli_cell_date(cell, false, &dates[1]);
        differs = strcmp(dates[0].text, dates[1].text) != 0;
    } else {
        double numbers[2] = {0};
        fits[0] = cli_cell_number(cell, '.', &numbers[0]);
        fits[1] = cli_cell_number(cell, ',', &numbers[1]);
        differs = numbers[0] != numbers[1];
    }
    if (fits[0] != fits[1])
        sight(&r->only[fits[1]], r, cell);
    else if (fits[0] && differs)
        sight(&r->either, r, cell);
}

static void see_comparisons(struct cli_reading *r, struct pr_slice cell)
{
    bool is_near = false;
    for (size_t i = 0; i < json_array_size(r->compared); i++) {
        if (pr_slice_eq(literal_at(r, i), cell))
            return;
        is_near = is_near || pr_slice_ieq(literal_at(r, i), cell);
    }
    if (is_near)
        sight(&r->near_miss, r, cell);
}

static bool is_code(struct pr_slice cell, size_t longest)
{
    for (size_t i = 0; i < cell.len; i++)
        if (cell.ptr[i] < 'A' || cell.ptr[i] > 'Z')
            return false;
    return cell.len <= longest;
}

void cli_reading_see(struct cli_reading *r, struct pr_slice cell)
{
    static const char *const clear[] = {"yes", "no", "true", "nein", "wahr", "falsch", "oui", "vrai", "faux", "falso"};
    double number;
    if (cli_cell_is_blank(cell) || cli_cell_is_error(cell))
        return;
    if ((r->uses & (HB_COMPARED | HB_AS_NUMBER | HB_AS_DATE)) != 0)
        see_two_ways(r, cell);
    if ((r->uses & (HB_AS_NUMBER | HB_AS_DATE)) != 0)
        return;
    see_comparisons(r, cell);
    if (as_any_number(cell, &number)) {
        r->numbers++;
        r->zeros += number == 0;
        return;
    }
    enum cli_answer answer = cli_cell_answer(cell);
    r->has_prose = r->has_prose || !is_code(cell, answer == CLI_ANSWER_NONE ? 3 : 2);
    r->yes += answer == CLI_ANSWER_YES;
    r->no += answer == CLI_ANSWER_NO;
    r->clear_words += PR_IS_ONE_OF(cell, clear);
    if (!pr_slice_ieq_str(cell, "false")) /* that is never a name or a code, and is false among text too */
        sight(answer == CLI_ANSWER_NONE ? &r->others : &r->words, r, cell);
}

/* ---- the decision ---- */

/* what: says what is unclear about the cell. */
static int ask(const struct cli_reading *r, const struct cli_sighting *s, const char *what, enum cli_form first)
{
    char options[2][16];
    for (size_t i = 0; i < 2; i++)
        (void)snprintf(options[i], sizeof options[i], "=%s", form_names[first + i]);
    return cli_fail(CLI_USAGE, "%s:%zu: the letter tests \"%s\", where \"%s\" %s. Add --read-as %s or --read-as %s",
                    r->list->path, s->line, cli_list_label(r->list, r->column).text, s->cell, what,
                    cli_list_argument(r->list, r->column, options[0]).text,
                    cli_list_argument(r->list, r->column, options[1]).text);
}

static int choose_of_two(struct cli_reading *r, enum cli_form first)
{
    r->form = first + (r->only[1].n > 0);
    if (r->only[0].n > 0 && r->only[1].n > 0)
        return ask(r, &r->only[r->only[1].n <= r->only[0].n], "is not written like other cells", first);
    if (r->only[0].n + r->only[1].n == 0 && r->either.n > 0)
        return ask(r, &r->either, "can be read in two ways", first);
    return CLI_OK;
}

static bool is_named_for_codes(const struct cli_reading *r)
{
    struct cli_word name = cli_cell_word(cli_rows_name(&r->list->rows, r->column));
    return strstr(name.text, "country") != NULL ||
           cli_word_in(&name, " land pays país pais lang language locale state region gender sex initial ");
}

/* Is it unclear whether the words in the column are answers? NO is also Norway, and Nie is a name. */
static bool has_doubtful_words(const struct cli_reading *r)
{
    size_t yes = r->yes + r->numbers - r->zeros, no = r->no + r->zeros;
    if (r->others.n == 0)
        return r->words.n > 0 && yes + r->zeros == 0 && !r->has_prose;
    if (yes > 0 && no > 0 && yes + no >= r->others.n)
        return true;
    return r->has_prose && (r->clear_words > 0 || r->words.n * 3 >= r->others.n);
}

static bool is_compared_with_number(const struct cli_reading *r)
{
    double number;
    for (size_t i = 0; i < json_array_size(r->compared); i++)
        if (cli_cell_number(literal_at(r, i), '.', &number))
            return true;
    return false;
}

int cli_reading_decide(struct cli_reading *r)
{
    bool all_numbers = r->numbers > 0 && r->others.n + r->yes + r->no == 0;
    if (r->is_given)
        return CLI_OK;
    if ((r->uses & HB_AS_DATE) != 0)
        return choose_of_two(r, CLI_FORM_DAY_FIRST);
    if ((r->uses & HB_AS_NUMBER) != 0 ||
        (all_numbers && r->only[0].n * r->only[1].n == 0 && is_compared_with_number(r)))
        return choose_of_two(r, CLI_FORM_POINT);
    bool has_codes = is_named_for_codes(r), is_doubtful = !has_codes && has_doubtful_words(r);
    r->form = r->others.n > 0 || has_codes || is_doubtful ? CLI_FORM_TEXT : CLI_FORM_YES_NO;
    if (is_doubtful && (r->uses & HB_TESTED) != 0)
        return ask(r, r->others.n > 0 && r->others.n <= r->yes + r->no + r->numbers ? &r->others : &r->words,
                   "leaves it open whether the column says yes and no", CLI_FORM_TEXT);
    if (r->form == CLI_FORM_TEXT && r->near_miss.n > 0)
        return cli_fail(CLI_USAGE,
                        "%s:%zu: \"%s\" differs only in its capitals from what the letter compares it with. Write both "
                        "alike, or add --read-as %s if they are meant to differ",
                        r->list->path, r->near_miss.line, r->near_miss.cell,
                        cli_list_argument(r->list, r->column, "=text").text);
    return CLI_OK;
}

/* ---- one cell ---- */

/* CLI_ANSWER_NONE for a number other than 0 and 1, and for text. */
static enum cli_answer answer_of(struct pr_slice cell)
{
    double number;
    return as_any_number(cell, &number) && number == 0 ? CLI_ANSWER_NO : cli_cell_answer(cell);
}

static bool is_false(const struct cli_reading *r, struct pr_slice cell)
{
    double number;
    if (r->form == CLI_FORM_YES_NO)
        return cli_cell_is_blank(cell) || answer_of(cell) == CLI_ANSWER_NO;
    return !r->is_given && (cli_cell_is_blank(cell) || pr_slice_ieq_str(cell, "false") ||
                            (as_any_number(cell, &number) && number == 0));
}

/* The letter's own spelling of what the cell means: "yes" for TRUE, or "1000" for 1,000.00. Empty: there is none. */
static struct pr_slice as_compared(const struct cli_reading *r, struct pr_slice cell, const double *number)
{
    struct pr_slice found = PR_SLICE_LIT("");
    for (size_t i = 0; i < json_array_size(r->compared); i++) {
        struct pr_slice literal = literal_at(r, i);
        double other;
        if (pr_slice_eq(literal, cell))
            return PR_SLICE_LIT("");
        if (number != NULL ? !pr_is_number(cell) && cli_cell_number(literal, '.', &other) && other == *number
                           : answer_of(cell) != CLI_ANSWER_NONE && answer_of(literal) == answer_of(cell))
            found = literal;
    }
    return found;
}

static void write_cell(struct pr_slice cell, struct pr_json_item value, struct pr_slice compared, struct pr_buf *out)
{
    pr_json(out, J_OBJECT(NULL, J_SLICE(HB_CELL_TEXT, cell), value, J_SLICE_IF(HB_CELL_COMPARED, compared)));
}

static const char *write_date(const struct cli_reading *r, struct pr_slice cell, struct pr_buf *out)
{
    struct cli_date date;
    if (pr_is_number(cell) && cell.len >= strlen("100000000")) /* a Unix time */
        pr_json(out, J_SLICE(NULL, cell));
    else if (cli_cell_date(cell, r->form == CLI_FORM_DAY_FIRST, &date))
        write_cell(cell, J_STR(HB_CELL_VALUE, date.text), PR_SLICE_LIT(""), out);
    else
        return "not a date like 2027-03-01, with a year of four digits: change the format of the column";
    return NULL;
}

static const char *write_number(const struct cli_reading *r, struct pr_slice cell, struct pr_buf *out)
{
    char text[32];
    double number;
    if (!cli_cell_number(cell, r->form == CLI_FORM_POINT ? '.' : ',', &number))
        return r->form == CLI_FORM_POINT ? "not a number like 1,234.5" : "not a number like 1.234,5";
    (void)snprintf(text, sizeof text, "%.17g", number);
    if (pr_is_number(cell) && number != 0) /* an ID may have more digits than a number keeps */
        pr_json(out, J_SLICE(NULL, cell));
    else
        write_cell(cell, J_RAW(HB_CELL_VALUE, pr_slice_str(text)), as_compared(r, cell, &number), out);
    return NULL;
}

const char *cli_reading_write(const struct cli_reading *r, struct pr_slice cell, struct pr_buf *out)
{
    bool is_read = cell.len > 0 && cli_reading_is_needed(r), is_yes_no = r->form == CLI_FORM_YES_NO;
    if (cli_cell_is_error(cell) && (r->uses & JUDGED) != 0)
        return "an error of the spreadsheet";
    if (pr_slice_find(cell, '\0') != SIZE_MAX)
        return "followed by a null character";
    if (is_read && r->form >= CLI_FORM_POINT && cli_cell_is_blank(cell))
        write_cell(cell, J_STR(HB_CELL_VALUE, ""), PR_SLICE_LIT(""), out);
    else if (is_read && r->form >= CLI_FORM_POINT)
        return r->form >= CLI_FORM_DAY_FIRST ? write_date(r, cell, out) : write_number(r, cell, out);
    else if (is_read && (is_false(r, cell) || (is_yes_no && answer_of(cell) == CLI_ANSWER_YES)))
        write_cell(cell, J_BOOL(HB_CELL_VALUE, !is_false(r, cell)),
                   is_yes_no ? as_compared(r, cell, NULL) : PR_SLICE_LIT(""), out);
    else
        pr_json(out, J_SLICE(NULL, cell));
    return NULL;
}
