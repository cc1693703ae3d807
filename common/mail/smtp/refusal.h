/* refusal.h - what the words of a refusal say (pr_refusal_read). Owns: nothing. Thread: any. */
#ifndef PR_MAIL_SMTP_REFUSAL_H
#define PR_MAIL_SMTP_REFUSAL_H

#include "common/mail/smtp/pushback.h"

struct refusal_facts {
    enum refusal_cause cause;
    uint64_t pattern; /* the same for refusals that are alike */
    bool dead_address, greylisted;
    bool about_mail;     /* the reason is this recipient, or this message's size or virus */
    bool usual_at_relay; /* a working relay gives that reason too. It does not know whether a mailbox is full */
};

#endif
