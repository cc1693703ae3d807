/* node_internal.h - shared by process.c, probes.c and expiry.c. */
#ifndef PR_INGRESS_SHELL_NODE_INTERNAL_H
#define PR_INGRESS_SHELL_NODE_INTERNAL_H

#include "common/http/http.h"
#include "common/net/filewatch.h"
#include "ingress/shell/http/http_door.h"
#include "ingress/shell/http/inject.h"
#include "ingress/shell/http/unsubscribe.h"
#include "ingress/shell/worker.h"

struct node;
/* Tells the operator of certificates that the ingress presents although they have expired. It goes by what
 * is in use, which may be older than the files. Call it every second, on the main thread. */
void ing_expiry_look(const struct node *n);

enum { NODE_WORKERS_MAX = 64 };

struct node {
    struct pr_daemon *daemon;
    struct shared shared;
    struct policy *policy;
    char *node_id, *http_address;
    struct worker *workers[NODE_WORKERS_MAX];
    unsigned n_workers;
    struct pr_http *http;
    bool inject_failed; /* messages by HTTP are configured, but not taken */
    struct inject *inject; /* NULL: no messages over HTTP */
    struct inject *local_inject; /* NULL: its socket could not be made */
    bool unsubscribe_failed;
    struct unsubscribe *unsubscribe; /* NULL: no links are answered */
    struct pr_filewatch *watch; /* certificates, keys, users */
    uv_async_t wake;
    uv_timer_t timer;
    _Atomic bool stopping;
    bool draining;
    pr_mono drain_at; /* while stopping: the time when listeners close */
    _Atomic int64_t policy_failures; /* reloads that failed because of an unusable certificate */
    bool ended;
};

extern const struct pr_http_route ing_node_routes[];
extern const size_t ing_node_n_routes;

#endif
