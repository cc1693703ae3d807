/* A request for one small message is neither counted nor paced: to refuse it would cost as much as to serve it. */
#include <time.h>

#include "common/sys/clock.h"
#include "common/sys/thread.h"
#include "ingress/shell/http/inject_internal.h"

enum {
    PAUSE_MS = 50,
    PAUSES_MAX = 20, /* for one slice of processor time */
    REFUSAL_MS = 20, /* short, because the connection is occupied meanwhile */
    SKIP_MS = 250,
};

static void pause_for(long ms) { (void)nanosleep(&(struct timespec){.tv_nsec = ms * 1000000}, NULL); }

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

static bool has_time(struct share_use *use)
{
    uint64_t before_us = use->thread_us;
    use->thread_us = pr_thread_time_us();
    return ing_share_time(use, SHARE_HTTP_TIME, before_us == 0 ? 0 : use->thread_us - before_us);
}

void ing_inject_pace(struct share_use *use)
{
    if (!ing_share_applies(use) || use->held[SHARE_REQUESTS] == 0 || has_time(use))
        return;
    for (unsigned i = 0; i < PAUSES_MAX; i++) {
        pause_for(PAUSE_MS);
        if (ing_share_time(use, SHARE_HTTP_TIME, 0))
            break;
    }
    use->slice_us = SHARE_SLICE_US;
    use->thread_us = pr_thread_time_us();
}

bool ing_inject_skip(struct share_use *use)
{
    ing_inject_pace(use);
    return !ing_share_applies(use) || use->held[SHARE_REQUESTS] > 0 ||
           (has_time(use) && pr_mono_since(pr_clock_now().mono, use->since) < SKIP_MS);
}

void ing_inject_delay_refusal(const struct share_use *use, const struct pr_http_response *out)
{
    if (out->status >= 400 && ing_share_applies(use))
        pause_for(REFUSAL_MS);
}
