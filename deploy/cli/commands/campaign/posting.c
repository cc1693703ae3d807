#include "deploy/cli/commands/campaign/posting.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/conf/url.h"
#include "common/net/client/libcurl.h"
#include "deploy/cli/client/api.h"

enum { STREAM_LINES = 5120, STREAM_BYTES = 2 << 20, ANSWER_MS = 10 * 60 * 1000 };
enum {
    FIRST_CONTACT_MS = 15000, /* enough for a restart, and a wrong address is still reported soon */
    FAST_RATE_PAUSE_MS = 250, /* Retry-After cannot say less than a second */
};

struct run {
    struct cli_posting *p;
    struct pr_libcurl curl;
    const char *url;
    pthread_mutex_t lock; /* for the callbacks and the following members */
    int code;
    uint64_t progress_ms;
    struct pr_buf said; /* the last reason for waiting */
};

struct stream {
    struct pr_buf body, answer;
    size_t numbers[STREAM_LINES], n;
    size_t most;   /* lines in a request: few under a rate limit, because each refused one is recorded */
    size_t posted; /* of the n lines, in the last request */
    bool unanswered;
    CURLcode error;
    long status, os_error;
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
    struct pr_slice rest = pr_slice_from(pr_buf_slice(&s->body), r->p->head.len);
    for (s->posted = 0; s->posted < PR_MIN(s->n, s->most); s->posted++)
        (void)pr_slice_cut(rest, '\n', &rest);
    pr_buf_clear(&s->answer);
    (void)lib->curl_easy_setopt(e, CURLOPT_UNIX_SOCKET_PATH, r->p->url == NULL ? r->p->socket : NULL);
    (void)lib->curl_easy_setopt(e, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    (void)lib->curl_easy_setopt(e, CURLOPT_XOAUTH2_BEARER, getenv("POSTRIDER_SEND_TOKEN"));
    (void)lib->curl_easy_setopt(e, CURLOPT_HTTPHEADER, headers);
    (void)lib->curl_easy_setopt(e, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)(s->body.len - rest.len));
    (void)lib->curl_easy_setopt(e, CURLOPT_POSTFIELDS, s->body.ptr);
    s->error = lib->curl_easy_perform(e);
    (void)lib->curl_easy_getinfo(e, CURLINFO_RESPONSE_CODE, &s->status);
    (void)lib->curl_easy_getinfo(e, CURLINFO_OS_ERRNO, &s->os_error);
    (void)lib->curl_easy_getinfo(e, CURLINFO_RETRY_AFTER, &s->retry_after_s);
    lib->curl_easy_cleanup(e);
    lib->curl_slist_free_all(headers);
}

/* Keeps the lines that have no final result, and returns how many had one. */
static size_t settle(struct run *r, struct stream *s, const json_t *results)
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
    return n - s->n;
}

static struct pr_slice reason_of(const struct run *r, const struct stream *s, const json_t *error)
{
    struct pr_slice why = pr_slice_str(pr_tree_text(error, "message"));
    /* The numbers of a stream's lines mean nothing to the user. */
    why = pr_slice_head(why, pr_slice_find_slice(why, PR_SLICE_LIT("; the lines from")));
    why = pr_slice_head(why, pr_slice_find_slice(why, PR_SLICE_LIT("; do not repeat")));
    if (pr_slice_starts(why, PR_SLICE_LIT("line ")))
        (void)pr_slice_cut(why, ':', &why);
    if (why.len == 0)
        why = pr_slice_str(s->error != CURLE_OK ? r->curl.curl_easy_strerror(s->error)
                                                : "the server's answer is not from the injection API");
    return pr_slice_trim(why);
}

/* Before the first answer, only what a restart can cause is waited for. */
static uint64_t patience_ms(const struct run *r, const struct stream *s)
{
    bool broke = s->error == CURLE_SEND_ERROR || s->error == CURLE_RECV_ERROR || s->error == CURLE_GOT_NOTHING;
    if (r->p->reached)
        return r->p->patience_ms;
    if (broke || (s->error == CURLE_COULDNT_CONNECT && s->os_error != EACCES))
        return PR_MIN(r->p->patience_ms, (uint64_t)FIRST_CONTACT_MS);
    return 0;
}

static void say_waiting(struct run *r, struct pr_slice why)
{
    if (pr_slice_eq(why, pr_buf_slice(&r->said)))
        return;
    pr_buf_clear(&r->said);
    pr_buf_add(&r->said, why);
    cli_note("%.*s; trying again", PR_SLICE_ARG(why));
}

/* Returns how long to wait before the rest is posted again, or ends the run. */
static uint64_t judge_failure(struct run *r, const struct stream *s, const json_t *error)
{
    struct pr_slice why = reason_of(r, s, error);
    uint64_t pause_ms = 1000 * (uint64_t)PR_MAX(s->retry_after_s, (curl_off_t)1);
    bool temporary = s->error != CURLE_OK || s->status == 409 || s->status == 429 || s->status > 500;
    if (s->retry_after_s == 1 && strcmp(pr_tree_text(error, "code"), "rate_limited") == 0)
        pause_ms = FAST_RATE_PAUSE_MS;
    if (temporary && cli_now_ms() + pause_ms <= r->progress_ms + patience_ms(r, s))
        say_waiting(r, why);
    else if (!r->p->reached)
        r->code = cli_fail(CLI_UNAVAILABLE, "no ingress at %s (%.*s): is it running, and may this user connect to it?",
                           r->p->url != NULL ? r->p->url : r->p->socket, PR_SLICE_ARG(why));
    else if (s->status == 401)
        r->code = cli_fail(CLI_AUTH, "POSTRIDER_SEND_TOKEN must hold a valid token or credential");
    else
        r->code = cli_fail(temporary ? CLI_UNAVAILABLE : CLI_FAILED, "%.*s", PR_SLICE_ARG(why));
    return r->code == CLI_OK ? pause_ms : 0;
}

/* Returns how long to wait before the next request. */
static uint64_t take_answer(struct run *r, struct stream *s, const json_t *answer)
{
    size_t settled = settle(r, s, json_object_get(answer, "messages"));
    r->p->reached |= s->status != 0;
    if (settled > 0)
        r->progress_ms = cli_now_ms();
    if (s->status == 429)
        s->most = settled + 1;
    else if (settled == s->posted)
        s->most = PR_MIN(2 * s->most, (size_t)STREAM_LINES);
    s->unanswered =
        s->n > 0 && (s->unanswered || (s->error != CURLE_OK && s->error != CURLE_COULDNT_CONNECT) || s->status >= 500);
    return settled < s->posted && r->code == CLI_OK ? judge_failure(r, s, json_object_get(answer, "error")) : 0;
}

/* With large attachments, fewer lines take as long. */
static size_t lines_max(const struct cli_posting *p)
{
    const uint64_t mail_bytes = UINT64_C(4) << 30;
    return (size_t)PR_MIN((uint64_t)STREAM_LINES, 1 + mail_bytes / p->head.len);
}

static bool fill(struct run *r, struct stream *s)
{
    pthread_mutex_lock(&r->lock);
    while (r->code == CLI_OK && s->n < lines_max(r->p) && s->body.len < r->p->head.len + STREAM_BYTES) {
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
    s->most = STREAM_LINES;
    pr_buf_add(&s->body, r->p->head);
    while (fill(r, s)) {
        post(r, s);
        json_t *answer = pr_tree_parse(pr_buf_slice(&s->answer));
        pthread_mutex_lock(&r->lock);
        uint64_t pause_ms = take_answer(r, s, answer);
        pthread_mutex_unlock(&r->lock);
        json_decref(answer);
        cli_sleep_ms(pause_ms);
    }
    pthread_mutex_lock(&r->lock);
    r->p->unanswered |= s->unanswered;
    pthread_mutex_unlock(&r->lock);
    pr_buf_fini(&s->body);
    pr_buf_fini(&s->answer);
    pr_free(s);
    return NULL;
}

/* With two streams the server has work while the other one is written or its answer is read. */
int cli_post_lines(struct cli_posting *p)
{
    struct run r = {.p = p, .lock = PTHREAD_MUTEX_INITIALIZER, .progress_ms = cli_now_ms()};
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
    pr_buf_fini(&r.said);
    return r.code;
}
