#include "ingress/shell/http/unsubscribe.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/conf/feedback.h"
#include "common/delivery/feedback/unsubscribe.h"
#include "common/http/route.h"
#include "common/mail/suppression.h"
#include "common/sys/clock.h"
#include "ingress/shell/http/http_door.h"
#include "ingress/shell/spool/telling.h"
#include "ingress/shell/worker_internal.h"

enum { BODY_MAX = 8 * 1024, WAIT_MAX_MS = 10000, OWN_SHARD_MS = 5000, RETRY_S = 5 };

struct unsubscribe {
    const struct shared *shared;
    struct worker *const *workers;
    unsigned n_workers;
    _Atomic unsigned turn;
    struct http_door door;
    pthread_mutex_t lock;
    struct pr_config *config;
};

/* One POST on its way to the shards. It belongs to the thread of its request, which waits for `ended`. */
struct click {
    struct mail_heard event;
    uint32_t shard;
    pr_mono deadline, own_shard_until;
    struct pr_list link;
    struct worker *worker;
    struct telling *telling;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool ended, committed;
};

/* ---- on the worker's thread ---- */

static void end_click(void *data, enum ing_spool_status status)
{
    struct click *k = data;
    struct worker *w = k->worker;
    ing_telling_free(k->telling);
    pr_list_remove(&k->link);
    pthread_mutex_lock(&k->lock);
    k->ended = true;
    k->committed = status == ING_SPOOL_OK;
    pthread_cond_signal(&k->changed);
    pthread_mutex_unlock(&k->lock);
    w->released(w);
}

static void tell(struct click *k)
{
    ing_telling_free(k->telling);
    k->telling = ing_telling_new(k->worker->spool, end_click, k);
    if (!ing_telling_add_listed(k->telling, k->shard, &k->event))
        end_click(k, ING_SPOOL_UNAVAILABLE);
}

/* The shard of the message does not answer. Shard 0 logs the event instead, without the message. */
static void tell_shard_0(struct click *k)
{
    k->event.msg_id = k->event.group = k->shard = 0;
    tell(k);
}

static void click_begin(struct worker *w, void *data)
{
    struct click *k = data;
    k->worker = w;
    pr_list_init(&k->link);
    pr_list_push_back(&w->clicks, &k->link);
    k->own_shard_until = pr_mono_add(pr_clock_now().mono, OWN_SHARD_MS);
    if (w->draining)
        end_click(k, ING_SPOOL_UNAVAILABLE);
    else
        tell(k);
}

void ing_clicks_expire(struct worker *w, bool all)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &w->clicks) {
        struct click *k = pr_list_entry(it, struct click, link);
        if (all || pr_clock_now().mono.ms >= k->deadline.ms)
            end_click(k, ING_SPOOL_UNKNOWN);
        else if (k->shard != 0 && pr_clock_now().mono.ms >= k->own_shard_until.ms && ing_telling_waits_for(k->telling, k->shard))
            tell_shard_0(k);
    }
}

/* ---- requests ---- */

static struct pr_config *take_config(struct unsubscribe *s)
{
    pthread_mutex_lock(&s->lock);
    struct pr_config *c = pr_config_ref(s->config);
    pthread_mutex_unlock(&s->lock);
    return c;
}

static bool commit(struct unsubscribe *s, const struct pr_config *c, const struct unsubscribe_wish *w)
{
    struct click k = {.event = {.kind = MAIL_EVENT_UNSUBSCRIBED,
                                .msg_id = w->msg_id,
                                .link_msg_id = w->msg_id,
                                .group = w->group,
                                .class_ = w->class_,
                                .recipient = w->address,
                                .tenant = w->tenant,
                                .campaign = w->campaign,
                                .list = w->list},
                      .shard = w->shard,
                      .deadline = pr_mono_add(pr_clock_now().mono, PR_MIN(c->ingress.commit_timeout_ms, (uint64_t)WAIT_MAX_MS))};
    pthread_mutex_init(&k.lock, NULL);
    pthread_cond_init(&k.changed, NULL);
    if (ing_worker_call(s->workers[atomic_fetch_add(&s->turn, 1) % s->n_workers], click_begin, &k)) {
        pthread_mutex_lock(&k.lock);
        while (!k.ended)
            pthread_cond_wait(&k.changed, &k.lock);
        pthread_mutex_unlock(&k.lock);
    }
    pthread_cond_destroy(&k.changed);
    pthread_mutex_destroy(&k.lock);
    return k.committed;
}

/* The pages show nothing of the token: a link may be passed on. */
static void answer(const struct unsubscribe *s, enum im_unsubscribe result, struct pr_http_response *out)
{
    static const struct pr_http_header_line headers[] = {{"Content-Security-Policy", "default-src 'none'; form-action 'self'; frame-ancestors 'none'"},
                                                         {"Referrer-Policy", "no-referrer"},
                                                         {"X-Robots-Tag", "noindex"},
                                                         {NULL, NULL}};
    static const struct {
        unsigned status;
        const char *text;
    } pages[] = {
        [IM_UNSUBSCRIBE_DONE] = {200, "<p>You are unsubscribed.</p>"},
        [IM_UNSUBSCRIBE_PAGE] = {200, "<p>Do you want to stop getting this mail?</p>\n<form method=\"post\">"
                                      "<input type=\"hidden\" name=\"List-Unsubscribe\" value=\"One-Click\"><button>Unsubscribe</button></form>"},
        [IM_UNSUBSCRIBE_BAD_TOKEN] = {404, "<p>This link is not valid. Please use the whole link from the message.</p>"},
        [IM_UNSUBSCRIBE_BAD_REQUEST] = {400, "<p>The request must say List-Unsubscribe=One-Click.</p>"},
        [IM_UNSUBSCRIBE_UNAVAILABLE] = {503, "<p>This did not work. Please try again in a moment.</p>"},
    };
    pr_metric_inc1(s->shared->metrics, IM_UNSUBSCRIBE, result);
    out->status = pages[result].status;
    out->retry_after_s = result == IM_UNSUBSCRIBE_UNAVAILABLE ? RETRY_S : 0;
    out->content_type = "text/html; charset=utf-8";
    out->headers = headers;
    pr_buf_printf(&out->body,
                  "<!doctype html>\n<html lang=\"en\">\n<meta name=\"viewport\" content=\"width=device-width\">\n<title>Unsubscribe</title>\n%s\n</html>\n",
                  pages[result].text);
}

static enum im_unsubscribe on_post(struct unsubscribe *s, const struct pr_config *c, const struct pr_http_request *req, const struct unsubscribe_wish *w)
{
    char id[WIRE_QUEUE_ID_LEN + 1];
    struct pr_buf form = {0};
    pr_http_unescape(pr_http_body(req), &form);
    bool asked = pr_unsubscribe_is_asked(pr_buf_slice(&form));
    pr_buf_fini(&form);
    if (!asked)
        return IM_UNSUBSCRIBE_BAD_REQUEST;
    bool done = commit(s, c, w);
    pr_wire_queue_id_format(w->shard, w->msg_id, id);
    pr_info(s->shared->log, "unsubscribe", PR_S("result", done ? "done" : "unavailable"), PR_S("about", id), PR_SL("to", w->address),
            PR_SL("tenant", w->tenant), PR_SL_IF("list", w->list));
    return done ? IM_UNSUBSCRIBE_DONE : IM_UNSUBSCRIBE_UNAVAILABLE;
}

static void on_link(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct unsubscribe *s = data;
    struct pr_config *c = take_config(s);
    struct verp_rules rules;
    struct unsubscribe_wish wish;
    struct pr_buf room = {0}, list = {0};
    pr_config_verp_rules(c, &rules);
    bool valid = pr_unsubscribe_read(&rules.keys, pr_http_tail(req), &room, &wish);
    if (valid && wish.tags.len > 0 &&
        pr_slice_find_slice(pr_http_target(req), PR_SLICE_LIT(MAIL_TAG_QUERY)) != SIZE_MAX) {
        pr_buf_printf(&list, MAIL_TAG_LIST "%.*s", PR_SLICE_ARG(wish.tags));
        wish.list = list.len <= MAIL_SUPPRESS_NAME_MAX ? pr_buf_slice(&list) : wish.list;
    }
    if (!valid)
        answer(s, IM_UNSUBSCRIBE_BAD_TOKEN, out);
    else
        answer(s, pr_slice_eq_str(pr_http_method(req), "POST") ? on_post(s, c, req, &wish) : IM_UNSUBSCRIBE_PAGE, out);
    pr_buf_fini(&room);
    pr_buf_fini(&list);
    pr_config_unref(c);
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
static const struct pr_http_route routes[] = {{"GET", "/**", on_link}, {"POST", "/**", on_link}};

static int start_listener(struct unsubscribe *s)
{
    const struct pr_conf_feedback *f = &s->config->feedback;
    const struct pr_http_options o = {.thread_per_connection = true,
                                      .connections_max = f->unsubscribe.max_connections,
                                      .body_max = BODY_MAX,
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
