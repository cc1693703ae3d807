/* config check for mail that goes straight to mail exchangers in a way that harms the sender's reputation. */
#include "common/conf/delivery/site.h"
#include "deploy/cli/check/check_files.h"

void cli_check_sending(const struct pr_config *c, struct pr_conf_errors *e)
{
    if (!pr_config_has_senders(c) || pr_config_route(c, PR_SLICE_LIT("elsewhere.invalid"))->kind != PR_ROUTE_MX)
        return;
    if (!pr_config_has_sites(c))
        cli_finding_at(
            c, "limits", NULL, PR_CONF_WARNING, e,
            "mail goes straight to mail exchangers, and limits count for each domain, so a campaign can open "
            "hundreds of connections to one provider: remove provider_file: none");
    if (c->dkim.n_keys == 0)
        cli_finding_at(
            c, "dkim", NULL, PR_CONF_WARNING, e,
            "mail goes straight to mail exchangers, and dkim.keys is empty. Large providers refuse bulk mail "
            "without a signature: postrider dkim new makes a key");
}
