/* A request for one small message is neither counted nor paced: to refuse it would cost as much as to serve it. */
#include <sys/resource.h>
#include <time.h>

#include "common/sys/clock.h"
#include "common/sys/thread.h"
#include "ingress/dialects/gzip.h"
#include "ingress/shell/http/inject_internal.h"

enum {
    WAIT_MS = 200,
    PAUSE_MS = 50,
    PAUSES_MAX = 20, /* for one slice of processor time */
    REFUSAL_MS = 20, /* short, because the connection is occupied meanwhile */
    SKIP_MS = 250,
    YIELD_MAX_MS = 900,
    SKIP_WEIGHT = 8, /* time spent on refused bodies is wasted, so it counts more */
};

static void pause_for(long ms) { (void)nanosleep(&(struct timespec){.tv_nsec = ms * 1000000}, NULL); }

bool ing_inject_wait(const struct inject *in, pr_mono until)
{
    if (pr_clock_now().mono.ms >= until.ms || atomic_load(&in->draining))
        return false;
    pause_for(WAIT_MS);
    return true;
}

static bool refuse(struct share_use *use, enum share_resource resource, struct pr_http_response *out)
{
    pr_http_over_share(out, ing_share_blame(use, resource));
    return false;
}

bool ing_inject_take_turn(const struct inject *in, struct share_use *use, struct pr_http_response *out)
{
    return ing_share_request(use, in->per_token) || refuse(use, SHARE_REQUESTS, out);
}

bool ing_inject_take_room(const struct inject *in, struct share_use *use, uint64_t bytes, struct pr_http_response *out)
{
    return (bytes <= INJECT_SMALL_BYTES || ing_inject_take_turn(in, use, out)) &&
           (ing_share_memory(use, 2 * bytes) || refuse(use, SHARE_MEMORY, out));
}

bool ing_inject_take_body(struct delivery *d, struct pr_slice *body, bool zipped, struct pr_http_response *out)
{
    size_t bytes = zipped ? ing_gzip_size(*body) : body->len;
    if (bytes > inject_body_max(d->policy->config)) {
        pr_http_error(out, 413, "too_large", "the body may have at most %zu bytes, and must be one gzip file",
                      inject_body_max(d->policy->config));
        return false;
    }
    if (!ing_inject_take_room(d->in, d->use, bytes, out))
        return false;
    if (!budget_take(budget_of(d->in), bytes, false)) {
        pr_http_error(out, 503, "memory", "%s", ing_inject_outcomes[ING_SPOOL_MEMORY].text);
        out->retry_after_s = 2;
        return false;
    }
    d->octets = d->kept = d->body_held = bytes;
    if (zipped && !ing_gzip_open(*body, &d->unzipped)) {
        pr_http_error(out, 400, "bad_request", "the body must be plain, or one gzip file");
        return false;
    }
    *body = zipped ? pr_buf_slice(&d->unzipped) : *body;
    return true;
}

/* Since the last call. Waiting for a processor counts too, so on a busy machine these threads give way to the few
 * that all mail needs. */
static uint64_t spent_us(struct share_use *use)
{
    struct rusage r = {0};
    (void)getrusage(RUSAGE_THREAD, &r);
    const struct share_clock was = use->clock, now = {pr_clock_us(), pr_thread_time_us(), r.ru_nvcsw};
    use->clock = now;
    if (was.real_us == 0)
        return 0;
    return now.sleeps == was.sleeps ? now.real_us - was.real_us : now.thread_us - was.thread_us;
}

static bool has_time(struct share_use *use, unsigned weight)
{
    return ing_share_time(use, SHARE_HTTP_TIME, weight * spent_us(use));
}

static void await_time(struct share_use *use)
{
    for (unsigned i = 0; i < PAUSES_MAX; i++) {
        pause_for(PAUSE_MS);
        if (ing_share_time(use, SHARE_HTTP_TIME, 0))
            break;
    }
    use->slice_us = SHARE_SLICE_US;
    (void)spent_us(use);
}

void ing_inject_pace(struct share_use *use)
{
    if (ing_share_applies(use) && use->held[SHARE_REQUESTS] > 0 && !has_time(use, 1))
        await_time(use);
}

struct inject_work ing_inject_work(void) { return (struct inject_work){pr_thread_time_us(), pr_thread_waited_us()}; }

/* The pause grows with the square of the crowding, so that many mailings take little more than a few. */
void ing_inject_yield(struct inject_work since)
{
    const struct inject_work now = ing_inject_work();
    uint64_t worked_us = now.worked_us - since.worked_us + 1;
    uint64_t waited_us = now.waited_us - PR_MIN(since.waited_us, now.waited_us);
    if (waited_us > 2 * worked_us)
        pause_for((long)PR_MIN(waited_us / 1000 * (waited_us - 2 * worked_us) / worked_us, (uint64_t)YIELD_MAX_MS));
}

bool ing_inject_skip(struct share_use *use)
{
    if (!ing_share_applies(use))
        return true;
    bool go_on = has_time(use, SKIP_WEIGHT);
    if (use->held[SHARE_REQUESTS] > 0) {
        if (!go_on)
            await_time(use);
        return true;
    }
    if (go_on && pr_mono_since(pr_clock_now().mono, use->since) < SKIP_MS)
        return true;
    pause_for(REFUSAL_MS);
    return false;
}

void ing_inject_delay_refusal(const struct share_use *use, const struct pr_http_response *out)
{
    if (out->status >= 400 && ing_share_applies(use))
        pause_for(REFUSAL_MS);
}
