/* other_host.h - when one host of a domain defers a message, the next one gets it in the same attempt (RFC 5321 5.1).
 *
 * This applies if no recipient was accepted and some were deferred (4xx to MAIL, RCPT, DATA or the content, or no reply
 * to the content). The other host's answer counts; where it gives none, the first refusal stands. If it defers the
 * message as well, as with greylisting, what the first host defers is not offered to others for a while.
 *
 * Owns: nothing; the first answer lives in the mail's arena. Thread: that of the lane. */
#ifndef PR_DELIVERER_CORE_OTHER_HOST_H
#define PR_DELIVERER_CORE_OTHER_HOST_H

#include "common/mail/smtp/pushback.h"
#include "deliverer/core/habits.h"

struct dlv_first_answer {
    struct dlv_target target;
    struct dlv_result *results;
};

/* The deferral that came after the content, or NULL. */
const struct dlv_result *dlv_first_answer_to_content(const struct dlv_mail *m);
/* Whether such a deferral is worth sending the content again. A provider that asks for less must not get it twice, and
 * greylisting ends by itself. Without a reply it must be sent again anyway, and the same host may hang up each time. */
bool dlv_first_answer_may_resend(const struct dlv_result *r, enum refusal_cause cause, bool retried);
/* Call this when all recipients are decided. True: another host should be tried, and *ret is set. */
bool dlv_first_answer_keep(const struct dlv_mail *m, const struct dlv_habits *h, const struct dlv_target *target,
                           pr_mono now, struct dlv_first_answer *ret);
/* Makes the deferred recipients undecided again. */
void dlv_first_answer_reopen(struct dlv_mail *m);
/* The other host has decided the message. */
void dlv_first_answer_compare(const struct dlv_first_answer *a, struct dlv_mail *m, struct dlv_habits *h, pr_mono now);
/* Restores the first answer for recipients where the other host gave none. */
void dlv_first_answer_restore(const struct dlv_first_answer *a, struct dlv_mail *m);

#endif
