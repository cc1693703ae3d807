#include "ingress/cluster/callout.h"

enum ing_callout_then ing_callout_judge(enum mail_callout says, uint64_t age_ms, const struct ing_callout_ages *ages, uint64_t waited_ms)
{
    if (age_ms < waited_ms || says == MAIL_CALLOUT_LATER) /* the latter are forgotten soon */
        return ING_CALLOUT_USE;
    if (says == MAIL_CALLOUT_YES)
        return age_ms < ages->positive_ms ? ING_CALLOUT_USE : ING_CALLOUT_RENEW;
    return age_ms < ages->negative_ms ? ING_CALLOUT_USE : ING_CALLOUT_ASK;
}
