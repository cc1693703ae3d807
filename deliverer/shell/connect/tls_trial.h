/* tls_trial.h - tries the hosts of a domain as a deliverer would, and says what it finds. For `postrider tls` it stops
 * before the login, for `postrider doctor` before the message. It runs a loop of its own until it has ended. */
#ifndef PR_DELIVERER_SHELL_TLS_TRIAL_H
#define PR_DELIVERER_SHELL_TLS_TRIAL_H

#include "common/mail/client/client.h"
#include "deliverer/nexthop/sts_cache.h"

/* How the last session with a next hop has ended. */
struct dlv_trial_end {
    const struct pr_conf_route *hop;
    const char *login; /* where the password is kept; NULL: there is none */
    enum dlv_trial_step {
        DLV_TRIAL_SOURCE,
        DLV_TRIAL_DNS,
        DLV_TRIAL_PROXY,
        DLV_TRIAL_CONNECT,
        DLV_TRIAL_GREETING,
        DLV_TRIAL_TLS,
        DLV_TRIAL_LOGIN,
        DLV_TRIAL_ENVELOPE,
        DLV_TRIAL_DONE
    } step; /* the one that failed */
    uint16_t code;
    const char *host, *text;
    struct in6_addr local, remote; /* zero: unknown */
};

/* Goes on with the login and the envelope, and stops at the first host that answers for the mail. */
struct dlv_rehearsal {
    struct pr_slice key, source; /* the routing key; the name of a source, or empty */
    bool ipv6;
    const char *name_server; /* NULL: those of the configuration */
    struct pr_slice sender, return_path, recipient; /* no recipient: no envelope */
    void (*ended)(void *data,
                  const struct dlv_trial_end *end); /* not for next hops without an address of this family */
};

struct dlv_trial_options {
    struct pr_config *config;
    struct pr_log *log;
    struct pr_slice domain; /* normalised */
    uint64_t timeout_ms;    /* for each host */
    void (*fact)(void *data, const char *what, const char *value);
    void (*ask_cluster)(void *data, struct pr_slice key, dlv_note_fn fn, void *fn_data);
    void *data;
    const struct dlv_rehearsal *rehearsal; /* or NULL; with it, fact and ask_cluster may be NULL */
};
/* What would happen to mail: MAIL_OUTCOME_DELIVERED, TEMP or PERM. */
enum mail_outcome dlv_tls_trial(const struct dlv_trial_options *o);

#endif
