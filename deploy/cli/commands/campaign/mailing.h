/* mailing.h - one run of `campaign send`, shared by the files that do its steps.
 *
 * Thread: one at a time. Errors: exit codes, after saying why. */
#ifndef PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_MAILING_H
#define PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_MAILING_H

#include <stdio.h>

#include "deploy/cli/client/api.h"
#include "deploy/cli/commands/campaign/letter.h"
#include "deploy/cli/commands/campaign/posting.h"
#include "deploy/cli/commands/campaign/readers.h"

#define CLI_STORED_TEMPLATE "template:"
#define CLI_SUPPRESSED_LINE SIZE_MAX /* in place of its number: the reader has been counted */

enum { CLI_PATIENCE_MS = 2 * 60 * 1000 };

struct cli_mailing {
    const struct cli *c;
    struct api api; /* unused with --url */
    struct cli_letter letter;
    struct cli_readers readers;
    struct cli_posting posting;
    pr_wall at;
    json_t *hours; /* hours.h */
    FILE *checked; /* a struct cli_checked_line before each line */
    json_t *domains;
    struct pr_buf first_line; /* of the first good reader */
    size_t first_number;
    size_t rows[CLI_READER_NR], queued;
    size_t uncertain;                /* good readers of whom the queue may have lost the record */
    uint64_t earliest_ms, latest_ms; /* when earlier runs queued the copies that it knows */
    bool cancelled;                  /* while it was being sent */
    size_t percent;                  /* that the progress bar shows */
};

struct cli_checked_line {
    size_t number, len;
};

/* request.c */
bool cli_mailing_parse_time(const char *text, pr_wall *ret);
void cli_mailing_write_head(const struct cli_mailing *m, bool stored, struct pr_buf *out);

/* check.c */
void cli_mailing_progress(struct cli_mailing *m, const char *what, size_t done, size_t all);
void cli_mailing_count_invalid(struct cli_mailing *m, size_t line, const char *why);
size_t cli_mailing_next_reader(void *data, struct pr_buf *out);
void cli_mailing_print_summary(const struct cli *c, const json_t *summary, struct pr_buf *out);
int cli_mailing_check(struct cli_mailing *m, json_t *summary);

/* forecast.c */
void cli_mailing_count_domain(struct cli_mailing *m, struct pr_slice line);
json_t *cli_mailing_forecast(const struct cli_mailing *m);

/* results.c */
int cli_mailing_on_sent(void *data, size_t number, struct pr_slice line, const json_t *result);
void cli_mailing_note_earlier(struct cli_mailing *m, const json_t *result);
int cli_mailing_judge_earlier(const struct cli_mailing *m);
int cli_mailing_check_state(const struct cli_mailing *m, json_t *summary);
int cli_mailing_send(struct cli_mailing *m);

#endif
