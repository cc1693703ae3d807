#include "deliverer/shell/checkup/link_visit.h"

#include <stdlib.h>

#include "common/conf/feedback.h"
#include "common/conf/networks.h"
#include "common/conf/parse/value.h"
#include "common/delivery/feedback/unsubscribe.h"
#include "common/net/client/libcurl.h"
#include "common/sys/ip_text.h"

enum { PAGE_MAX = 65536 };

const struct policy_answer *dlv_visit_addresses(struct pr_blocking_dns *dns, struct pr_slice host)
{
    const struct policy_answer *a = pr_blocking_dns_ask(dns, POLICY_A, host);
    return a->n > 0 || a->status == POLICY_FAILED ? a : pr_blocking_dns_ask(dns, POLICY_AAAA, host);
}

struct pr_slice dlv_link_host(const char *url)
{
    const char *name = url + strcspn(url, "/");
    name += strspn(name, "/[");
    return pr_slice(name, strcspn(name, name[-1] == '[' ? "]" : ":/"));
}

static const char *url_of(const struct dlv_link_visit *v)
{
    return v->url != NULL ? v->url : v->config->feedback.unsubscribe.url;
}

/* Each warning means that nothing is known. */
static void find(const struct dlv_link_visit *v, enum sender_verdict verdict, const char *advice, const char *text)
{
    const struct sender_finding f = {
        .verdict = verdict, .unanswered = verdict == SENDER_WARNING, .text = text, .advice = advice};
    v->to.found(v->to.data, NULL, &f);
}

static size_t on_page(char *bytes, size_t size, size_t n, void *data)
{
    struct pr_buf *page = data;
    pr_buf_add(page, pr_slice_head(pr_slice(bytes, size * n), PAGE_MAX - page->len));
    return size * n;
}

static void open_link(const struct dlv_link_visit *v, const struct pr_libcurl *lib, const char *link,
                      const struct in6_addr *at)
{
    char text[INET6_ADDRSTRLEN];
    struct pr_arena arena = {0};
    struct pr_buf page = {0};
    const char *address = pr_ip_text(at, text);
    const char *where = pr_arena_printf(&arena, "%s at %s", url_of(v), address);
    struct curl_slist *route =
        lib->curl_slist_append(NULL, pr_arena_printf(&arena, IN6_IS_ADDR_V4MAPPED(at) ? "::%s:" : "::[%s]:", address));
    CURL *e = pr_curl_new(lib, &(struct pr_curl_options){.url = link,
                                                         .ca_file = getenv("SSL_CERT_FILE"),
                                                         .timeout_ms = v->timeout_ms,
                                                         .stop = v->dns->stop,
                                                         .on_answer = on_page,
                                                         .data = &page});
    (void)lib->curl_easy_setopt(e, CURLOPT_CONNECT_TO, route);
    CURLcode code = lib->curl_easy_perform(e);
    bool silent = code == CURLE_OPERATION_TIMEDOUT || code == CURLE_COULDNT_CONNECT;
    if (code != CURLE_OK)
        find(v, silent ? SENDER_WARNING : SENDER_BAD,
             silent ? DLV_VISIT_UNREACHED : "serve a current, public certificate for this name, with its whole chain",
             pr_arena_printf(&arena, "%s: %s", where, lib->curl_easy_strerror(code)));
    else if (strstr(pr_buf_cstr(&page), UNSUBSCRIBE_FORM) == NULL)
        find(v, SENDER_BAD,
             "pass this URL on to feedback.unsubscribe.address, without a redirect, and give all machines the same "
             "feedback.keys",
             pr_arena_printf(&arena, "%s answers a valid link with another page", where));
    else
        find(v, SENDER_GOOD, NULL, pr_arena_printf(&arena, "%s accepts our links", where));
    lib->curl_easy_cleanup(e);
    lib->curl_slist_free_all(route);
    pr_buf_fini(&page);
    pr_arena_fini(&arena);
}

void dlv_link_visit(const struct dlv_link_visit *v)
{
    const struct unsubscribe_wish wish = {.tenant = PR_SLICE_LIT("default"),
                                          .address = PR_SLICE_LIT("doctor@postrider.invalid")};
    const char *url = url_of(v);
    const struct pr_slice host = dlv_link_host(url);
    struct in6_addr address;
    const struct policy_answer literal = {.n = 1, .addrs = &address};
    const struct policy_answer *a =
        pr_conf_parse_address(host, &address) ? &literal : dlv_visit_addresses(v->dns, host);
    struct pr_arena arena = {0};
    struct pr_buf link = {0}, why = {0};
    struct pr_libcurl lib;
    struct verp_rules rules;
    pr_config_verp_rules(v->config, &rules);
    if (a->n == 0)
        find(v, a->status == POLICY_FAILED ? SENDER_WARNING : SENDER_BAD,
             "publish its address, or correct feedback.unsubscribe.url",
             pr_arena_printf(&arena, "the DNS gives no address for %s", url));
    else if (pr_libcurl_load(&lib, &why) != 0)
        find(v, SENDER_WARNING, NULL, pr_arena_printf(&arena, "not checked: %s", pr_buf_cstr(&why)));
    else if (pr_unsubscribe_link(&rules.keys, &wish, pr_slice_str(url), &link))
        for (size_t i = 0; i < a->n && i < DLV_VISITS_MAX; i++)
            if (!v->loopback_only || pr_address_is_loopback(&a->addrs[i]))
                open_link(v, &lib, pr_buf_cstr(&link), &a->addrs[i]);
    pr_buf_fini(&link);
    pr_buf_fini(&why);
    pr_arena_fini(&arena);
}
