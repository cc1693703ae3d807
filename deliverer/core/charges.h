/* charges.h - the evidence that a deliverer has about each destination and source (common/mail/smtp/blame.h), and what
 * follows from it. Only failures within a transaction belong here: before MAIL a host knows nothing of the mail, so
 * those are the destination's. Bounded: the place that has not failed for longest is forgotten.
 *
 * Owns: everything. Thread: any one at a time. Errors: none. */
#ifndef PR_DELIVERER_CORE_CHARGES_H
#define PR_DELIVERER_CORE_CHARGES_H

#include "common/mail/smtp/blame.h"

enum {
    DLV_CHARGES_PLACES_MAX = 4096,
    DLV_CHARGES_INDEPENDENT = 3, /* failures without a rule that charge a destination */
};

struct dlv_charges;
struct dlv_charges *dlv_charges_new(void);
void dlv_charges_free(struct dlv_charges *c);

uint64_t dlv_charges_place(struct pr_slice destination, struct pr_slice source);
/* False: nothing has failed there, so no mail waits and successes tell nothing. */
bool dlv_charges_knows(const struct dlv_charges *c, uint64_t place);

/* The host has answered in the ordinary way to mail that began at `started`. delivered: it has taken the mail. */
void dlv_charges_answered(struct dlv_charges *c, uint64_t place, const struct blame_mail *m, bool delivered,
                          pr_mono started, pr_mono now);
/* A failure that may be the host's own: 421, a lost connection, a status 4.3.x. Mail that keeps failing pauses. */
enum blame_trait dlv_charges_failed(struct dlv_charges *c, uint64_t place, const struct blame_mail *m, pr_mono now);
bool dlv_charges_suspects(const struct dlv_charges *c, uint64_t place, const struct blame_mail *m);

/* A rule for replies asks for a back-off. */
struct dlv_claim {
    uint64_t complaint; /* the rule, and the name of the mail that it is about */
    uint64_t for_ms;
    bool wide;          /* about the source or the site */
    bool stops;         /* no rate: the mail waits */
    unsigned threshold; /* refused messages that it needs */
    unsigned domains; /* wide: refused recipient domains that it needs; 1 where one domain speaks for the destination */
};
/* BLAME_PLACE: the back-off applies. BLAME_DOMAIN: it applies to the recipient's domain alone. Otherwise there is none.
 */
enum blame_trait dlv_charges_refused(struct dlv_charges *c, uint64_t place, const struct blame_mail *m,
                                     const struct dlv_claim *claim, pr_mono now);

/* How long the mail waits because of earlier failures. BLAME_PLACE as its trait: it gives way to a probe. goes: it is
 * sent now if it need not wait. */
struct blame_pause dlv_charges_pause(struct dlv_charges *c, uint64_t place, const struct blame_mail *m, bool goes,
                                     pr_mono now);

#endif
