#include "common/conf/url.h"

#include "common/conf/parse/value.h"

bool pr_conf_parse_url(const char *text, struct conf_url *ret)
{
    struct pr_slice rest;
    *ret = (struct conf_url){.scheme = pr_slice_cut(pr_slice_str(text), ':', &rest)};
    if ((!pr_slice_ieq_str(ret->scheme, "http") && !pr_slice_ieq_str(ret->scheme, "https")) ||
        !pr_slice_starts(rest, PR_SLICE_LIT("//")) || strpbrk(text, " \t\r\n\\") != NULL)
        return false;
    struct pr_slice authority = pr_slice(rest.ptr + 2, strcspn(rest.ptr + 2, "/?#"));
    ret->server = pr_slice_from(authority, pr_slice_rfind(authority, '@') + 1);
    bool literal = pr_slice_starts(ret->server, PR_SLICE_LIT("["));
    ret->host = pr_slice_cut(pr_slice_from(ret->server, literal), literal ? ']' : ':', &rest);
    uint32_t port;
    return ret->host.len > 0 && (rest.len == 0 || pr_parse_u32(pr_slice_from(rest, literal), UINT16_MAX, &port) == 0);
}

bool pr_conf_url_is_secure(const char *text)
{
    struct conf_url u;
    return pr_conf_parse_url(text, &u) && (pr_slice_ieq_str(u.scheme, "https") || pr_conf_host_is_loopback(u.host));
}
