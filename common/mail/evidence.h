/* evidence.h - whether a refusal is about one very address. The same words can be about another recipient of the
 * message, about a member of a list behind the address, or about the sender. Whoever knows that adds a note to the
 * text, which is stored with it.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_MAIL_EVIDENCE_H
#define PR_MAIL_EVIDENCE_H

#include "common/base/arena.h"

/* The same local part, in the same domain or in one that is another name of it, like mail.example.com for example.com.
 */
bool pr_mail_same_mailbox(struct pr_slice a, struct pr_slice b);
/* The refusal with a note that it answered the content, and so all of these recipients at once. */
struct pr_slice pr_mail_note_content(struct pr_slice refusal, size_t n_rcpts, struct pr_arena *arena);
/* The refusal with a note that a report gave it for this address, which is not the one that we sent to. */
struct pr_slice pr_mail_note_other(struct pr_slice refusal, struct pr_slice address, struct pr_arena *arena);
/* False also if it may be about somebody else. */
bool pr_mail_refusal_is_about(struct pr_slice refusal, struct pr_slice recipient);

#endif
