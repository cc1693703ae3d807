/* outlet_webhook.c - posts each batch as {"consumer": NAME, "events": [...]}, signed as www.standardwebhooks.com describes. */
#include <inttypes.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "common/base/alloc.h"
#include "common/conf/consumers.h"
#include "common/base/base64.h"
#include "common/base/json.h"
#include "common/sys/clock.h"
#include "common/net/client/libcurl.h"
#include "scheduler/events/outlet.h"

enum { ANSWER_MAX = 64 << 10, RETRY_AFTER_MAX_S = 3600 };

struct webhook {
    struct outlet_setup s;
    struct pr_libcurl lib;
    CURLM *multi; /* keeps the connection; NULL until the first batch */
    CURL *curl;
    struct pr_buf text; /* what is signed: ID.TIME.BODY */
    size_t answered;
};

/* The answer is not shown anywhere: it may repeat the request, with its token. */
static size_t on_answer(char *bytes, size_t size, size_t n, void *data)
{
    struct webhook *w = data;
    (void)bytes;
    w->answered += size * n;
    return w->answered > ANSWER_MAX ? 0 : size * n;
}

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
        .url = k->webhook.url, .ca_file = k->webhook.ca_file, .timeout_ms = k->timeout_ms, .on_answer = on_answer, .data = w};
    w->curl = pr_curl_new(&w->lib, &options);
    w->multi = w->lib.curl_multi_init();
    if (w->curl == NULL || w->multi == NULL) {
        disconnect(w);
        pr_buf_str(why, "libcurl could not be set up");
        return PR_ENOMEM;
    }
    return 0;
}

static void write_body(const char *name, const struct outlet_batch *b, struct pr_buf *out)
{
    pr_json(out, J_OPEN_OBJECT(NULL), J_STR("consumer", name), J_OPEN_ARRAY("events"));
    for (struct pr_slice rest = pr_buf_slice(&b->lines); rest.len > 0;)
        pr_json(out, J_RAW(NULL, pr_slice_cut(rest, '\n', &rest)));
    pr_json(out, J_CLOSE_ARRAY, J_CLOSE_OBJECT);
}

static bool sign(const char *secret, struct pr_slice text, struct pr_buf *out)
{
    unsigned char mac[EVP_MAX_MD_SIZE];
    unsigned len = 0;
    struct pr_buf key = {0};
    if (secret == NULL)
        return true;
    bool ok = pr_conf_webhook_key(secret, &key) == 0 && HMAC(EVP_sha256(), key.ptr, (int)key.len, (const unsigned char *)text.ptr, text.len, mac, &len) != NULL;
    pr_buf_wipe(&key);
    pr_buf_str(out, " v1,");
    pr_mail_base64_encode(pr_slice(mac, len), out);
    return ok;
}

static void add_field(const struct webhook *w, struct curl_slist **list, const char *name, const char *value)
{
    struct pr_buf line = {0};
    pr_buf_printf(&line, "%s%s", name, value);
    *list = w->lib.curl_slist_append(*list, pr_buf_cstr(&line));
    pr_buf_wipe(&line);
}

/* Sets the body and returns the header fields; NULL: it could not be signed. */
static struct curl_slist *compose(struct webhook *w, const struct outlet_batch *b)
{
    const struct pr_conf_consumer *k = w->s.conf;
    struct pr_buf id = {0}, time = {0}, signatures = {0};
    struct curl_slist *fields = NULL;
    pr_buf_printf(&id, "msg_%016" PRIx64 "%016" PRIx64, b->id[0], b->id[1]);
    pr_buf_u64(&time, pr_clock_now().wall.ms / 1000);
    pr_buf_clear(&w->text);
    pr_buf_printf(&w->text, "%s.%s.", pr_buf_cstr(&id), pr_buf_cstr(&time));
    size_t body = w->text.len;
    write_body(k->name, b, &w->text);
    if (sign(k->webhook.secret, pr_buf_slice(&w->text), &signatures) && sign(k->webhook.previous_secret, pr_buf_slice(&w->text), &signatures)) {
        add_field(w, &fields, "Content-Type: ", "application/json");
        add_field(w, &fields, "Expect:", ""); /* leaves out the library's own, which costs a round trip */
        add_field(w, &fields, "webhook-id: ", pr_buf_cstr(&id));
        add_field(w, &fields, "webhook-timestamp: ", pr_buf_cstr(&time));
        add_field(w, &fields, "webhook-signature:", pr_buf_cstr(&signatures));
        if (k->webhook.token != NULL)
            add_field(w, &fields, "Authorization: Bearer ", k->webhook.token);
    }
    (void)w->lib.curl_easy_setopt(w->curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)(w->text.len - body));
    (void)w->lib.curl_easy_setopt(w->curl, CURLOPT_POSTFIELDS, w->text.ptr + body);
    (void)w->lib.curl_easy_setopt(w->curl, CURLOPT_HTTPHEADER, fields);
    pr_buf_fini(&id);
    pr_buf_fini(&time);
    pr_buf_fini(&signatures);
    return fields;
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

static int judge(struct webhook *w, CURLcode rc, struct outlet_failure *f)
{
    long status = 0;
    curl_off_t after_s = 0;
    (void)w->lib.curl_easy_getinfo(w->curl, CURLINFO_RESPONSE_CODE, &status);
    (void)w->lib.curl_easy_getinfo(w->curl, CURLINFO_RETRY_AFTER, &after_s);
    if (status / 100 == 2 && (rc == CURLE_OK || rc == CURLE_WRITE_ERROR))
        return 0;
    if (atomic_load(w->s.interrupt))
        return PR_ECLOSED;
    if (status < 300) { /* a server may refuse, and close, before it has the whole body */
        pr_buf_printf(&f->why, "the request failed: %s", w->lib.curl_easy_strerror(rc));
        return PR_EIO;
    }
    pr_buf_printf(&f->why, "HTTP status %ld%s", status, status < 400 ? ": redirects are not followed, so change webhook.url" : "");
    f->wait_ms = after_s > 0 ? (uint64_t)PR_MIN(after_s, RETRY_AFTER_MAX_S) * 1000 : 0;
    return status == 413 ? PR_ETOOBIG : PR_EIO;
}

static int send_batch(void *outlet, const struct outlet_batch *b, struct outlet_failure *reterr)
{
    struct webhook *w = outlet;
    if (w->multi == NULL)
        PR_TRY(prepare(w, &reterr->why));
    struct curl_slist *fields = compose(w, b);
    if (fields == NULL) {
        pr_buf_str(&reterr->why, "the request could not be signed");
        return PR_EINVAL;
    }
    int rc = judge(w, perform(w), reterr);
    w->lib.curl_slist_free_all(fields);
    return rc;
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
