/* evidence.h - what the results of an attempt add to the evidence (charges.h), and how far that narrows the scope of a
 * failure and the back-off that a rule asks for.
 *
 * Owns: nothing. Thread: any one at a time for each dlv_charges. */
#ifndef PR_DELIVERER_CORE_EVIDENCE_H
#define PR_DELIVERER_CORE_EVIDENCE_H

#include "common/mail/client/mail.h"
#include "deliverer/core/charges.h"

enum dlv_evidence_kind { DLV_EVIDENCE_NONE, DLV_EVIDENCE_SESSION, DLV_EVIDENCE_ANSWER, DLV_EVIDENCE_FAILURE };
struct dlv_evidence {
    enum dlv_evidence_kind kind;
    size_t rcpt;    /* ANSWER, FAILURE: whose result it is */
    bool delivered; /* ANSWER: the host has taken a real message */
    /* The caller sets the rest. */
    uint64_t place;
    struct pr_slice source;
    struct blame_mail traits;
    unsigned threshold, domains; /* as in struct dlv_claim */
    pr_mono started;
};

/* The first recipient that is deferred; n_rcpts: none. */
size_t dlv_evidence_deferred(const struct dlv_mail *m);
/* A delivery proves that the host works and takes mail from this source, so this may already narrow m. */
struct dlv_evidence dlv_evidence_of(struct dlv_mail *m);
/* May lower m->scope, and narrow or remove its back-off. */
void dlv_evidence_weigh(struct dlv_charges *c, const struct dlv_evidence *e, struct dlv_mail *m, pr_mono now);

#endif
