/* refusal.h - what a refusal means where the rules for replies (common/delivery/replies) say more than its code, and
 * what the results of an attempt tell the lane and the queue. A refusal that is about us, such as a block of our
 * address, never bounces a message, whatever its code.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_DELIVERER_CORE_REFUSAL_H
#define PR_DELIVERER_CORE_REFUSAL_H

#include "common/mail/client/mail.h"
#include "common/mail/reply_rule.h"
#include "deliverer/core/lane.h"

struct dlv_rule {
    struct pr_slice name;
    enum pr_reply_about about;
    enum pr_reply_then then;
    uint64_t for_ms, rate_count, rate_per_ms;
};

/* True if the class of the refusal's words matters. */
bool dlv_refusal_needs_class(const struct dlv_verdict *v);
/* The class overrides the code. The scope stays: one reply without a rule holds back no other mail. */
void dlv_refusal_class(struct dlv_verdict *v, bool dead_address, bool defers);
/* True: the caller sets v->named to the domain that the reply names. */
bool dlv_refusal_rule(struct dlv_verdict *v, const struct dlv_rule *r);

/* A temporary refusal says nothing about the site: its cause may be us, the site or the message. */
enum dlv_site dlv_result_site(const struct dlv_mail *m, struct pr_slice *ret_error);
/* When to try again at the latest; 0: after the usual pause. put_off_ms: how long a back-off kept it from the host. */
uint64_t dlv_result_again_ms(const struct dlv_mail *m, uint64_t put_off_ms);
bool dlv_result_source_refused(const struct dlv_mail *m, uint64_t put_off_ms);

#endif
