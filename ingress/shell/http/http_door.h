/* http_door.h - an HTTP listener of the ingress, with TLS if it has a certificate. Thread: the node's. */
#ifndef PR_INGRESS_SHELL_HTTP_DOOR_H
#define PR_INGRESS_SHELL_HTTP_DOOR_H

#include "common/base/log.h"
#include "common/conf/config_values.h"
#include "common/http/http.h"

struct http_door {
    const char *name; /* static; for the log */
    struct pr_log *log;
    struct pr_http_certificate *certificate; /* owned; NULL: no TLS */
    struct pr_http *http;
};

/* certificate, key: PEM files; NULL: no TLS. */
void ing_http_door_init(struct http_door *d, const char *name, const char *certificate, const char *key, struct pr_log *log);
/* pr_http_start with these in the options. Logs the result. */
PR_MUST_USE int ing_http_door_open(struct http_door *d, const struct pr_hostport *at, struct pr_http_options o,
                                   const struct pr_http_route *routes, size_t n, void *data);
/* Reads the certificate again. False: that has failed and is logged, and the one before stays in use. d may be NULL. */
bool ing_http_door_renew(struct http_door *d);
void ing_http_door_fini(struct http_door *d);

#endif
