#include "deliverer/core/openings.h"

enum { US = 1000, ANSWER_MS = 1000 };

void dlv_openings_granted(struct dlv_openings *o, const struct mail_openings *given, pr_mono asked, pr_mono now)
{
    if (given->every_us != o->every_us)
        o->turns = 0;
    o->every_us = given->every_us;
    if (given->turns == 0 || o->turns > 0 || pr_mono_since(now, asked) > ANSWER_MS)
        return;
    o->turns = given->turns;
    o->next_us = (now.ms + given->first_in_ms) * US;
    o->told = 0;
}

bool dlv_openings_take(struct dlv_openings *o, uint32_t wanted, pr_mono now)
{
    if (o->every_us == 0)
        return true;
    for (; o->turns > 0 && o->next_us + (uint64_t)MAIL_OPENINGS_LATE_MS * US < now.ms * US; o->turns--)
        o->next_us += o->every_us;
    o->wanted = o->turns == 0 ? wanted : 0;
    if (o->turns == 0 || o->next_us > now.ms * US)
        return false;
    o->turns--;
    o->next_us += o->every_us;
    return true;
}

pr_mono dlv_openings_next(const struct dlv_openings *o, pr_mono now)
{
    return o->turns > 0 && o->next_us > now.ms * US ? (pr_mono){(o->next_us + US - 1) / US} : PR_MONO_NEVER;
}

bool dlv_openings_wait(const struct dlv_openings *o) { return o->wanted > 0 || o->turns > 0; }
