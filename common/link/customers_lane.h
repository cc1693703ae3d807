/* customers_lane.h - what a lane's worker and its links do for customers.h. Thread: that of the links. */
#ifndef PR_LINK_CUSTOMERS_LANE_H
#define PR_LINK_CUSTOMERS_LANE_H

#include "common/link/customers.h"
#include "common/link/link.h"

struct pr_customers_metrics {
    unsigned asks, bytes; /* ids; the labels of the first are pr_customers_result_names */
};
extern const char *const pr_customers_result_names[];

/* Attaches itself to the links, which from then on pass it their news and ticks. */
struct pr_customers *pr_customers_new(struct pr_links *links, struct pr_customers_metrics metrics);
/* After the links have closed. NULL is a no-op. */
void pr_customers_free(struct pr_customers *c);
void pr_customers_configure(struct pr_customers *c, const struct pr_config *config, unsigned lanes);
/* Before the loop sleeps, until the links close. */
void pr_customers_flush(struct pr_customers *c, pr_mono now);

/* For link.c. NULL is a no-op. */
void pr_customers_state(struct pr_customers *c, const struct pr_link *l, const struct wire_customers_state *state,
                        pr_mono heard);
void pr_customers_require(struct pr_customers *c, uint64_t revision, pr_mono now);
void pr_customers_link_down(struct pr_customers *c, const struct pr_link *l);
void pr_customers_answers(struct pr_customers *c, const struct pr_link *l, const struct wire_customers *m, pr_mono now);
void pr_customers_tick(struct pr_customers *c, pr_mono now);
pr_mono pr_customers_deadline(const struct pr_customers *c);

#endif
