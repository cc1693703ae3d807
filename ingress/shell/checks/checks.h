/* checks.h - runs the checks of one connection (check.h).
 *
 * The session asks once per stage (ing_ops.ask). The checks are asked in the order of checks.inc; each gets the verdict
 * of the ones before it, and the first refusal ends the round. Owns: the state of each check. Thread: the connection's. */
#ifndef PR_INGRESS_SHELL_CHECKS_H
#define PR_INGRESS_SHELL_CHECKS_H

#include "ingress/shell/checks/check.h"

enum {
#define CHECK(name) ING_CHECK_##name,
#include "ingress/shell/checks/checks.inc"
#undef CHECK
    ING_CHECK_NR
};

/* Zeroed, but for `answered` and the first part of the context. */
struct checks {
    struct check_context context;
    void (*answered)(struct checks *all); /* after a wait; the verdict is in the context */
    unsigned at;                          /* the check being asked */
    void *states[ING_CHECK_NR];
};

/* Returns the value for ing_options.asks. ret_each: the stages of each check, so that one that is off costs a client nothing. */
unsigned ing_checks_stages(const struct pr_config *config, const struct pr_conf_listener *listener, unsigned ret_each[ING_CHECK_NR]);

/* As ing_ops.ask and ask_abort. */
const struct ing_verdict *ing_checks_ask(struct checks *all, const struct ing_question *question);
void ing_checks_abort(struct checks *all);
/* As in struct check. None of them while a check waits. */
PR_MUST_USE bool ing_checks_open(struct checks *all, bool own_report);
PR_MUST_USE bool ing_checks_commit(struct checks *all, const struct mail_envelope *envelope);
void ing_checks_renew(struct checks *all);
void ing_checks_fini(struct checks *all);

#endif
