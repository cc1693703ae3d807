/* json_entries.h - finds the entries of a list of addresses in JSON: in an array, wrapped in objects, or one on each
 * line.
 *
 * Thread: any. Pure. */
#ifndef PR_DEPLOY_CLI_COMMANDS_SUPPRESS_JSON_ENTRIES_H
#define PR_DEPLOY_CLI_COMMANDS_SUPPRESS_JSON_ENTRIES_H

#include <jansson.h>

#include "common/base/buf.h"

bool cli_json_begins(struct pr_slice text);
/* Takes the next value from *text, which begins with it, and returns a new array of its entries: objects or strings,
 * and what stands among them. NULL: it is not valid; then *text moves to the next line that begins an object, and
 * *reterr says why. */
json_t *cli_json_entries(struct pr_slice *text, json_error_t *reterr);

#endif
