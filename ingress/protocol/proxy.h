/* proxy.h - the header that a load balancer puts before a connection: PROXY protocol, versions 1 and 2 (HAProxy,
 * doc/proxy-protocol.txt).
 *
 * Strict and bounded: a header that is not exactly what the specification says is refused, and so is one of more than
 * ING_PROXY_MAX octets. Owns: nothing. Thread: any. */
#ifndef PR_INGRESS_CORE_PROXY_H
#define PR_INGRESS_CORE_PROXY_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/slice.h"

enum { ING_PROXY_V1_MAX = 107, ING_PROXY_MAX = 2048 /* version 2 with its TLVs */ };

struct ing_proxy {
    bool has_client; /* false: the balancer connected for itself (LOCAL), or does not name the client (UNKNOWN, UNSPEC, unix) */
    struct in6_addr client, server; /* IPv4 as v4-mapped */
    uint16_t client_port, server_port;
};

/* Looks at the first octets of a connection. 0: a whole header of *ret_used octets; PR_EAGAIN: more is needed;
 * PR_EPARSE: not a valid header. */
PR_MUST_USE int ing_proxy_parse(struct pr_slice in, struct ing_proxy *ret, size_t *ret_used);

#endif
