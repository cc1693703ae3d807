/* values.h - the values of fields, as people write them in a file or on the command line. The scheduler judges them.
 * Thread: any. */
#ifndef PR_DEPLOY_CLI_CUSTOMERS_VALUES_H
#define PR_DEPLOY_CLI_CUSTOMERS_VALUES_H

#include <jansson.h>

#include "common/base/slice.h"

/* The type follows from the field, so a tenant called 007 or no keeps its name. NULL: the text is not UTF-8. */
json_t *cli_customer_value(struct pr_slice field, struct pr_slice text);
/* Adds a word like rate=100/min or pools.bulk=a to the body. An empty value is null. Returns an exit code. */
int cli_customer_setting(const char *word, json_t *body);
/* The parts between commas as an array. NULL: the text is not UTF-8. */
json_t *cli_customer_words(struct pr_slice text);

#endif
