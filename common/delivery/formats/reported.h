/* reported.h - what an event of SendGrid or Mailgun says about a recipient.
 *
 * Owns: nothing; results borrow from the event and the arena. Thread: any. */
#ifndef PR_DELIVERY_FORMATS_REPORTED_H
#define PR_DELIVERY_FORMATS_REPORTED_H

#include <jansson.h>

#include "common/base/arena.h"
#include "common/mail/heard.h"

/* Both set kind, recipient and time; of a bounce the reply; of an unsubscribe the list. Mail that the service has
 * dropped for an earlier opt-out is MAIL_EVENT_SUPPRESSED with its cause. False: it is none of these, nor a complaint.
 */
bool pr_reported_by_sendgrid(const json_t *event, struct pr_arena *arena, struct mail_heard *ret);
/* event: the member "event-data". */
bool pr_reported_by_mailgun(const json_t *event, struct pr_arena *arena, struct mail_heard *ret);

#endif
