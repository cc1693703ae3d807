/* waiting.h - whose turn it is in a session. */
#ifndef PR_INGRESS_CORE_WAITING_H
#define PR_INGRESS_CORE_WAITING_H

#include <stdbool.h>

struct ing_session;

/* True while the reply to the client depends on the host: a check, a login, or a message that is being stored. */
bool ing_session_waits(const struct ing_session *s);

#endif
