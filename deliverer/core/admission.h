/* admission.h - a lane starts on only as many destinations as it can serve without delaying those that it has.
 *
 * A destination that is not admitted gets no slot, job or connection: its mail stays in the queue, where it costs
 * nothing and other deliverers can take it. A window bounds how many start at a time. It grows while destinations wait,
 * and shrinks while the lane's own delay is high (lag.h). Transactional mail does not wait. The others take turns by
 * mailing and by the size of their backlog, so neither a provider nor a small campaign waits for the long tail.
 * While the delay stays high, some of the admitted ones go back into the line.
 *
 * Private to the lane. */
#ifndef PR_DELIVERER_CORE_ADMISSION_H
#define PR_DELIVERER_CORE_ADMISSION_H

#include "deliverer/core/lane.h"

struct dlv_way;

struct dest_admission {
    struct pr_fair_claim claim; /* it waits, or is admitted */
    uint32_t mailing;
    uint32_t period; /* in which it was admitted; 0: it has delivered mail since */
    uint32_t first_period;
    bool served;   /* since it was admitted, it has had a job, or the gate has answered without a slot */
    bool withheld; /* the gate has refused it any slot */
    bool yielded;  /* it was sent back into the line, and may still have connections */
};

struct lane_admission {
    struct pr_fair_queue line;
    struct pr_list admitted; /* the claims that are held, oldest first */
    uint32_t window;
    uint32_t starting;            /* admitted in this period, and without a result */
    uint32_t unserved;            /* of those, from earlier periods */
    uint32_t jobs_per_connection; /* more than one while destinations wait */
    uint32_t period;
    uint32_t largest; /* the class of size of the largest backlog in progress */
    pr_mono period_end, review_at;
    pr_mono kept_up; /* when the lane last had time to spare */
};

void dlv_admission_init(struct lane_admission *a, pr_mono now);
void dlv_admission_tick(struct dlv_lane *l, pr_mono now);
pr_mono dlv_admission_deadline(const struct lane_admission *a);
bool dlv_admission_waits(const struct dlv_dest *d);
/* Puts a destination in line if it has got mail, and takes it out if it has none. */
void dlv_admission_settle(struct dlv_lane *l, struct dlv_dest *d);
/* Admits those whose turn it is. False: none. */
bool dlv_admission_next(struct dlv_lane *l);
void dlv_admission_leave(struct dlv_lane *l, struct dlv_dest *d);
/* An attempt has ended. */
void dlv_admission_started(struct dlv_lane *l, struct dlv_dest *d);
void dlv_admission_granted(struct dlv_lane *l, struct dlv_dest *d, const struct dlv_grant *g);
/* Its new connections overtake the long tail's: it has transactional mail, or is one of few with a large backlog. */
bool dlv_admission_has_priority(const struct dlv_lane *l, const struct dlv_dest *d, const struct dlv_way *w);
/* What to ask of the gate for so many jobs. */
uint64_t dlv_admission_wants(const struct dlv_lane *l, const struct dlv_dest *d, uint64_t jobs);

#endif
