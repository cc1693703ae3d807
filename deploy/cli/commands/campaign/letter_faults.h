/* letter_faults.h - finds what would reach the readers of a letter as a raw tag or a dead link.
 *
 * Borrows: the text. Thread: any. Errors: none. */
#ifndef PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_LETTER_FAULTS_H
#define PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_LETTER_FAULTS_H

#include <jansson.h>

#include "common/base/slice.h"

struct cli_faults {
    /* found: a part of the text. problem: the rest of a sentence about it. */
    void (*on_fault)(void *data, struct pr_slice found, const char *problem);
    void *data;
};

/* The tags of other mailing services. */
void cli_faults_of_tags(const struct cli_faults *f, struct pr_slice text, bool html);
/* Names of these columns in brackets that are not ours, such as {city}. */
void cli_faults_of_brackets(const struct cli_faults *f, struct pr_slice text, bool html, const json_t *columns);
/* has_folder: local pictures will be embedded. */
void cli_faults_of_links(const struct cli_faults *f, struct pr_slice html, bool has_folder);
/* Why this address leads nowhere, wherever it is used; or NULL. */
const char *cli_fault_of_url(struct pr_slice url);

#endif
