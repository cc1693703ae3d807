#include "common/conf/feedback.h"

#include "common/base/scan.h"
#include "common/conf/impl.h"

static bool in_scope(const struct pr_conf_feedback_scope *s, struct pr_slice tenant, enum mail_class class_)
{
    return pr_name_listed(pr_slice_str(pr_mail_class_names[class_]), s->classes, s->n_classes) &&
           (s->n_tenants == 0 || pr_name_listed(tenant, s->tenants, s->n_tenants));
}

bool pr_config_wants_verp(const struct pr_config *c, struct pr_slice tenant, enum mail_class class_)
{
    return c->feedback.n_keys > 0 && in_scope(&c->feedback.verp.scope, tenant, class_);
}

bool pr_config_verp_via(const struct pr_config *c, const struct pr_conf_route *hop)
{
    return hop->kind != PR_ROUTE_HOST || c->feedback.verp.via_relay;
}

const struct pr_conf_feedback_relay *pr_config_feedback_relay(const struct pr_config *c, struct pr_slice source)
{
    for (size_t i = 0; i < c->feedback.n_relays; i++)
        if (pr_slice_eq(source, pr_slice_str(c->feedback.relays[i].source)))
            return &c->feedback.relays[i];
    return NULL;
}

bool pr_config_makes_links(const struct pr_config *c) { return c->feedback.n_keys > 0 && c->feedback.unsubscribe.url != NULL; }

bool pr_config_wants_unsubscribe(const struct pr_config *c, struct pr_slice tenant, enum mail_class class_)
{
    return pr_config_makes_links(c) && in_scope(&c->feedback.unsubscribe.scope, tenant, class_);
}

void pr_config_verp_rules(const struct pr_config *c, struct verp_rules *ret)
{
    const struct pr_conf_feedback *f = &c->feedback;
    *ret = (struct verp_rules){.prefix = pr_slice_str(f->verp.prefix), .max_age_ms = f->max_age_ms};
    for (size_t i = 0; i < f->n_keys && i < FEEDBACK_KEYS_MAX; i++)
        if (f->keys[i].secret != NULL)
            ret->keys.secrets[ret->keys.n++] = pr_slice_str(f->keys[i].secret);
}

static bool same_mailbox(struct pr_slice a, struct pr_slice b)
{
    char room[MAIL_LOCAL_MAX];
    size_t at_a = pr_slice_rfind(a, '@'), at_b = pr_slice_rfind(b, '@');
    return at_a <= MAIL_LOCAL_MAX && at_b != SIZE_MAX && pr_slice_ieq(pr_mail_local_plain(pr_slice_head(a, at_a), room), pr_slice_head(b, at_b)) &&
           pr_mail_domain_eq(pr_slice_from(a, at_a + 1), pr_slice_from(b, at_b + 1));
}

static bool in_our_domain(const struct pr_config *c, struct pr_slice mailbox)
{
    struct pr_buf domain = {0};
    pr_mail_domain_normalize(pr_slice_from(mailbox, pr_slice_rfind(mailbox, '@') + 1), &domain);
    bool ours = pr_slice_eq_str(pr_buf_slice(&domain), c->feedback.verp.domain) ||
                pr_conf_most_specific(&conf_impl(c)->roles, pr_buf_slice(&domain)) != NULL;
    pr_buf_fini(&domain);
    return ours;
}

enum pr_feedback_address pr_config_feedback_address(const struct pr_config *c, struct pr_slice mailbox, pr_wall now, struct verp_name *ret)
{
    struct verp_rules rules;
    if (c->feedback.n_keys == 0)
        return PR_FEEDBACK_NONE;
    for (size_t i = 0; i < c->feedback.n_complaint_addresses; i++)
        if (same_mailbox(mailbox, pr_slice_str(c->feedback.complaint_addresses[i])))
            return PR_FEEDBACK_COMPLAINTS;
    pr_config_verp_rules(c, &rules);
    enum verp_result result = pr_verp_read_address(&rules, mailbox, now, ret);
    if (result == VERP_FORGED)
        return in_our_domain(c, mailbox) ? PR_FEEDBACK_FORGED : PR_FEEDBACK_NONE;
    return result == VERP_OK ? PR_FEEDBACK_RETURN_PATH : result == VERP_OLD ? PR_FEEDBACK_OLD : PR_FEEDBACK_NONE;
}

/* The postmaster is the one that <postmaster> means at RCPT. */
void pr_config_feedback_forward_to(const struct pr_config *c, struct pr_buf *out)
{
    const char *own = c->ingress.n_own_domains > 0 ? c->ingress.own_domains[0] : NULL;
    if (c->feedback.forward_to == NULL)
        pr_buf_printf(out, "postmaster@%s", own != NULL && own[0] != '.' && own[0] != '*' ? own : c->hostname);
    else if (pr_mail_mailbox_ascii(pr_slice_str(c->feedback.forward_to), out) != 0)
        pr_buf_str(out, c->feedback.forward_to);
}
