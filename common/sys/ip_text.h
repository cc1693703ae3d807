/* ip_text.h - IP addresses to and from text. An IPv4 address is held v4-mapped, and written plainly. Thread: any. */
#ifndef PR_SYS_IP_TEXT_H
#define PR_SYS_IP_TEXT_H

#include <netinet/in.h>

#include "common/base/slice.h"

bool pr_ip_parse(struct pr_slice s, struct in6_addr *ret);
/* Returns out. */
const char *pr_ip_text(const struct in6_addr *a, char out[INET6_ADDRSTRLEN]);

#endif
