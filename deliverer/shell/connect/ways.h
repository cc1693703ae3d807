/* ways.h - the TLS policy and login used at a next hop for the mail of a domain, and which messages may share a
 * connection. Thread: the worker's. */
#ifndef PR_DELIVERER_SHELL_WAYS_H
#define PR_DELIVERER_SHELL_WAYS_H

#include "common/base/slice.h"
#include "common/conf/delivery/policy.h"
#include "common/mail/envelope.h"

struct conn;
struct dlv_verdict;
struct dlv_worker;
struct job;
struct settings;
struct pr_login;
struct pr_log;

/* What a message says about TLS for itself (RFC 8689). */
enum dlv_wish {
    DLV_WISH_NOTHING,
    DLV_WISH_OPTIONAL, /* TLS-Required: No */
    DLV_WISH_VERIFIED, /* a report about a message with REQUIRETLS: the host need not offer that */
    DLV_WISH_REQUIRETLS,
};
enum dlv_wish dlv_wish_of(const struct pr_config *c, const struct mail_envelope *e);

/* login: the one found in the table; NULL: none. */
struct security dlv_hop_security_for(struct settings *s, struct pr_slice domain, const struct pr_conf_route *hop,
                                     struct pr_login *login, enum dlv_wish wish, struct pr_policy_found found, struct pr_log *log);
/* The same with another mode. */
struct security dlv_hop_security_as(struct settings *s, const struct security *base, enum pr_tls_mode mode, struct pr_log *log);

/* Call this when the worker has new settings: connections made with different ones take no further mail. */
void dlv_ways_changed(struct dlv_worker *w);
/* A hash of the logins in the settings, which is never 0. */
uint64_t dlv_ways_logins(const struct dlv_worker *w);
/* Ends the wait of a job whose way is undecided (policy_wait.h). */
void dlv_ways_decide(struct dlv_worker *w, struct job *job, bool no_policy);
/* False: c->target is in a private network, which the mail of this connection must stay out of. */
bool dlv_ways_allow_target(struct conn *c, struct dlv_verdict *ret);
/* True when a failure for this domain says nothing about the next hop, which others use as well: the next hop did not
 * meet this domain's own requirements, or other routes to it have other fallbacks. */
bool dlv_ways_own_failure(const struct dlv_worker *w, struct pr_slice domain, const struct pr_conf_route *hop, bool at_tls);
/* Call this when the worker ends. */
void dlv_ways_free(struct dlv_worker *w);

#endif
