/* config_customers.h - the section `customers`: settings for what the cluster stores about customers. A part of
 * config.h. */
#ifndef PR_CONF_CONFIG_CUSTOMERS_H
#define PR_CONF_CONFIG_CUSTOMERS_H

#include "common/conf/config_values.h"

struct pr_conf_sending_domains {
    unsigned key_bits;
    char *return_path; /* the label in front of the domain */
    char *mx;          /* NULL: hostname */
    char *spf_include; /* NULL: feedback.verp.domain, or the addresses of the sources */
    char *dmarc;
    char *delegation_zone;    /* NULL: owners publish their keys themselves */
    uint64_t rotate_after_ms; /* 0: only on request */
    uint64_t check_new_ms, check_every_ms;
    unsigned checks_per_second;
};

struct pr_conf_webhooks {
    struct pr_cidr *allowed_networks, *refused_networks;
    size_t n_allowed_networks, n_refused_networks;
    char *ca_file; /* NULL: the system's authorities */
    unsigned connections;
    uint64_t timeout_ms, retry_max_ms;
};

struct pr_conf_customers {
    char *master_key_file; /* NULL: the schedulers make and keep the master keys */
    bool self_service;
    struct pr_conf_sending_domains domains;
    struct pr_conf_names own_tenants;
    struct pr_conf_webhooks webhooks;
    bool hide_client;
};

#endif
