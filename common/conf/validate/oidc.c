#include "common/conf/member_admin.h"
#include "common/conf/parse/value.h"
#include "common/conf/validate/check.h"

void pr_conf_oidc_check(const struct conf_check *k)
{
    const struct pr_conf_oidc *c = &k->c->admin.oidc;
    if ((c->issuer == NULL && c->audience == NULL && c->n_groups == 0) || pr_config_oidc_is_lost(k->c))
        return;
    if (c->issuer == NULL || c->audience == NULL) {
        error_at(k, place(k, "admin.oidc", NULL), "issuer: https://login.example.com, audience: postrider",
                 "admin.oidc needs both issuer and audience");
        return;
    }
    if (c->keys_file == NULL && !pr_conf_url_is_secure(c->issuer))
        error_at(k, place(k, "admin.oidc.issuer", NULL), "like https://login.example.com, or set keys_file",
                 "the provider's keys are fetched from here, so this must be an https URL");
    if (c->n_groups == 0)
        warn_at(k, place(k, "admin.oidc", NULL), "groups: [{name: mail-admins, role: admin}]",
                "no group has a role, so all of the provider's tokens are refused");
}
