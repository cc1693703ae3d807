/* readers.h - turns the rows of a list into the recipient lines of a stream.
 *
 * A column "First Name" gives the values `First Name` and `first_name`, as far as the letter uses them.
 * Owns: the list. Thread: one at a time. Errors: exit codes, after saying why. */
#ifndef PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_READERS_H
#define PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_READERS_H

#include "common/base/map.h"
#include "deploy/cli/commands/campaign/letter.h"
#include "deploy/cli/lists/audience.h"
#include "deploy/cli/lists/reading.h"

enum cli_reader {
    CLI_READER_GOOD,
    CLI_READER_KNOWN,
    CLI_READER_REPEATED,
    CLI_READER_INVALID,
    CLI_READER_SUPPRESSED,
    CLI_READER_NR
};

struct cli_readers {
    struct cli_list list; /* has the line of the last row, and its fault */
    json_t *columns;      /* the index for each name of a value; null if two columns have the name */
    bool has_readings;    /* values may have a meaning beside their text */
    /* Private. */
    json_t *used;
    struct cli_reading *readings; /* by column */
    struct cli_audience audience;
    struct pr_map addresses; /* what is known of each, by its hash */
    struct pr_buf scratch;
};

/* Opens the list that the command names, and decides how it is read. Call cli_readers_fini in any case. */
int cli_readers_open(struct cli_readers *r, const struct cli *c, const struct cli_letter *letter);
void cli_readers_fini(struct cli_readers *r);
/* Appends the line if the row is good; with `to` in place of its address unless that is NULL. CLI_READER_NR: the end.
 */
enum cli_reader cli_readers_next(struct cli_readers *r, const char *to, struct pr_buf *out);

/* A new object with the decisions, and the count of the lines that have not been rows. */
json_t *cli_readers_summary(const struct cli_readers *r);
void cli_readers_print(const json_t *summary, struct pr_buf *out);

#endif
