#include "common/sys/ip_text.h"

#include <arpa/inet.h>

bool pr_ip_parse(struct pr_slice s, struct in6_addr *ret)
{
    char text[INET6_ADDRSTRLEN] = "";
    struct in6_addr a = {.s6_addr = {[10] = 0xff, [11] = 0xff}};
    if (s.len == 0 || s.len >= sizeof text || pr_slice_find(s, '\0') != SIZE_MAX)
        return false;
    memcpy(text, s.ptr, s.len);
    if (inet_pton(AF_INET, text, &a.s6_addr[12]) != 1 && inet_pton(AF_INET6, text, &a) != 1)
        return false;
    *ret = a;
    return true;
}

const char *pr_ip_text(const struct in6_addr *a, char out[INET6_ADDRSTRLEN])
{
    bool four = IN6_IS_ADDR_V4MAPPED(a);
    return inet_ntop(four ? AF_INET : AF_INET6, &a->s6_addr[four ? 12 : 0], out, INET6_ADDRSTRLEN);
}
