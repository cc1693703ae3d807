#include "deploy/cli/lists/cells.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/base/scan.h"
#include "common/base/text.h"
#include "common/mail/suppression.h"

static bool has(struct pr_slice s, char c) { return pr_slice_find(s, c) != SIZE_MAX; }

/* ---- addresses ---- */

bool cli_cell_is_name(struct pr_slice cell)
{
    struct pr_text_fault fault;
    return cell.len <= MAIL_SUPPRESS_NAME_MAX && pr_text_check(cell, cell, &fault) == 0 && !has(cell, '\t') &&
           !pr_slice_eq_str(cell, "*");
}

struct pr_slice cli_cell_address(struct pr_slice cell)
{
    if (!has(cell, '@'))
        return PR_SLICE_LIT("");
    size_t open = cell.ptr[cell.len - 1] == '>' ? pr_slice_rfind(cell, '<') : SIZE_MAX;
    if (open != SIZE_MAX) {
        struct pr_slice name = pr_slice_head(cell, open);
        struct pr_slice inner = pr_text_trim(pr_slice(cell.ptr + open + 1, cell.len - open - 2));
        if (!has(name, '@') || (!has(name, '<') && pr_slice_find_slice(name, inner) != SIZE_MAX))
            cell = inner;
    }
    if (pr_slice_istarts(cell, PR_SLICE_LIT("mailto:")))
        cell = pr_slice_from(cell, strlen("mailto:"));
    return has(cell, '@') && pr_mail_suppression_address_valid(cell) && cli_cell_is_name(cell) ? cell
                                                                                               : PR_SLICE_LIT("");
}

/* ---- words ---- */

/* For the letters of the words that we know. */
static uint32_t lower_case(uint32_t c)
{
    if ((c >= U'À' && c <= U'Þ') || (c >= U'А' && c <= U'Я'))
        return c + 32;
    return c == U'Ł' ? U'ł' : c;
}

struct cli_word cli_cell_word(struct pr_slice cell)
{
    struct cli_word word;
    word.text[0] = ' ';
    char *to = word.text + 1;
    for (size_t n; cell.len > 0 && cell.len < sizeof word.text - 2; cell = pr_slice_from(cell, PR_MAX(n, (size_t)1))) {
        uint32_t c = 0;
        n = pr_is_alnum(cell.ptr[0]) ? 1 : pr_utf8_first(cell, &c);
        if (pr_is_alnum(cell.ptr[0])) {
            *to++ = pr_lower(cell.ptr[0]);
        } else if (n == 2) {
            *to++ = (char)(0xc0 | lower_case(c) >> 6);
            *to++ = (char)(0x80 | (lower_case(c) & 0x3f));
        } else if (n > 2) {
            to = mempcpy(to, cell.ptr, n);
        }
    }
    to[0] = ' ';
    to[1] = '\0';
    return word;
}

bool cli_word_in(const struct cli_word *word, const char *words)
{
    return word->text[1] != ' ' && strstr(words, word->text) != NULL; /* most cells of a row are empty */
}

bool cli_cell_is_blank(struct pr_slice cell)
{
    static const char *const blanks[] = {"null", "(null)", "\\N", "none", "N/A", "-", "--", "–", "—", "[]", "{}"};
    if (cell.len > strlen("(null)"))
        return pr_slice_starts(cell, PR_SLICE_LIT("0000-00-00"));
    return cell.len == 0 || PR_IS_ONE_OF(cell, blanks) || pr_slice_eq_str(cell, "NaN");
}

bool cli_cell_is_error(struct pr_slice cell)
{
    static const char *const errors[] = {"#N/A", "#NV", "#N/D", "#N/B", "#Н/Д"};
    return cell.len > 2 && cell.ptr[0] == '#' && !has(cell, ' ') &&
           (PR_IS_ONE_OF(cell, errors) || cell.ptr[cell.len - 1] == '!' || cell.ptr[cell.len - 1] == '?');
}

enum cli_answer cli_cell_answer(struct pr_slice cell)
{
    struct cli_word word = cli_cell_word(cell);
    if (pr_slice_eq_str(cell, "1") || pr_slice_eq_str(cell, "1.0") ||
        cli_word_in(&word, " yes y true t x on checked ✓ ✔ ☑ ✅ ja j wahr waar sant sand oui vrai si sí sì sim vero "
                           "verdadero verdadeiro tak prawda ano pravda igen igaz kyllä tosi evet да так истина "))
        return CLI_ANSWER_YES;
    if (pr_slice_eq_str(cell, "0") || pr_slice_eq_str(cell, "0.0") ||
        cli_word_in(&word, " no n false f off unchecked ✗ ✘ ☐ ❌ nein falsch nee onwaar nej nei falskt falsk non faux "
                           "não nao falso nie fałsz ne nepravda nem hamis ei epätosi hayır нет ложь "))
        return CLI_ANSWER_NO;
    return CLI_ANSWER_NONE;
}

/* ---- numbers ---- */

static bool take_prefix(struct pr_slice *s, const char *const *prefixes, size_t n)
{
    for (size_t i = 0; i < n && s->len > 0; i++)
        if (s->ptr[0] == prefixes[i][0] && pr_slice_starts(*s, pr_slice_str(prefixes[i]))) {
            *s = pr_slice_from(*s, strlen(prefixes[i]));
            return true;
        }
    return false;
}

static struct pr_slice without_unit(struct pr_slice s)
{
    static const char *const units[] = {"$",   "€",  "£",  "¥",   "₹",   "₽", "%",   "R$",  "zł",  "Kč",
                                        "kr.", "kr", "Ft", "EUR", "USD", "GBP", "CHF", "PLN", "SEK", "CAD"};
    if (s.len == 0 || (pr_is_digit(s.ptr[0]) && pr_is_digit(s.ptr[s.len - 1])) ||
        take_prefix(&s, units, PR_ARRAY_LEN(units)))
        return pr_text_trim(s);
    for (size_t i = 0; i < PR_ARRAY_LEN(units); i++)
        if (pr_slice_iends(s, pr_slice_str(units[i])))
            return pr_text_trim(pr_slice_head(s, s.len - strlen(units[i])));
    return s;
}

static bool take_minus(struct pr_slice *s)
{
    static const char *const signs[] = {"-", "−"};
    if (s->len > 2 && s->ptr[0] == '(' && s->ptr[s->len - 1] == ')') { /* as accountants write it */
        *s = pr_slice(s->ptr + 1, s->len - 2);
        return true;
    }
    *s = pr_slice_from(*s, pr_slice_starts(*s, PR_SLICE_LIT("+")));
    return take_prefix(s, signs, PR_ARRAY_LEN(signs));
}

static size_t move_digits(struct pr_slice *s, char **to)
{
    size_t n = 0;
    for (; n < s->len && pr_is_digit(s->ptr[n]); n++)
        *(*to)++ = s->ptr[n];
    *s = pr_slice_from(*s, n);
    return n;
}

bool cli_cell_number(struct pr_slice cell, char mark, double *ret)
{
    const char *const gaps[] = {mark == '.' ? "," : ".", " ", "'", "’", "\u00a0", "\u202f"};
    char plain[64] = "", *to = plain, *end;
    bool negative = take_minus(&cell);
    cell = without_unit(cell);
    negative = negative || take_minus(&cell);
    if (cell.len >= sizeof plain)
        return false;
    size_t group = move_digits(&cell, &to), groups = 1;
    /* In India the groups before the last have two digits. */
    while (group >= PR_MIN(groups, (size_t)2) && group <= 3 && plain[0] != '0' &&
           take_prefix(&cell, gaps, PR_ARRAY_LEN(gaps))) {
        group = move_digits(&cell, &to);
        groups++;
    }
    if (groups > 1 && group != 3)
        return false;
    if (cell.len > 0 && cell.ptr[0] == mark) {
        *to++ = '.';
        cell = pr_slice_from(cell, 1);
        (void)move_digits(&cell, &to);
    }
    if (cell.len > 0 && (to == plain || cell.len < 3 || pr_upper(cell.ptr[0]) != 'E' || pr_is_digit(cell.ptr[1])))
        return false; /* an exponent needs its sign, because 12E3 may be a code */
    (void)snprintf(to, sizeof plain - (size_t)(to - plain), "%.*s", PR_SLICE_ARG(cell));
    *ret = strtod(plain, &end) * (negative ? -1 : 1);
    return end != plain && *end == '\0' && isfinite(*ret);
}

/* ---- dates ---- */

static const char *take_day(const char *text, bool day_first, struct tm *ret)
{
    const char *const forms[] = {"%Y-%m-%d",
                                 "%Y/%m/%d",
                                 "%Y.%m.%d",
                                 "%d. %m. %Y",
                                 day_first ? "%d/%m/%Y" : "%m/%d/%Y",
                                 day_first ? "%d-%m-%Y" : "%m-%d-%Y",
                                 "%d %b %Y",
                                 "%d-%b-%Y",
                                 "%b %d, %Y",
                                 "%b %d %Y",
                                 "%a, %b %d, %Y",
                                 "%a, %d %b %Y"};
    bool is_numeric = strspn(text, "0123456789-/. ") >= strlen("1/1/2027");
    for (size_t i = 0; i < PR_ARRAY_LEN(forms); i++) {
        if (is_numeric && strchr(forms[i], 'b') != NULL) /* comparing the names of months is slow */
            break;
        *ret = (struct tm){0};
        const char *rest = strptime(text, forms[i], ret);
        struct tm normal = *ret;
        /* A year of two digits does not tell its century. */
        if (rest != NULL && ret->tm_year >= 1000 - 1900 && timegm(&normal) != -1 && normal.tm_mday == ret->tm_mday)
            return rest;
    }
    return NULL;
}

bool cli_cell_date(struct pr_slice cell, bool day_first, struct cli_date *ret)
{
    static const char *const times[] = {"%I:%M:%S %p", "%I:%M %p", "%H:%M:%S", "%H:%M"};
    char text[sizeof ret->text - 20];
    struct tm day, time;
    if (cell.len >= sizeof text || !pr_no_controls(cell))
        return false;
    (void)snprintf(text, sizeof text, "%.*s", PR_SLICE_ARG(cell));
    const char *rest = take_day(text, day_first, &day), *zone = NULL;
    if (rest == NULL || (*rest != '\0' && strchr("T, ", *rest) == NULL))
        return false;
    time = day;
    for (size_t i = 0; *rest != '\0' && zone == NULL && i < PR_ARRAY_LEN(times); i++) {
        time = day;
        zone = strptime(rest + strspn(rest, "T, "), times[i], &time);
    }
    if (zone == NULL && *rest != '\0')
        return false;
    zone = zone == NULL ? rest : zone;
    zone += *zone == '.' ? strspn(zone, ".0123456789") : 0;
    zone += strspn(zone, " ");
    bool is_utc = *zone == '\0' || pr_has_word(PR_SLICE_LIT("Z UTC GMT"), pr_slice_str(zone));
    size_t n = strftime(ret->text, sizeof ret->text, "%Y-%m-%dT%H:%M:%S", &time);
    (void)snprintf(ret->text + n, sizeof ret->text - n, "%s", is_utc ? "Z" : zone);
    return is_utc || ((*zone == '+' || *zone == '-') && zone[1 + strspn(zone + 1, ":0123456789")] == '\0');
}
