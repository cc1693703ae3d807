#include "common/net/client/kubernetes.h"

#include <string.h>

#include "common/net/client/fetch.h"
#include "common/sys/file.h"

enum { TOKEN_MAX = 16 * 1024 };

/* The token is read each time, because the kubelet renews it. NULL: there is none. */
static struct curl_slist *header_fields(const struct pr_libcurl *lib, const struct pr_kubernetes_request *r,
                                        struct pr_buf *reterr)
{
    struct pr_buf path = {0}, token = {0}, line = {0};
    struct curl_slist *list = NULL;
    struct pr_slice rest;
    pr_buf_printf(&path, "%s/token", r->account);
    int err = pr_file_read(pr_buf_cstr(&path), TOKEN_MAX, &token);
    if (err == 0) {
        const struct pr_slice first = pr_slice_trim(pr_slice_cut(pr_buf_slice(&token), '\n', &rest));
        pr_buf_printf(&line, "Authorization: Bearer %.*s", PR_SLICE_ARG(first));
        list = lib->curl_slist_append(NULL, pr_buf_cstr(&line));
    } else {
        pr_buf_printf(reterr, "cannot read %s: %s", pr_buf_cstr(&path), strerrordesc_np(err));
    }
    if (list != NULL && r->body != NULL)
        (void)lib->curl_slist_append(list, strcmp(r->method, "PATCH") == 0
                                               ? "Content-Type: application/merge-patch+json"
                                               : "Content-Type: application/json");
    pr_buf_wipe(&line);
    pr_buf_wipe(&token);
    pr_buf_fini(&path);
    return list;
}

long pr_kubernetes_call(const struct pr_libcurl *lib, const struct pr_kubernetes_request *r, struct pr_buf *answer,
                        struct pr_buf *reterr)
{
    struct pr_buf ca_file = {0};
    pr_buf_printf(&ca_file, "%s/ca.crt", r->account);
    const struct pr_curl_options o = {.url = r->url,
                                      .ca_file = pr_buf_cstr(&ca_file),
                                      .timeout_ms = r->timeout_ms,
                                      .https_only = true,
                                      .no_proxy = true,
                                      .method = r->method,
                                      .body = r->body};
    struct curl_slist *fields = header_fields(lib, r, reterr);
    long status = fields == NULL ? 0 : pr_curl_fetch(lib, o, fields, answer, reterr);
    lib->curl_slist_free_all(fields);
    pr_buf_fini(&ca_file);
    return status;
}
