/* addrlist.h - the addresses in a To, Cc or Bcc field (RFC 5322 3.4, with obsolete forms that are still in use).
 *
 * Removes comments, display names, groups and routes, and returns what the envelope needs. Use pr_mail_address_parse to
 * check that it is a valid address. Linear, no recursion. Owns nothing. Thread: any. */
#ifndef PR_MAIL_ADDRLIST_H
#define PR_MAIL_ADDRLIST_H

#include <stdbool.h>

#include "common/base/buf.h"
#include "common/base/err.h"

/* Takes the next mailbox from *in. PR_ENOTFOUND: no more. PR_EPARSE: a quote, comment or bracket is not closed.
 * Overwrites both buffers, which must differ: address without <>, name decoded from its quotes (or from a comment), perhaps empty. */
PR_MUST_USE int pr_mail_addrlist_next(struct pr_slice *in, struct pr_buf *ret_address, struct pr_buf *ret_name);
/* The same for recipients, of whom none may be taken for a name: `ann@a.example Bob <bob@b.example>` is two. */
PR_MUST_USE int pr_mail_addrlist_recipient(struct pr_slice *in, struct pr_buf *ret_address, struct pr_buf *ret_name);
/* True if these two read the list differently, as with `a@b Cem <c@d>`. Whoever can still be asked must not guess. */
bool pr_mail_addrlist_is_ambiguous(struct pr_slice list);
#define MAIL_ADDRLIST_AMBIGUOUS "an address stands before a name: put a comma after it, or quote the whole name"

#endif
