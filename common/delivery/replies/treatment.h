/* treatment.h - what a set of rules makes of a recorded refusal. Owns: nothing. Thread: any. */
#ifndef PR_REPLIES_TREATMENT_H
#define PR_REPLIES_TREATMENT_H

#include "common/base/buf.h"
#include "common/delivery/replies/failure.h"
#include "common/mail/smtp/refusal.h"

struct pr_refusal {
    enum mail_stage stage; /* of the attempt as a whole */
    uint16_t code;
    struct pr_slice remote, enhanced, reply, recipient;
};

/* As pr_failure_at; but a reply about another address does not make the recipient's a dead one. */
enum pr_failure pr_refusal_class(const struct pr_replies *rules, const struct pr_refusal *r);
/* What the refusal means for other mail. */
enum refusal_cause pr_refusal_cause(const struct pr_replies *rules, const struct pr_refusal *r);
struct refusal_facts pr_refusal_read(const struct pr_replies *rules, const struct pr_refusal *r);
/* Appends the action with all that belongs to it: "bounce", "retry", "wait 10m (source)". Returns the name of the rule,
 * or "". */
const char *pr_refusal_action(const struct pr_replies *rules, const struct pr_refusal *r, struct pr_buf *out);

#endif
