#include "ingress/shell/auth/auth_failures.h"

#include <pthread.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/buckets.h"

enum { BUCKETS_MAX = 65536 };

struct guard {
    pthread_mutex_t lock;
    struct pr_buckets *networks;
    struct pr_buckets *said; /* by network and hash; not empty: that was said before */
};

struct guard *ing_guard_new(uint64_t seed)
{
    struct guard *g = pr_new(struct guard);
    pthread_mutex_init(&g->lock, NULL);
    g->networks = pr_buckets_new(BUCKETS_MAX, seed);
    g->said = pr_buckets_new(BUCKETS_MAX, seed);
    return g;
}

void ing_guard_free(struct guard *g)
{
    if (g == NULL)
        return;
    pr_buckets_free(g->networks);
    pr_buckets_free(g->said);
    pthread_mutex_destroy(&g->lock);
    pr_free(g);
}

static struct in6_addr network_of(const struct in6_addr *addr)
{
    struct in6_addr net = *addr;
    size_t keep = IN6_IS_ADDR_V4MAPPED(addr) ? 15 : 8;
    memset(&net.s6_addr[keep], 0, sizeof net.s6_addr - keep);
    return net;
}

bool ing_guard_full(struct guard *g, const struct in6_addr *addr, const struct pr_rate *rate, pr_mono now)
{
    struct in6_addr net = network_of(addr);
    if (rate->count == 0)
        return false;
    pthread_mutex_lock(&g->lock);
    bool full = pr_buckets_level(g->networks, now, pr_slice(&net, sizeof net)) >= rate->count;
    pthread_mutex_unlock(&g->lock);
    return full;
}

static bool said_before(struct guard *g, const struct in6_addr *net, uint64_t said, pr_mono now)
{
    static const struct pr_bucket_limit remembered = {.count = 1, .per_ms = UINT64_C(30) * 24 * 60 * 60 * 1000, .burst = 1};
    const struct {
        struct in6_addr net;
        uint64_t said;
    } key = {*net, said};
    bool before = pr_buckets_level(g->said, now, pr_slice(&key, sizeof key)) > 0;
    pr_buckets_raise(g->said, now, pr_slice(&key, sizeof key), &remembered, 1);
    return before;
}

void ing_guard_failed(struct guard *g, const struct in6_addr *addr, const struct pr_rate *rate, uint64_t said, pr_mono now)
{
    struct in6_addr net = network_of(addr);
    if (rate->count == 0)
        return;
    /* No burst limits it: attempts that began before the bucket was full count too. */
    const struct pr_bucket_limit limit = {.count = rate->count, .per_ms = PR_MAX(rate->per_ms, UINT64_C(1)), .burst = UINT32_MAX};
    uint64_t wait_ms;
    pthread_mutex_lock(&g->lock);
    if (said == 0 || !said_before(g, &net, said, now))
        (void)pr_buckets_take(g->networks, now, pr_slice(&net, sizeof net), &limit, 1, 1, 0, &wait_ms);
    pthread_mutex_unlock(&g->lock);
}
