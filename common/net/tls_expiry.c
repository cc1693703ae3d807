#include "common/net/tls_expiry.h"

#include "common/net/problems.h"
#include "common/sys/clock.h"

void pr_tls_expiry_look(struct pr_log *log, const char *file, int64_t not_after_s, uint64_t for_ms, const char *cure)
{
    enum { WARN_S = 14 * 86400 };
    int64_t left_s = not_after_s - (int64_t)(pr_clock_now().wall.ms / 1000);
    if (not_after_s <= 0 || left_s >= WARN_S)
        return;
    struct pr_civil t = pr_civil_utc((pr_wall){(uint64_t)not_after_s * 1000});
    pr_problem(
        log, left_s > 0 ? PR_PROBLEM_CERTIFICATE_EXPIRING : PR_PROBLEM_CERTIFICATE_EXPIRED, pr_slice_str(file), for_ms,
        "The certificate %s on %04d-%02d-%02d (%s). From then on, peers that verify it refuse the connection. %s",
        left_s > 0 ? "expires" : "expired", t.year, t.month, t.day, file, cure);
}
