/* upload_copies.h - who gets a copy of a message, or gets it instead of its recipients. Part of an upload; call these before
 * its content is complete. What the envelope of the commit points to is then borrowed until the upload has ended. */
#ifndef PR_INGRESS_SHELL_UPLOAD_COPIES_H
#define PR_INGRESS_SHELL_UPLOAD_COPIES_H

#include "common/base/slice.h"

struct lookups;
struct upload;

void ing_upload_copy_to(struct upload *u, struct lookups *lookups, struct pr_slice address);
/* One that a milter adds. notify: as in mail_rcpt. */
void ing_upload_add_rcpt(struct upload *u, struct lookups *lookups, struct pr_slice address, unsigned notify);
/* Instead of all recipients. */
void ing_upload_redirect(struct upload *u, struct lookups *lookups, struct pr_slice address);

#endif
