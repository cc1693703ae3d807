/* tally.h - counts the commands of one connection, for its log lines. Zeroed is empty. */
#ifndef PR_INGRESS_SHELL_TALLY_H
#define PR_INGRESS_SHELL_TALLY_H

#include "common/base/buf.h"
#include "common/mail/smtp/command.h"

struct tally {
    uint32_t accepted[MAIL_VERB_NR], all[MAIL_VERB_NR];
    const char *last; /* a verb, CONNECT or END-OF-MESSAGE; NULL: no client yet, or a balancer's health check */
};

void ing_tally_reply(struct tally *t, enum mail_verb verb, unsigned code);
/* Appends `ehlo=1 auth=0/2 commands=1/3`: those accepted, and all if some were refused. */
void ing_tally_format(const struct tally *t, struct pr_buf *out);

#endif
