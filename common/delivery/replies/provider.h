/* provider.h - names the mailbox provider of mail for reports, without DNS. The providers are those of the rules'
 * configuration and, without a provider_file, then the shipped ones.
 *
 * Owns: nothing; names borrow from the rules, and are empty if there is no provider. Thread: any. */
#ifndef PR_REPLIES_PROVIDER_H
#define PR_REPLIES_PROVIDER_H

#include "common/delivery/replies/replies.h"

/* domain: the recipient's. remote: "mx.example [192.0.2.1]", a host, or empty if none was tried. */
struct pr_slice pr_provider_of(const struct pr_replies *rules, struct pr_slice domain, struct pr_slice remote);
/* For a domain, a site or a provider's own name. */
struct pr_slice pr_provider_of_destination(const struct pr_replies *rules, struct pr_slice destination);
/* True for a large provider's own domains, such as hotmail.com. */
bool pr_provider_owns(struct pr_slice domain);

#endif
