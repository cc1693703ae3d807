#include "ingress/shell/auth/auth_failures.h"

#include <pthread.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/list.h"
#include "common/base/map.h"

enum { NETWORKS_MAX = 65536, SAID_MAX = 8 };

struct network {
    struct pr_list link; /* in g->used; the most recently used is at the end */
    struct in6_addr net;
    uint64_t drained_ms; /* time when the bucket will be empty */
    uint64_t said[SAID_MAX];
    unsigned n_said;
};

struct guard {
    pthread_mutex_t lock;
    struct pr_map networks;
    struct pr_list used;
};

struct guard *ing_guard_new(uint64_t seed)
{
    struct guard *g = pr_new(struct guard);
    pthread_mutex_init(&g->lock, NULL);
    pr_map_init(&g->networks, seed);
    pr_list_init(&g->used);
    return g;
}

static void drop(struct guard *g, struct network *n)
{
    pr_list_remove(&n->link);
    (void)pr_map_del_str(&g->networks, pr_slice(&n->net, sizeof n->net));
    pr_free(n);
}

void ing_guard_free(struct guard *g)
{
    if (g == NULL)
        return;
    for (struct pr_list *l; (l = pr_list_first(&g->used)) != NULL;)
        drop(g, pr_list_entry(l, struct network, link));
    pr_map_fini(&g->networks);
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

static struct network *auth_failures_find(const struct guard *g, const struct in6_addr *net)
{
    return pr_map_get_str(&g->networks, pr_slice(net, sizeof *net));
}

static struct network *find_or_add(struct guard *g, const struct in6_addr *net)
{
    struct network *n = auth_failures_find(g, net);
    if (n != NULL) {
        pr_list_remove(&n->link);
    } else {
        if (pr_map_count(&g->networks) >= NETWORKS_MAX)
            drop(g, pr_list_entry(pr_list_first(&g->used), struct network, link));
        n = pr_new(struct network);
        pr_list_init(&n->link);
        n->net = *net;
        (void)pr_map_put_str(&g->networks, pr_slice(net, sizeof *net), n);
    }
    pr_list_push_back(&g->used, &n->link);
    return n;
}

bool ing_guard_full(struct guard *g, const struct in6_addr *addr, const struct pr_rate *rate, pr_mono now)
{
    struct in6_addr net = network_of(addr);
    if (rate->count == 0)
        return false;
    pthread_mutex_lock(&g->lock);
    const struct network *n = auth_failures_find(g, &net);
    /* The level is stored as a time, so a changed rate does not alter past failures. The bucket is full when that time
     * is a whole period ahead. */
    uint64_t one = PR_MAX(rate->per_ms / rate->count, UINT64_C(1));
    bool full = n != NULL && n->drained_ms > now.ms && n->drained_ms - now.ms > one * (rate->count - 1);
    pthread_mutex_unlock(&g->lock);
    return full;
}

static bool said_before(struct network *n, uint64_t said)
{
    for (unsigned i = 0; i < PR_MIN(n->n_said, (unsigned)SAID_MAX); i++)
        if (n->said[i] == said)
            return true;
    n->said[n->n_said++ % SAID_MAX] = said;
    return false;
}

void ing_guard_failed(struct guard *g, const struct in6_addr *addr, const struct pr_rate *rate, uint64_t said, pr_mono now)
{
    struct in6_addr net = network_of(addr);
    if (rate->count == 0)
        return;
    pthread_mutex_lock(&g->lock);
    struct network *n = find_or_add(g, &net);
    if (said == 0 || !said_before(n, said))
        n->drained_ms = PR_MAX(n->drained_ms, now.ms) + PR_MAX(rate->per_ms / rate->count, UINT64_C(1));
    pthread_mutex_unlock(&g->lock);
}
