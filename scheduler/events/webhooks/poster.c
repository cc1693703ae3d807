#include "scheduler/events/webhooks/poster.h"

#include "common/base/alloc.h"
#include "common/net/dns/resolver.h"
#include "common/sys/ip_text.h"
#include "scheduler/events/webhooks/guard.h"

enum {
    ADDRESSES_MAX = 4, /* of each family */
    NEGATIVE_TTL_MS = 10000,
    CURL_NAMES_S = 10, /* libcurl walks through all the names that it has after each request */
    UPLOAD_BYTES = 16 << 10,
};

/* The same for a name that does not exist, so that tenants cannot find out which internal names do. */
static const char no_address[] = "the server has no address that webhooks may reach";

struct poster {
    uv_loop_t loop;
    poster_fn on_end;
    void *data;
    struct pr_resolver *resolver;
    struct pr_libcurl lib;
    CURLM *multi;
    CURL *idle; /* of a consumer's last post: it holds the TLS session */
    uv_timer_t timer, end_of_run;
};

struct post {
    struct poster *p;
    struct pr_config *config; /* NULL: it is a consumer's */
    void *data;
    struct pr_buf text, addresses; /* as CURLOPT_RESOLVE wants them */
    uint64_t query;
    CURL *curl;
    struct curl_slist *fields, *resolve;
    size_t answered;
    bool added, refused;
};

struct watch {
    uv_poll_t poll;
    struct poster *p;
    curl_socket_t fd;
};

/* ---- the guard ---- */

static bool may_reach(struct post *post, const struct in6_addr *address)
{
    bool may = sched_webhook_may_reach(&post->config->customers.webhooks, address);
    post->refused = post->refused || !may;
    return may;
}

static curl_socket_t open_socket(void *data, curlsocktype purpose, struct curl_sockaddr *to)
{
    struct in6_addr address = {.s6_addr = {[10] = 0xff, 0xff}};
    const char *raw = (const char *)to + offsetof(struct curl_sockaddr, addr); /* it is longer than its type */
    if (purpose != CURLSOCKTYPE_IPCXN || (to->family != AF_INET && to->family != AF_INET6))
        return CURL_SOCKET_BAD;
    if (to->family == AF_INET)
        memcpy(&address.s6_addr[12], raw + offsetof(struct sockaddr_in, sin_addr), sizeof(struct in_addr));
    else
        memcpy(&address, raw + offsetof(struct sockaddr_in6, sin6_addr), sizeof address);
    return may_reach(data, &address) ? socket(to->family, to->socktype | SOCK_CLOEXEC, to->protocol) : CURL_SOCKET_BAD;
}

/* A connection that is used again may be older than the last reload. */
static int before_request(void *data, char *remote, char *local, int remote_port, int local_port)
{
    struct in6_addr address;
    (void)local;
    (void)remote_port;
    (void)local_port;
    return pr_ip_parse(pr_slice_str(remote), &address) && may_reach(data, &address) ? CURL_PREREQFUNC_OK
                                                                                    : CURL_PREREQFUNC_ABORT;
}

static int refuse_to_resolve(void *state, void *reserved, void *data)
{
    (void)state;
    (void)reserved;
    (void)data;
    return 1;
}

/* ---- the end of a post ---- */

void sched_poster_cancel(struct post *post)
{
    struct poster *p = post->p;
    if (post->query != 0)
        pr_resolver_cancel(p->resolver, post->query);
    if (post->added)
        (void)p->lib.curl_multi_remove_handle(p->multi, post->curl);
    if (post->config == NULL && p->idle == NULL)
        p->idle = post->curl;
    else
        p->lib.curl_easy_cleanup(post->curl);
    p->lib.curl_slist_free_all(post->fields);
    p->lib.curl_slist_free_all(post->resolve);
    pr_buf_fini(&post->text);
    pr_buf_fini(&post->addresses);
    pr_config_unref(post->config);
    pr_free(post);
}

static void on_end_of_run(uv_timer_t *timer) { uv_stop(timer->loop); }

static void end(struct post *post, int rc, struct outlet_failure *failure)
{
    struct poster *p = post->p;
    void *data = post->data;
    sched_poster_cancel(post);
    p->on_end(p->data, data, rc, failure);
    pr_buf_fini(&failure->why);
    if (uv_timer_get_due_in(&p->end_of_run) > 1) /* answers that come together are handled together */
        (void)uv_timer_start(&p->end_of_run, on_end_of_run, 1, 0);
}

static void end_with(struct post *post, const char *why)
{
    struct outlet_failure failure = {0};
    pr_buf_str(&failure.why, why);
    end(post, PR_EIO, &failure);
}

/* ---- libcurl on the loop ---- */

static void act(struct poster *p, curl_socket_t fd, int flags)
{
    int n;
    (void)p->lib.curl_multi_socket_action(p->multi, fd, flags, &n);
    for (const CURLMsg *m; (m = p->lib.curl_multi_info_read(p->multi, &n)) != NULL;) {
        struct outlet_failure failure = {0};
        char *data = NULL;
        (void)p->lib.curl_easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, &data);
        struct post *post = (struct post *)(void *)data;
        if (post->refused && m->data.result != CURLE_OK)
            end_with(post, no_address);
        else
            end(post, sched_webhook_judge(&p->lib, post->curl, m->data.result, &failure), &failure);
    }
}

static void on_ready(uv_poll_t *poll, int status, int events)
{
    const struct watch *w = poll->data;
    int flags =
        ((events & UV_READABLE) != 0 ? CURL_CSELECT_IN : 0) | ((events & UV_WRITABLE) != 0 ? CURL_CSELECT_OUT : 0);
    act(w->p, w->fd, status < 0 ? CURL_CSELECT_IN | CURL_CSELECT_OUT | CURL_CSELECT_ERR : flags);
}

static void on_timer(uv_timer_t *timer) { act(timer->data, CURL_SOCKET_TIMEOUT, 0); }

static void free_data(uv_handle_t *handle) { pr_free(handle->data); }

static int watch_socket(CURL *curl, curl_socket_t fd, int what, void *data, void *of_socket)
{
    struct poster *p = data;
    struct watch *w = of_socket;
    (void)curl;
    if (what == CURL_POLL_REMOVE) {
        if (w != NULL)
            uv_close((uv_handle_t *)&w->poll, free_data);
        return 0;
    }
    if (w == NULL) {
        w = pr_new(struct watch);
        if (uv_poll_init_socket(&p->loop, &w->poll, fd) != 0) {
            pr_free(w);
            return 0; /* its request times out; an error would end them all */
        }
        w->poll.data = w;
        w->p = p;
        w->fd = fd;
        (void)p->lib.curl_multi_assign(p->multi, fd, w);
    }
    int events = ((what & CURL_POLL_IN) != 0 ? UV_READABLE : 0) | ((what & CURL_POLL_OUT) != 0 ? UV_WRITABLE : 0);
    (void)uv_poll_start(&w->poll, events, on_ready);
    return 0;
}

static int set_timer(CURLM *multi, long ms, void *data)
{
    struct poster *p = data;
    (void)multi;
    if (ms < 0)
        (void)uv_timer_stop(&p->timer);
    else
        (void)uv_timer_start(&p->timer, on_timer, (uint64_t)PR_MAX(ms, 1L), 0);
    return 0;
}

/* ---- the start of a post ---- */

static bool prepare_resolver(struct poster *p, const struct pr_config *c, struct pr_buf *why)
{
    const struct pr_resolver_options dns = {.servers = (const char *const *)c->delivery.dns_servers,
                                            .n_servers = c->delivery.n_dns_servers,
                                            .ttl_min_ms = c->delivery.dns_ttl_min_ms,
                                            .ttl_max_ms = c->delivery.dns_ttl_max_ms,
                                            .negative_ttl_max_ms = NEGATIVE_TTL_MS};
    char *text = NULL;
    if (p->resolver == NULL && pr_resolver_new(&p->loop, &dns, &p->resolver, &text) != 0) {
        pr_free(text);
        pr_buf_str(why, "the scheduler's resolver could not be set up");
        return false;
    }
    return true;
}

static bool prepare_curl(struct poster *p, struct pr_buf *why)
{
    if (pr_libcurl_load(&p->lib, why) != 0)
        return false;
    p->multi = p->lib.curl_multi_init();
    if (p->multi == NULL) {
        pr_buf_str(why, "libcurl could not be set up");
        return false;
    }
    (void)p->lib.curl_multi_setopt(p->multi, CURLMOPT_SOCKETFUNCTION, watch_socket);
    (void)p->lib.curl_multi_setopt(p->multi, CURLMOPT_SOCKETDATA, p);
    (void)p->lib.curl_multi_setopt(p->multi, CURLMOPT_TIMERFUNCTION, set_timer);
    (void)p->lib.curl_multi_setopt(p->multi, CURLMOPT_TIMERDATA, p);
    return true;
}

static bool confine(struct post *post)
{
    const struct pr_libcurl *lib = &post->p->lib;
    CURL *e = post->curl;
    if (lib->curl_easy_setopt(e, CURLOPT_OPENSOCKETFUNCTION, open_socket) != CURLE_OK)
        return false;
    (void)lib->curl_easy_setopt(e, CURLOPT_OPENSOCKETDATA, post);
    (void)lib->curl_easy_setopt(e, CURLOPT_PREREQFUNCTION, before_request);
    (void)lib->curl_easy_setopt(e, CURLOPT_PREREQDATA, post);
    (void)lib->curl_easy_setopt(e, CURLOPT_HEADERFUNCTION, sched_webhook_on_answer);
    (void)lib->curl_easy_setopt(e, CURLOPT_HEADERDATA, &post->answered);
    /* With HTTP/2, tenants on one server would share a connection, and its stalls. */
    (void)lib->curl_easy_setopt(e, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    (void)lib->curl_easy_setopt(e, CURLOPT_DNS_CACHE_TIMEOUT, (long)CURL_NAMES_S);
    (void)lib->curl_easy_setopt(e, CURLOPT_UPLOAD_BUFFERSIZE, (long)UPLOAD_BYTES);
    return true;
}

static bool make_handle(struct post *post, const struct post_wish *wish)
{
    const struct pr_libcurl *lib = &post->p->lib;
    const struct pr_conf_consumer *k = wish->consumer;
    bool trusted = k != NULL;
    char *url = pr_strndup(wish->url.ptr, wish->url.len);
    const struct pr_curl_options options = {
        .url = url,
        .ca_file = trusted ? k->webhook.ca_file : wish->config->customers.webhooks.ca_file,
        .timeout_ms = trusted ? k->timeout_ms : wish->config->customers.webhooks.timeout_ms,
        .bundle_only = !trusted,
        .no_proxy = !trusted, /* it would connect where we cannot see */
        .on_answer = sched_webhook_on_answer};
    post->curl = post->p->idle != NULL ? post->p->idle : pr_curl_new(lib, &options);
    post->p->idle = NULL;
    pr_free(url);
    if (post->curl == NULL || (!trusted && !confine(post)))
        return false;
    (void)lib->curl_easy_setopt(post->curl, CURLOPT_PRIVATE, post);
    (void)lib->curl_easy_setopt(post->curl, CURLOPT_WRITEDATA, &post->answered);
    post->fields = sched_webhook_compose(lib, post->curl, &wish->request, &post->text);
    return post->fields != NULL;
}

static bool add(struct post *post)
{
    post->added = post->p->lib.curl_multi_add_handle(post->p->multi, post->curl) == CURLM_OK;
    return post->added;
}

static void on_addresses(void *data, uint64_t query_id, const struct pr_dns_answer *a)
{
    struct post *post = data;
    const struct pr_libcurl *lib = &post->p->lib;
    size_t taken[2] = {0, 0};
    (void)query_id;
    post->query = 0;
    for (size_t i = 0; a->status == PR_DNS_OK && i < a->n; i++) {
        char ip[INET6_ADDRSTRLEN];
        bool v4 = IN6_IS_ADDR_V4MAPPED(&a->addrs[i]);
        if (taken[v4] == ADDRESSES_MAX || !sched_webhook_may_reach(&post->config->customers.webhooks, &a->addrs[i]))
            continue;
        pr_buf_char(&post->addresses, taken[0] + taken[1] == 0 ? ':' : ',');
        pr_buf_printf(&post->addresses, v4 ? "%s" : "[%s]", pr_ip_text(&a->addrs[i], ip));
        taken[v4]++;
    }
    if (taken[0] + taken[1] == 0) {
        end_with(post,
                 a->status == PR_DNS_TEMP ? "the name servers gave no answer on the server's address" : no_address);
        return;
    }
    post->resolve = lib->curl_slist_append(NULL, pr_buf_cstr(&post->addresses));
    (void)lib->curl_easy_setopt(post->curl, CURLOPT_RESOLVE, post->resolve);
    (void)lib->curl_easy_setopt(post->curl, CURLOPT_RESOLVER_START_FUNCTION, refuse_to_resolve);
    if (!add(post))
        end_with(post, "the request could not be set up");
}

struct post *sched_poster_send(struct poster *p, const struct post_wish *wish, struct pr_buf *reterr_why)
{
    struct webhook_server server = {0};
    bool trusted = wish->consumer != NULL;
    const char *problem =
        trusted ? NULL : sched_webhook_url_problem(&wish->config->customers.webhooks, wish->url, &server);
    if (problem != NULL) {
        pr_buf_printf(reterr_why, "the URL cannot be used: %s", problem);
        return NULL;
    }
    bool needs_lookup = !trusted && !server.is_address;
    uv_update_time(&p->loop);
    if ((needs_lookup && !prepare_resolver(p, wish->config, reterr_why)) ||
        (p->multi == NULL && !prepare_curl(p, reterr_why)))
        return NULL;
    (void)p->lib.curl_multi_setopt(p->multi, CURLMOPT_MAXCONNECTS, (long)wish->connections);
    struct post *post = pr_new(struct post);
    *post = (struct post){.p = p, .config = trusted ? NULL : pr_config_ref(wish->config), .data = wish->data};
    if (!make_handle(post, wish) || (!needs_lookup && !add(post))) {
        sched_poster_cancel(post);
        pr_buf_str(reterr_why, "the request could not be set up");
        return NULL;
    }
    if (needs_lookup) { /* the plus makes libcurl forget the entry after a while */
        pr_buf_printf(&post->addresses, "+%.*s:%u", PR_SLICE_ARG(server.host), server.port);
        post->query = pr_resolver_addr(p->resolver, server.host, AF_UNSPEC, on_addresses, post);
    }
    return post;
}

void sched_poster_run(struct poster *p, uint64_t timeout_ms)
{
    uv_update_time(&p->loop);
    (void)uv_timer_start(&p->end_of_run, on_end_of_run, timeout_ms, 0);
    (void)uv_run(&p->loop, UV_RUN_DEFAULT);
}

struct poster *sched_poster_new(poster_fn on_end, void *data)
{
    struct poster *p = pr_new(struct poster);
    *p = (struct poster){.on_end = on_end, .data = data};
    if (uv_loop_init(&p->loop) != 0) {
        pr_free(p);
        return NULL;
    }
    (void)uv_timer_init(&p->loop, &p->timer);
    (void)uv_timer_init(&p->loop, &p->end_of_run);
    p->timer.data = p;
    return p;
}

void sched_poster_free(struct poster *p)
{
    if (p == NULL)
        return;
    if (p->idle != NULL)
        p->lib.curl_easy_cleanup(p->idle);
    if (p->multi != NULL)
        (void)p->lib.curl_multi_cleanup(p->multi);
    if (p->resolver != NULL)
        pr_resolver_close(p->resolver, NULL, NULL);
    uv_close((uv_handle_t *)&p->timer, NULL);
    uv_close((uv_handle_t *)&p->end_of_run, NULL);
    (void)uv_run(&p->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&p->loop);
    pr_free(p);
}
