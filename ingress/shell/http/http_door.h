/* http_door.h - opens an HTTP listener of the ingress, with TLS if it has a certificate. Thread: the node's. */
#ifndef PR_INGRESS_SHELL_HTTP_DOOR_H
#define PR_INGRESS_SHELL_HTTP_DOOR_H

#include "common/base/log.h"
#include "common/conf/config_values.h"
#include "common/http/http.h"

struct http_door {
    const char *name; /* for the log */
    const struct pr_hostport *at;
    const char *certificate, *key; /* PEM files; NULL: no TLS */
};

/* pr_http_start with these in the options. Logs the result. */
PR_MUST_USE int ing_http_door_open(const struct http_door *d, struct pr_http_options o, const struct pr_http_route *routes, size_t n, void *data,
                                   struct pr_log *log, struct pr_http **ret);

#endif
