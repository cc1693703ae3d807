/* config_feedback.h - the section `feedback`: return paths, complaints, unsubscribe links. A part of config.h. */
#ifndef PR_CONF_CONFIG_FEEDBACK_H
#define PR_CONF_CONFIG_FEEDBACK_H

#include "common/conf/config_values.h"

struct pr_conf_feedback_key {
    char *secret;
};

/* Which submitted mail a setting applies to. */
struct pr_conf_feedback_scope {
    char **classes; /* none: no mail */
    size_t n_classes;
    char **tenants; /* none: all */
    size_t n_tenants;
};

struct pr_conf_feedback_relay {
    char *source;
    unsigned service; /* enum relay_service */
    char *key;
};

struct pr_conf_feedback {
    struct pr_conf_feedback_relay *relays;
    size_t n_relays;
    struct pr_conf_feedback_key *keys;
    size_t n_keys; /* 0: all of it is off */
    struct {
        struct pr_conf_feedback_scope scope;
        char *domain; /* NULL: that of the sender */
        char *prefix;
        bool via_relay;
    } verp;
    char **complaint_addresses;
    size_t n_complaint_addresses;
    uint64_t max_age_ms;
    char *forward_to; /* NULL: the postmaster */
    bool forward_all;
    struct {
        char *url; /* NULL: no fields are added */
        struct pr_conf_feedback_scope scope;
        struct pr_hostport address;
        char *certificate, *key;
        unsigned max_connections;
        struct pr_cidr *proxy_networks;
        size_t n_proxy_networks;
    } unsubscribe;
};

#endif
