/* milter_envelope.h - MAIL and RCPT as milters want them: the address in <>, then the ESMTP parameters, each with a NUL.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_INGRESS_CORE_MILTER_ENVELOPE_H
#define PR_INGRESS_CORE_MILTER_ENVELOPE_H

#include "common/mail/smtp/command.h"

void ing_milter_put_mail(const struct mail_from *from, struct pr_buf *out);
void ing_milter_put_rcpt(const struct mail_to *to, struct pr_buf *out);

#endif
