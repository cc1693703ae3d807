/* Next hops that postrider-local delivers to. */
#include "deliverer/agent/delivery.h"

static void deliver(const struct agent_delivery *d, struct pr_buf *out)
{
    (void)d;
    dlv_agent_say(out, "4.4.1", "postrider-local does not answer");
}

const struct agent_ops dlv_agent_local = {.deliver = deliver};
