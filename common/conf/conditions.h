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
    bool table, score;   /* its rules have that setting */
    const char *results; /* what `results` may name, as a|b|c; NULL: its rules have none */
    bool dns;            /* it needs a resolver */
    const char *forged;  /* why it must not permit relaying; NULL: it may */
    const char *postfix; /* its names in Postfix, as a|b|c; may be NULL */
    const char *postfix_note;
};
extern const struct pr_condition pr_conditions[PR_IF_NR];

#endif
