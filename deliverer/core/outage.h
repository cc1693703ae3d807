/* outage.h - tells from the results of attempts that no mail leaves, however little there is. It only informs the
 * operator; reach.h decides who tries, and needs hosts that are known to work.
 *
 * An outage is a run of failures without a delivery that dead domains do not explain. A next hop that should always
 * work explains nothing. Elsewhere it takes three destinations, and only new mail counts, because dead domains are
 * what remains of any mailing. Pure; all zero but for `since` is the state at the start. */
#ifndef PR_DELIVERER_CORE_OUTAGE_H
#define PR_DELIVERER_CORE_OUTAGE_H

#include "common/mail/client/mail.h"

enum { OUTAGE_WITNESSES = 3, OUTAGE_QUIET_MS = 10000, OUTAGE_KEPT_MS = 2 * 60 * 60 * 1000 };

struct dlv_outage {
    pr_wall since, failed; /* the last delivery, or the start; the last failure that counts */
    bool delivered;
    uint64_t witnesses[OUTAGE_WITNESSES];
    size_t n;
    char reply[256];
};

struct outage_mail {
    enum { OUTAGE_ANY_DOMAIN, OUTAGE_PROVIDER, OUTAGE_OWN_HOP } to;
    uint64_t destination, message; /* hashes */
    pr_wall arrival;
};
void dlv_outage_note(struct dlv_outage *o, const struct outage_mail *m, const struct dlv_result *r, pr_wall now);
bool dlv_outage_lasts(const struct dlv_outage *o, pr_wall now);

#endif
