/* api.h - calls of the scheduler's admin API, with errors as exit codes.
 *
 * Owns: its configuration. Thread: main. */
#ifndef PR_DEPLOY_CLI_CLIENT_API_H
#define PR_DEPLOY_CLI_CLIENT_API_H

#include <jansson.h>

#include "common/base/hex.h"
#include "common/json/tree.h"
#include "common/net/client/call.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/client/nodes.h"

#define CLI_API_V2 "/api/v2/"
enum { CLI_API_NOT_HERE = 421 }; /* the node has nothing to do with the request: another may */

struct api {
    struct pr_config *config;
    uint64_t timeout_ms;
    uint64_t deadline_ms; /* for all calls together, as cli_now_ms; 0: none */
    uint64_t action;      /* makes the changes of one command one line of the audit log */
    unsigned missing;     /* nodes and shards that answers have lacked: see request.h */
    struct pr_bits named; /* those of the shards that have been printed */
    bool may_lack;        /* "not found" is a valid answer, so cli_api_one prints nothing about it */
    bool quiet;           /* print nothing about failed calls */
    bool unconfirmed;     /* changes return before they hold: see cli_api_confirm */
    bool said_unconfirmed;
    size_t one;       /* the node that cli_api_one asks first */
    struct cli_nodes nodes; /* see cli_api_nodes */
};

/* CLI_OK, or an exit code after saying why. */
int cli_api_init(struct api *a, const struct cli *c);
void cli_api_fini(struct api *a);
/* Adds the values of --reason, --dry-run and --new-name to the request body. */
void cli_api_add_wishes(const struct cli *c, json_t *body);
/* One call; an error status becomes an exit code, its message is printed. body NULL: none (borrowed). ret: new reference. */
int cli_api_call(struct api *a, const char *method, const char *path, json_t *body, json_t **ret);
/* The same for one of several nodes. */
int cli_api_call_node(struct api *a, const struct pr_hostport *to, const char *method, const char *path, json_t *body,
                      json_t **ret);
/* The end of such a call: takes the answer, which is there if code is CLI_OK. */
int cli_api_take(struct api *a, int code, struct http_answer *r, json_t **ret);
int cli_api_parse(const struct http_answer *r, json_t **ret);
/* Prints the message of an answer with an error status; returns the exit code. */
int cli_api_report_error(const struct http_answer *r);
/* Exit code for an HTTP status that is an error. */
int cli_api_exit_code(unsigned status);
/* Prints the error of a request that got no answer; returns the exit code. */
int cli_api_transport_error(const struct pr_hostport *to, int rc, const char *text);
/* That exit code alone. */
int cli_api_transport_code(int rc);

/* Appends the header that cli_http_request would send, and returns the TLS that must protect it. */
struct pr_admin_tls cli_http_authorize(const struct pr_hostport *to, const struct pr_config *c, struct pr_buf *headers);
/* pr_http_call that prints no errors. admin: for a scheduler the configuration, which gives TLS and, unless $POSTRIDER_TOKEN does, the
 * token; NULL for other servers. */
PR_MUST_USE int cli_http_request(const struct pr_hostport *to, const struct pr_config *admin, const char *method, const char *path,
                                 struct pr_slice body, uint64_t timeout_ms, struct http_answer *ret, const char **reterr_text);
/* Prints no errors, because the caller tries again later. Returns NULL or the object; *ret_status 0: no answer. */
json_t *cli_api_peek(const struct pr_hostport *to, const struct pr_config *admin, const char *method, const char *path,
                     struct pr_slice body, unsigned *ret_status);
/* Appends "&name=value"; nothing if value is NULL. */
void cli_http_parameter(const char *name, const char *value, struct pr_buf *out);

/* These return a default if the member is missing or has another type. */
const char *cli_api_str(const json_t *o, const char *key);
uint64_t cli_api_num(const json_t *o, const char *key);
bool cli_api_bool(const json_t *o, const char *key);
/* Appends value as indented JSON and a line break. */
void cli_api_dump(const json_t *value, bool one_line, struct pr_buf *out);
/* The first object of an array whose member `key` is this text; NULL. */
json_t *cli_api_find(const json_t *list, const char *key, const char *text);

#endif
