/* deadline.h - what a message's deadline means for the next host (RFC 2852 4.1.4). Owns: nothing. Thread: any. */
#ifndef PR_DELIVERER_CORE_DEADLINE_H
#define PR_DELIVERER_CORE_DEADLINE_H

#include "common/mail/client/client.h"

/* Sets m->by_mono_ms. False: the message is to be returned because its deadline has passed, and *ret_verdict says so. */
bool dlv_deadline_begin(struct dlv_mail *m, struct pr_now now, struct dlv_verdict *ret_verdict);
/* False: this host may not get the message. */
bool dlv_deadline_allows(const struct dlv_mail *m, const struct dlv_caps *caps, bool lmtp, pr_mono now, struct dlv_verdict *ret_verdict);
/* Appends the parameter BY, if there is a deadline and the host takes it. */
void dlv_deadline_say(const struct dlv_mail *m, const struct dlv_caps *caps, pr_mono now, struct pr_buf *out);
/* The sender counts on the deadline being watched, and this relay will not do so. */
bool dlv_deadline_is_lost(const struct dlv_mail *m, const struct dlv_caps *caps, bool lmtp);

#endif
