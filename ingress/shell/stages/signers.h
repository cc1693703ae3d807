/* signers.h - which domains the mail of a login, token or listener may be signed for (common/mail/mime/signers.h).
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_INGRESS_SHELL_SIGNERS_H
#define PR_INGRESS_SHELL_SIGNERS_H

#include "common/base/buf.h"
#include "common/conf/config.h"
#include "ingress/core/marks.h"

/* own_sender: the envelope sender after rewriting, if the login may use the one that it gave; otherwise empty. */
void ing_signers_of(const struct pr_config *c, const struct principal *p, struct pr_slice tenant,
                    struct pr_slice own_sender, struct pr_buf *out);

#endif
