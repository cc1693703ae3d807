/* listener.c - the defaults of each kind of listener:
 *
 *   kind         TLS                       AUTH      trusted
 *   smtp         offered with certificate  off       ingress.trusted_networks
 *   submission   required                  required  nobody
 *   submissions  implicit                  required  nobody
 *   private      offered with certificate  off       ingress.trusted_networks, all others are refused
 *   import       offered with certificate  off       its own trusted_networks, all others are refused */
#include "common/conf/config.h"

static const struct pr_conf_certificate *find_certificate(const struct pr_config *c, const char *name)
{
    for (size_t i = 0; i < c->ingress.n_certificates; i++)
        if (c->ingress.certificates[i].name != NULL && strcmp(c->ingress.certificates[i].name, name) == 0)
            return &c->ingress.certificates[i];
    return NULL;
}

const char *const pr_fault_names[] = {"domain", "spf", "dkim", "dmarc", "names", "header", "unsubscribe", NULL};
const char *const pr_fault_then_names[] = {"ignore", "warn", "hold", "refuse", NULL};

bool pr_conf_listener_certificate(const struct pr_config *c, const struct pr_conf_listener *l, size_t i,
                                  struct pr_conf_certificate *ret)
{
    if (l->tls_certificate != NULL && i-- == 0) {
        *ret = (struct pr_conf_certificate){l->name, l->tls_certificate,
                                            l->tls_key == NULL ? l->tls_certificate : l->tls_key};
        return true;
    }
    if (l->tls_certificates == NULL) {
        /* A listener with its own certificate has others only if it names them. */
        if (l->tls_certificate != NULL || i >= c->ingress.n_certificates)
            return false;
        *ret = c->ingress.certificates[i];
        return true;
    }
    if (i >= l->n_tls_certificates)
        return false;
    const struct pr_conf_certificate *found = find_certificate(c, l->tls_certificates[i]);
    if (found == NULL)
        return false;
    *ret = *found;
    return true;
}

enum pr_listener_tls pr_conf_listener_tls(const struct pr_config *c, const struct pr_conf_listener *l)
{
    struct pr_conf_certificate any;
    if (l->implicit_tls)
        return PR_LISTENER_TLS_IMPLICIT;
    if (l->tls_mode != PR_LISTENER_TLS_AUTO)
        return l->tls_mode;
    if (l->kind == PR_LISTENER_SUBMISSION)
        return PR_LISTENER_TLS_REQUIRED;
    if (l->kind == PR_LISTENER_SUBMISSIONS)
        return PR_LISTENER_TLS_IMPLICIT;
    return pr_conf_listener_certificate(c, l, 0, &any) ? PR_LISTENER_TLS_OFFERED : PR_LISTENER_TLS_NONE;
}

static bool is_submission(const struct pr_conf_listener *l)
{
    return l->kind == PR_LISTENER_SUBMISSION || l->kind == PR_LISTENER_SUBMISSIONS;
}

bool pr_conf_listener_is_private(const struct pr_conf_listener *l)
{
    return l->kind == PR_LISTENER_PRIVATE || l->kind == PR_LISTENER_IMPORT;
}

enum pr_listener_auth pr_conf_listener_auth(const struct pr_conf_listener *l)
{
    if (l->auth != PR_LISTENER_AUTH_AUTO)
        return l->auth;
    return is_submission(l) ? PR_LISTENER_AUTH_REQUIRED : PR_LISTENER_AUTH_OFF;
}

bool pr_conf_listener_completes(const struct pr_conf_listener *l, bool authenticated)
{
    if (l->complete != PR_LISTENER_COMPLETE_AUTO)
        return l->complete == PR_LISTENER_COMPLETE_ALWAYS;
    if (l->kind == PR_LISTENER_IMPORT)
        return false;
    return authenticated || is_submission(l) || (l->kind == PR_LISTENER_PRIVATE && !l->filtered);
}

bool pr_conf_listener_trusts(const struct pr_config *c, const struct pr_conf_listener *l, const struct in6_addr *addr)
{
    if (l->trusted_networks != NULL)
        return pr_cidrs_contain(l->trusted_networks, l->n_trusted_networks, addr);
    return !is_submission(l) && pr_config_trusted(c, addr);
}

bool pr_config_has_senders(const struct pr_config *c)
{
    const struct pr_hostport *http = &c->ingress.http.address, *dovecot = &c->ingress.auth.dovecot;
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        if (c->ingress.listeners[i].n_trusted_networks > 0)
            return true;
    return c->ingress.n_trusted_networks > 0 || c->ingress.auth.users != NULL || c->ingress.auth.n_tables > 0 ||
           dovecot->host != NULL || dovecot->unix_path != NULL || http->host != NULL || http->unix_path != NULL;
}

bool pr_config_limits_senders(const struct pr_config *c)
{
    bool limits = c->ingress.auth.sender_login == PR_SENDER_LOGIN_REJECT;
    for (unsigned stage = 0; stage < PR_ACCESS_LIST_NR; stage++)
        for (size_t i = 0; i < c->ingress.restrictions[stage].n; i++)
            limits = limits || c->ingress.restrictions[stage].rules[i].if_ == PR_IF_SENDER_LOGIN_MISMATCH;
    return limits;
}
