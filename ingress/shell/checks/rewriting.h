/* rewriting.h - canonical forms and aliases for the envelope; see rewriting.c. Part of a connection. */
#ifndef PR_INGRESS_SHELL_REWRITING_H
#define PR_INGRESS_SHELL_REWRITING_H

#include "common/mail/rewrite/rewrite.h"
#include "ingress/shell/checks/checks.h"

struct rewriting {
    struct mail_rewrite_rules rules;
    struct mail_rewrite *machine; /* of the latest question, whose verdict points into it; or NULL */
    uint64_t lookup;              /* look-up under way; 0: none */
    bool asking;                  /* inside pr_table_find */
    bool reversed;                /* the machine began with the original of an SRS address */
    bool reports;  /* a recipient of the transaction is a return path or complaint address of ours (upload_heard.h) */
};

/* For the table of checks. */
unsigned ing_rewriting_stages(const struct pr_config *config, const struct pr_conf_listener *listener);
enum check_answer ing_rewriting_ask(struct connection *c, const struct ing_question *q, struct ing_verdict *verdict);
void ing_rewriting_abort(struct connection *c);
void ing_rewriting_clear(struct rewriting *r);

#endif
