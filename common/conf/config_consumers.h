/* config_consumers.h - who is given the events of the log. A part of config.h. */
#ifndef PR_CONF_CONFIG_CONSUMERS_H
#define PR_CONF_CONFIG_CONSUMERS_H

#include "common/conf/config_values.h"
#include "common/customers/formats.h"

enum pr_consumer_type { PR_CONSUMER_FILE, PR_CONSUMER_WEBHOOK, PR_CONSUMER_KAFKA, PR_CONSUMER_TYPE_NR };
enum pr_consumer_start { PR_CONSUMER_OLDEST, PR_CONSUMER_NOW };
enum pr_consumer_format { PR_CONSUMER_JSONL, PR_CONSUMER_CSV };

/* scheduler/events runs them. */
struct pr_conf_consumer {
    char *name;
    enum pr_consumer_type type;
    char **tenants, **kinds; /* none: all */
    size_t n_tenants, n_kinds;
    enum pr_consumer_start start;
    unsigned batch_events; /* 0: by the type */
    uint64_t batch_bytes, batch_wait_ms, timeout_ms, retry_max_ms;
    struct {
        char *directory; /* NULL: `events` in data_dir */
        enum pr_consumer_format format;
        uint64_t rotate_bytes, rotate_every_ms;
        bool compress;
        unsigned keep; /* 0: all */
    } file;
    struct {
        char *url, *secret, *previous_secret, *token, *basic_auth, *ca_file;
        enum cust_format format;
    } webhook;
    struct {
        char **brokers, **properties; /* NAME=VALUE */
        size_t n_brokers, n_properties;
        char *topic, *password, *key_password, *client_secret;
    } kafka;
};

#endif
