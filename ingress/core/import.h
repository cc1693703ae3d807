/* import.h - a transaction on a listener of kind import, where another MTA hands over its queue. */
#ifndef PR_INGRESS_CORE_IMPORT_H
#define PR_INGRESS_CORE_IMPORT_H

#include "common/mail/import.h"
#include "ingress/core/session.h"

/* What is known of the message under way. NULL: there is none, or this is another kind of listener. */
const struct mail_import *ing_session_import(const struct ing_session *s);

/* For the session itself. False: MAIL has been refused. */
bool ing_import_begin(struct ing_session *s, const struct mail_from *from);
/* The header is complete and still in the chunk. */
void ing_import_read_header(struct ing_session *s);
void ing_import_marks(const struct mail_import *m, struct mail_marks *said);
void ing_import_describe(const struct mail_import *m, struct mail_envelope *e);

#endif
