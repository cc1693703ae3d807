/* The receivers of webhooks, in place of libcurl. While there are faults, they refuse some requests. */
#include <stdarg.h>

#include "common/net/client/libcurl.h"
#include "system.h"

struct request {
    struct pr_list link;
    CURLMsg done;
    void *data;
    bool of_operator;
    struct pr_slice body;
    long status;
};

struct multi {
    struct pr_list requests;
    curl_multi_timer_callback set_timer;
    void *data;
};

static CURL *easy_init(void) { return pr_new(struct request); }

static CURLcode easy_setopt(CURL *curl, CURLoption option, ...)
{
    struct request *r = curl;
    va_list ap;
    va_start(ap, option);
    if (option == CURLOPT_PRIVATE)
        r->data = va_arg(ap, void *);
    else if (option == CURLOPT_URL)
        r->of_operator = pr_slice_eq_str(pr_slice_str(va_arg(ap, char *)), OPERATORS_WEBHOOK);
    else if (option == CURLOPT_POSTFIELDS)
        r->body.ptr = va_arg(ap, char *);
    else if (option == CURLOPT_POSTFIELDSIZE_LARGE)
        r->body.len = (size_t)va_arg(ap, curl_off_t);
    va_end(ap);
    return CURLE_OK;
}

static CURLcode easy_getinfo(CURL *curl, CURLINFO what, ...)
{
    const struct request *r = curl;
    va_list ap;
    va_start(ap, what);
    if (what == CURLINFO_PRIVATE)
        *va_arg(ap, void **) = r->data;
    else if (what == CURLINFO_RESPONSE_CODE)
        *va_arg(ap, long *) = r->status;
    va_end(ap);
    return CURLE_OK;
}

static struct curl_slist *slist_append(struct curl_slist *list, const char *line)
{
    return list != NULL ? list : pr_new(struct curl_slist);
}

static void slist_free_all(struct curl_slist *list) { pr_free(list); }

static CURLM *multi_init(void)
{
    struct multi *m = pr_new(struct multi);
    pr_list_init(&m->requests);
    return m;
}

static CURLMcode multi_cleanup(CURLM *multi)
{
    pr_free(multi);
    return CURLM_OK;
}

static CURLMcode multi_setopt(CURLM *multi, CURLMoption option, ...)
{
    struct multi *m = multi;
    va_list ap;
    va_start(ap, option);
    if (option == CURLMOPT_TIMERFUNCTION)
        m->set_timer = va_arg(ap, curl_multi_timer_callback);
    else if (option == CURLMOPT_TIMERDATA)
        m->data = va_arg(ap, void *);
    va_end(ap);
    return CURLM_OK;
}

static CURLMcode add_handle(CURLM *multi, CURL *curl)
{
    struct multi *m = multi;
    pr_list_push_back(&m->requests, &((struct request *)curl)->link);
    (void)m->set_timer(m, (long)between(the_world(), 1, 100), m->data);
    return CURLM_OK;
}

static CURLMcode remove_handle(CURLM *multi, CURL *curl)
{
    pr_list_remove(&((struct request *)curl)->link);
    return CURLM_OK;
}

static CURLMcode socket_action(CURLM *multi, curl_socket_t fd, int events, int *running) { return CURLM_OK; }

static CURLMsg *info_read(CURLM *multi, int *left)
{
    struct world *w = the_world();
    struct pr_list *first = pr_list_pop_front(&((struct multi *)multi)->requests);
    if (first == NULL)
        return NULL;
    struct request *r = pr_list_entry(first, struct request, link);
    r->status = !w->faults || chance(w, 800000) ? 200 : chance(w, 500000) ? 503 : 400;
    if (r->status == 200 && r->of_operator)
        ledger_events(w, r->body);
    r->done = (CURLMsg){.msg = CURLMSG_DONE, .easy_handle = r};
    return &r->done;
}

int pr_libcurl_load(struct pr_libcurl *ret, struct pr_buf *reterr_why)
{
    *ret = (struct pr_libcurl){.curl_easy_init = easy_init,
                               .curl_easy_setopt = easy_setopt,
                               .curl_easy_getinfo = easy_getinfo,
                               .curl_easy_cleanup = pr_free,
                               .curl_slist_append = slist_append,
                               .curl_slist_free_all = slist_free_all,
                               .curl_multi_init = multi_init,
                               .curl_multi_cleanup = multi_cleanup,
                               .curl_multi_setopt = multi_setopt,
                               .curl_multi_add_handle = add_handle,
                               .curl_multi_remove_handle = remove_handle,
                               .curl_multi_socket_action = socket_action,
                               .curl_multi_info_read = info_read};
    return 0;
}
