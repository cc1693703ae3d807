#include "common/mail/client/deadline.h"

#include "common/base/alloc.h"
#include "common/mail/timing.h"

static bool refuse_late(struct dlv_verdict *ret)
{
    *ret = dlv_verdict_own(MAIL_OUTCOME_PERM, MAIL_SCOPE_MESSAGE, MAIL_STAGE_MAIL, "5.4.7", "the deadline that the sender has set has passed");
    return false;
}

/* Rounded up, because 0 is not valid for a message that is to be returned. */
static int64_t seconds_left(const struct dlv_mail *m, pr_mono now)
{
    int64_t ms = m->by_mono_ms - (int64_t)now.ms, s = ms > 0 ? (ms + 999) / 1000 : ms / 1000;
    return PR_MAX(PR_MIN(s, (int64_t)MAIL_SECONDS_MAX), (int64_t)-MAIL_SECONDS_MAX);
}

static bool takes_it(const struct dlv_mail *m, const struct dlv_caps *caps, pr_mono now)
{
    return (caps->bits & DLV_CAP_DELIVERBY) != 0 &&
           (m->envelope->timing.by_mode != MAIL_BY_RETURN || seconds_left(m, now) >= PR_MAX((int64_t)caps->by_min_s, (int64_t)1));
}

bool dlv_deadline_begin(struct dlv_mail *m, struct pr_now now, struct dlv_verdict *ret_verdict)
{
    const struct mail_timing *t = &m->envelope->timing;
    m->by_mono_ms = (int64_t)now.mono.ms + ((int64_t)t->by.ms - (int64_t)now.wall.ms);
    return t->by_mode != MAIL_BY_RETURN || t->by.ms > now.wall.ms || refuse_late(ret_verdict);
}

bool dlv_deadline_allows(const struct dlv_mail *m, const struct dlv_caps *caps, bool lmtp, pr_mono now, struct dlv_verdict *ret_verdict)
{
    const struct mail_timing *t = &m->envelope->timing;
    if (t->by_mode != MAIL_BY_RETURN)
        return true;
    if (seconds_left(m, now) <= 0)
        return refuse_late(ret_verdict);
    if (lmtp || t->local || takes_it(m, caps, now))
        return true;
    *ret_verdict = dlv_verdict_own(MAIL_OUTCOME_PERM, MAIL_SCOPE_MESSAGE, MAIL_STAGE_MAIL, "5.3.3",
                                   (caps->bits & DLV_CAP_DELIVERBY) == 0
                                       ? "the message has a deadline, and the remote host does not offer DELIVERBY"
                                       : "the deadline of the message is closer than the remote host allows");
    return false;
}

void dlv_deadline_say(const struct dlv_mail *m, const struct dlv_caps *caps, pr_mono now, struct pr_buf *out)
{
    const struct mail_timing *t = &m->envelope->timing;
    /* A host that got a local deadline would return the message if its own next hop lacks DELIVERBY. */
    if (t->by_mode != MAIL_BY_NONE && !t->local && takes_it(m, caps, now))
        pr_buf_printf(out, " BY=%lld;%c%s", (long long)seconds_left(m, now), t->by_mode == MAIL_BY_RETURN ? 'R' : 'N', t->trace ? "T" : "");
}

bool dlv_deadline_is_lost(const struct dlv_mail *m, const struct dlv_caps *caps, bool lmtp)
{
    const struct mail_timing *t = &m->envelope->timing;
    return t->by_mode == MAIL_BY_NOTIFY && !t->local && !lmtp && (caps->bits & DLV_CAP_DELIVERBY) == 0;
}
