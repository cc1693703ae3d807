/* json_entries.h - finds the entries of a list of addresses in JSON: in an array, wrapped in objects, or one on each
 * line.
 *
 * Thread: any. Pure. */
#ifndef PR_DEPLOY_CLI_LISTS_JSON_ENTRIES_H
#define PR_DEPLOY_CLI_LISTS_JSON_ENTRIES_H

#include <jansson.h>

#include "common/base/buf.h"

bool cli_json_begins(struct pr_slice text);
/* Takes the next value from *text, which begins with it. NULL: it is not valid; then *text moves to the next line that
 * begins an object, and *reterr says why. */
json_t *cli_json_take(struct pr_slice *text, json_error_t *reterr);
/* Is it one entry, and not a list of them? */
bool cli_json_is_entry(json_t *value);
/* Returns a new array of objects or strings, and what stands among them. */
json_t *cli_json_entries(json_t *value);
/* The object with an entry's fields, which some services wrap in another. */
json_t *cli_json_fields(json_t *entry);

#endif
