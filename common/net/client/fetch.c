#include "common/net/client/fetch.h"

enum { BODY_MAX = 1024 * 1024 };

static size_t on_answer(char *bytes, size_t size, size_t n, void *data)
{
    struct pr_buf *body = data;
    if (body->len + size * n > BODY_MAX)
        return 0;
    pr_buf_add(body, pr_slice(bytes, size * n));
    return size * n;
}

long pr_curl_fetch(const struct pr_libcurl *lib, struct pr_curl_options o, const struct curl_slist *headers,
                   struct pr_buf *ret_body, struct pr_buf *reterr)
{
    o.on_answer = on_answer;
    o.data = ret_body;
    CURL *e = pr_curl_new(lib, &o);
    CURLcode code = CURLE_OUT_OF_MEMORY;
    long status = 0;
    if (e != NULL) {
        (void)lib->curl_easy_setopt(e, CURLOPT_HTTPHEADER, headers);
        (void)lib->curl_easy_setopt(e, CURLOPT_CUSTOMREQUEST, o.method);
        if (o.body != NULL)
            (void)lib->curl_easy_setopt(e, CURLOPT_POSTFIELDS, o.body);
        code = lib->curl_easy_perform(e);
    }
    if (code == CURLE_OK)
        (void)lib->curl_easy_getinfo(e, CURLINFO_RESPONSE_CODE, &status);
    else
        pr_buf_str(reterr, code == CURLE_WRITE_ERROR ? "the answer is too large" : lib->curl_easy_strerror(code));
    curl_off_t after_s = 0;
    if (code == CURLE_OK)
        (void)lib->curl_easy_getinfo(e, CURLINFO_RETRY_AFTER, &after_s);
    if (o.retry_after_s != NULL)
        *o.retry_after_s = after_s > 0 ? (uint64_t)after_s : 0;
    lib->curl_easy_cleanup(e);
    return status;
}
