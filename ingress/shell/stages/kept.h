/* kept.h - the content of a message that stays in the ingress until its sender has been checked, because the result is
 * written at its top.
 *
 * Shared by reference count between an upload and a check on another thread, which only reads it. Thread: references
 * are counted on that of the loop. */
#ifndef PR_INGRESS_SHELL_KEPT_H
#define PR_INGRESS_SHELL_KEPT_H

#include "common/base/buf.h"
#include "common/mailauth/dkim/field.h"

/* Our own Received field and the largest header that can be checked. */
enum { KEPT_HEADER_MAX = DKIM_HEADER_MAX + 4096 };

struct kept {
    unsigned refs;
    struct pr_buf *pieces;
    size_t n, cap;
};

struct kept *ing_kept_ref(struct kept *k);
/* NULL is a no-op. */
void ing_kept_unref(struct kept *k);

struct upload;
/* Call before the first byte: the upload keeps what is appended. False: no memory for a message of the announced size.
 */
PR_MUST_USE bool ing_upload_keep(struct upload *u);
/* What has been appended so far. NULL: it is not kept. */
struct kept *ing_upload_kept(const struct upload *u);
/* Call before the commit: `field` (taken) is put below our own Received field, and Authentication-Results fields in the name `id` are
 * removed. Empty: the content stays as it is. to_seal: the envelope gets the field's value too. */
void ing_upload_head(struct upload *u, struct pr_buf *field, struct pr_slice id, bool to_seal);

#endif
