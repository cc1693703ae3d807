/* outlet_webhook.c - posts each batch, and waits for the answer. */
#include "common/base/alloc.h"
#include "scheduler/events/webhook_request.h"

struct webhook {
    struct outlet_setup s;
    struct pr_libcurl lib;
    CURLM *multi; /* keeps the connection; NULL until the first batch */
    CURL *curl;
    struct pr_buf text; /* what is signed: ID.TIME.BODY */
    size_t answered;
};

static void disconnect(struct webhook *w)
{
    if (w->curl != NULL)
        w->lib.curl_easy_cleanup(w->curl);
    if (w->multi != NULL)
        (void)w->lib.curl_multi_cleanup(w->multi);
    w->curl = NULL;
    w->multi = NULL;
    pr_buf_fini(&w->text);
}

static int prepare(struct webhook *w, struct pr_buf *why)
{
    const struct pr_conf_consumer *k = w->s.conf;
    PR_TRY(pr_libcurl_load(&w->lib, why));
    const struct pr_curl_options options = {
        .url = k->webhook.url, .ca_file = k->webhook.ca_file, .timeout_ms = k->timeout_ms, .on_answer = sched_webhook_on_answer, .data = &w->answered};
    w->curl = pr_curl_new(&w->lib, &options);
    w->multi = w->lib.curl_multi_init();
    if (w->curl == NULL || w->multi == NULL) {
        disconnect(w);
        pr_buf_str(why, "libcurl could not be set up");
        return PR_ENOMEM;
    }
    return 0;
}

static CURLcode perform(struct webhook *w)
{
    CURLcode rc = CURLE_ABORTED_BY_CALLBACK;
    int open = 1, left;
    w->answered = 0;
    if (w->lib.curl_multi_add_handle(w->multi, w->curl) != CURLM_OK)
        return CURLE_FAILED_INIT;
    while (w->lib.curl_multi_perform(w->multi, &open) == CURLM_OK && open > 0 && !atomic_load(w->s.interrupt))
        (void)w->lib.curl_multi_poll(w->multi, NULL, 0, OUTLET_LOOK_MS, NULL);
    for (const CURLMsg *m; (m = w->lib.curl_multi_info_read(w->multi, &left)) != NULL;)
        rc = m->msg == CURLMSG_DONE ? m->data.result : rc;
    (void)w->lib.curl_multi_remove_handle(w->multi, w->curl);
    return rc;
}

static int send_batch(void *outlet, const struct outlet_batch *b, struct outlet_failure *reterr)
{
    struct webhook *w = outlet;
    const struct pr_conf_consumer *k = w->s.conf;
    const struct webhook_request request = {pr_slice_str(k->name), k->webhook.secret, k->webhook.previous_secret, k->webhook.token, b};
    if (w->multi == NULL)
        PR_TRY(prepare(w, &reterr->why));
    struct curl_slist *fields = sched_webhook_compose(&w->lib, w->curl, &request, &w->text);
    if (fields == NULL) {
        pr_buf_str(&reterr->why, "the request could not be signed");
        return PR_EINVAL;
    }
    int rc = sched_webhook_judge(&w->lib, w->curl, perform(w), reterr);
    w->lib.curl_slist_free_all(fields);
    return rc != 0 && atomic_load(w->s.interrupt) ? PR_ECLOSED : rc;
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
    return w;
}

static void close_webhook(void *outlet)
{
    disconnect(outlet);
    pr_free(outlet);
}

const struct outlet_ops sched_outlet_webhook = {.open = open_webhook, .send = send_batch, .tend = tend, .close = close_webhook};
