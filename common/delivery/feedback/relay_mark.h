/* relay_mark.h - the value that we put into mail for a hosted relay, and that its events repeat. It is a token
 * (unsubscribe.h) with a short hash of each recipient in the place of the address, so a sender cannot use another's
 * mark for addresses of his choice.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_FEEDBACK_RELAY_MARK_H
#define PR_FEEDBACK_RELAY_MARK_H

#include "common/delivery/feedback/unsubscribe.h"

enum relay_service { RELAY_SENDGRID, RELAY_MAILGUN };
#define RELAY_MARK "postrider"

/* Appends the service's header field, or nothing if no token can be made. */
void pr_relay_mark_field(const struct feedback_keys *keys, enum relay_service service, struct unsubscribe_wish message,
                         const struct mail_group *group, bool is_tracked, struct pr_buf *out);
/* False: the mark is not ours, or not for this address. *ret borrows from room and address. */
PR_MUST_USE bool pr_relay_mark_read(const struct feedback_keys *keys, struct pr_slice mark, struct pr_slice address,
                                    struct pr_buf *room, struct unsubscribe_wish *ret, uint32_t *ret_index);
/* Appends the last segment of the path of a relay's webhook, which nobody can guess. */
PR_MUST_USE bool pr_relay_path(struct pr_slice secret, struct pr_slice source, struct pr_buf *out);

#endif
