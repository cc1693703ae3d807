#include "scheduler/events/webhook_request.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "common/base/alloc.h"
#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/base/json.h"
#include "common/conf/consumers.h"
#include "common/delivery/formats/signature.h"
#include "common/sys/clock.h"

enum { ANSWER_MAX = 64 << 10, RETRY_AFTER_MAX_S = 3600, MAILGUN_TOKEN_BYTES = 25 };

size_t sched_webhook_on_answer(char *bytes, size_t size, size_t n, void *data)
{
    size_t *answered = data;
    (void)bytes;
    *answered += size * n;
    return *answered > ANSWER_MAX ? 0 : size * n;
}

void sched_webhook_authorization(struct pr_slice user_password, struct pr_slice token, struct pr_buf *out)
{
    pr_buf_str(out, user_password.len > 0 ? "Basic " : token.len > 0 ? "Bearer " : "");
    if (user_password.len > 0)
        pr_mail_base64_encode(user_password, out);
    else
        pr_buf_add(out, token);
}

/* Discourse refuses a token that it has seen, or that has another length. */
static bool write_mailgun(const struct webhook_request *r, struct pr_slice time, struct pr_buf *out)
{
    unsigned char token[MAILGUN_TOKEN_BYTES];
    struct pr_buf text = {0}, signature = {0};
    pr_random_bytes(token, sizeof token);
    pr_buf_add(&text, time);
    pr_hex_encode(pr_slice(token, sizeof token), &text);
    bool ok = pr_mailgun_sign(pr_slice_str(r->secret), pr_buf_slice(&text), &signature);
    pr_json(out, J_OBJECT(NULL,
                          J_OBJECT("signature", J_SLICE("timestamp", time),
                                   J_SLICE("token", pr_slice_from(pr_buf_slice(&text), time.len)),
                                   J_SLICE("signature", pr_buf_slice(&signature))),
                          J_RAW("event-data", pr_slice_strip(pr_buf_slice(&r->batch->lines)))));
    pr_buf_fini(&text);
    pr_buf_fini(&signature);
    return ok;
}

static bool write_body(const struct webhook_request *r, struct pr_slice time, struct pr_buf *out)
{
    bool ours = r->format == CUST_FORMAT_POSTRIDER;
    if (r->format == CUST_FORMAT_MAILGUN)
        return write_mailgun(r, time, out);
    if (r->format == CUST_FORMAT_LISTMONK) {
        pr_buf_add(out, pr_slice_strip(pr_buf_slice(&r->batch->lines)));
        return true;
    }
    if (ours)
        pr_json(out, J_OPEN_OBJECT(NULL), J_SLICE("consumer", r->name));
    pr_json(out, J_OPEN_ARRAY(ours ? "events" : NULL));
    for (struct pr_slice rest = pr_buf_slice(&r->batch->lines); rest.len > 0;)
        pr_json(out, J_RAW(NULL, pr_slice_cut(rest, '\n', &rest)));
    pr_json(out, J_CLOSE_ARRAY, J_IF(ours, J_CLOSE_OBJECT));
    return true;
}

static bool sign(const char *secret, struct pr_slice text, struct pr_buf *out)
{
    unsigned char mac[EVP_MAX_MD_SIZE];
    unsigned len = 0;
    struct pr_buf key = {0};
    if (secret == NULL)
        return true;
    bool ok = pr_conf_webhook_key(secret, &key) == 0 &&
              HMAC(EVP_sha256(), key.ptr, (int)key.len, (const unsigned char *)text.ptr, text.len, mac, &len) != NULL;
    pr_buf_wipe(&key);
    pr_buf_str(out, " v1,");
    pr_mail_base64_encode(pr_slice(mac, len), out);
    return ok;
}

static void add_field(const struct pr_libcurl *lib, struct curl_slist **list, const char *name, const char *value)
{
    struct pr_buf line = {0};
    pr_buf_printf(&line, "%s%s", name, value);
    *list = lib->curl_slist_append(*list, pr_buf_cstr(&line));
    pr_buf_wipe(&line);
}

static bool sign_as_sendgrid(const struct webhook_request *r, struct pr_slice time, struct pr_slice body,
                             struct pr_buf *out)
{
    struct pr_buf text = {0};
    pr_buf_add(&text, time);
    pr_buf_add(&text, body);
    bool ok = pr_sendgrid_sign(pr_slice_str(r->secret), pr_buf_slice(&text), out);
    pr_buf_fini(&text);
    return ok;
}

struct curl_slist *sched_webhook_compose(const struct pr_libcurl *lib, CURL *curl, const struct webhook_request *r,
                                         struct pr_buf *text)
{
    struct pr_buf id = {0}, time = {0}, signatures = {0}, theirs = {0};
    struct curl_slist *fields = NULL;
    pr_buf_printf(&id, "msg_%016" PRIx64 "%016" PRIx64, r->batch->id[0], r->batch->id[1]);
    pr_buf_u64(&time, pr_clock_now().wall.ms / 1000);
    pr_buf_clear(text);
    pr_buf_printf(text, "%s.%s.", pr_buf_cstr(&id), pr_buf_cstr(&time));
    size_t body = text->len;
    bool sendgrid = r->format == CUST_FORMAT_SENDGRID;
    if (write_body(r, pr_buf_slice(&time), text) &&
        (!sendgrid || sign_as_sendgrid(r, pr_buf_slice(&time), pr_slice_from(pr_buf_slice(text), body), &theirs)) &&
        sign(r->secret, pr_buf_slice(text), &signatures) && sign(r->previous_secret, pr_buf_slice(text), &signatures)) {
        add_field(lib, &fields, "Content-Type: ", "application/json");
        add_field(lib, &fields, "Expect:", ""); /* leaves out the library's own, which costs a round trip */
        add_field(lib, &fields, "webhook-id: ", pr_buf_cstr(&id));
        add_field(lib, &fields, "webhook-timestamp: ", pr_buf_cstr(&time));
        add_field(lib, &fields, "webhook-signature:", pr_buf_cstr(&signatures));
        if (r->authorization != NULL)
            add_field(lib, &fields, "Authorization: ", r->authorization);
        if (sendgrid) {
            add_field(lib, &fields, "X-Twilio-Email-Event-Webhook-Timestamp: ", pr_buf_cstr(&time));
            add_field(lib, &fields, "X-Twilio-Email-Event-Webhook-Signature: ", pr_buf_cstr(&theirs));
        }
    }
    (void)lib->curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)(text->len - body));
    (void)lib->curl_easy_setopt(curl, CURLOPT_POSTFIELDS, text->ptr + body);
    (void)lib->curl_easy_setopt(curl, CURLOPT_HTTPHEADER, fields);
    pr_buf_fini(&id);
    pr_buf_fini(&time);
    pr_buf_fini(&signatures);
    pr_buf_fini(&theirs);
    return fields;
}

int sched_webhook_judge(const struct pr_libcurl *lib, CURL *curl, CURLcode rc, struct outlet_failure *reterr)
{
    long status = 0;
    curl_off_t after_s = 0, sent = 0;
    (void)lib->curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    (void)lib->curl_easy_getinfo(curl, CURLINFO_RETRY_AFTER, &after_s);
    if (status / 100 == 2 && (rc == CURLE_OK || rc == CURLE_WRITE_ERROR))
        return 0;
    if (status < 300) { /* a server may refuse, and close, before it has the whole body */
        pr_buf_printf(&reterr->why, "the request failed: %s", lib->curl_easy_strerror(rc));
        (void)lib->curl_easy_getinfo(curl, CURLINFO_SIZE_UPLOAD_T, &sent);
        return rc == CURLE_OPERATION_TIMEDOUT && sent > 0 ? PR_ETIMEOUT : PR_EIO;
    }
    pr_buf_printf(&reterr->why, "HTTP status %ld%s", status,
                  status < 400 ? ": redirects are not followed, so change webhook.url" : "");
    reterr->wait_ms = after_s > 0 ? (uint64_t)PR_MIN(after_s, RETRY_AFTER_MAX_S) * 1000 : 0;
    return status == 413                    ? PR_ETOOBIG
           : status == 429                  ? PR_EAGAIN
           : status == 406                  ? PR_EDENIED
           : status == 400 || status == 422 ? PR_EINVAL
                                            : PR_EIO;
}
