/* resolver.h - asynchronous DNS (c-ares) with its own cache: it keeps positive answers for their TTL within [min, max],
 * negative ones (NXDOMAIN, NODATA) for the SOA minimum up to a maximum, and failures for a few seconds. Equal questions
 * are asked only once at a time. Limited: entries (LRU), records per answer, open questions.
 *
 * Owns: channel, cache. Thread: that of its loop. Callbacks are never called from inside the call. */
#ifndef PR_NET_RESOLVER_H
#define PR_NET_RESOLVER_H

#include <netinet/in.h>
#include <uv.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/slice.h"

enum pr_dns_status { /* from best to worst */
    PR_DNS_OK,
    PR_DNS_NODATA,    /* the name exists, but has no such records */
    PR_DNS_NXDOMAIN,
    PR_DNS_TEMP,      /* SERVFAIL, REFUSED, timeout, malformed: try later */
    PR_DNS_STATUS_NR,
};
extern const char *const pr_dns_status_names[PR_DNS_STATUS_NR];

/* Numbers of the record types we ask for. */
enum pr_dns_type { PR_DNS_A = 1, PR_DNS_CNAME = 5, PR_DNS_SOA = 6, PR_DNS_PTR = 12, PR_DNS_MX = 15, PR_DNS_TXT = 16, PR_DNS_AAAA = 28,
                   PR_DNS_TLSA = 52, PR_DNS_NS = 2 };

struct pr_dns_mx {
    uint16_t preference;
    const char *host; /* lower case, no trailing dot; "" for the root (null MX, RFC 7505) */
};

enum { PR_DNS_RECORDS_MAX = 64, PR_DNS_TEXTS_MAX = 16 * 1024 /* octets of all TXT records of a name */ };

struct pr_dns_answer {
    enum pr_dns_status status;
    const char *error; /* static text, for TEMP */
    size_t n;
    const struct pr_dns_mx *mx;      /* for MX questions, and the names of CNAME, NS, PTR and SOA questions */
    const struct pr_slice *texts;    /* for TXT questions: the strings of each record joined, any octets; for TLSA: its data */
    const struct in6_addr *addrs;    /* for address questions, IPv4 v4-mapped */
    uint32_t ttl_s;
    bool cached;
    bool secure;       /* a trusted server has validated it (DNSSEC), also if it is negative */
    const char *alias; /* the name that CNAMEs lead to; NULL: there are none */
};
/* The answer is borrowed until return. */
typedef void (*pr_dns_fn)(void *data, uint64_t query_id, const struct pr_dns_answer *answer);

struct pr_resolver_options {
    const char *const *servers; /* borrowed until return; "127.0.0.1:5353", "[::1]:53"; none: the system's, and its later changes */
    size_t n_servers;
    const char *resolv_conf; /* file with the system's servers; NULL: /etc/resolv.conf */
    uint16_t port;           /* port of the system's servers; 0: 53 */
    uint64_t ttl_min_ms, ttl_max_ms /* 0: a day */, negative_ttl_max_ms;
    unsigned timeout_ms /* 0: 2000 */, tries /* 0: 3 */;
    size_t cache_entries; /* 0: 65536 */
    bool checks_denials;  /* while servers that knew the root deny it, their other denials count as failures */
    void (*on_query)(void *data, const char *type, enum pr_dns_status status, uint64_t duration_us); /* metrics, or NULL */
    void *on_query_data;
};

struct pr_resolver;
PR_MUST_USE int pr_resolver_new(uv_loop_t *loop, const struct pr_resolver_options *o, struct pr_resolver **ret, char **reterr_text);
/* Whether the servers' word that an answer is validated counts (the AD bit, RFC 6840 5.7). At first it does not. A change empties the cache. */
void pr_resolver_trust(struct pr_resolver *r, bool trusted);
/* Returns a query id for pr_resolver_cancel. Names are given without trailing dot; non-ASCII is refused as NXDOMAIN
 * (callers convert to A-labels). CNAMEs are followed by the server; chains in the answer are accepted up to 10. */
uint64_t pr_resolver_mx(struct pr_resolver *r, struct pr_slice name, pr_dns_fn fn, void *data);
/* Drops the cached answer if it is that old, whatever its TTL: the next question goes to the servers. False: there is none
 * of that age. */
bool pr_resolver_forget_mx(struct pr_resolver *r, struct pr_slice name, uint64_t age_ms);
/* want: AF_INET, AF_INET6 or AF_UNSPEC (both, IPv6 first). */
uint64_t pr_resolver_addr(struct pr_resolver *r, struct pr_slice name, int want, pr_dns_fn fn, void *data);
/* Names of an address (RFC 1035 3.5, RFC 3596 2.5). The owner of the address can enter any name. */
uint64_t pr_resolver_ptr(struct pr_resolver *r, const struct in6_addr *addr, pr_dns_fn fn, void *data);
/* The records of one type, whatever it is. The labels of the name may have any printable ASCII but a backslash. */
uint64_t pr_resolver_records(struct pr_resolver *r, enum pr_dns_type type, struct pr_slice name, pr_dns_fn fn, void *data);
/* The SOA record of the root: servers that validate say that it is secure. */
uint64_t pr_resolver_root(struct pr_resolver *r, pr_dns_fn fn, void *data);
/* Appends the address in reverse, octets or (IPv6) nibbles separated by dots, then a dot and `zone`: the form for DNS lists (RFC 5782). */
void pr_dns_reverse(const struct in6_addr *addr, struct pr_slice zone, struct pr_buf *out);
/* The callback will not be called. Unknown ids are ignored. */
void pr_resolver_cancel(struct pr_resolver *r, uint64_t query_id);
/* Drops pending callbacks; on_closed is called when all handles are closed. */
void pr_resolver_close(struct pr_resolver *r, void (*on_closed)(void *data), void *data);

/* True if a new question would wait long for its turn, or could soon be refused. */
bool pr_resolver_is_busy(const struct pr_resolver *r);
/* True if the first name server has been silent for a while, and another one has just answered in its place. */
bool pr_resolver_first_is_down(const struct pr_resolver *r);

#endif
