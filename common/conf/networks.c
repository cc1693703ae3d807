#include "common/conf/networks.h"

#include "common/base/alloc.h"
#include "common/conf/config.h"
#include "common/sys/ip_text.h"

enum { V4_AT = 12, V4_LEN = 4, SIX_TO_FOUR_AT = 2 };

#define V4(a, b, c, d, bits)                                                                                           \
    {                                                                                                                  \
        {.s6_addr = {[10] = 0xff, 0xff, a, b, c, d}}, 96 + (bits)                                                      \
    }

/* RFC 6890, without the networks for documentation, which lead nowhere. */
static const struct pr_cidr internal_v4[] = {
    V4(0, 0, 0, 0, 8),
    V4(10, 0, 0, 0, 8),
    V4(100, 64, 0, 0, 10),
    V4(127, 0, 0, 0, 8),
    V4(169, 254, 0, 0, 16),
    V4(172, 16, 0, 0, 12),
    V4(192, 0, 0, 0, 24),
    V4(192, 168, 0, 0, 16),
    V4(198, 18, 0, 0, 15),
    V4(224, 0, 0, 0, 4),
    V4(240, 0, 0, 0, 4),
    V4(168, 63, 129, 16, 32), /* looks public, but is the host of each virtual machine in Azure */
};
static const struct pr_cidr global_v6 = {{.s6_addr = {0x20}}, 3};
static const struct pr_cidr protocols_v6 = {{.s6_addr = {0x20, 0x01}}, 23}; /* Teredo is among them */
static const struct pr_cidr six_to_four = {{.s6_addr = {0x20, 0x02}}, 16};
static const struct pr_cidr nat64 = {{.s6_addr = {0x00, 0x64, 0xff, 0x9b}}, 96};

struct in6_addr pr_address_behind_gateway(const struct in6_addr *address)
{
    struct pr_cidr v4 = V4(0, 0, 0, 0, 0);
    bool translated = pr_cidr_contains(&nat64, address);
    if (!translated && !pr_cidr_contains(&six_to_four, address))
        return *address;
    memcpy(&v4.net.s6_addr[V4_AT], &address->s6_addr[translated ? V4_AT : SIX_TO_FOUR_AT], V4_LEN);
    return v4.net;
}

bool pr_address_is_public(const struct in6_addr *address)
{
    const struct in6_addr end = pr_address_behind_gateway(address);
    if (IN6_IS_ADDR_V4MAPPED(&end))
        return !pr_cidrs_contain(internal_v4, PR_ARRAY_LEN(internal_v4), &end);
    return pr_cidr_contains(&global_v6, &end) && !pr_cidr_contains(&protocols_v6, &end);
}

bool pr_address_is_loopback(const struct in6_addr *address)
{
    return IN6_IS_ADDR_LOOPBACK(address) || (IN6_IS_ADDR_V4MAPPED(address) && address->s6_addr[V4_AT] == 127);
}

bool pr_conf_host_is_public(const char *host)
{
    struct in6_addr address;
    return host != NULL && pr_ip_parse(pr_slice_str(host), &address) && pr_address_is_public(&address);
}
