/* pause.h - mail like that which keeps failing is tried one message at a time; other mail never waits for it. Pure. */
#ifndef PR_DELIVERER_CORE_PAUSE_H
#define PR_DELIVERER_CORE_PAUSE_H

#include "deliverer/core/results/record.h"

enum { DLV_PAUSE_MIN_MS = 1000, DLV_PAUSE_MAX_MS = 60000, DLV_GIVE_WAY_MS = 2000 };
enum { DLV_DOMAIN_PAUSE_AFTER = 4 }; /* failures for one domain, while mail for others succeeds */
struct dlv_pause {
    uint64_t ms;          /* 0: the mail may be tried */
    enum dlv_trait trait; /* TRAIT_DESTINATION: such mail has caused a back-off, so other mail probes first */
};
/* goes: if there is no pause, the mail is sent now. */
struct dlv_pause dlv_pause_of(struct dlv_record *r, const struct dlv_traits *t, bool goes, pr_mono now);
/* Mail of its domain, campaign, sender or tenant has failed, and only other mail has succeeded since. */
bool dlv_is_suspect(const struct dlv_record *r, const struct dlv_traits *t);

#endif
