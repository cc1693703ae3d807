/* order.h - what an agent asks of postrider-local. It names no user, path or command.
 *
 * A connection carries one order, which ends when the agent shuts down its side, and one LMTP reply. The content comes
 * with the first octet, as a descriptor. An order without one only asks whether the recipient exists.
 *
 * Owns: nothing; a decoded order borrows from the bytes. Errors: PR_EPARSE. */
#ifndef PR_DELIVERER_AGENT_ORDER_H
#define PR_DELIVERER_AGENT_ORDER_H

#include "deliverer/agent/delivery.h"

enum { AGENT_ORDER_MAX = 16 * 1024 };

struct agent_order {
    struct pr_slice hop;     /* local:, virtual: or pipe:NAME */
    bool looped;             /* dlv_agent_was_here */
    struct agent_delivery d; /* only its envelope is sent */
};

void dlv_order_encode(struct agent_order o, struct pr_buf *out);
PR_MUST_USE int dlv_order_decode(struct pr_slice in, struct agent_order *ret);

#endif
