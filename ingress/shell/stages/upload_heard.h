/* upload_heard.h - mail to our return paths and complaint addresses. Thread: that of the loop. */
#ifndef PR_INGRESS_SHELL_UPLOAD_HEARD_H
#define PR_INGRESS_SHELL_UPLOAD_HEARD_H

#include "ingress/shell/lookups.h"
#include "ingress/shell/spool/spool.h"

/* Call before the first byte of a message that may have such a recipient. What the envelope of upload_commit points to is then
 * borrowed until the upload has ended. False: no memory for a message of the announced size. */
PR_MUST_USE bool ing_upload_hear(struct upload *u, struct lookups *lookups);

#endif
