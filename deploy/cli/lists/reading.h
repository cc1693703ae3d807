/* reading.h - how a column that a letter tests is read: as text, yes or no, numbers or dates. All its cells decide that
 * together. A cell is always printed as it was typed.
 *
 * Borrows: the list. Thread: one at a time. Errors: exit codes, after saying which option settles the question. */
#ifndef PR_DEPLOY_CLI_LISTS_READING_H
#define PR_DEPLOY_CLI_LISTS_READING_H

#include "deploy/cli/lists/list.h"

enum cli_form {
    CLI_FORM_TEXT,
    CLI_FORM_YES_NO,
    CLI_FORM_POINT, /* numbers, by their decimal mark */
    CLI_FORM_COMMA,
    CLI_FORM_DAY_FIRST,
    CLI_FORM_MONTH_FIRST,
    CLI_FORM_NR
};

/* The first cell of some kind, and how many there are. */
struct cli_sighting {
    size_t n, line;
    char cell[48];
};

struct cli_reading {
    /* The caller sets these. */
    const struct cli_list *list;
    size_t column;
    unsigned uses;    /* bits of enum hb_use */
    json_t *compared; /* the texts that the letter compares it with, or NULL */
    bool is_unknown;  /* the letter cannot be seen, so it may test the column or not */
    /* Private. */
    enum cli_form form;
    bool is_given;
    size_t yes, no, numbers, zeros, clear_words;
    bool has_prose; /* a cell that is not a code like NO or SWE */
    struct cli_sighting words, others, near_miss;
    struct cli_sighting only[2], either; /* readable in one of two forms, or differently in each */
};

bool cli_reading_is_needed(const struct cli_reading *r);
/* With the form that --read-as names. */
int cli_reading_set(struct cli_reading *r, struct pr_slice form);
/* Each cell is shown once before the decision. */
void cli_reading_see(struct cli_reading *r, struct pr_slice cell);
int cli_reading_decide(struct cli_reading *r);
const char *cli_reading_describe(const struct cli_reading *r);
/* Appends the cell as a JSON value for the letter. Returns NULL, or what it should have been. */
const char *cli_reading_write(const struct cli_reading *r, struct pr_slice cell, struct pr_buf *out);

#endif
