/* feedback_id.h - the field by which Gmail's feedback loop counts complaints (dkim.feedback_id):
 *
 *   Feedback-ID: CAMPAIGN-HASH:TENANT:CLASS:SenderId
 *
 * Gmail wants only one. A client's own is taken out, because our signature would vouch for whatever it says.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_DELIVERER_SHELL_FEEDBACK_ID_H
#define PR_DELIVERER_SHELL_FEEDBACK_ID_H

#include "common/conf/config.h"
#include "common/mail/envelope.h"

bool dlv_feedback_id_is_wanted(const struct pr_config *c, const struct mail_envelope *e);
void dlv_feedback_id_write(const char *sender_id, const struct mail_envelope *e, struct pr_buf *out);

#endif
