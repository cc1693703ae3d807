/* config_queue.h - settings of the queue: shards, retries, lifetimes, reports. A part of config.h. */
#ifndef PR_CONF_CONFIG_QUEUE_H
#define PR_CONF_CONFIG_QUEUE_H

#include "common/conf/config_values.h"

struct pr_conf_lifetime {
    char *tenant;     /* NULL: any */
    unsigned class_;  /* enum mail_class; MAIL_CLASS_NR: any */
    uint64_t lifetime_ms;
};

/* What senders may ask about time (common/mail/timing.h). */
struct pr_conf_timing {
    bool future_release, deliver_by, priority; /* offered in SMTP */
    uint64_t release_max_ms, deliver_by_min_ms;
};

/* A file with texts for reports. */
struct mail_dsn_text;
struct pr_conf_template {
    char *file;
    char *language; /* NULL: not named */
    char **senders; /* patterns of domains; none: all */
    size_t n_senders;
    const struct mail_dsn_text *texts; /* by enum mail_dsn_kind; NULL: the file is not usable. Set during the load */
};

struct pr_conf_reports {
    char **notify; /* bounce, 2bounce, delay */
    size_t n_notify;
    char *postmaster; /* NULL: see pr_config_notice_recipient */
    char *bounce_recipient, *double_bounce_recipient, *delay_recipient; /* NULL: postmaster */
    struct pr_conf_template *templates;
    size_t n_templates;
};

struct pr_conf_queue {
    unsigned shards; /* cannot change after the first start */
    unsigned copies; /* 0: not set */
    bool compression;
    struct pr_conf_lifetime *lifetimes;
    size_t n_lifetimes;
    uint64_t lifetime_ms, bounce_lifetime_ms, delay_warning_ms /* 0: none */;
    uint64_t *retry_ms;
    size_t n_retry;
    uint64_t retry_transactional_ms; /* 0: none */
    unsigned retry_jitter_percent;
    uint64_t objective_within_ms;
    unsigned objective_share; /* in hundredths of a percent */
    uint64_t hold_time_ms; /* time after which the leases of a silent deliverer end */
    uint64_t free_space_low, free_space_floor; /* below low: refuse mail (452); below floor: stop in an orderly way */
    uint64_t memtable_bytes, cache_bytes; /* for the whole node */
    uint64_t snapshot_bytes, trailing_bytes; /* per shard */
    uint64_t scrub_bytes_per_s, scrub_interval_ms;
    unsigned commit_in_flight;
    struct pr_conf_timing timing;
    struct pr_conf_reports reports;
};

#endif
