/* visits.h - one connection at a time tries a host that was silent lately. */
#ifndef PR_DELIVERER_SHELL_VISITS_H
#define PR_DELIVERER_SHELL_VISITS_H

#include "deliverer/shell/connect/conn.h"

/* Call this before connecting to the target. True: the connection waits for what another one finds; dlv_attempt_waited
 * follows. */
bool dlv_visit_must_wait(struct conn *c);
void dlv_visit_heard(struct conn *c, enum dlv_heard heard);
/* Lets those go on whose waiting is over. */
void dlv_visits_wake(struct dlv_worker *w);

#endif
