/* checks.h - the checks of each stage of the dialogue: whether the login may use the sender, and all others in the
 * table of checks.c.
 *
 * The session asks once per stage (ing_ops.ask). The checks are asked in the order of the table; each gets the verdict
 * of the ones before it, and the first refusal ends the round. A check that has to wait returns ING_CHECK_WAIT and later
 * calls ing_checks_go_on from the loop. Thread: the connection's. */
#ifndef PR_INGRESS_SHELL_CHECKS_H
#define PR_INGRESS_SHELL_CHECKS_H

#include "common/conf/config.h"
#include "ingress/core/session.h"

struct connection;

enum check_answer {
    ING_CHECK_ACCEPT, /* ask the next check; verdict may hold mailboxes or relay */
    ING_CHECK_REFUSE, /* verdict.reply is set */
    ING_CHECK_WAIT,   /* the check will call ing_checks_go_on */
};

struct check {
    bool filtered_too; /* also for mail that comes back from a content filter, which all others have checked before */
    /* The stages it wants to check on this listener, as bits (1 << stage); 0: none. */
    unsigned (*stages)(const struct pr_config *config, const struct pr_conf_listener *listener);
    /* question: valid until the answer or abort. What verdict points to must stay valid until the connection's next
     * question. */
    enum check_answer (*ask)(struct connection *c, const struct ing_question *question, struct ing_verdict *verdict);
    /* The answer is no longer needed, and the check must not call ing_checks_go_on. NULL for checks that never return
     * ING_CHECK_WAIT. */
    void (*abort)(struct connection *c);
};

enum { ING_CHECKS_MAX = 24 };

/* Returns the value for ing_options.asks. ret_each: the stages of each check, so that one that is off costs a client nothing. */
unsigned ing_checks_stages(const struct pr_config *config, const struct pr_conf_listener *listener, unsigned ret_each[ING_CHECKS_MAX]);
/* Called by the check that returned ING_CHECK_WAIT, after it has written to connection.verdict. Not from inside a step. */
void ing_checks_go_on(struct connection *c, enum check_answer answer);

/* For the session (struct ing_ops). */
const struct ing_verdict *ing_checks_ask(void *data, const struct ing_question *question);
void ing_checks_abort(void *data);

#endif
