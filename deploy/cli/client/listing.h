/* listing.h - lists the messages in the queue, page by page. Thread: main. */
#ifndef PR_DEPLOY_CLI_CLIENT_LISTING_H
#define PR_DEPLOY_CLI_CLIENT_LISTING_H

#include "deploy/cli/client/api.h"

enum { CLI_LISTING_PAGE = 1000 };

/* The position of a listing. Initialise with zeros. */
struct listing {
    const char *const *members; /* of each message that are read, as in pr_tree_rows; NULL: all, without the text */
    struct pr_buf cursor; /* the caller frees it */
    uint64_t shown, total;
    bool more;
};

/* Fetches one page; l then points to the next, if there is one. query: "&key=value" of filters. */
int cli_listing_fetch(struct api *a, const char *query, uint64_t want, struct listing *l, json_t **ret);

/* Calls `each` for every message, as long as it returns CLI_OK. Returns an exit code. */
int cli_listing_each(struct api *a, const char *query, const char *const *members, int (*each)(void *data, const json_t *message), void *data);

/* The last line of mailq. */
void cli_listing_totals(uint64_t messages, uint64_t bytes, bool whole, struct pr_buf *out);
/* Prints the queue like mailq, or (json) like postqueue -j; limit 0: all. Returns an exit code. */
int cli_listing_mailq(struct api *a, const char *query, uint64_t limit, bool json);

#endif
