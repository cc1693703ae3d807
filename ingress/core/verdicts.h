/* verdicts.h - turns what the host has found out about a sender or recipient into a verdict. The checks of the shell
 * look things up; these functions decide. One that accepts leaves the verdict as it is.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_INGRESS_CORE_VERDICTS_H
#define PR_INGRESS_CORE_VERDICTS_H

#include "common/mail/callout.h"
#include "common/mail/rewrite/rewrite.h"
#include "ingress/core/refusals.h"

/* rule: what decided, for the log; may be NULL. */
void ing_verdict_refuse(struct ing_verdict *v, enum ing_refusal_id id, const char *rule);

enum ing_sender_login { ING_SENDER_LOGIN_OFF, ING_SENDER_LOGIN_WARN, ING_SENDER_LOGIN_REJECT };
/* allowed: as pr_principal_may_send says. True: the sender is accepted, but deserves a warning. */
bool ing_verdict_sender_login(struct ing_verdict *v, enum ing_sender_login rule, struct pr_slice login, bool allowed);

/* For a transaction that has crashed the process. False: the process has run long enough to give it another try. */
bool ing_verdict_harmful(struct ing_verdict *v, uint64_t uptime_ms);

/* state: how the search for aliases and canonical forms has ended. */
void ing_verdict_aliases(struct ing_verdict *v, enum mail_rewrite_state state);

/* For a recipient in one of our domains. answer: of its next hop; NULL: there is none in time. */
void ing_verdict_callout(struct ing_verdict *v, const struct mail_callout_answer *answer);

/* The conditions unverified_sender and unverified_recipient, in three steps. Their result is an action as in access
 * tables. */

/* False: the address passes unverified. callout_sender: the sender of our own callouts; may be NULL. */
bool ing_unverified_applies(const struct mail_address *a, const struct ing_question *q, const char *callout_sender);
/* NULL: ask the next hop about the only result. */
const char *ing_unverified_aliases(enum mail_rewrite_state state, size_t n_results, bool sender);
/* answer: as for ing_verdict_callout. */
void ing_unverified_callout(const struct mail_callout_answer *answer, bool sender, struct pr_buf *out);

#endif
