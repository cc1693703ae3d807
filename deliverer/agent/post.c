/* Gives a message to a URL, as the body of a POST for each recipient. The connection is kept from one to the next. */
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/net/client/libcurl.h"
#include "deliverer/agent/agent.h"
#include "deliverer/agent/delivery.h"

enum { ANSWER_KEPT = 200, CONNECT_MS = 30000, RETRY_AFTER_MAX_S = 3600 };

struct poster {
    struct pr_libcurl lib;
    CURL *curl;
    const struct agent_delivery *d;
    off_t at;
    struct pr_buf answer;
};

static size_t on_read(char *to, size_t size, size_t n, void *data)
{
    struct poster *p = data;
    ssize_t got = pread(p->d->content, to, size * n, p->at);
    p->at += got > 0 ? got : 0;
    return got < 0 ? CURL_READFUNC_ABORT : (size_t)got;
}

/* The server has closed the kept connection, and the library begins again. */
static int on_seek(void *data, curl_off_t offset, int origin)
{
    struct poster *p = data;
    (void)origin; /* always SEEK_SET */
    p->at = (off_t)offset;
    return CURL_SEEKFUNC_OK;
}

static size_t on_answer(char *bytes, size_t size, size_t n, void *data)
{
    struct poster *p = data;
    pr_buf_add(&p->answer, pr_slice_head(pr_slice(bytes, size * n), ANSWER_KEPT - p->answer.len));
    return size * n;
}

static struct poster *poster_new(const struct agent_options *o, struct pr_buf *reterr_why)
{
    struct poster *p = pr_new(struct poster);
    const struct pr_curl_options options = {
        .url = o->target, .ca_file = o->ca_file[0] != '\0' ? o->ca_file : NULL, .timeout_ms = o->timeout_ms, .on_answer = on_answer, .data = p};
    if (pr_libcurl_load(&p->lib, reterr_why) != 0 || (p->curl = pr_curl_new(&p->lib, &options)) == NULL) {
        pr_free(p);
        return NULL;
    }
    (void)p->lib.curl_easy_setopt(p->curl, CURLOPT_POST, 1L);
    (void)p->lib.curl_easy_setopt(p->curl, CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_MS);
    /* The URL may have the message already, so keep-alive must not end the request during a short outage. */
    (void)p->lib.curl_easy_setopt(p->curl, CURLOPT_SOCKOPTFUNCTION, (curl_sockopt_callback)NULL);
    (void)p->lib.curl_easy_setopt(p->curl, CURLOPT_READFUNCTION, on_read);
    (void)p->lib.curl_easy_setopt(p->curl, CURLOPT_READDATA, p);
    (void)p->lib.curl_easy_setopt(p->curl, CURLOPT_SEEKFUNCTION, on_seek);
    (void)p->lib.curl_easy_setopt(p->curl, CURLOPT_SEEKDATA, p);
    return p;
}

static void release(void *kept)
{
    struct poster *p = kept;
    p->lib.curl_easy_cleanup(p->curl);
    pr_buf_fini(&p->answer);
    pr_free(p);
}

static struct curl_slist *fields_of(const struct poster *p, const struct agent_delivery *d)
{
    const struct {
        const char *front;
        struct pr_slice value;
        const char *back;
    } fields[] = {{"Content-Type: ", PR_SLICE_LIT("message/rfc822"), ""},
                  {"Expect:", PR_SLICE_LIT(""), ""}, /* leaves out the library's own, which costs a round trip */
                  {"Postrider-Sender: <", d->sender, ">"},
                  {"Postrider-Recipient: <", d->recipient, ">"},
                  {"Postrider-Queue-Id: ", d->queue_id, ""},
                  {d->o->token == NULL ? "Authorization:" : "Authorization: Bearer ", pr_slice_str(d->o->token), ""}};
    struct curl_slist *list = NULL;
    struct pr_buf line = {0};
    for (size_t i = 0; i < PR_ARRAY_LEN(fields); i++) {
        pr_buf_clear(&line);
        pr_buf_printf(&line, "%s%.*s%s", fields[i].front, PR_SLICE_ARG(fields[i].value), fields[i].back);
        list = p->lib.curl_slist_append(list, pr_buf_cstr(&line));
    }
    pr_buf_wipe(&line);
    return list;
}

/* Only answers that speak of the message or its recipient return it. A wrong URL or token is for the operator to correct. */
static const char *status_of(long code)
{
    switch (code) {
    case 406:
    case 415:
    case 422: return "5.6.0";
    case 410: return "5.1.1";
    case 413: return "5.3.4";
    case 429:
    case 502:
    case 503:
    case 504: return "4.4.1";
    default: return code / 100 == 2 ? "2.0.0" : "4.3.0";
    }
}

static void say_answer(struct poster *p, long code, struct pr_buf *out)
{
    struct pr_buf wait = {0};
    curl_off_t after_s = 0;
    const char *status = status_of(code);
    (void)p->lib.curl_easy_getinfo(p->curl, CURLINFO_RETRY_AFTER, &after_s);
    if (code == 413 && after_s > 0) /* too large only for now (RFC 9110 15.5.14) */
        status = "4.3.4";
    if (status[0] == '4' && after_s > 0)
        pr_buf_printf(&wait, DLV_AGENT_RETRY_AFTER "%u s", (unsigned)PR_MIN(after_s, RETRY_AFTER_MAX_S));
    dlv_agent_say(out, status, "HTTP status %ld%s%s%.*s", code, pr_buf_cstr(&wait), p->answer.len > 0 ? ": " : "", PR_SLICE_ARG(pr_buf_slice(&p->answer)));
    pr_buf_fini(&wait);
}

static void deliver(const struct agent_delivery *d, struct pr_buf *out)
{
    struct pr_buf why = {0};
    long code = 0;
    struct poster *p = *d->kept = *d->kept != NULL ? *d->kept : poster_new(d->o, &why);
    if (p == NULL) {
        dlv_agent_say(out, "4.3.5", "No HTTP: %s", pr_buf_cstr(&why));
        pr_buf_fini(&why);
        return;
    }
    struct curl_slist *fields = fields_of(p, d);
    p->d = d;
    p->at = 0;
    pr_buf_clear(&p->answer);
    (void)p->lib.curl_easy_setopt(p->curl, CURLOPT_HTTPHEADER, fields);
    (void)p->lib.curl_easy_setopt(p->curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)d->size);
    CURLcode rc = p->lib.curl_easy_perform(p->curl);
    (void)p->lib.curl_easy_getinfo(p->curl, CURLINFO_RESPONSE_CODE, &code);
    p->lib.curl_slist_free_all(fields);
    if (rc != CURLE_OK && code < 400) /* a server may refuse, and close, before it has the whole body */
        dlv_agent_say(out, "4.4.1", "The request failed: %s", p->lib.curl_easy_strerror(rc));
    else
        say_answer(p, code, out);
}

const struct agent_ops dlv_agent_post = {.deliver = deliver, .release = release, .wants_crlf = true};
