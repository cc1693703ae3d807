#include "ingress/shell/http/http_door.h"

#include "common/base/alloc.h"
#include "ingress/shell/policy.h"

static bool read_pem(const struct http_door *d, const char *path, struct pr_log *log, struct pr_buf *out)
{
    const char *wrong = ing_policy_read_pem(path, out);
    if (wrong != NULL)
        pr_error(log, "certificate_failed", PR_S("listener", d->name), PR_S("file", path), PR_S("error", wrong));
    return wrong == NULL;
}

int ing_http_door_open(const struct http_door *d, struct pr_http_options o, const struct pr_http_route *routes, size_t n, void *data,
                       struct pr_log *log, struct pr_http **ret)
{
    struct pr_buf certificate = {NULL, 0, 0}, key = {NULL, 0, 0};
    bool tls = d->certificate != NULL;
    char *text = NULL;
    int rc = 0;
    o.unix_path = d->at->unix_path;
    o.host = d->at->host;
    o.port = d->at->port;
    if (tls && !pr_http_has_tls()) {
        pr_error(log, "http_failed", PR_S("error", "this libmicrohttpd has no TLS: put a proxy in front"));
        rc = PR_EINVAL;
    } else if (tls && (!read_pem(d, d->certificate, log, &certificate) || !read_pem(d, d->key, log, &key))) {
        rc = PR_EIO;
    }
    if (tls) {
        o.certificate = pr_buf_cstr(&certificate);
        o.key = pr_buf_cstr(&key);
    }
    if (rc == 0) {
        rc = pr_http_start(&o, routes, n, data, ret, &text);
        if (rc != 0)
            pr_error(log, "http_failed", PR_S("error", text == NULL ? pr_strerror(rc) : text));
    }
    if (rc == 0)
        pr_info(log, "listening", PR_S("listener", d->name), PR_S("address", o.unix_path != NULL ? o.unix_path : o.host),
                PR_U("port", pr_http_port(*ret)));
    pr_free(text);
    pr_buf_fini(&certificate);
    pr_buf_wipe(&key);
    return rc;
}
