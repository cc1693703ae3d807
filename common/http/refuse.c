/* refuse.c - the form of errors, and refusals that several daemons share. */
#include "common/base/json.h"
#include "common/http/http.h"

void pr_http_error(struct pr_http_response *out, unsigned status, const char *code, const char *fmt, ...)
{
    struct pr_buf message;
    pr_buf_init(&message);
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&message, fmt, ap);
    va_end(ap);
    out->status = status;
    out->content_type = "application/json";
    pr_buf_clear(&out->body);
    pr_json(&out->body, J_OBJECT(NULL, J_OBJECT("error", J_STR("code", code), J_SLICE("message", pr_buf_slice(&message)))), J_END_LINE);
    pr_buf_fini(&message);
}

void pr_http_over_share(struct pr_http_response *out, const char *resource)
{
    enum { RETRY_AFTER_S = 5 };
    pr_http_error(out, 429, "over_share", "this tenant has used its share of %s: try again later", resource);
    out->retry_after_s = RETRY_AFTER_S;
}

bool pr_http_is_local(const struct pr_http_request *r, struct pr_http_response *out)
{
    struct pr_buf who = {0};
    bool local = pr_http_peer(r, &who) == PR_HTTP_PEER_UNIX;
    pr_buf_fini(&who);
    if (!local)
        pr_http_error(out, 403, "local_only", "this is available only over the unix socket");
    return local;
}

bool pr_http_reads_on(const struct pr_http_request *r, uint64_t *ret_after, struct pr_http_response *out)
{
    const char *after = pr_http_query(r, "after");
    *ret_after = 0;
    if (!pr_http_is_local(r, out))
        return false;
    if (after != NULL && pr_parse_u64(pr_slice_str(after), UINT64_MAX, ret_after) != 0)
        pr_http_error(out, 400, "bad_query", "after is the \"next\" of an earlier answer");
    else
        return true;
    return false;
}
