#include "deploy/cli/commands/campaign/posting.h"

#include <pthread.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/conf/url.h"
#include "common/net/client/libcurl.h"
#include "deploy/cli/client/api.h"

enum { STREAM_LINES = 5120, STREAM_BYTES = 2 << 20, ANSWER_MS = 10 * 60 * 1000 };

struct run {
    const struct cli_posting *p;
    struct pr_libcurl curl;
    const char *url;
    pthread_mutex_t lock; /* for the callbacks and the following members */
    int code;
    uint64_t progress_ms; /* 0: the server has never answered */
};

struct stream {
    struct pr_buf body, answer;
    size_t numbers[STREAM_LINES], n;
    CURLcode error;
    long status;
    curl_off_t retry_after_s;
};

static size_t on_answer(char *bytes, size_t size, size_t n, void *answer)
{
    pr_buf_append(answer, bytes, size * n);
    return size * n;
}

static void post(const struct run *r, struct stream *s)
{
    const struct pr_libcurl *lib = &r->curl;
    const struct pr_curl_options o = {.url = r->url,
                                      .ca_file = getenv("SSL_CERT_FILE"),
                                      .timeout_ms = ANSWER_MS,
                                      .no_proxy = r->p->url == NULL,
                                      .on_answer = on_answer,
                                      .data = &s->answer};
    struct curl_slist *headers = lib->curl_slist_append(NULL, "Content-Type: application/x-ndjson");
    CURL *e = pr_curl_new(lib, &o);
    pr_buf_clear(&s->answer);
    (void)lib->curl_easy_setopt(e, CURLOPT_UNIX_SOCKET_PATH, r->p->url == NULL ? r->p->socket : NULL);
    (void)lib->curl_easy_setopt(e, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    (void)lib->curl_easy_setopt(e, CURLOPT_XOAUTH2_BEARER, getenv("POSTRIDER_SEND_TOKEN"));
    (void)lib->curl_easy_setopt(e, CURLOPT_HTTPHEADER, headers);
    (void)lib->curl_easy_setopt(e, CURLOPT_POSTFIELDS, pr_buf_cstr(&s->body));
    s->error = lib->curl_easy_perform(e);
    (void)lib->curl_easy_getinfo(e, CURLINFO_RESPONSE_CODE, &s->status);
    (void)lib->curl_easy_getinfo(e, CURLINFO_RETRY_AFTER, &s->retry_after_s);
    lib->curl_easy_cleanup(e);
    lib->curl_slist_free_all(headers);
}

/* Keeps the lines that have no final result. */
static void settle(struct run *r, struct stream *s, const json_t *results)
{
    struct pr_slice rest = pr_slice_from(pr_buf_slice(&s->body), r->p->head.len);
    size_t n = s->n;
    s->body.len = r->p->head.len;
    s->n = 0;
    for (size_t i = 0; i < n; i++) {
        const json_t *result = json_array_get(results, i);
        struct pr_slice line = pr_slice_cut(rest, '\n', &rest);
        if (result == NULL || pr_tree_flag(result, "retry")) {
            memmove(s->body.ptr + s->body.len, line.ptr, line.len + 1);
            s->body.len += line.len + 1;
            s->numbers[s->n++] = s->numbers[i];
        } else if (r->code == CLI_OK || json_object_get(result, "id") != NULL) {
            int code = r->p->settled(r->p->data, s->numbers[i], line, result);
            r->code = r->code == CLI_OK ? code : r->code;
        }
    }
    if (s->n < n || (r->progress_ms == 0 && s->status != 0))
        r->progress_ms = cli_now_ms();
}

/* Returns how long to wait before the rest is posted again, or ends the run. */
static uint64_t judge_failure(struct run *r, const struct stream *s, const json_t *answer)
{
    struct pr_slice why = pr_slice_str(pr_tree_text(json_object_get(answer, "error"), "message"));
    uint64_t pause_ms = 1000 * (uint64_t)PR_MAX(s->retry_after_s, (curl_off_t)1);
    bool temporary = s->error != CURLE_OK || s->status == 409 || s->status == 429 || s->status > 500;
    /* The numbers of a stream's lines mean nothing to the user. */
    why = pr_slice_head(why, pr_slice_find_slice(why, PR_SLICE_LIT("; the lines from")));
    why = pr_slice_head(why, pr_slice_find_slice(why, PR_SLICE_LIT("; do not repeat")));
    if (pr_slice_starts(why, PR_SLICE_LIT("line ")))
        (void)pr_slice_cut(why, ':', &why);
    if (why.len == 0)
        why = pr_slice_str(s->error != CURLE_OK ? r->curl.curl_easy_strerror(s->error)
                                                : "the server's answer is not from the injection API");
    why = pr_slice_trim(why);
    if (r->progress_ms == 0)
        r->code = cli_fail(CLI_UNAVAILABLE, "no ingress at %s (%.*s): is it running, and may this user connect to it?",
                           r->p->url != NULL ? r->p->url : r->p->socket, PR_SLICE_ARG(why));
    else if (s->status == 401)
        r->code = cli_fail(CLI_AUTH, "POSTRIDER_SEND_TOKEN must hold a valid token or credential");
    else if (!temporary || cli_now_ms() + pause_ms > r->progress_ms + r->p->patience_ms)
        r->code = cli_fail(temporary ? CLI_UNAVAILABLE : CLI_FAILED, "%.*s", PR_SLICE_ARG(why));
    else
        cli_note("%.*s; trying again in %u s", PR_SLICE_ARG(why), (unsigned)(pause_ms / 1000));
    return r->code == CLI_OK ? pause_ms : 0;
}

static bool fill(struct run *r, struct stream *s)
{
    pthread_mutex_lock(&r->lock);
    while (r->code == CLI_OK && s->n < STREAM_LINES && s->body.len < r->p->head.len + STREAM_BYTES) {
        s->numbers[s->n] = r->p->next(r->p->data, &s->body);
        if (s->numbers[s->n] == 0)
            break;
        s->n++;
    }
    bool go_on = r->code == CLI_OK && s->n > 0;
    pthread_mutex_unlock(&r->lock);
    return go_on;
}

static void *post_streams(void *data)
{
    struct run *r = data;
    struct stream *s = pr_new(struct stream);
    pr_buf_add(&s->body, r->p->head);
    while (fill(r, s)) {
        post(r, s);
        json_t *answer = pr_tree_parse(pr_buf_slice(&s->answer));
        pthread_mutex_lock(&r->lock);
        settle(r, s, json_object_get(answer, "messages"));
        uint64_t pause_ms = s->n > 0 && r->code == CLI_OK ? judge_failure(r, s, answer) : 0;
        pthread_mutex_unlock(&r->lock);
        json_decref(answer);
        cli_sleep_ms(pause_ms);
    }
    pr_buf_fini(&s->body);
    pr_buf_fini(&s->answer);
    pr_free(s);
    return NULL;
}

/* With two streams the server has work while the other one is written or its answer is read. */
int cli_post_lines(const struct cli_posting *p)
{
    struct run r = {.p = p, .lock = PTHREAD_MUTEX_INITIALIZER};
    struct pr_slice base = pr_slice_str(p->url != NULL ? p->url : "http://localhost");
    struct pr_buf text = {0};
    pthread_t second;
    if (p->url != NULL && getenv("POSTRIDER_SEND_TOKEN") != NULL && !pr_conf_url_is_secure(p->url))
        return cli_fail(CLI_FAILED, "the token is sent only to a URL with https://, or to this machine");
    if (pr_libcurl_load(&r.curl, &text) != 0)
        r.code = cli_fail(CLI_FAILED, "%s", pr_buf_cstr(&text));
    base = pr_slice_head(base, pr_slice_find_slice(base, PR_SLICE_LIT("/api/v1")));
    base.len -= pr_slice_iends(base, PR_SLICE_LIT("/"));
    pr_buf_printf(&text, "%.*s/api/v1/messages%s", PR_SLICE_ARG(base), p->query);
    r.url = pr_buf_cstr(&text);
    bool started = pthread_create(&second, NULL, post_streams, &r) == 0;
    (void)post_streams(&r);
    if (started)
        (void)pthread_join(second, NULL);
    pr_buf_fini(&text);
    return r.code;
}
