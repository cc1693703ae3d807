/* survey.h - the figures of providers, sources and the largest tenants, and the problems that they show.
 *
 * Thread: one that may wait. Errors: those of scheduler/stats/query.h. */
#ifndef PR_SCHEDULER_REPUTATION_SURVEY_H
#define PR_SCHEDULER_REPUTATION_SURVEY_H

#include "common/conf/config_reputation.h"
#include "scheduler/reputation/findings.h"
#include "scheduler/stats/query.h"

enum { SURVEY_TENANTS = 10 };

/* NOW: the last 15 minutes. USUAL: the week before the last hours. */
enum survey_part { PROVIDERS_NOW, PROVIDERS_USUAL, PROVIDERS_DAY, SOURCES_NOW, TENANTS_NOW, TENANTS_DAY, SURVEY_PARTS };

struct survey {
    struct stats_result of[SURVEY_PARTS];
};

/* Free it after an error too. */
PR_MUST_USE int sched_health_survey_read(struct stage *zero, uint64_t now_s, struct survey *ret);
void sched_health_survey_fini(struct survey *s);
void sched_health_survey_deferrals(const struct survey *s, const struct pr_conf_health *c, struct findings *out);
/* By the share of recent mail that back-offs hold back outside the providers. */
enum pr_severity sched_health_survey_elsewhere(const struct survey *s);
void sched_health_survey_complaints(const struct survey *s, const struct pr_conf_health *c, struct findings *out);

#endif
