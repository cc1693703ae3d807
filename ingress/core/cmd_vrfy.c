/* VRFY (RFC 5321 3.5.3). Looks nobody up, so neither the answer nor its timing tells who exists. */
#include "ingress/core/session_internal.h"

void ing_cmd_vrfy(struct ing_session *s, struct pr_slice args)
{
    if (!s->o->vrfy) {
        ing_refuse(s, ing_stage_of(s), ING_R_NO_VRFY, pr_slice("", 0));
        return;
    }
    if (args.len == 0) {
        ing_refuse(s, ing_stage_of(s), ING_R_NEED_ARGUMENT, args);
        return;
    }
    if (ing_harmless(s))
        ing_reply(s, 252, "2.5.0", "Cannot verify the user, but will accept the message and attempt delivery");
}
