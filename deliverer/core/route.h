/* route.h - from DNS answers to the ordered list of addresses to try (RFC 5321 5.1, RFC 7505), pure.
 *
 * 1. dlv_route_begin: a literal or a next hop that is an address is done at once; otherwise the hosts come from an MX
 *    answer (dlv_route_mx) or are the one host given.
 * 2. dlv_route_addr for each host; then dlv_route_finish orders the targets or says why there are none.
 *
 * Owns: everything in struct dlv_route (names are copied). Thread: any. Errors: reported as verdicts. */
#ifndef PR_DELIVERER_CORE_ROUTE_H
#define PR_DELIVERER_CORE_ROUTE_H

#include <netinet/in.h>

#include "common/base/clock.h"
#include "common/base/rng.h"
#include "deliverer/core/dead.h"
#include "common/mail/client/mail.h"

enum { DLV_HOSTS_MAX = 5, DLV_TARGETS_MAX = 10, DLV_ADDRS_MAX = 16, DLV_SESSIONS_MAX = 2, DLV_MX_MAX = 64 };

enum dlv_dns { DLV_DNS_OK, DLV_DNS_NODATA, DLV_DNS_NXDOMAIN, DLV_DNS_TEMP };

struct dlv_mx {
    uint16_t preference;
    const char *host; /* lower case, no trailing dot; "" for the root */
};

struct dlv_net { /* IPv4 is v4-mapped */
    struct in6_addr net;
    unsigned prefix;
};

struct dlv_route_options {
    struct pr_slice hostname; /* our own name: an MX of that name is this server */
    const struct dlv_endpoint *own; /* addresses of our own listeners: a target among them is this server */
    size_t n_own;
    const struct dlv_net *refused; /* networks that are never used when they come from MX records */
    size_t n_refused;
    bool ipv4, ipv6;
    bool source_lacks_ipv4, source_lacks_ipv6; /* this mail's source has no address of the family; other sources may */
    uint16_t port;
};

struct dlv_host {
    char name[256];
    uint16_t preference;
    bool answered;
    enum dlv_dns status;
    struct in6_addr addrs[DLV_ADDRS_MAX];
    size_t n_addrs;
};
/* NULL: only an address was given, without a name. */
const char *dlv_host_name(const struct dlv_host *h);
struct dlv_target {
    struct in6_addr addr;
    uint16_t port;
    uint8_t host; /* index into hosts */
};

struct dlv_route {
    bool by_mx; /* DNS chose the hosts, so refused networks and the loop check apply */
    bool implicit; /* the domain has no MX and is its own host */
    bool mx_is_address; /* an MX record contains an address: used, though other servers may reject it */
    bool other_family;  /* the other family was asked for; see dlv_route_other_family */
    bool more;          /* the domain has more exchanges than fit in hosts */
    bool unsure;        /* an exchange that is no target now may be one later */
    uint32_t passed[DLV_MX_MAX]; /* hashes of the names that dlv_route_pass_over has left out */
    size_t n_passed;
    uint16_t port;
    struct dlv_host hosts[DLV_HOSTS_MAX];
    size_t n_hosts;
    struct dlv_target targets[DLV_TARGETS_MAX];
    size_t n_targets;
    bool failed;
    struct dlv_verdict verdict; /* if failed; static text */
};

/* What to look up next. */
enum dlv_route_need { DLV_NEED_MX, DLV_NEED_ADDRS, DLV_NEED_NOTHING };

/* domain: a routing domain, an address literal ("[192.0.2.1]", "[IPv6:2001:db8::1]"), a host name or a bare address.
 * mx: look up its MX first; otherwise its addresses. port 0: use the port in the options. */
enum dlv_route_need dlv_route_begin(struct dlv_route *r, struct pr_slice domain, bool mx, uint16_t port,
                                    const struct dlv_route_options *o);
/* The MX answer: hosts by preference, equal ones in random order, cut off at our own preference, at most DLV_HOSTS_MAX.
 * domain: the one that was looked up; without an MX it is its own host (implicit MX). */
enum dlv_route_need dlv_route_mx(struct dlv_route *r, struct pr_slice domain, enum dlv_dns status, const struct dlv_mx *mx,
                                 size_t n, struct pr_rng *rng, const struct dlv_route_options *o);
void dlv_route_addr(struct dlv_route *r, size_t host, enum dlv_dns status, const struct in6_addr *addrs, size_t n);
bool dlv_route_addrs_done(const struct dlv_route *r);
/* All answers are in, and no host has an address of a family that we use. True: look up the other family for hosts
 * without an answer. Its addresses are not used, but the sender then learns the true reason. */
bool dlv_route_other_family(struct dlv_route *r, const struct dlv_route_options *o);
/* All answers are in. True: hosts without a usable address make room for further exchanges; begin again at dlv_route_mx. */
bool dlv_route_pass_over(struct dlv_route *r, const struct dlv_route_options *o);
/* Orders the targets by preference, alternating the families, without duplicates, with dead ones last. Sets targets, or
 * failed and verdict. */
void dlv_route_finish(struct dlv_route *r, const struct dlv_route_options *o, const struct dlv_deadlist *dead, pr_mono now);

/* Parses "192.0.2.1", "2001:db8::1", "[192.0.2.1]", "[IPv6:2001:db8::1]". */
PR_MUST_USE int dlv_addr_parse(struct pr_slice text, struct in6_addr *ret);
bool dlv_addr_is_v4(const struct in6_addr *a);
bool dlv_net_contains(const struct dlv_net *net, const struct in6_addr *addr);

#endif
