/* cluster_view.h - merges the nodes' reports on the cluster: its members, and each shard as its leader reports it.
 *
 * Owns: the nodes' answers. Thread: main. */
#ifndef PR_DEPLOY_CLI_CLIENT_CLUSTER_VIEW_H
#define PR_DEPLOY_CLI_CLIENT_CLUSTER_VIEW_H

#include "deploy/cli/client/request.h"

struct cluster_view {
    json_t *answers;       /* array: GET /api/v1/cluster of each node that answered */
    json_t *newest;        /* all of them merged, with the latest record of members */
    const json_t *listed[PR_BITS_MAX], *led[PR_BITS_MAX]; /* by the number of the shard; borrowed */
    size_t end;
};

/* CLI_OK when at least one node has answered. quiet: print nothing about those that do not (a->missing counts them). */
int cli_cluster_view_get(struct api *a, bool hash, bool quiet, struct cluster_view *ret);
/* The same by one request. The answers then say only whether each node is ready. */
int cli_cluster_view_summary(struct api *a, bool hash, struct cluster_view *ret);
void cli_cluster_view_fini(struct cluster_view *v);

/* Each shard lives on some of the members only. */
bool cli_cluster_view_placed(const struct cluster_view *v);
/* The numbers of all shards are below this. */
size_t cli_cluster_view_shards(const struct cluster_view *v);
/* A shard as the node with the newest record lists it; NULL: it is retired. */
const json_t *cli_cluster_view_listed(const struct cluster_view *v, size_t shard);
/* A shard as its leader reports it; NULL: no known leader. */
const json_t *cli_cluster_view_shard(const struct cluster_view *v, size_t shard);
/* A member of a shard's group, by its id in the record of members; NULL: not a member. Ids stay valid, while names of
 * removed members are no longer in the record. */
const json_t *cli_cluster_view_member(const json_t *shard, uint64_t id);
const json_t *cli_cluster_view_record(const struct cluster_view *v, const char *name);

/* Every shard has a leader, so mail is accepted and sent. */
bool cli_cluster_view_led(const struct cluster_view *v);
/* The first member that does not answer or is not ready; NULL: none. Listed nodes that are not members do not count,
 * nor do silent members that have neither mail nor a vote. */
const char *cli_cluster_view_absent(const struct cluster_view *v);
/* Every shard has a leader, and every member answers and is ready. */
bool cli_cluster_view_ready(const struct api *a, const struct cluster_view *v);
/* In addition each group has one up-to-date voter more than a majority needs, so one node may stop. */
bool cli_cluster_view_plus_one(const struct api *a, const struct cluster_view *v);

#endif
