/* config check for mail that goes straight to mail exchangers in a way that harms the sender's reputation. */
#include "common/conf/site.h"
#include "deploy/cli/check/check_files.h"

/* The sendmail command alone does not count: it is on by default, and carries a machine's notices. */
static bool has_senders(const struct pr_config *c)
{
    const struct pr_hostport *http = &c->ingress.http.address, *dovecot = &c->ingress.auth.dovecot;
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        if (c->ingress.listeners[i].n_trusted_networks > 0)
            return true;
    return c->ingress.n_trusted_networks > 0 || c->ingress.auth.users != NULL || c->ingress.auth.n_tables > 0 ||
           dovecot->host != NULL || dovecot->unix_path != NULL || http->host != NULL || http->unix_path != NULL;
}

void cli_check_sending(const struct pr_config *c, struct pr_conf_errors *e)
{
    if (!has_senders(c) || pr_config_route(c, PR_SLICE_LIT("elsewhere.invalid"))->kind != PR_ROUTE_MX)
        return;
    if (!pr_config_has_sites(c))
        cli_finding_at(
            c, "limits", NULL, PR_CONF_WARNING, e,
            "mail goes straight to mail exchangers, and limits count for each domain, so a campaign can open "
            "hundreds of connections to one provider: add provider_file: shipped");
    if (c->dkim.n_keys == 0)
        cli_finding_at(
            c, "dkim", NULL, PR_CONF_WARNING, e,
            "mail goes straight to mail exchangers, and dkim.keys is empty. Large providers refuse bulk mail "
            "without a signature: postrider dkim new makes a key");
}
