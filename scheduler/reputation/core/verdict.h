/* verdict.h - decides which of a tenant's mail the guard slows or suspends. Pure. */
#ifndef PR_SCHEDULER_REPUTATION_VERDICT_H
#define PR_SCHEDULER_REPUTATION_VERDICT_H

#include "common/base/buf.h"
#include "common/conf/config_reputation.h"

/* In the order of severity. */
enum guard_action { GUARD_NONE, GUARD_SLOW, GUARD_SUSPEND };

enum guard_count {
    GUARD_DELIVERED,
    GUARD_FINISHED, /* delivered, or bounced for any reason */
    GUARD_BOUNCED,  /* at once or later, for a reason that the sender answers for */
    GUARD_COMPLAINED,
    GUARD_COUNTS,
};
struct guard_counts {
    uint64_t of[GUARD_COUNTS];
};

struct guard_verdict {
    enum guard_action action; /* GUARD_NONE: nothing is to be changed */
    bool for_complaints;
    uint64_t part, whole;
    unsigned threshold;
    bool spares_transactional;
};

/* A tenant or one of its campaigns. */
struct guard_subject {
    struct pr_slice name;
    struct guard_counts counts; /* in the window, but not before the tenant was last resumed */
    struct guard_counts fresh;  /* of a campaign: not before it was resumed itself, either */
    enum guard_action in_force;
    bool resumed, spares_transactional;
    struct guard_verdict verdict;
};

struct guard_case {
    struct guard_subject tenant, **campaigns;
    size_t n_campaigns;
    struct guard_counts transactional, null_sender; /* parts of the tenant's counts */
    bool own;                                       /* the operator's, so only its campaigns are stopped */
};

/* False if no part of this mail can reach a threshold. */
bool sched_guard_suspects(const struct pr_conf_guard *g, struct pr_slice tenant, const struct guard_counts *all);
/* Sets the verdicts. */
void sched_guard_judge(const struct pr_conf_guard *g, struct guard_case *c);
/* Appends "bounce rate 12.5% (75 of 600 recipients), threshold 10%". */
void sched_guard_explain(const struct guard_verdict *v, struct pr_buf *out);

#endif
