/* conditions.h - what is known about each condition of a restriction rule: the rows of conditions.inc. */
#ifndef PR_CONF_CONDITIONS_H
#define PR_CONF_CONDITIONS_H

#include "common/conf/config.h"

struct pr_condition {
    enum pr_access_stage from; /* the first stage at which it can be evaluated */
    bool only_there;           /* and no later one */
    enum pr_access_then then;  /* AUTO: the value of a table, or the answer of a server, decides */
    uint16_t code;
    const char *enhanced, *text;
    bool table, score, zone, lookup; /* its rules have that setting */
    const char *results;             /* what `results` may name, as a|b|c; NULL: its rules have none */
    const char *forged;              /* why it must not permit relaying; NULL: it may */
    const char *postfix;             /* its names in Postfix, as a|b|c; may be NULL */
    const char *postfix_note;
    uint16_t postfix_code; /* Postfix's default, where it differs */
};
extern const struct pr_condition pr_conditions[PR_IF_NR];

/* The rule that does what a restriction of Postfix does, without its table, zone or service. False: there is none. */
bool pr_conf_rule_of_postfix(struct pr_slice name, struct pr_conf_rule *ret);

#endif
