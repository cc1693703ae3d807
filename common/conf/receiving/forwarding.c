#include "common/conf/receiving/forwarding.h"

#include "common/conf/impl.h"
#include "common/mail/address.h"

bool pr_conf_domain_listed(struct pr_slice domain, char *const *patterns, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (patterns[i] != NULL && pr_mail_domain_match(domain, pr_slice_str(patterns[i])))
            return true;
    return false;
}

static bool is_ours(const struct pr_config *c, struct pr_slice domain)
{
    return pr_conf_most_specific(&conf_impl(c)->roles, domain) != NULL;
}

bool pr_config_rewrites_sender(const struct pr_config *c, bool submitted, struct pr_slice sender_domain, struct pr_slice to_domain)
{
    const struct pr_conf_forwarding *f = &c->dkim.forwarding;
    if (f->srs.domain == NULL || (submitted && !f->srs.submitted))
        return false;
    bool stays = is_ours(c, to_domain) || pr_conf_domain_listed(to_domain, c->ingress.relay_domains, c->ingress.n_relay_domains) ||
                 pr_slice_eq_str(to_domain, c->ingress.hosted.route);
    return !stays && !is_ours(c, sender_domain) && !pr_conf_domain_listed(sender_domain, f->srs.exempt, f->srs.n_exempt);
}
