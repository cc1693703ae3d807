/* reputation.c - the section reputation.guard. */
#include "common/conf/validate/check.h"

void pr_conf_reputation_check(const struct conf_check *k)
{
    const struct pr_conf_guard *g = &k->c->reputation.guard;
    if (g->enabled && !k->c->statistics.enabled)
        error_at(k, place(k, "reputation.guard.enabled", NULL), "set statistics.enabled: true",
                 "the guard needs the statistics");
    if (g->enabled && g->rate.count == 0)
        error_at(k, place(k, "reputation.guard.slow.rate", NULL),
                 "give a rate like 10/min; to slow nothing, set both thresholds to 0%",
                 "an unlimited rate slows nothing");
}
