/* callout.h - is a remembered answer about an address still good? Pure; ingress/shell/checks/callouts.c asks. */
#ifndef PR_INGRESS_CORE_CALLOUT_H
#define PR_INGRESS_CORE_CALLOUT_H

#include <stdint.h>

#include "common/mail/callout.h"

enum ing_callout_then {
    ING_CALLOUT_USE,
    ING_CALLOUT_RENEW, /* use it, and ask the next hop again meanwhile */
    ING_CALLOUT_ASK,   /* ask the next hop, and wait */
};
struct ing_callout_ages {
    uint64_t positive_ms, negative_ms; /* older answers are not good without asking again */
};
/* waited_ms: since the next hop was asked for this; 0: it was not. */
enum ing_callout_then ing_callout_judge(enum mail_callout says, uint64_t age_ms, const struct ing_callout_ages *ages, uint64_t waited_ms);

#endif
