/* requests.h - tells whether most of an application's recent requests are refused. Recent means the last minute or two,
 * or as long as it takes to have a sample. Pure; all zero is the start. */
#ifndef PR_INGRESS_SHELL_APPLICATIONS_REQUESTS_H
#define PR_INGRESS_SHELL_APPLICATIONS_REQUESTS_H

#include <stdbool.h>

#include "common/base/clock.h"

enum { REQUESTS_SAMPLE = 10, REQUESTS_FAILING_MS = 15 * 60 * 1000 /* after the last refusal */ };

struct requests {
    uint64_t accepted, refused;
    unsigned accepted_in_a_row;
    pr_mono halved, last_refused;
};

void ing_requests_count(struct requests *r, bool accepted, pr_mono now);
bool ing_requests_fail(const struct requests *r);

#endif
