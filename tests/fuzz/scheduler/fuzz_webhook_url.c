/* Webhooks' URLs: libcurl reads one that is accepted as the same host and port, so it connects where the guard has
 * looked. Nothing here opens a socket. */
#include <dlfcn.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/scan.h"
#include "common/sys/ip_text.h"
#include "scheduler/events/webhook_request.h"
#include "scheduler/events/webhooks/guard.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define LOAD(name)                                                                                                     \
    __typeof__(name) *name##_;                                                                                         \
    *(void **)&name##_ = dlsym(library, #name)

static void compare_host(struct pr_slice host, const struct webhook_server *s)
{
    struct in6_addr address;
    if (pr_slice_starts(host, PR_SLICE_LIT("[")))
        host = pr_slice(host.ptr + 1, host.len - 2);
    pr_assert(pr_ip_parse(host, &address) == s->is_address);
    pr_assert(s->is_address ? memcmp(&address, &s->address, sizeof address) == 0 : pr_slice_ieq(host, s->host));
}

static void compare_with_libcurl(struct pr_slice url, const struct webhook_server *s)
{
    void *library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_NODELETE);
    pr_assert(library != NULL);
    LOAD(curl_url);
    LOAD(curl_url_set);
    LOAD(curl_url_get);
    LOAD(curl_url_cleanup);
    LOAD(curl_free);
    char *text = pr_strndup(url.ptr, url.len);
    char *host = NULL;
    char *port = NULL;
    uint32_t number = 0;
    CURLU *u = curl_url_();
    if (curl_url_set_(u, CURLUPART_URL, text, 0) == CURLUE_OK) { /* otherwise it connects nowhere */
        pr_assert(curl_url_get_(u, CURLUPART_HOST, &host, 0) == CURLUE_OK);
        pr_assert(curl_url_get_(u, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK);
        pr_assert(pr_parse_u32(pr_slice_str(port), UINT16_MAX, &number) == 0 && number == s->port);
        compare_host(pr_slice_str(host), s);
    }
    curl_free_(host);
    curl_free_(port);
    curl_url_cleanup_(u);
    pr_free(text);
    (void)dlclose(library);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct pr_conf_webhooks plain;
    const struct pr_slice url = pr_slice(data, size);
    struct webhook_server s;
    if (sched_webhook_url_problem(&plain, url, &s) != NULL)
        return 0;
    pr_assert(pr_is_ascii(url) && pr_no_controls(url) && s.port != 0);
    pr_assert(!s.is_address || sched_webhook_may_reach(&plain, &s.address));
    compare_with_libcurl(url, &s);
    return 0;
}
