/* tls_trial.h - tries the hosts of a domain as a deliverer would, up to the point where it would log in or send mail, and says what it
 * finds: for `postrider tls`. It runs a loop of its own until it has ended. */
#ifndef PR_DELIVERER_SHELL_TLS_TRIAL_H
#define PR_DELIVERER_SHELL_TLS_TRIAL_H

#include "deliverer/nexthop/sts_cache.h"

struct dlv_trial_options {
    struct pr_config *config;
    struct pr_log *log;
    struct pr_slice domain; /* normalised */
    uint64_t timeout_ms;    /* for each host */
    void (*fact)(void *data, const char *what, const char *value);
    void (*ask_cluster)(void *data, struct pr_slice key, dlv_note_fn fn, void *fn_data);
    void *data;
};
/* What would happen to mail: MAIL_OUTCOME_DELIVERED, TEMP or PERM. */
enum mail_outcome dlv_tls_trial(const struct dlv_trial_options *o);

#endif
