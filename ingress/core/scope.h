/* scope.h - whose messages may share a dictionary (common/pack). The size of a packed message tells something about
 * its dictionary, and a dictionary outlives its message, so both stay with those who wrote it.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_INGRESS_CORE_SCOPE_H
#define PR_INGRESS_CORE_SCOPE_H

#include "common/base/buf.h"

enum ing_sender_kind {
    ING_SENDER_LOGIN = 'l',
    ING_SENDER_TOKEN = 'k',
    ING_SENDER_NETWORK = 'n', /* a client who may relay without a login; its name is the domain of the sender */
    ING_SENDER_OUTSIDE = 'o', /* its name is its address */
};

/* Appends the scope. name may be empty if it is not known; nothing is appended if the scope depends on it. */
void ing_scope_write(struct pr_slice tenant, enum ing_sender_kind kind, struct pr_slice name, struct pr_buf *out);

struct ing_session;
/* The same for the message under way. Appends nothing before its header is complete, since that may name the tenant. */
void ing_session_scope(struct ing_session *s, struct pr_buf *out);
/* The tenant of that message, as far as its header has arrived. */
struct pr_slice ing_session_tenant(struct ing_session *s);
/* Likewise: does it return from a filter before the queue? */
bool ing_session_is_new(const struct ing_session *s);

#endif
