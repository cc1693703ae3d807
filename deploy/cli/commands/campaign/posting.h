/* posting.h - posts recipient lines to the injection API in streams of a few thousand, and repeats each line until it
 * has a final result.
 *
 * Thread: the callbacks come from two threads, one at a time. Errors: exit codes, after saying why. */
#ifndef PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_POSTING_H
#define PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_POSTING_H

#include <jansson.h>

#include "common/base/buf.h"

struct cli_posting {
    const char *url, *socket; /* the socket counts if url is NULL */
    const char *query;
    struct pr_slice head; /* the first line of each stream */
    uint64_t patience_ms; /* without progress */
    /* Appends a line, and returns the caller's number for it; 0 at the end. */
    size_t (*next)(void *data, struct pr_buf *out);
    /* Returns CLI_OK to go on. */
    int (*settled)(void *data, size_t number, struct pr_slice line, const json_t *result);
    void *data;
    /* Set by cli_post_lines. */
    bool reached;    /* the server has answered, in this call or an earlier one */
    bool unanswered; /* it may have taken lines that were not settled */
};

int cli_post_lines(struct cli_posting *p);

#endif
