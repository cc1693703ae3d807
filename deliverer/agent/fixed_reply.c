/* Next hops that only answer: discard accepts every recipient, error and retry refuse every one. */
#include "deliverer/agent/delivery.h"

static void discard(const struct agent_delivery *d, struct pr_buf *out)
{
    dlv_agent_say(out, "2.0.0", "Discarded%s%s", d->o->target[0] == '\0' ? "" : ": ", d->o->target);
}

static bool refuse(const struct agent_delivery *d, struct pr_buf *out)
{
    pr_buf_printf(out, "%c50 %s\r\n", d->o->target[0], d->o->target);
    return false;
}

const struct agent_ops dlv_agent_discard = {.deliver = discard, .ignores_content = true};
const struct agent_ops dlv_agent_refusal = {.check = refuse};
