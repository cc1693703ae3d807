/* readers.h - turns the rows of a list into the recipient lines of a stream.
 *
 * A column "First Name" gives the values `First Name` and `first_name`, as far as the letter mentions them.
 * Owns: the list's text. Thread: one at a time. Errors: exit codes, after saying why. */
#ifndef PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_READERS_H
#define PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_READERS_H

#include <jansson.h>

#include "common/base/map.h"
#include "deploy/cli/commands/suppress/address_list.h"

enum cli_reader {
    CLI_READER_GOOD,
    CLI_READER_KNOWN,
    CLI_READER_REPEATED,
    CLI_READER_INVALID,
    CLI_READER_SUPPRESSED,
    CLI_READER_NR
};

struct cli_readers {
    struct cli_address_list list; /* has the line of the last row, and its fault */
    size_t size;                  /* of the text, of which list.rest is left */
    json_t *columns;              /* the index for each name of a value; null if two columns have the name */
    /* Private. */
    json_t *used;
    struct pr_slice mapped;
    size_t released;
    struct pr_buf text, converted, scratch;
    struct pr_map seen;
    bool peeked, said_charset;
};

/* letter: all texts that may name values; NULL: they are not known. Call cli_readers_fini in any case. */
int cli_readers_open(struct cli_readers *r, const char *path, const char *letter);
void cli_readers_fini(struct cli_readers *r);
/* Appends the line if the row is good; with `to` in place of its address unless that is NULL. CLI_READER_NR: the end.
 */
enum cli_reader cli_readers_next(struct cli_readers *r, const char *to, struct pr_buf *out);

/* Appends text that is not UTF-8. False: it does not seem to be Windows-1252 either. */
bool cli_western_decode(struct pr_slice text, struct pr_buf *out);

#endif
