/* config_suppression.h - the suppression list. A part of config.h. */
#ifndef PR_CONF_CONFIG_SUPPRESSION_H
#define PR_CONF_CONFIG_SUPPRESSION_H

#include "common/conf/config_values.h"

enum pr_suppressed_then { PR_SUPPRESSED_REFUSE, PR_SUPPRESSED_DROP };
/* In the order of enum mail_class: the most urgent class that is stopped. */
enum pr_suppress_stops { PR_STOPS_ALL, PR_STOPS_NORMAL_AND_BULK, PR_STOPS_BULK, PR_STOPS_NOTHING };
struct pr_conf_suppress_cause {
    enum pr_suppress_stops stops;
    uint64_t keep_ms; /* 0: for ever */
};
struct pr_conf_suppression {
    bool enabled;
    enum pr_suppressed_then at_injection;
    struct pr_conf_suppress_cause bounce, complaint, unsubscribe;
};

#endif
