/* nodes.h - the schedulers that a command asks: the members of the cluster, as the first node that answers names them.
 * Those in cluster.nodes are asked directly, and the others through that node. So the file needs only one of them.
 *
 * Borrows: addresses from the configuration. Thread: main. Errors: exit codes, after saying why unless api.quiet. */
#ifndef PR_DEPLOY_CLI_CLIENT_NODES_H
#define PR_DEPLOY_CLI_CLIENT_NODES_H

#include <jansson.h>
#include <netinet/in.h>

#include "common/conf/config.h"
#include "common/net/client/calls.h"

enum { CLI_NODES_MAX = 160 /* all members, and those that ask to join */, CLI_NODE_NAME_MAX = 63 };

struct cli_node {
    char name[CLI_NODE_NAME_MAX + 1];
    const struct pr_hostport *at; /* NULL: it has no admin address */
    bool through;                 /* `at` is another node, which passes the request on */
};

struct cli_nodes {
    struct cli_node items[CLI_NODES_MAX];
    size_t n;  /* 0: not asked yet */
    bool sure; /* a node has answered; otherwise these are the nodes of the file */
    /* The addresses of a name that cli_api_learn_at has asked. */
    char name[256];
    struct pr_hostport found[CLI_NODES_MAX];
    char found_text[CLI_NODES_MAX][INET6_ADDRSTRLEN];
};

struct api;
/* Asks at the first call. There is at least one. */
const struct cli_nodes *cli_api_nodes(struct api *a);
/* Asks every address of the name, since some may be empty nodes. True: one is in a cluster, whose members are now the
 * nodes. */
bool cli_api_learn_at(struct api *a, const struct pr_hostport *at);
/* The next call of cli_api_nodes asks again. */
void cli_api_forget_nodes(struct api *a);
/* NULL: there is none. */
const struct cli_node *cli_api_node_named(struct api *a, const char *name);

struct cli_question {
    struct pr_http_pending pending; /* the caller frees pending.answer.body */
    const struct cli_node *node;
    struct pr_buf target, headers;
};
/* Borrows the node, the method and the body until `wait`. */
void cli_question_start(struct cli_question *q, const struct api *a, const struct cli_node *node, const char *method,
                        const char *path, struct pr_slice body);
/* CLI_OK if the node itself has answered, with whatever status. */
int cli_question_wait(struct cli_question *q, const struct api *a);

/* Both in one, for a single node. */
int cli_api_try(const struct api *a, const struct cli_node *node, const char *method, const char *path,
                struct pr_slice body, struct http_answer *ret);
/* As cli_api_call. */
int cli_api_ask(struct api *a, const struct cli_node *node, const char *method, const char *path, json_t *body,
                json_t **ret);
/* A GET that prints nothing. Returns NULL or the object; *ret_status 0: no answer. */
json_t *cli_api_glance(const struct api *a, const struct cli_node *node, const char *path, unsigned *ret_status);

#endif
