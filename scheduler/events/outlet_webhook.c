/* outlet_webhook.c - posts each batch, and waits for the answer. */
#include "common/base/alloc.h"
#include "scheduler/events/webhooks/poster.h"

struct webhook {
    struct outlet_setup s;
    struct poster *poster; /* keeps the connection; NULL until the first batch */
    struct post *post;
    struct pr_buf authorization;
    int rc;
};

static void disconnect(struct webhook *w)
{
    sched_poster_free(w->poster);
    w->poster = NULL;
}

static void on_end(void *data, void *of_post, int rc, const struct outlet_failure *failure)
{
    struct webhook *w = data;
    struct outlet_failure *reterr = of_post;
    w->post = NULL;
    w->rc = rc;
    pr_buf_add(&reterr->why, pr_buf_slice(&failure->why));
    reterr->wait_ms = failure->wait_ms;
}

static int send_batch(void *outlet, const struct outlet_batch *b, struct outlet_failure *reterr)
{
    struct webhook *w = outlet;
    const struct pr_conf_consumer *k = w->s.conf;
    const struct webhook_request request = {pr_slice_str(k->name), k->webhook.secret, k->webhook.previous_secret, w->authorization.len > 0 ? w->authorization.ptr : NULL,
                                            k->webhook.format, b};
    const struct post_wish wish = {.consumer = k, .connections = 1, .url = pr_slice_str(k->webhook.url), .request = request, .data = reterr};
    if (w->poster == NULL && (w->poster = sched_poster_new(on_end, w)) == NULL) {
        pr_buf_str(&reterr->why, "too many open files");
        return PR_EIO;
    }
    w->rc = PR_EIO;
    w->post = sched_poster_send(w->poster, &wish, &reterr->why);
    while (w->post != NULL && !atomic_load(w->s.interrupt))
        sched_poster_run(w->poster, OUTLET_LOOK_MS);
    if (w->post != NULL)
        sched_poster_cancel(w->post);
    return w->rc != 0 && atomic_load(w->s.interrupt) ? PR_ECLOSED : w->rc;
}

static int tend(void *outlet, bool running, struct pr_buf *reterr_why)
{
    (void)reterr_why;
    if (!running)
        disconnect(outlet);
    return 0;
}

static void *open_webhook(const struct outlet_setup *s)
{
    struct webhook *w = pr_new(struct webhook);
    w->s = *s;
    sched_webhook_authorization(pr_slice_str(s->conf->webhook.basic_auth), pr_slice_str(s->conf->webhook.token), &w->authorization);
    (void)pr_buf_cstr(&w->authorization);
    return w;
}

static void close_webhook(void *outlet)
{
    disconnect(outlet);
    pr_buf_wipe(&((struct webhook *)outlet)->authorization);
    pr_free(outlet);
}

const struct outlet_ops sched_outlet_webhook = {.open = open_webhook, .send = send_batch, .tend = tend, .close = close_webhook};
