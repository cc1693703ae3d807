/* A reload reaches open sessions. Before its next command, a session without a message under way takes over the present
 * policy. Where it would not have come so far under that policy, it ends with 421 and the client connects again: the
 * listener is gone, the client is trusted no longer (or only now), its user has another password. */
#include "common/conf/parse/lost.h"
#include "common/sys/clock.h"
#include "ingress/shell/smtp/connection_internal.h"

static bool is_same_text(const char *a, const char *b)
{
    return a == b || (a != NULL && b != NULL && strcmp(a, b) == 0);
}

static bool is_same_rule(const struct pr_conf_rule *a, const struct pr_conf_rule *b)
{
    bool same = a->if_ == b->if_ && a->then == b->then && a->score == b->score && is_same_text(a->table, b->table) &&
                is_same_text(a->service, b->service) && is_same_text(a->class_, b->class_) && is_same_text(a->name, b->name) &&
                a->lookup == b->lookup && is_same_text(a->zone, b->zone) && a->n_replies == b->n_replies && a->n_listeners == b->n_listeners;
    for (size_t i = 0; same && i < a->n_replies; i++)
        same = is_same_text(a->replies[i], b->replies[i]);
    for (size_t i = 0; same && i < a->n_listeners; i++)
        same = is_same_text(a->listeners[i], b->listeners[i]);
    return same;
}

/* Later stages are asked again for each message. */
static bool is_past_rules(const struct pr_config *old, const struct pr_config *now)
{
    static const unsigned lists[] = {PR_ACCESS_CONNECT, PR_ACCESS_HELO, PR_ACCESS_CLASSES};
    const struct pr_conf_rules *begun = now->ingress.restrictions;
    size_t n = begun[PR_ACCESS_CONNECT].n + begun[PR_ACCESS_HELO].n > 0 ? PR_ARRAY_LEN(lists) : 0;
    for (size_t l = 0; old != now && l < n; l++) {
        const struct pr_conf_rules *a = &old->ingress.restrictions[lists[l]], *b = &now->ingress.restrictions[lists[l]];
        for (size_t i = 0; i < b->n; i++)
            if (i >= a->n || !is_same_rule(&a->rules[i], &b->rules[i]))
                return false;
    }
    return true;
}

/* Dovecot does not say when a password changes. */
static bool is_still_user(const struct policy *old, const struct policy *now, struct pr_slice login)
{
    if (old->users == now->users)
        return true;
    if (old->users == NULL || now->users == NULL)
        return false;
    const struct pr_user *a = pr_users_find(old->users, login), *b = pr_users_find(now->users, login);
    return a != NULL && b != NULL && strcmp(a->hash, b->hash) == 0;
}

static bool may_stay(const struct connection *c, const struct policy *now, const struct policy_listener *l)
{
    if (l == NULL || pr_config_lacks(now->config, l->conf))
        return false;
    struct pr_slice login = ing_session_login(c->session);
    bool local = l->conf->address.unix_path != NULL;
    bool trusted = local || (c->client.has_addr && pr_conf_listener_trusts(now->config, l->conf, &c->client.addr));
    if (trusted != c->client.trusted || (pr_conf_listener_is_private(l->conf) && !trusted))
        return false;
    if (pr_conf_listener_tls(now->config, l->conf) == PR_LISTENER_TLS_IMPLICIT && !ing_session_tls(c->session))
        return false;
    bool of_file = ing_session_credential(c->session) == NULL;
    if (login.len > 0 && (l->options.auth == ING_AUTH_OFF || (of_file && !is_still_user(c->policy, now, login))))
        return false;
    return is_past_rules(c->policy->config, now->config);
}

void ing_connection_use(struct connection *c, const struct policy_listener *listener)
{
    struct check_context *x = &c->checks.context;
    x->policy = c->policy = ing_policy_ref(c->worker->policy);
    x->lookups = c->lookups = ing_lookups_ref(c->worker->lookups);
    x->listener = c->listener = listener;
}

bool ing_connection_renew(struct connection *c)
{
    struct worker *w = c->worker;
    if (!ing_session_rests(c->session) || w->lookups == NULL)
        return true;
    const struct policy_listener *l = ing_policy_find(w->policy, c->listener->conf->name);
    if (!may_stay(c, w->policy, l))
        return false;
    struct lookups *lookups = c->lookups;
    struct policy *policy = c->policy;
    ing_connection_use(c, l);
    ing_checks_renew(&c->checks);
    ing_session_use(c->session, ing_stress_options(c), pr_clock_now().mono);
    const struct principal p = ing_check_principal(&c->checks.context);
    if (p.name.len > 0 && p.source == PRINCIPAL_USER) /* its texts belong to the configuration */
        ing_session_belongs(c->session, &p);
    ing_lookups_unref(lookups);
    ing_policy_unref(policy);
    return true;
}
