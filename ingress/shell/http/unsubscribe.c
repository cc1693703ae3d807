#include "ingress/shell/http/unsubscribe.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/delivery/feedback/tracking.h"
#include "common/delivery/feedback/unsubscribe.h"
#include "ingress/shell/http/http_door.h"
#include "ingress/shell/readers/visit.h"
#include "ingress/shell/worker_internal.h"

enum { BODY_MAX = 8 * 1024, RELAY_BODY_MAX = 1 << 20 };

struct unsubscribe {
    const struct shared *shared;
    struct worker *const *workers;
    unsigned n_workers;
    _Atomic unsigned turn;
    struct http_door door;
    pthread_mutex_t lock;
    struct pr_config *config;
};

/* ---- requests ---- */

static struct pr_config *take_config(struct unsubscribe *s)
{
    pthread_mutex_lock(&s->lock);
    struct pr_config *c = pr_config_ref(s->config);
    pthread_mutex_unlock(&s->lock);
    return c;
}

/* A body in chunks is bounded only by RELAY_BODY_MAX. */
static bool has_small_body(const struct pr_http_request *req)
{
    const char *length = pr_http_header(req, "Content-Length");
    return length == NULL || pr_parse_u64(pr_slice_str(length), BODY_MAX, &(uint64_t){0}) == 0;
}

static void on_request(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct unsubscribe *s = data;
    struct pr_config *c = take_config(s);
    const struct visit v = {s->shared, c, s->workers[atomic_fetch_add(&s->turn, 1) % s->n_workers], req};
    const struct pr_conf_feedback_relay *relay = ing_relay_of(c, req);
    if (relay != NULL)
        ing_relay_webhook(&v, relay, out);
    else if (!has_small_body(req))
        pr_http_error(out, 413, "too_large", "the body may have at most %d bytes", BODY_MAX);
    else if (pr_tracking_is_link(ing_last_segment(req)))
        ing_reader_tracked_link(&v, s->workers[0]->outbox, out);
    else if (pr_slice_starts(ing_last_segment(req), PR_SLICE_LIT(VIEW_LINK_PREFIX)))
        ing_reader_copy(&v, out);
    else
        ing_reader_visit(&v, out);
    pr_config_unref(c);
}

/* Only a relay knows the path at which a large body is stored. */
static bool admit(void *data, const struct pr_http_request *req)
{
    struct pr_config *c = take_config(data);
    bool admitted = has_small_body(req) || ing_relay_of(c, req) != NULL;
    pr_config_unref(c);
    return admitted;
}

/* ---- connections ---- */

/* The name under which connections are counted; no listener can have it. */
static const char limits_name[] = "/unsubscribe";

static enum pr_http_door on_enter(void *data, const struct in6_addr *client)
{
    struct unsubscribe *s = data;
    struct pr_config *c = take_config(s);
    bool proxy = pr_cidrs_contain(c->feedback.unsubscribe.proxy_networks, c->feedback.unsubscribe.n_proxy_networks, client);
    const struct pr_conf_listener at = {.name = (char *)(uintptr_t)limits_name, .max_connections = c->feedback.unsubscribe.max_connections};
    pr_config_unref(c);
    if (proxy)
        return PR_HTTP_OPEN;
    if (ing_limits_enter(s->shared->limits, &at, client))
        return PR_HTTP_COUNTED;
    ing_limits_leave(s->shared->limits, limits_name, client);
    return PR_HTTP_SHUT;
}

static void on_leave(void *data, const struct in6_addr *client)
{
    ing_limits_leave(((const struct unsubscribe *)data)->shared->limits, limits_name, client);
}

/* ---- life ---- */

/* Any path may come before the token: a proxy may change that of the URL, and mail that has left has an earlier one. */
static const struct pr_http_route routes[] = {{"GET", "/**", on_request}, {"POST", "/**", on_request}};

static int start_listener(struct unsubscribe *s)
{
    const struct pr_conf_feedback *f = &s->config->feedback;
    const struct pr_http_options o = {.thread_per_connection = true,
                                      .connections_max = f->unsubscribe.max_connections,
                                      .body_max = RELAY_BODY_MAX,
                                      .admit = admit,
                                      .enter = on_enter,
                                      .leave = on_leave};
    ing_http_door_init(&s->door, "unsubscribe", f->unsubscribe.certificate, f->unsubscribe.key, s->shared->log);
    return ing_http_door_open(&s->door, &f->unsubscribe.address, o, routes, PR_ARRAY_LEN(routes), s);
}

int ing_unsubscribe_start(const struct shared *shared, struct pr_config *config, struct worker *const *workers, unsigned n_workers,
                          struct unsubscribe **ret)
{
    const struct pr_hostport *at = &config->feedback.unsubscribe.address;
    *ret = NULL;
    if (at->host == NULL && at->unix_path == NULL)
        return 0;
    struct unsubscribe *s = pr_new(struct unsubscribe);
    s->shared = shared;
    s->workers = workers;
    s->n_workers = n_workers;
    s->config = pr_config_ref(config);
    pthread_mutex_init(&s->lock, NULL);
    int rc = start_listener(s);
    if (rc == 0)
        *ret = s;
    else
        ing_unsubscribe_stop(s);
    return rc;
}

void ing_unsubscribe_set_config(struct unsubscribe *s, struct pr_config *config)
{
    if (s == NULL)
        return;
    pthread_mutex_lock(&s->lock);
    struct pr_config *old = s->config;
    s->config = pr_config_ref(config);
    pthread_mutex_unlock(&s->lock);
    pr_config_unref(old);
}

struct http_door *ing_unsubscribe_door(struct unsubscribe *s) { return s == NULL ? NULL : &s->door; }

void ing_unsubscribe_stop(struct unsubscribe *s)
{
    if (s == NULL)
        return;
    ing_http_door_fini(&s->door);
    pr_config_unref(s->config);
    pthread_mutex_destroy(&s->lock);
    pr_free(s);
}
