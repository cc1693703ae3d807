#include "ingress/shell/applications/requests.h"

enum { HALF_LIFE_MS = 60 * 1000 };

static void forget(struct requests *r, pr_mono now)
{
    uint64_t steps = pr_mono_since(now, r->halved) / HALF_LIFE_MS;
    if (steps > 0)
        r->halved = now;
    for (; steps > 0 && (r->accepted + r->refused) / 4 >= REQUESTS_SAMPLE; steps--) {
        r->accepted /= 2;
        r->refused /= 2;
    }
}

void ing_requests_count(struct requests *r, bool accepted, pr_mono now)
{
    forget(r, now);
    if (!accepted) {
        r->refused++;
        r->accepted_in_a_row = 0;
        r->last_refused = now;
        return;
    }
    r->accepted++;
    if (++r->accepted_in_a_row >= REQUESTS_SAMPLE || pr_mono_since(now, r->last_refused) >= REQUESTS_FAILING_MS)
        r->refused = 0; /* it has been repaired */
}

bool ing_requests_fail(const struct requests *r) { return r->refused >= REQUESTS_SAMPLE && r->refused > r->accepted; }
