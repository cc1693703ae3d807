/* config_reputation.h - the section `reputation`. Shares are in hundredths of a percent; a threshold of 0 is off. */
#ifndef PR_CONF_CONFIG_REPUTATION_H
#define PR_CONF_CONFIG_REPUTATION_H

#include "common/conf/config_values.h"

enum { PR_SHARE_WHOLE = 10000, PR_GUARD_WINDOW_MAX_DAYS = 7 };

enum pr_blocked_at { PR_BLOCKED_ANYWHERE, PR_BLOCKED_AT_PROVIDERS, PR_BLOCKED_IGNORED };

struct pr_conf_health {
    enum pr_blocked_at blocked;
    unsigned deferrals, min_deferrals;
    unsigned complaints, min_delivered;
};

struct pr_conf_thresholds {
    unsigned bounces, complaints;
};

struct pr_conf_guard {
    bool enabled, exempt_transactional;
    uint64_t window_ms;
    unsigned min_recipients, min_complaints;
    struct pr_conf_thresholds slow, suspend;
    struct pr_rate rate;
    char **exempt_tenants;
    size_t n_exempt_tenants;
};

struct pr_conf_reputation {
    uint64_t interval_ms;
    bool public_tenant_metrics;
    struct pr_conf_health health;
    struct pr_conf_guard guard;
};

#endif
