/* log_search.h - searches the event log (/api/v2/log/search) page by page. Every node reaches all of it, so one that answers is enough.
 * Thread: main. */
#ifndef PR_DEPLOY_CLI_CLIENT_LOG_SEARCH_H
#define PR_DEPLOY_CLI_CLIENT_LOG_SEARCH_H

#include "deploy/cli/client/api.h"

struct cli_search {
    bool on;     /* false also if no node has answered, or none knows the request */
    bool whole;  /* it has read all, or as much as the caller wanted, from nodes that are up to date */
    bool behind; /* the newest events may be missing */
    bool lacks;  /* a shard did not answer, and has been named */
    uint64_t aged_ms; /* events before this time may be gone, and were asked for; 0: none */
    uint64_t since_ms, searched_ms; /* the log is complete since then; it was read back to then */
};

/* False: it is the last one that is wanted. */
typedef bool (*cli_search_fn)(void *data, json_t *event);
/* query: "name=value&...", escaped. Events come newest first. Prints no error: the callers also ask the nodes' memory, which does. */
struct cli_search cli_search_log(const struct api *a, const char *query, cli_search_fn on_event, void *data);
/* Says what was not searched, if anything, and sets a->missing by it. */
void cli_search_end(const struct cli_search *s, struct api *a);

/* These two return an exit code. Appends "&name=value" for each option that selects events, except --since. */
int cli_log_filter(const struct cli *c, struct pr_buf *query);
/* *age_s stays if the option is not given. */
int cli_log_age(const struct cli *c, enum cli_option option, uint64_t *age_s);

/* Of an answer about the log: its "whole_ms" if it is "aged", or 0. */
uint64_t cli_log_aged_ms(const json_t *answer);
/* True if the command names a period or a campaign, and so expects all of it. */
bool cli_log_expects_all(const struct cli *c);
/* Says that older events may be gone, and returns CLI_PARTIAL. */
int cli_log_fail_aged(uint64_t aged_ms);

/* shards: the "missing_shards" of an answer about the log, or NULL. */
void cli_note_missing_shards(const json_t *shards, const char *consequence);

#endif
