/* warmup.h - how many messages a day may leave from a new source.
 *
 * A day is one of UTC. The calendar of a source counts for each provider by itself, for each destination that warmup.own names, and
 * for all other mail together. Each of these is a budget, and has a name. */
#ifndef PR_CONF_WARMUP_H
#define PR_CONF_WARMUP_H

#include "common/conf/config.h"

#define PR_WARMUP_OTHER "other" /* no provider has that name */

struct pr_warmup {
    struct pr_slice budget; /* its name; borrowed from c */
    const unsigned *days;   /* messages on the first day, the second day ...; after the last one there is no limit */
    size_t n_days;
    uint64_t first_day;     /* since 1970-01-01 */
    bool cap;               /* a relay's daily_cap: days[0] holds on every day, for all destinations together */
};

/* False: no source is new. */
bool pr_config_warms(const struct pr_config *c);
/* The budget that mail from this source to a destination needs; false: none. */
bool pr_config_warmup(const struct pr_config *c, struct pr_slice source, struct pr_slice destination, struct pr_warmup *ret);
/* The same, by the name of the budget. */
bool pr_config_warmup_named(const struct pr_config *c, struct pr_slice source, struct pr_slice budget, struct pr_warmup *ret);
/* False: there is no such date from 2000 to 2199. */
bool pr_warmup_day(struct pr_slice date, uint64_t *ret_day);

#endif
