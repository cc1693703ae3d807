/* fanout.h - sends one request to every scheduler node and merges the answers.
 *
 * Without a cluster the answer of the one node is returned unchanged. Several (nodes.h) are asked at once. A node that
 * does not answer is named on standard error and counted in api.missing, and the command ends with CLI_PARTIAL, because
 * the result may be incomplete. Thread: main. */
#ifndef PR_DEPLOY_CLI_CLIENT_FANOUT_H
#define PR_DEPLOY_CLI_CLIENT_FANOUT_H

#include "deploy/cli/client/api.h"

/* Merges one node's answer into the result, which begins as the first node's answer. */
typedef void (*api_merge_fn)(json_t *into, const json_t *answer);

/* Asks all nodes. CLI_OK when at least one has answered; otherwise the exit code of the last failure. */
int cli_api_all(struct api *a, const char *method, const char *path, json_t *body, api_merge_fn merge, json_t **ret);
/* Like cli_api_all, but "not found" (404) from a node is no failure; CLI_NOTHING if all answer that. */
int cli_api_any(struct api *a, const char *path, api_merge_fn merge, json_t **ret);
/* Returns the first positive answer: after "not found" the next node is asked. */
int cli_api_first(struct api *a, const char *path, json_t **ret);
int cli_api_first_fetch(struct api *a, const char *path, struct pr_buf *ret_body);
/* For what any node, or only one, can do: asks the one that answered last, then the others, and prefers an answer that is not `behind`.
 * A node that is away is not missing. The request may be sent more than once. */
int cli_api_one(struct api *a, const char *method, const char *path, json_t *body, json_t **ret);
/* For a request that must be sent only once: the node that answers this GET, as cli_api_one finds it. Prints nothing. */
struct cli_node cli_api_choose(struct api *a, const char *path);
/* Call this after cli_api_all: names the shards that no answer covers, because they have no leader at present, and counts
 * them as missing. */
void cli_api_want_shards(struct api *a);
/* The exit code of a command: code, or CLI_PARTIAL if a node is missing that could have changed the result. */
int cli_api_end(const struct api *a, int code);

/* Adds up numbers and joins lists; keeps the first one of texts and truth values. */
void cli_api_merge_sum(json_t *into, const json_t *answer);
/* {"destinations": [...], "all"} of queue shape: one entry per destination, the largest first. */
void cli_api_merge_shape(json_t *into, const json_t *answer);
/* The array of destinations: one entry per destination, counts added up, the state from the node that keeps its limits. */
/* Number of messages that are due, or wait for a suspended tenant or source. */
uint64_t cli_api_destination_ready(const json_t *d);
/* Number of those that deliverers have, silent ones included. */
uint64_t cli_api_destination_inflight(const json_t *d);
/* The largest number of connections there may be, used or not. */
uint64_t cli_api_destination_limit(const json_t *d);
/* The state for display; `suspended` only if an operator has suspended the destination. */
const char *cli_api_destination_state(const json_t *d);
/* Merges two nodes' reports on one destination. */
void cli_api_merge_destination(json_t *into, const json_t *from);
void cli_api_merge_destinations(json_t *into, const json_t *answer);
/* Collects the status objects under "nodes" and adds up the queue figures; ready only if all are ready. */
void cli_api_merge_status(json_t *into, const json_t *answer);

#endif
