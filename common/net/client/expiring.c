#include "common/net/client/expiring.h"

#include <poll.h>

#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/conf/url.h"
#include "common/net/client/fetch.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"

enum { GAP_MIN_MS = 1000, RETRY_MAX_MS = 60000, RETRY_AFTER_MAX_S = 3600, ASK_MS = 10000, NAP_MS = 10 };

struct pr_expiring {
    pr_renew_fn renew;
    void *data;
    _Atomic bool stop;
    pthread_mutex_t lock;
    pthread_t thread;
    bool joinable, renewing, withheld;
    struct pr_buf secret, why;
    pr_mono asked, renew_at, expires;
    pr_mono not_before; /* as the issuer has asked */
    uint64_t retry_ms;
};

void pr_form_add(struct pr_buf *form, const char *name, struct pr_slice value)
{
    if (value.len == 0)
        return;
    pr_buf_printf(form, "%s%s=", form->len > 0 ? "&" : "", name);
    pr_percent_encode(value, form);
}

long pr_renewal_ask(struct pr_renewal *r, const char *url, const char *form, const char *header, struct pr_buf *answer)
{
    struct pr_libcurl lib;
    struct conf_url u;
    if (pr_libcurl_load(&lib, &r->why) != 0)
        return 0;
    (void)pr_conf_parse_url(url, &u);
    /* An issuer without TLS is on this machine, and a proxy could read its secrets. */
    const bool is_local = !pr_slice_ieq_str(u.scheme, "https");
    const struct pr_curl_options o = {.url = url,
                                      .timeout_ms = ASK_MS,
                                      .body = form,
                                      .no_proxy = is_local,
                                      .stop = r->stop,
                                      .retry_after_s = &r->retry_after_s};
    struct curl_slist *headers = header == NULL ? NULL : lib.curl_slist_append(NULL, header);
    pr_buf_printf(&r->why, "%.*s: ", PR_SLICE_ARG(u.server));
    long status = pr_curl_fetch(&lib, o, headers, answer, &r->why);
    lib.curl_slist_free_all(headers);
    return status;
}

struct pr_expiring *pr_expiring_new(pr_renew_fn renew, void *data)
{
    struct pr_expiring *e = pr_new(struct pr_expiring);
    e->renew = renew;
    e->data = data;
    (void)pthread_mutex_init(&e->lock, NULL);
    return e;
}

void pr_expiring_free(struct pr_expiring *e)
{
    if (e == NULL)
        return;
    e->stop = true;
    if (e->joinable)
        (void)pthread_join(e->thread, NULL);
    (void)pthread_mutex_destroy(&e->lock);
    pr_buf_wipe(&e->secret);
    pr_buf_fini(&e->why);
    pr_free(e);
}

static void end_renewal(struct pr_expiring *e, struct pr_renewal *r)
{
    e->renewing = e->withheld = false;
    pr_buf_clear(&e->why);
    if (r->secret.len > 0) {
        pr_buf_wipe(&e->secret);
        pr_buf_add(&e->secret, pr_buf_slice(&r->secret));
        e->expires = pr_mono_add(e->asked, r->lifetime_ms - r->lifetime_ms / 20); /* it must last until it is used */
        e->renew_at = pr_mono_add(e->asked, PR_MAX(r->lifetime_ms / 2, (uint64_t)GAP_MIN_MS));
        e->retry_ms = 0;
    } else {
        pr_buf_add(&e->why, pr_buf_slice(&r->why));
        e->retry_ms = e->retry_ms == 0 ? GAP_MIN_MS : PR_MIN(2 * e->retry_ms, (uint64_t)RETRY_MAX_MS);
        const pr_mono now = pr_clock_now().mono;
        const uint64_t after_s = PR_MIN(r->retry_after_s, (uint64_t)RETRY_AFTER_MAX_S);
        e->not_before = pr_mono_add(now, after_s * 1000);
        e->renew_at = pr_mono_add(now, PR_MAX(e->retry_ms, after_s * 1000));
        if (after_s > 0)
            pr_buf_printf(&e->why, " (Retry-After: %u s)", (unsigned)after_s);
    }
    pr_buf_wipe(&r->secret);
    pr_buf_fini(&r->why);
}

static void *run_renewal(void *data)
{
    struct pr_expiring *e = data;
    struct pr_renewal r = {.stop = &e->stop};
    e->renew(e->data, &r);
    if (r.secret.len > 0 && r.lifetime_ms < GAP_MIN_MS) {
        pr_buf_wipe(&r.secret);
        pr_buf_str(&r.why, "what it issued has expired already: check this machine's clock");
    }
    (void)pthread_mutex_lock(&e->lock);
    end_renewal(e, &r);
    (void)pthread_mutex_unlock(&e->lock);
    return NULL;
}

static void start_renewal(struct pr_expiring *e, pr_mono now)
{
    if (e->joinable)
        (void)pthread_join(e->thread, NULL);
    e->asked = now;
    e->renewing = e->joinable = pr_thread_start(&e->thread, NULL, run_renewal, e) == 0;
    if (!e->renewing) {
        struct pr_renewal r = {0};
        pr_buf_str(&r.why, "no thread can be started");
        end_renewal(e, &r);
    }
}

int pr_expiring_get(struct pr_expiring *e, struct pr_buf *secret, struct pr_buf *why)
{
    const pr_mono now = pr_clock_now().mono;
    int rc = 0;
    (void)pthread_mutex_lock(&e->lock);
    if (!e->renewing && now.ms >= e->renew_at.ms)
        start_renewal(e, now);
    if (now.ms < e->expires.ms && !e->withheld)
        pr_buf_add(secret, pr_buf_slice(&e->secret));
    else
        rc = e->renewing || e->withheld || e->retry_ms == 0 ? PR_EAGAIN : PR_EIO;
    pr_buf_add(why, pr_buf_slice(&e->why));
    (void)pthread_mutex_unlock(&e->lock);
    return rc;
}

int pr_expiring_wait(struct pr_expiring *e, const _Atomic bool *stop, struct pr_buf *secret, struct pr_buf *why)
{
    const size_t len = why->len;
    while (stop == NULL || !*stop) {
        int rc = pr_expiring_get(e, secret, why);
        if (rc != PR_EIO)
            why->len = len;
        if (rc != PR_EAGAIN)
            return rc;
        (void)poll(NULL, 0, NAP_MS);
    }
    return PR_ECLOSED;
}

void pr_expiring_renew_now(struct pr_expiring *e)
{
    (void)pthread_mutex_lock(&e->lock);
    if (pr_clock_now().mono.ms >= e->not_before.ms) {
        e->withheld = true;
        e->renew_at = pr_mono_add(e->asked, GAP_MIN_MS);
    }
    (void)pthread_mutex_unlock(&e->lock);
}
