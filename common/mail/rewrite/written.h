/* written.h - makes mailboxes of addresses as Postfix takes them: on a command line, in main.cf, in aliases and
 * .forward files, and in its queue files.
 *
 * Owns: nothing. Thread: any. Errors: none; the caller parses the result. */
#ifndef PR_MAIL_REWRITE_WRITTEN_H
#define PR_MAIL_REWRITE_WRITTEN_H

#include "common/base/buf.h"

/* Appends the mailbox. A name without a domain gets the origin; "ann@a.example" in quotes is that address. */
void pr_mail_written_mailbox(struct pr_slice written, struct pr_slice origin, struct pr_buf *out);
/* The same for Postfix's internal form, whose local part never has quotes. */
void pr_mail_internal_mailbox(struct pr_slice internal, struct pr_slice origin, struct pr_buf *out);
/* As a sender, does this mailbox stand for the null sender? Pipes name that MAILER-DAEMON. */
bool pr_mail_is_daemon(struct pr_slice mailbox, struct pr_slice origin);

#endif
