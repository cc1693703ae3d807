/* sending_domains.c - the section customers.domains. */
#include "common/base/scan.h"
#include "common/conf/parse/value.h"
#include "common/conf/validate/check.h"

void pr_conf_sending_domains_check(const struct conf_check *k)
{
    const struct pr_conf_sending_domains *d = &k->c->customers.domains;
    struct pr_slice label = pr_slice_str(d->return_path);
    if (d->return_path != NULL && (!pr_conf_selector_valid(label) || !pr_all_alnum(label, "-")))
        error_at(k, place(k, "customers.domains.return_path", NULL), "one word, like bounces",
                 "\"%s\" is not a label of a domain name", d->return_path);
    if (d->dmarc != NULL && !pr_slice_starts(pr_slice_str(d->dmarc), PR_SLICE_LIT("v=DMARC1;")))
        error_at(k, place(k, "customers.domains.dmarc", NULL), "like v=DMARC1; p=none", "this is not a DMARC record");
    if (d->delegation_zone != NULL && k->c->dkim.rotation.n_program == 0)
        error_at(k, place(k, "customers.domains.delegation_zone", NULL), "set dkim.rotation.program",
                 "nothing would publish the keys in this zone");
}
