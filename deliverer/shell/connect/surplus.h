/* surplus.h - tells the lane how connections and transactions have ended, so that it recognises a host that only wants
 * less (core/pushback.h). Reply rules come first, unless they are adaptive. */
#ifndef PR_DELIVERER_SHELL_SURPLUS_H
#define PR_DELIVERER_SHELL_SURPLUS_H

#include "deliverer/shell/connect/conn.h"

enum refusal_cause dlv_cause_of(const struct conn *c, enum mail_stage stage, uint16_t code, struct pr_slice reply);
/* A job has arrived. True: its domain, sender or tenant is slowed, and it is not its turn. */
bool dlv_surplus_must_wait(const struct dlv_worker *w, struct job *job, struct dlv_verdict *ret);
/* The connection did not become ready. True: no job fails with it. */
bool dlv_surplus_connection(struct conn *c, const struct dlv_verdict *v);
/* The host has ended the session, as it did for mail of this kind before. Another try would only end a connection that
 * other mail needs. Never true after the first attempt, so that the mail still reaches the other mail exchangers. */
bool dlv_surplus_is_culprit(struct conn *c, const struct job *job, const struct dlv_verdict *v);
/* The session has ended with the job undecided. True: that session does not count. */
bool dlv_surplus_session(struct conn *c, struct job *job);
/* The job is decided. True: that was undone, and it waits for another connection. */
bool dlv_surplus_job(struct conn *c, struct job *job);

#endif
