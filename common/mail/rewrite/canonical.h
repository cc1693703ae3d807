/* canonical.h - canonical forms for the addresses of a header (Postfix: canonical_maps with header_sender and
 * header_recipient). Like rewrite.h, which handles one address, it returns questions for tables and takes the answers,
 * address by address.
 *
 * Only addresses that a table changes are replaced; every other octet stays, so that no signature is broken without
 * need. Each address is looked up once, so there can be no loop.
 *
 * Owns: the new header. Borrows: the rules, and the header until free. Thread: one at a time. Errors: those of
 * pr_mail_rewrite_next; TOO_MANY: the new header would be longer than size_max, or has more than 10,000 addresses. */
#ifndef PR_MAIL_CANONICAL_H
#define PR_MAIL_CANONICAL_H

#include "common/mail/rewrite/rewrite.h"

struct mail_canonical;
/* content: a header, perhaps followed by its empty line and a body. */
struct mail_canonical *pr_mail_canonical_new(const struct mail_rewrite_rules *rules, struct pr_slice content,
                                             size_t size_max, bool utf8);
/* NULL is a no-op. */
void pr_mail_canonical_free(struct mail_canonical *c);
/* True if there is any table for headers. */
bool pr_mail_canonical_needed(const struct mail_rewrite_rules *rules);
/* Returns the same result until the question is answered. Any result but ASK is final. */
enum mail_rewrite_state pr_mail_canonical_next(struct mail_canonical *c, struct mail_rewrite_question *ret);
/* While ASK: the object that takes the answer (pr_mail_rewrite_found and the like). */
struct mail_rewrite *pr_mail_canonical_asks(const struct mail_canonical *c);
/* When DONE: appends the whole content with the new addresses to out. False: nothing has changed. */
bool pr_mail_canonical_result(const struct mail_canonical *c, struct pr_buf *out);
/* When neither ASK nor DONE: the reason, one line for the log; never empty. */
struct pr_slice pr_mail_canonical_why(const struct mail_canonical *c);

#endif
