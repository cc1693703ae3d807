/* signers.h - the domains that a message may be signed for, as its envelope says it.
 *
 * The ingress knows who has submitted a message. Only the deliverer sees the From field as it is sent, after milters,
 * filters and rewriting. So the first writes this text and the second applies it:
 *   empty            any domain
 *   "= DOMAIN ..."   these domains only
 *   "? DOMAIN ..."   these, and any other domain that does not belong to another tenant
 *   "! DOMAIN"       it must be signed for this sending domain of its tenant (common/customers/objects.h)
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_MAIL_SIGNERS_H
#define PR_MAIL_SIGNERS_H

#include <stdbool.h>

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/mail/envelope.h"

/* Carries the text through a content filter. */
#define MAIL_SIGNERS_FIELD "X-Postrider-Signers"
/* Says that the filter is before the queue, so that the tenant's limits still have to be applied. It can only restrict.
 */
#define MAIL_NEW_FIELD "X-Postrider-New"

/* Adds the domain of an address, of @domain, or a domain, to a text that has its first word. Domains beyond
 * 16 KiB are left out. */
void pr_mail_signers_add(struct pr_slice sender, struct pr_buf *signers);
/* The text with one more domain, in the arena. An empty text stays empty. */
struct pr_slice pr_mail_signers_with(struct pr_slice signers, struct pr_slice sender, struct pr_arena *arena);
/* Does the text list the domain of this address, or this domain? */
bool pr_mail_signers_list(struct pr_slice signers, struct pr_slice sender);
/* The sending domain that the text demands; empty: none. */
struct pr_slice pr_mail_signers_stored(struct pr_slice signers);
/* Appends MAIL_SIGNERS_FIELD, unless the text is empty. */
void pr_mail_signers_write(struct pr_slice signers, struct pr_buf *out);
/* Removes these fields from the header at the beginning of the content, and appends the text of the first one. Returns
 * the new length. Removes MAIL_NEW_FIELD too. */
size_t pr_mail_signers_take(char *content, size_t len, struct pr_buf *signers, bool *ret_is_new);

#endif
