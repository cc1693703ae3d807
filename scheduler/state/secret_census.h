/* secret_census.h - goes through the stored objects that have secrets, and counts the secrets of each master key.
 *
 * Owns: nothing. Thread: any that may block. Errors: those of `list` and `visit`. */
#ifndef PR_SCHEDULER_STATE_SECRET_CENSUS_H
#define PR_SCHEDULER_STATE_SECRET_CENSUS_H

#include "common/base/arena.h"
#include "common/customers/changes.h"
#include "common/customers/master/master_key.h"

enum { CENSUS_PAGE = 32 };

struct secret_census {
    size_t n;
    struct {
        uint64_t id, secrets;
    } of[MASTER_KEYS_MAX];
};

struct census_source {
    int (*list)(void *data, const struct cust_query *q, struct pr_arena *arena, struct cust_page *ret);
    /* May be NULL. Gets each page after it was counted. */
    int (*visit)(void *data, struct cust_page *page, struct pr_arena *arena);
    void *data;
};
PR_MUST_USE int sched_census_take(const struct census_source *from, struct secret_census *ret);
uint64_t sched_census_of(const struct secret_census *c, uint64_t id);

#endif
