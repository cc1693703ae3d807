/* policy.h - one configuration prepared for sessions: options of the core per listener, relay tables, TLS contexts.
 *
 * Owns: all of it, and a reference to the configuration. Shared between threads and sessions by reference count: a
 * message is taken under one policy, and the next one of its session under that of the day (connection_renew.c). Errors: PR_EIO when a certificate cannot be used. */
#ifndef PR_INGRESS_SHELL_POLICY_H
#define PR_INGRESS_SHELL_POLICY_H

#include <stdatomic.h>

#include "common/auth/tokens.h"
#include "common/auth/users.h"
#include "common/base/log.h"
#include "common/filter/content/checks.h"
#include "common/conf/config.h"
#include "common/conf/receiving/virtual.h"
#include "common/net/tls.h"
#include "ingress/cluster/rate_rules.h"
#include "ingress/core/session.h"
#include "ingress/shell/checks/checks.h"
#include "ingress/shell/metrics.h"

/* Header and body checks. */
struct policy_checks {
    struct pr_checks_rules *rules; /* NULL: none */
    bool unknown;                  /* a file of them has never been read, so no mail can be checked */
};

struct policy_listener {
    const struct pr_conf_listener *conf;
    struct ing_options options;         /* for unknown clients, who wait a moment for the greeting */
    struct ing_options trusted_options; /* for trusted networks */
    struct ing_options stressed_options; /* replaces `options` while the listener is nearly full */
    struct ing_options screened_options; /* for strangers whose dialogue ends with a refusal in any case: see screen.h */
    struct principal party;
    unsigned check_stages[ING_CHECK_NR];
    struct pr_tls_ctx *tls;     /* NULL: no TLS, or its certificate cannot be used. In the second case clients that need
                                 * TLS get a temporary refusal */
    uint64_t tls_hash;          /* of the files it was made from */
    unsigned label;             /* in metrics */
    const char *proxy_filter;   /* domain of its route; NULL: none */
    const char *content_filter; /* likewise */
    struct policy_checks checks;
};

struct policy {
    atomic_uint refs;
    struct pr_config *config;
    struct ing_relay *relay;
    struct mail_mark_fields mark_fields, routed_fields; /* see ingress/inject/marks.h */
    struct ing_rate_rules *rates;
    struct pr_users *users; /* NULL: no file of users */
    bool users_unknown;     /* the file has never been read successfully, so no login can be checked */
    struct pr_tokens *tokens; /* of ingress.http; NULL: none */
    bool tokens_unknown;      /* the same for tokens */
    struct policy_checks checks;
    struct pr_patterns *command_filter; /* NULL: none */
    struct pr_virtual *virtuals; /* the virtual domains in the tables now; NULL: those of the configuration */
    char *mechanisms, *mechanisms_bound; /* as EHLO lists them; the second with a channel binding; not used with
                                          * Dovecot, which has its own list */
    bool offers_plus;
    struct policy_listener *listeners;
    size_t n_listeners;
};

/* old: the policy to take over from, or NULL at start. Certificates (from the listener of the same name) and users that
 * cannot be read now come from it, and so do TLS contexts of unchanged files, with their session tickets. At start what
 * cannot be read is left out, and the rest is served. PR_EIO: a new listener whose certificate cannot be used.
 * Logs any errors. */
PR_MUST_USE int ing_policy_new(struct pr_config *config, const struct policy *old, const struct im_table *metrics,
                           struct pr_log *log, struct policy **ret);
struct policy *ing_policy_ref(struct policy *p);
void ing_policy_unref(struct policy *p);
/* Files that require a new policy when they change. The texts belong to the configuration, the caller frees the array. */
const char **ing_policy_files(const struct pr_config *c, size_t *ret_n);
const struct policy_listener *ing_policy_find(const struct policy *p, const char *name);

/* Sets l->tls when the listener has TLS. Errors as policy_new. */
PR_MUST_USE int ing_policy_load_tls(struct policy *p, struct policy_listener *l, const struct policy *old, struct pr_log *log);

#endif
