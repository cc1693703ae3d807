/* networks.h - whether an address is on the internet. IPv4 addresses are v4-mapped. Owns: nothing. Thread: any. */
#ifndef PR_CONF_NETWORKS_H
#define PR_CONF_NETWORKS_H

#include <netinet/in.h>
#include <stdbool.h>

/* The IPv4 address that a gateway would pass the connection on to, or else the same address. */
struct in6_addr pr_address_behind_gateway(const struct in6_addr *address);
bool pr_address_is_public(const struct in6_addr *address);
bool pr_address_is_loopback(const struct in6_addr *address);
/* False for a name, and for NULL. */
bool pr_conf_host_is_public(const char *host);

#endif
