/* source_introspection.c - asks the endpoint of an OAuth server whether a token is good (RFC 7662). */
#include "common/auth/claims.h"
#include "common/base/hex.h"
#include "common/sys/clock.h"
#include "common/table/curl.h"
#include "common/table/template.h"

static enum pr_table_status find(struct remote_link *l, const struct table_ask *ask, struct pr_buf *scratch, struct pr_slice *ret_value)
{
    struct pr_buf form = {0}, body = {0};
    enum pr_table_status status;
    struct pr_claims_rules rules = pr_remote_claims(l->set);
    rules.introspected = true;
    pr_buf_str(&form, "token_type_hint=access_token&token=");
    pr_percent_encode(ask->secret, &form);
    long code = pr_curl_ask(l, l->set->servers[l->server].text, pr_buf_cstr(&form), &body);
    pr_buf_wipe(&form);
    pr_buf_clear(scratch);
    if (code == CURL_FAILED)
        status = pr_table_failed(scratch, ret_value, "%s", pr_buf_cstr(&body));
    else if (code != 200)
        status = pr_table_failed(scratch, ret_value, "HTTP status %ld", code);
    else if (pr_claims_login(pr_buf_slice(&body), &rules, pr_clock_now().wall, scratch) == NULL)
        status = PR_TABLE_FOUND;
    else
        status = PR_TABLE_NOT_FOUND;
    if (status == PR_TABLE_FOUND)
        *ret_value = pr_buf_slice(scratch);
    pr_buf_wipe(&body);
    return status;
}

static const struct remote_type type = {.prepare = pr_curl_prepare, .release = pr_curl_release, .connect = pr_curl_connect, .find = find,
                                        .disconnect = pr_curl_disconnect};

const struct table_ops pr_table_introspection_ops = {.logins = true, .remote = &type};
