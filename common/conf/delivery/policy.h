/* policy.h - the TLS policy for mail to a recipient's domain.
 *
 * Two policies apply: that of the next hop, and that of the recipient's domain. The domain's entry in
 * delivery.tls_policies applies whichever way its mail goes (a route, a fallback), so the stricter mode counts. Names,
 * certificates and authorities are always those of the next hop. Owns: nothing; texts belong to the configuration.
 * Thread: any. */
#ifndef PR_CONF_POLICY_H
#define PR_CONF_POLICY_H

#include "common/base/arena.h"
#include "common/conf/config.h"

/* Whether we log in at the next hop. If so, its certificate must be valid, unless the login's settings waive that. */
enum pr_hop_login { PR_HOP_NO_LOGIN, PR_HOP_LOGIN, PR_HOP_LOGIN_IN_CLEAR, PR_HOP_LOGIN_UNVERIFIED };
enum pr_policy_by { PR_POLICY_BY_HOP, PR_POLICY_BY_LOGIN, PR_POLICY_BY_DOMAIN, PR_POLICY_BY_ROUTE };

struct pr_policy {
    struct pr_conf_tls tls;
    enum pr_policy_by by;
    bool dane; /* the next hop's own mode asks for it, whatever the domain adds */
    const struct pr_conf_tls *entry; /* the entry that gives the mode; NULL: the login requires it */
};

/* A TLS report that goes by HTTPS is queued for this and the server's name, which no address can spell. No route applies to it. */
#define PR_TLS_POST_PREFIX "tlsrpt:"
static inline bool pr_conf_is_tls_post(struct pr_slice domain) { return pr_slice_starts(domain, PR_SLICE_LIT(PR_TLS_POST_PREFIX)); }

extern const char *const pr_tls_mode_names[PR_TLS_MODE_NR];

/* What delivery.tls_table has for a domain and for its next hop; NULL: nothing. Entries of tls_policies come first. */
struct pr_policy_found {
    const struct pr_conf_tls *of_domain, *of_hop;
    bool proven_only; /* the hop is a fallback, and DANE or MTA-STS had to prove who the domain's own hosts are */
};
/* Reads a value of that table, in our words or those of Postfix. Texts are put into the arena. Returns what is wrong, or NULL. */
const char *pr_policy_parse(const struct pr_config *c, struct pr_slice key, struct pr_slice value, struct pr_arena *arena,
                            struct pr_conf_tls *ret);
/* pr_config_policy with what the table has. */
struct pr_policy pr_config_policy_with(const struct pr_config *c, struct pr_slice domain, const struct pr_conf_route *hop,
                                       enum pr_hop_login login, struct pr_policy_found found);
/* Fills in what the policy leaves to the general settings, which depend on its final mode. */
struct pr_conf_tls pr_policy_complete(const struct pr_config *c, struct pr_conf_tls t);
/* Does the policy depend on what the domain publishes? */
static inline bool pr_policy_by_dane(const struct pr_conf_tls *t) { return t->mode == PR_TLS_DANE || t->mode == PR_TLS_DANE_ONLY; }
static inline bool pr_policy_by_sts(const struct pr_conf_tls *t) { return t->mta_sts && t->mode != PR_TLS_NONE && t->mode != PR_TLS_DANE_ONLY; }

/* hop: a route, or one of a route's fallbacks. domain: that of the recipient. */
struct pr_policy pr_config_policy(const struct pr_config *c, struct pr_slice domain, const struct pr_conf_route *hop,
                                  enum pr_hop_login login);
/* The same in two steps: the policy of the next hop for any domain, and the addition from a domain's own entry. */
struct pr_policy pr_config_hop_policy(const struct pr_config *c, struct pr_slice hop_name, const struct pr_conf_route *hop,
                                      enum pr_hop_login login);
void pr_policy_raise(struct pr_policy *p, const struct pr_conf_route *hop, const struct pr_conf_tls *own);
/* The domain's own entry, if its mail uses a next hop; NULL: none, so the next hop's policy is complete. */
const struct pr_conf_tls *pr_config_domain_policy(const struct pr_config *c, struct pr_slice domain);
/* The name of a next hop in tls_policies and credentials: its text, or the domain whose mail exchangers are used. */
struct pr_slice pr_config_hop_name(const struct pr_conf_route *hop, struct pr_slice domain);

#endif
