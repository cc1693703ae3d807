/* joining.h - the node's part in joining (common/join/README.md): it tells the bus whom the record admits, serves the
 * join port, and asks the seeds if it has a join secret.
 *
 * Owns: n->joining with its threads, and the admin API's listener for other nodes. Thread: the main one, unless noted.
 * Errors: logged. */
#ifndef PR_SCHEDULER_NODE_JOINING_H
#define PR_SCHEDULER_NODE_JOINING_H

#include "common/join/exchange.h"
#include "scheduler/api/context.h"

/* Before the identity is used. True: the node had been removed, and its queue directory has been replaced by an empty
 * one, so that it can join again. */
bool sched_joining_start_anew(struct node *n);
/* Once the node has its connections to the other nodes. */
PR_MUST_USE int sched_joining_start(struct node *n, const struct pr_conf_node *self);
/* After a change of the record, and once a second. Both do nothing without a cluster. */
void sched_joining_news(struct node *n);
void sched_joining_second(struct node *n);
/* Before the shards stop. */
void sched_joining_stop(struct node *n);

/* join_server.c: listens while a token or a secret exists. NULL: there is no such port, or no thread. */
struct join_server *sched_join_server_start(struct node *n, const struct pr_conf_node *self);
void sched_join_server_stop(struct join_server *s); /* NULL is a no-op */
/* A socket that listens on the port, as the bus would: on all addresses if the host is a name. -1: see errno. */
int sched_join_listen(const struct pr_hostport *at);

/* join_decision.c. Thread: any that may block. */
struct join_visit {
    struct node *node;
    const struct pr_conf_node *self;
    const char *peer; /* its IP address */
    struct pr_arena arena;
    /* Set by sched_join_find. */
    struct pr_join_hash hash;
    const char *secret_name; /* NULL: it is a token */
    unsigned secret_role;
};
/* The `find` of a channel; data is the visit. */
bool sched_join_find(void *data, uint64_t id, struct pr_join_hash *ret);
/* The answer borrows from the visit. */
struct pr_join_answer sched_join_decide(struct join_visit *v, const struct pr_join_request *r);

/* growth.c: a single machine becomes a cluster of one while it runs. */
void sched_growth_init(struct node *n);
void sched_growth_run(struct node *n);  /* does what the API has asked for, if anything */
void sched_growth_free(struct node *n); /* after the bus has stopped */

/* growth.c, also for a restore. The public key of that role in `dir`; the pair is made if it is missing. */
PR_MUST_USE int sched_machine_key(const char *dir, enum pr_role role, const char *name, struct pr_arena *arena,
                                  char **ret, struct pr_buf *reterr);
/* Writes a new admin token, and then the file `joined`. Returns an errno. */
enum { SCHED_ADMIN_TOKEN_SIZE = 49 };
struct pr_joined;
PR_MUST_USE int sched_machine_save(const char *dir, const struct pr_joined *joined,
                                   char ret_token[SCHED_ADMIN_TOKEN_SIZE]);

/* node_group.c: starts the connections to other nodes and connects the running shards to them. Both arguments
 * must last until the bus has stopped; the caller frees ret_options->founding. */
PR_MUST_USE int sched_node_group_grow(struct node *n, const struct pr_conf_node *self,
                                      struct shard_options *ret_options);
/* node.c */
PR_MUST_USE int sched_node_serve_http(struct node *n, const struct pr_hostport *at, struct pr_http **ret);

#endif
