/* config_values.h - kinds of values that settings of all sections have. A part of config.h. */
#ifndef PR_CONF_CONFIG_VALUES_H
#define PR_CONF_CONFIG_VALUES_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* IPv4 networks are stored v4-mapped (::ffff:0:0/96 + n). */
struct pr_cidr {
    struct in6_addr net;
    unsigned prefix; /* 0-128, in the mapped form */
};
bool pr_cidr_contains(const struct pr_cidr *c, const struct in6_addr *addr);

struct pr_rate {
    uint64_t count;  /* 0: unlimited */
    uint64_t per_ms;
};

/* A rate with the number that may come at once. */
struct pr_quota {
    uint64_t count; /* 0: unlimited */
    uint64_t per_ms, burst;
    bool in_bytes; /* written as bytes: 10MiB/h */
};

/* host:port, [v6]:port, unix:/path. */
struct pr_hostport {
    char *host;     /* name or address without brackets; NULL for unix */
    uint16_t port;
    char *unix_path;
};

struct pr_conf_names {
    char **names;
    size_t n;
};

#endif
