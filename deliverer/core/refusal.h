/* refusal.h - what a refusal means where the rules for replies (common/delivery/replies) say more than its code. A
 * refusal that is about us, such as a block of our address, never bounces a message, whatever its code.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_DELIVERER_CORE_REFUSAL_H
#define PR_DELIVERER_CORE_REFUSAL_H

#include "common/mail/client/mail.h"
#include "common/mail/reply_rule.h"

struct dlv_rule {
    struct pr_slice name;
    enum pr_reply_about about;
    enum pr_reply_then then;
    uint64_t for_ms, rate_count, rate_per_ms;
    unsigned threshold, domains; /* the refused messages and recipient domains that its back-off needs */
    bool built_in;               /* or from a file that replaces those */
};

/* True if the class of the refusal's words matters. */
bool dlv_refusal_needs_class(const struct dlv_verdict *v);
/* The class overrides the code. The scope stays: one reply without a rule holds back no other mail. */
void dlv_refusal_class(struct dlv_verdict *v, bool dead_address, bool defers);
/* True: the caller sets v->named to the domain that the reply names. */
bool dlv_refusal_rule(struct dlv_verdict *v, const struct dlv_rule *r);

#define DLV_RULE_RELAY_QUOTA "relay-quota"
#define DLV_RULE_RELAY_DOWN "relay-down"
enum {
    DLV_RELAY_QUOTA_MS = 10 * 60 * 1000,
    DLV_RELAY_DOWN_MS = 30 * 1000,
    DLV_RELAY_LOGIN_MS = 5 * 60 * 1000, /* repeating a wrong login may lock the account */
};
/* For a relay in a pool. True if the reply says that our account has used up its quota; it then defers the message. */
bool dlv_refusal_over_quota(struct dlv_verdict *v);

#endif
