/* A call belongs to the loop while its name is looked up, then to the thread (`asked`, libcurl), then to the loop again (`answered`). */
#include "deliverer/nexthop/https.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/list.h"
#include "common/net/stream.h"
#include "common/net/client/libcurl.h"

enum { CALLS_MAX = 1024, ADDRESSES_MAX = 8, POLL_MS = 60000 };

struct call {
    struct pr_list of_all; /* the loop's */
    struct pr_list link;   /* under the lock */
    struct dlv_https *h;
    struct pr_config *config;
    struct pr_buf url, host, post, field, addresses, text;
    uint64_t timeout_ms, query;
    size_t body_max;
    dlv_https_fn fn;
    void *data;
    enum dlv_https_outcome outcome;
    long status;
    bool busy;
    CURL *curl;
    struct curl_slist *fields, *resolve;
};

struct dlv_https {
    struct pr_resolver *resolver;
    uv_async_t async;
    struct pr_list all;
    size_t n;
    bool started;
    pthread_t thread;
    struct pr_libcurl lib; /* the thread's, until there is a multi */
    pthread_mutex_t lock; /* for the rest */
    CURLM *multi;
    struct pr_list asked, answered;
    bool failed; /* the thread has ended without the library */
    bool stopped;
};

static void hand_back(struct call *c, enum dlv_https_outcome outcome, const char *reason)
{
    struct dlv_https *h = c->h;
    c->outcome = outcome;
    if (reason != NULL) {
        pr_buf_clear(&c->text);
        pr_buf_str(&c->text, reason);
    }
    (void)pthread_mutex_lock(&h->lock);
    pr_list_push_back(&h->answered, &c->link);
    (void)pthread_mutex_unlock(&h->lock);
    (void)uv_async_send(&h->async);
}

static struct call *take(struct dlv_https *h, struct pr_list *list)
{
    (void)pthread_mutex_lock(&h->lock);
    struct pr_list *node = h->stopped ? NULL : pr_list_pop_front(list);
    (void)pthread_mutex_unlock(&h->lock);
    return node == NULL ? NULL : pr_list_entry(node, struct call, link);
}

/* --- the thread --- */

static size_t on_body(char *bytes, size_t size, size_t n, void *data)
{
    struct call *c = data;
    if (c->body_max > 0 && c->text.len + size * n > c->body_max)
        return 0; /* ends the transfer */
    if (c->body_max > 0)
        pr_buf_append(&c->text, bytes, size * n);
    return size * n;
}

static void begin_transfer(struct dlv_https *h, struct call *c)
{
    const struct pr_libcurl *lib = &h->lib;
    const struct pr_curl_options options = {.url = pr_buf_cstr(&c->url), .ca_file = c->config->delivery.tls_ca_file,
                                            .timeout_ms = c->timeout_ms, .on_answer = on_body, .data = c, .https_only = true,
                                            .bundle_only = true, .no_proxy = true /* it would look the name up itself */};
    CURL *e = c->curl = pr_curl_new(lib, &options);
    pr_assert(e != NULL);
    c->resolve = lib->curl_slist_append(NULL, pr_buf_cstr(&c->addresses));
    (void)lib->curl_easy_setopt(e, CURLOPT_PRIVATE, c);
    (void)lib->curl_easy_setopt(e, CURLOPT_RESOLVE, c->resolve);
    (void)lib->curl_easy_setopt(e, CURLOPT_FORBID_REUSE, 1L);
    if (c->post.len > 0) {
        c->fields = lib->curl_slist_append(lib->curl_slist_append(NULL, pr_buf_cstr(&c->field)), "Expect:");
        (void)lib->curl_easy_setopt(e, CURLOPT_HTTPHEADER, c->fields);
        (void)lib->curl_easy_setopt(e, CURLOPT_POSTFIELDSIZE, (long)c->post.len);
        (void)lib->curl_easy_setopt(e, CURLOPT_POSTFIELDS, c->post.ptr);
    }
    (void)lib->curl_multi_add_handle(h->multi, e);
}

static void drop_transfer(struct dlv_https *h, struct call *c)
{
    if (c->curl == NULL)
        return;
    (void)h->lib.curl_multi_remove_handle(h->multi, c->curl);
    h->lib.curl_easy_cleanup(c->curl);
    h->lib.curl_slist_free_all(c->fields);
    h->lib.curl_slist_free_all(c->resolve);
    c->curl = NULL;
}

static void end_transfer(struct dlv_https *h, CURL *e, CURLcode rc)
{
    char *data = NULL;
    (void)h->lib.curl_easy_getinfo(e, CURLINFO_PRIVATE, &data);
    struct call *c = (struct call *)(void *)data;
    (void)h->lib.curl_easy_getinfo(e, CURLINFO_RESPONSE_CODE, &c->status);
    drop_transfer(h, c);
    if (rc == CURLE_OK)
        hand_back(c, DLV_HTTPS_ANSWERED, NULL);
    else if (rc == CURLE_PEER_FAILED_VERIFICATION)
        hand_back(c, DLV_HTTPS_BAD_CERTIFICATE, "the server's certificate is not valid");
    else
        hand_back(c, rc == CURLE_SSL_CACERT_BADFILE || rc == CURLE_OUT_OF_MEMORY ? DLV_HTTPS_NOT_TRIED : DLV_HTTPS_FAILED,
                  rc == CURLE_WRITE_ERROR ? "the answer is too long" : h->lib.curl_easy_strerror(rc));
}

/* Without the library the thread refuses what is asked, and ends; the next request tries again. */
static bool load(struct dlv_https *h)
{
    struct pr_buf why = {0};
    CURLM *multi = pr_libcurl_load(&h->lib, &why) == 0 ? h->lib.curl_multi_init() : NULL;
    struct pr_list refused, *node;
    pr_list_init(&refused);
    (void)pthread_mutex_lock(&h->lock);
    h->multi = multi;
    while (multi == NULL && (node = pr_list_pop_front(&h->asked)) != NULL)
        pr_list_push_back(&refused, node);
    h->failed = multi == NULL;
    (void)pthread_mutex_unlock(&h->lock);
    while ((node = pr_list_pop_front(&refused)) != NULL)
        hand_back(pr_list_entry(node, struct call, link), DLV_HTTPS_NOT_TRIED, why.len > 0 ? pr_buf_cstr(&why) : "libcurl cannot be set up");
    pr_buf_fini(&why);
    return multi != NULL;
}

static bool is_stopped(struct dlv_https *h)
{
    (void)pthread_mutex_lock(&h->lock);
    bool stopped = h->stopped;
    (void)pthread_mutex_unlock(&h->lock);
    return stopped;
}

static void *run(void *data)
{
    struct dlv_https *h = data;
    int n;
    if (!load(h))
        return NULL;
    while (!is_stopped(h)) {
        for (struct call *c; (c = take(h, &h->asked)) != NULL;)
            begin_transfer(h, c);
        (void)h->lib.curl_multi_perform(h->multi, &n);
        for (CURLMsg *m; (m = h->lib.curl_multi_info_read(h->multi, &n)) != NULL;)
            if (m->msg == CURLMSG_DONE)
                end_transfer(h, m->easy_handle, m->data.result);
        (void)h->lib.curl_multi_poll(h->multi, NULL, 0, POLL_MS, NULL);
    }
    return NULL;
}

/* --- the loop --- */

static void call_back(struct call *c)
{
    const struct dlv_https_answer a = {c->outcome, (unsigned)c->status, pr_buf_slice(&c->text), c->busy};
    struct pr_buf *const bufs[] = {&c->url, &c->host, &c->post, &c->field, &c->addresses, &c->text};
    pr_list_remove(&c->of_all);
    c->h->n--;
    c->fn(c->data, &a);
    for (size_t i = 0; i < PR_ARRAY_LEN(bufs); i++)
        pr_buf_fini(bufs[i]);
    pr_config_unref(c->config);
    pr_free(c);
}

static void call_off(struct call *c)
{
    c->outcome = DLV_HTTPS_NOT_TRIED;
    c->busy = true;
    pr_buf_clear(&c->text);
    pr_buf_str(&c->text, "the deliverer is stopping");
    call_back(c);
}

static void on_answered(uv_async_t *async)
{
    struct dlv_https *h = async->data;
    for (struct call *c; (c = take(h, &h->answered)) != NULL;)
        call_back(c);
}

static void hand_over(struct dlv_https *h, struct call *c)
{
    (void)pthread_mutex_lock(&h->lock);
    bool failed = h->failed;
    h->failed = false;
    pr_list_push_back(&h->asked, &c->link);
    if (h->multi != NULL)
        (void)h->lib.curl_multi_wakeup(h->multi);
    (void)pthread_mutex_unlock(&h->lock);
    if (failed)
        (void)pthread_join(h->thread, NULL);
    if (failed || !h->started)
        h->started = pthread_create(&h->thread, NULL, run, h) == 0;
    if (!h->started)
        hand_back(take(h, &h->asked), DLV_HTTPS_NOT_TRIED, "no thread can be started");
}

static unsigned port_of(struct pr_slice url)
{
    struct pr_slice rest, port;
    uint32_t number;
    (void)pr_slice_cut(pr_slice_cut(pr_slice_cut(pr_slice_from(url, sizeof "https://" - 1), '/', &rest), '?', &rest), ':', &port);
    return pr_parse_u32(port, UINT16_MAX, &number) == 0 ? number : 443;
}

static void on_addresses(void *data, uint64_t query_id, const struct pr_dns_answer *a)
{
    struct call *c = data;
    const struct pr_config *conf = c->config;
    size_t taken[2] = {0, 0};
    (void)query_id;
    c->query = 0;
    /* The plus makes libcurl forget the entry after a while. */
    pr_buf_printf(&c->addresses, "+%s:%u", pr_buf_cstr(&c->host), port_of(pr_buf_slice(&c->url)));
    for (size_t i = 0; a->status == PR_DNS_OK && i < a->n; i++) {
        char ip[INET6_ADDRSTRLEN];
        bool v4 = IN6_IS_ADDR_V4MAPPED(&a->addrs[i]);
        if (taken[v4] == ADDRESSES_MAX || pr_cidrs_contain(conf->delivery.refused_networks, conf->delivery.n_refused_networks, &a->addrs[i]))
            continue;
        pr_addr_plain(&a->addrs[i], ip);
        pr_buf_printf(&c->addresses, v4 ? "%c%s" : "%c[%s]", taken[0] + taken[1] == 0 ? ':' : ',', ip);
        taken[v4]++;
    }
    if (taken[0] + taken[1] > 0)
        hand_over(c->h, c);
    else
        hand_back(c, DLV_HTTPS_FAILED, a->status == PR_DNS_OK     ? "the server is in delivery.refused_networks"
                                       : a->status == PR_DNS_TEMP ? "the name servers gave no answer on the server's address"
                                                                  : "the server has no address");
}

void dlv_https_ask(struct dlv_https *h, struct pr_config *config, const struct dlv_https_request *r, dlv_https_fn fn, void *data)
{
    struct call *c = pr_new(struct call);
    *c = (struct call){.h = h, .config = pr_config_ref(config), .timeout_ms = r->timeout_ms, .body_max = r->body_max, .fn = fn, .data = data};
    pr_buf_add(&c->url, r->url);
    pr_buf_add(&c->host, r->host);
    pr_buf_add(&c->post, r->post);
    if (r->post.len > 0)
        pr_buf_printf(&c->field, "Content-Type: %s", r->content_type);
    pr_list_push_back(&h->all, &c->of_all);
    int want = config->delivery.ipv4 && config->delivery.ipv6 ? AF_UNSPEC : config->delivery.ipv6 ? AF_INET6 : AF_INET;
    c->busy = ++h->n > CALLS_MAX;
    if (is_stopped(h))
        call_off(c);
    else if (c->busy)
        hand_back(c, DLV_HTTPS_NOT_TRIED, "too many requests are under way");
    else
        c->query = pr_resolver_addr(h->resolver, r->host, want, on_addresses, c);
}

struct dlv_https *dlv_https_new(uv_loop_t *loop, struct pr_resolver *resolver)
{
    struct dlv_https *h = pr_new(struct dlv_https);
    h->resolver = resolver;
    pr_list_init(&h->all);
    pr_list_init(&h->asked);
    pr_list_init(&h->answered);
    (void)pthread_mutex_init(&h->lock, NULL);
    (void)uv_async_init(loop, &h->async, on_answered);
    h->async.data = h;
    return h;
}

void dlv_https_stop(struct dlv_https *h)
{
    (void)pthread_mutex_lock(&h->lock);
    h->stopped = true;
    if (h->multi != NULL)
        (void)h->lib.curl_multi_wakeup(h->multi);
    (void)pthread_mutex_unlock(&h->lock);
    if (h->started)
        (void)pthread_join(h->thread, NULL);
    for (struct pr_list *node; (node = pr_list_first(&h->all)) != NULL;) {
        struct call *c = pr_list_entry(node, struct call, of_all);
        pr_resolver_cancel(h->resolver, c->query);
        drop_transfer(h, c);
        call_off(c);
    }
    if (h->multi != NULL)
        (void)h->lib.curl_multi_cleanup(h->multi);
    uv_close((uv_handle_t *)&h->async, NULL);
}

void dlv_https_free(struct dlv_https *h)
{
    if (h != NULL)
        (void)pthread_mutex_destroy(&h->lock);
    pr_free(h);
}
