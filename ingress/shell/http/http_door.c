#include "ingress/shell/http/http_door.h"

#include "common/base/alloc.h"
#include "common/http/certificate.h"
#include "common/net/failures.h"

void ing_http_door_init(struct http_door *d, const char *name, const char *certificate, const char *key, struct pr_log *log)
{
    *d = (struct http_door){.name = name, .log = log};
    if (certificate != NULL)
        d->certificate = pr_http_certificate_new(certificate, key);
}

bool ing_http_door_renew(struct http_door *d)
{
    if (d == NULL || d->certificate == NULL)
        return true;
    struct pr_loading loading;
    struct pr_log *log = pr_loading_begin(&loading, d->log, d->name);
    const char *file = NULL, *wrong = pr_http_certificate_load(d->certificate, &file);
    if (wrong != NULL)
        pr_error(log, "certificate_failed", PR_S("listener", d->name), PR_S("file", file), PR_S("error", wrong));
    pr_loading_end(&loading);
    return wrong == NULL;
}

int ing_http_door_open(struct http_door *d, const struct pr_hostport *at, struct pr_http_options o,
                       const struct pr_http_route *routes, size_t n, void *data)
{
    char *text = NULL;
    if (!ing_http_door_renew(d))
        return PR_EIO;
    o.log = d->log;
    o.name = d->name;
    o.certificate = d->certificate;
    o.unix_path = at->unix_path;
    o.host = at->host;
    o.port = at->port;
    int rc = pr_http_start(&o, routes, n, data, &d->http, &text);
    const struct pr_failure closed = {PR_PROBLEM_LISTEN_FAILED, pr_slice_str(d->name), .scope = "listeners"};
    if (rc != 0) {
        const char *error = text == NULL ? pr_strerror(rc) : text;
        pr_error(d->log, "http_failed", PR_S("error", error));
        pr_failure(d->log, closed, "The %s listener is closed: %s. Free or change the address, and run `postrider config apply`.", d->name, error);
    } else {
        pr_info(d->log, "listening", PR_S("listener", d->name), PR_S("address", o.unix_path != NULL ? o.unix_path : o.host),
                PR_U("port", pr_http_port(d->http)));
        pr_problem_end(d->log, closed.kind, closed.subject);
    }
    pr_free(text);
    return rc;
}

void ing_http_door_fini(struct http_door *d)
{
    pr_http_stop(d->http);
    pr_http_certificate_free(d->certificate);
}
