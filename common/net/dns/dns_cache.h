/* dns_cache.h - the resolver's cache: immutable records by type and name, limited in number; the least recently used is
 * dropped first. Callers pass the time in. Private to common/net.
 *
 * Owns: its entries and a reference to each record. Thread: one at a time. */
#ifndef PR_NET_DNS_CACHE_H
#define PR_NET_DNS_CACHE_H

#include "common/base/lru.h"
#include "common/net/dns/dns_packet.h"

/* Reference-counted, because the cache and waiting queries share them. */
struct dns_record {
    unsigned refs;
    enum pr_dns_status status;
    const char *error;
    bool secure;
    char *alias;
    uint64_t made_ms, expires_ms; /* monotonic */
    size_t n;
    struct pr_dns_mx *mx; /* in one block with the names */
    struct in6_addr *addrs;
    struct pr_slice *texts; /* likewise */
};

struct dns_record *pr_dns_record_new(const struct pr_dns_reply *reply, enum pr_dns_type type, uint64_t expires_ms);
struct dns_record *pr_dns_record_ref(struct dns_record *r);
void pr_dns_record_unref(struct dns_record *r);

/* Type and name, lower case. */
enum { DNS_KEY_MAX = 1 + PR_DNS_NAME_MAX };

struct dns_cache {
    struct pr_lru records;
    size_t max;
};

void pr_dns_cache_init(struct dns_cache *c, size_t max, uint64_t seed);
void pr_dns_cache_fini(struct dns_cache *c);
/* Borrowed until the next call; NULL if there is none or it has expired. */
struct dns_record *pr_dns_cache_get(struct dns_cache *c, struct pr_slice key, uint64_t now_ms);
/* Forgets the entry, if there is one. */
void pr_dns_cache_del(struct dns_cache *c, struct pr_slice key);
/* Adds its own reference. */
void pr_dns_cache_put(struct dns_cache *c, struct pr_slice key, struct dns_record *r);

#endif
