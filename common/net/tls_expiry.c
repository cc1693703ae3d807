#include "common/net/tls_expiry.h"

#include "common/net/problems.h"
#include "common/sys/clock.h"

void pr_tls_expiry_look(struct pr_log *log, const char *file, int64_t not_after_s, uint64_t for_ms, const char *cure)
{
    if (not_after_s <= 0 || (uint64_t)not_after_s > pr_clock_now().wall.ms / 1000)
        return;
    struct pr_civil t = pr_civil_utc((pr_wall){(uint64_t)not_after_s * 1000});
    pr_problem(log, PR_PROBLEM_CERTIFICATE_EXPIRED, pr_slice_str(file), for_ms,
               "The certificate expired on %04d-%02d-%02d, so peers that verify it refuse the connection. %s", t.year,
               t.month, t.day, cure);
}
