#include "scheduler/reputation/core/health.h"

#include "common/base/alloc.h"
#include "common/delivery/replies/failure.h"

enum { THROTTLE_MAX_MS = 90 * 60 * 1000, FAR_MORE = 3, COMPLAINTS_MIN = 3 };

unsigned sched_health_share(uint64_t part, uint64_t whole)
{
    return whole == 0 ? 0 : (unsigned)((double)PR_MIN(part, whole) * PR_SHARE_WHOLE / (double)whole);
}

static bool says_blocked(uint64_t code, struct pr_slice reply)
{
    return pr_failure_of(NULL, PR_SLICE_LIT(""), (uint16_t)code, PR_SLICE_LIT(""), reply) == PR_FAILURE_BLOCKED;
}

bool sched_health_is_block(const struct health_backoff *b, struct pr_slice *ret_source)
{
    uint64_t code;
    if ((b->about != MAIL_SILENCE_SOURCE && b->about != MAIL_SILENCE_DOMAIN) || b->how == MAIL_HEED_SLOW ||
        pr_parse_u64(pr_slice_head(b->reply, 3), 599, &code) != 0)
        return false;
    *ret_source = b->name;
    if (b->about == MAIL_SILENCE_DOMAIN)
        (void)pr_slice_cut(b->name, '/', ret_source);
    bool about_source = b->about == MAIL_SILENCE_SOURCE || ret_source->len > 0;
    return (about_source && (code >= 500 || b->for_ms > THROTTLE_MAX_MS)) || says_blocked(code, b->reply);
}

bool sched_health_is_deferring(const struct pr_conf_health *c, struct health_attempts now, struct health_attempts usual)
{
    unsigned share = sched_health_share(now.deferred, now.all), before = sched_health_share(usual.deferred, usual.all);
    if (c->deferrals == 0 || share < c->deferrals || now.deferred < c->min_deferrals)
        return false;
    if (usual.all < c->min_deferrals)
        return share >= PR_SHARE_WHOLE / 2;
    /* The number must have grown too: when no new mail is sent, the usual retries are all that is left. */
    return share >= PR_MIN(FAR_MORE * before, (PR_SHARE_WHOLE + before) / 2) &&
           (double)now.deferred * (double)usual.seconds >= 2.0 * (double)usual.deferred * (double)now.seconds;
}

bool sched_health_is_holding_back(const struct pr_conf_health *c, uint64_t held_back, uint64_t finished)
{
    return c->deferrals != 0 && held_back >= c->min_deferrals &&
           sched_health_share(held_back, held_back + finished) >= c->deferrals;
}

unsigned sched_health_complaint_share(const struct pr_conf_health *c, uint64_t complained, uint64_t delivered)
{
    return complained < COMPLAINTS_MIN || delivered < c->min_delivered ? 0 : sched_health_share(complained, delivered);
}
