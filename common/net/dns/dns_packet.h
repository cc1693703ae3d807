/* dns_packet.h - reads one DNS reply (RFC 1035, 2308): the records that answer the question, also through a chain of
 * CNAMEs, or the kind of failure and how long it may be cached. Pure: no I/O, no clock.
 *
 * Every length and pointer is checked; a name has at most 255 bytes, pointers lead only backwards, at most
 * PR_DNS_RRS_MAX records are looked at, a chain has at most PR_DNS_CNAMES_MAX links. Anything else gives PR_DNS_TEMP.
 * Owns: names, until pr_dns_reply_fini. Thread: any. */
#ifndef PR_NET_DNS_PACKET_H
#define PR_NET_DNS_PACKET_H

#include "common/base/arena.h"
#include "common/net/dns/resolver.h"

enum { PR_DNS_NAME_MAX = 253, PR_DNS_RRS_MAX = 512, PR_DNS_CNAMES_MAX = 10 };

struct pr_dns_reply {
    enum pr_dns_status status;
    const char *error; /* static, for TEMP */
    uint32_t ttl_s;    /* lowest TTL in the chain and the records; for a negative answer that of the SOA, 0 without one */
    bool authentic;    /* the server says that it has validated the answer (AD) */
    bool any_host;     /* as given to pr_dns_parse */
    char alias[PR_DNS_NAME_MAX + 1]; /* the end of the chain; empty: there is none */
    size_t n;
    struct pr_dns_mx mx[PR_DNS_RECORDS_MAX];
    struct in6_addr addrs[PR_DNS_RECORDS_MAX];
    struct pr_slice texts[PR_DNS_RECORDS_MAX];
    size_t text_bytes;
    struct pr_arena arena;
};

/* name: as in the question, lower case, without trailing dot. Always fills *ret.
 * any_host: also keeps records whose host we would not connect to, but can look up: SPF's mx counts them. */
void pr_dns_parse(struct pr_slice packet, struct pr_slice name, enum pr_dns_type type, bool any_host, struct pr_dns_reply *ret);
void pr_dns_reply_fini(struct pr_dns_reply *r);

/* Host names that we look up and connect to: labels of 1-63 letters, digits, hyphens and underscores, 1-253 bytes in all. */
bool pr_dns_host_valid(struct pr_slice name);
/* The same for names of other things: labels of any printable ASCII but a backslash. */
bool pr_dns_name_valid(struct pr_slice name);

#endif
