/* feedback.h - the section `feedback`: which mail gets return paths and links, and which addresses take reports. Thread: any. */
#ifndef PR_CONF_FEEDBACK_H
#define PR_CONF_FEEDBACK_H

#include "common/conf/config.h"
#include "common/delivery/feedback/verp.h"
#include "common/mail/envelope.h"

enum { PR_FEEDBACK_RCPTS_MAX = 4096 }; /* the queue takes no message with more groups */

/* For submitted mail. */
bool pr_config_wants_verp(const struct pr_config *c, struct pr_slice tenant, enum mail_class class_);
bool pr_config_wants_unsubscribe(const struct pr_config *c, struct pr_slice tenant, enum mail_class class_);
/* May mail with a return path use it at this next hop? */
bool pr_config_verp_via(const struct pr_config *c, const struct pr_conf_route *hop);
/* Can mail have an unsubscribe link at all? */
bool pr_config_makes_links(const struct pr_config *c);
/* Borrows from c. */
void pr_config_verp_rules(const struct pr_config *c, struct verp_rules *ret);

enum pr_feedback_address {
    PR_FEEDBACK_NONE,
    PR_FEEDBACK_COMPLAINTS,
    PR_FEEDBACK_RETURN_PATH, /* *ret is set */
    PR_FEEDBACK_OLD,
    PR_FEEDBACK_FORGED, /* in a domain of ours; elsewhere it may be another server's */
};
enum pr_feedback_address pr_config_feedback_address(const struct pr_config *c, struct pr_slice mailbox, pr_wall now, struct verp_name *ret);
/* Appends the address that gets what is not understood. */
void pr_config_feedback_forward_to(const struct pr_config *c, struct pr_buf *out);
/* NULL: the source has no entry in feedback.relays. */
const struct pr_conf_feedback_relay *pr_config_feedback_relay(const struct pr_config *c, struct pr_slice source);

static inline bool pr_config_can_track(const struct pr_config *c) { return pr_config_makes_links(c) && pr_config_events_on(c); }

#endif
