#include "ingress/shell/smtp/limits.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/map.h"
#include "common/net/descriptors.h"

struct limits {
    pthread_mutex_t lock;
    struct pr_map counts; /* listener name, or listener name NUL address -> number of connections */
};

struct key {
    char bytes[64 + 1 + sizeof(struct in6_addr)];
    size_t len;
};

struct limits *ing_limits_new(uint64_t seed)
{
    struct limits *l = pr_new(struct limits);
    pthread_mutex_init(&l->lock, NULL);
    pr_map_init(&l->counts, seed);
    return l;
}

void ing_limits_free(struct limits *l)
{
    if (l == NULL)
        return;
    pr_map_fini(&l->counts);
    pthread_mutex_destroy(&l->lock);
    pr_free(l);
}

static struct key make_key(const char *listener, const struct in6_addr *addr)
{
    struct key k = {.len = strlen(listener)};
    pr_assert(k.len <= 64);
    memcpy(k.bytes, listener, k.len);
    if (addr == NULL)
        return k;
    /* One IPv6 customer has at least a /64. If each address counted alone, he could open any number of connections. */
    size_t used = IN6_IS_ADDR_V4MAPPED(addr) ? sizeof *addr : sizeof *addr / 2;
    k.bytes[k.len++] = '\0';
    memcpy(k.bytes + k.len, addr, used);
    k.len += used;
    return k;
}

/* Adds delta (1 or -1) and returns the new count. */
static uintptr_t change(struct limits *l, const struct key *k, int delta)
{
    struct pr_slice key = pr_slice(k->bytes, k->len);
    uintptr_t n = (uintptr_t)pr_map_get_str(&l->counts, key);
    pr_assert(delta > 0 || n > 0);
    n = delta > 0 ? n + 1 : n - 1;
    if (n == 0)
        (void)pr_map_del_str(&l->counts, key);
    else
        (void)pr_map_put_str(&l->counts, key, (void *)n);
    return n;
}

unsigned ing_limits_most(const struct pr_conf_listener *at)
{
    return (unsigned)PR_MIN((uint64_t)at->max_connections, pr_descriptors_for_clients());
}

bool ing_limits_enter(struct limits *l, const struct pr_conf_listener *at, const struct in6_addr *addr)
{
    unsigned per_client = at->max_connections_per_client > 0 ? at->max_connections_per_client : (ing_limits_most(at) + 1) / 2;
    struct key all = make_key(at->name, NULL);
    pthread_mutex_lock(&l->lock);
    bool fits = change(l, &all, 1) <= at->max_connections;
    if (addr != NULL) {
        struct key one = make_key(at->name, addr);
        fits &= change(l, &one, 1) <= per_client;
    }
    pthread_mutex_unlock(&l->lock);
    return fits;
}

bool ing_limits_hold(struct limits *l, const char *what, const struct in6_addr *addr, unsigned max)
{
    struct key all = make_key(what, NULL), one = make_key(what, addr);
    pthread_mutex_lock(&l->lock);
    (void)change(l, &all, 1);
    bool fits = change(l, &one, 1) <= max;
    pthread_mutex_unlock(&l->lock);
    return fits;
}

void ing_limits_leave(struct limits *l, const char *listener, const struct in6_addr *addr)
{
    struct key all = make_key(listener, NULL);
    pthread_mutex_lock(&l->lock);
    (void)change(l, &all, -1);
    if (addr != NULL) {
        struct key one = make_key(listener, addr);
        (void)change(l, &one, -1);
    }
    pthread_mutex_unlock(&l->lock);
}

size_t ing_limits_count(struct limits *l, const char *listener, const struct in6_addr *addr)
{
    struct key all = make_key(listener, addr);
    pthread_mutex_lock(&l->lock);
    uintptr_t n = (uintptr_t)pr_map_get_str(&l->counts, pr_slice(all.bytes, all.len));
    pthread_mutex_unlock(&l->lock);
    return n;
}
