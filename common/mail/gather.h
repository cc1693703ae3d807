/* gather.h - puts the recipients of a message into other groups.
 *
 * Owns: nothing; the new groups live in the arena. Thread: any. Errors: none. */
#ifndef PR_MAIL_GATHER_H
#define PR_MAIL_GATHER_H

#include "common/base/arena.h"
#include "common/mail/envelope.h"

/* All recipients in one array, which has room for `more`. */
struct mail_rcpt *pr_mail_envelope_rcpts(const struct mail_envelope *e, size_t more, struct pr_arena *arena, size_t *ret_n);
/* Gives all of them one next hop, whatever their domains: a content filter should see the message once. domain: borrowed. */
void pr_mail_envelope_gather(struct mail_envelope *e, struct pr_slice domain, struct pr_arena *arena);
/* Gives each a group of its own, if that makes at most `most` groups. Returns the number of recipients. */
size_t pr_mail_envelope_separate(struct mail_envelope *e, size_t most, struct pr_arena *arena);

#endif
