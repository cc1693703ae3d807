/* cells.h - what one cell of a spreadsheet can mean: an address, yes or no, a number, a date.
 *
 * Thread: any. Pure. */
#ifndef PR_DEPLOY_CLI_LISTS_CELLS_H
#define PR_DEPLOY_CLI_LISTS_CELLS_H

#include "common/base/buf.h"

/* Without a name before it or "mailto:". Empty: the cell is not one address. */
struct pr_slice cli_cell_address(struct pr_slice cell);
/* Is it UTF-8 without control characters, and short enough to name a tenant or a list? */
bool cli_cell_is_name(struct pr_slice cell);

/* Letters and digits in lower case, so that "Opted out" is "optedout". Empty if it is too long for that. */
struct cli_word {
    char text[96]; /* with a space at each end */
};
struct cli_word cli_cell_word(struct pr_slice cell);
/* words: with a space before and after each. */
bool cli_word_in(const struct cli_word *word, const char *words);

/* Empty, or what programs and people write for that, like NULL or N/A. */
bool cli_cell_is_blank(struct pr_slice cell);
/* Like #N/A or #REF!. */
bool cli_cell_is_error(struct pr_slice cell);

enum cli_answer { CLI_ANSWER_NONE, CLI_ANSWER_YES, CLI_ANSWER_NO };
/* For 1, 0 and the words for yes, no, true and false in the languages of Europe. */
enum cli_answer cli_cell_answer(struct pr_slice cell);

/* mark: the decimal one, '.' or ','. It may have groups of digits and a currency. */
bool cli_cell_number(struct pr_slice cell, char mark, double *ret);

struct cli_date {
    char text[64]; /* ISO 8601 */
};
/* day_first: how 01/02/2027 is read. */
bool cli_cell_date(struct pr_slice cell, bool day_first, struct cli_date *ret);

#endif
