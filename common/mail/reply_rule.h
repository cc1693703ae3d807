/* reply_rule.h - what a rule for replies says: what a refusal is about, and what follows. */
#ifndef PR_MAIL_REPLY_RULE_H
#define PR_MAIL_REPLY_RULE_H

#include <stdbool.h>

enum pr_reply_about {
    PR_ABOUT_RECIPIENT,
    PR_ABOUT_MESSAGE,
    PR_ABOUT_SENDER,
    PR_ABOUT_SOURCE,
    PR_ABOUT_SITE,
    PR_ABOUT_TENANT,
    PR_ABOUT_DKIM,
    PR_ABOUT_DOMAIN,
    PR_ABOUT_CAMPAIGN
};
enum pr_reply_then {
    PR_REPLY_RETRY,
    PR_REPLY_WAIT,
    PR_REPLY_BOUNCE,
    PR_REPLY_HOLD,
    PR_REPLY_SLOW,
    PR_REPLY_ALERT,
    PR_REPLY_OTHER_SOURCE
};

static inline bool pr_reply_lasts(enum pr_reply_then then)
{
    return then != PR_REPLY_RETRY && then != PR_REPLY_BOUNCE && then != PR_REPLY_HOLD;
}

#endif
