/* site.h - the destination of a domain's mail where it depends on the domain's mail exchangers.
 *
 * That begins with the first setting about exchangers: limits for "mx:*" or for a site, or "mx:..." in a provider's
 * domains. A domain that `limits` names keeps a destination of its own. For all others the first of these counts:
 *   1. the provider whose "mx:..." match all exchangers, or else the one that lists the domain;
 *   2. the site (common/mail/site.h), if `limits` has "mx:*" or names it;
 *   3. the domain. */
#ifndef PR_CONF_SITE_H
#define PR_CONF_SITE_H

#include "common/conf/config.h"

/* False: no setting is about mail exchangers, so a provider is only a name for its domains. */
bool pr_config_has_sites(const struct pr_config *c);
/* False: pr_config_destination gives the destination, whatever the domain's mail exchangers are. */
bool pr_config_by_site(const struct pr_config *c, struct pr_slice domain);
/* Appends the destination of a domain of this site. hosts: all its mail exchangers. */
void pr_config_site(const struct pr_config *c, struct pr_slice domain, struct pr_slice site, const struct pr_slice *hosts,
                    size_t n, struct pr_buf *out);

/* The destination is a domain whose mail would be that of a site, whatever its exchangers are. */
bool pr_config_lacks_site(const struct pr_config *c, struct pr_slice destination);
/* Does a provider name networks? Then the addresses of exchangers must be looked up as well. */
bool pr_config_has_networks(const struct pr_config *c);
/* Bit i: providers[i] has this exchanger, by its name or by all of its addresses. */
uint32_t pr_config_providers_of_host(const struct pr_config *c, struct pr_slice host, const struct in6_addr *addrs, size_t n);

/* The name to parse the configuration of a running daemon under: it has the entries of its provider_file as they were when it was loaded. */
#define PR_CONF_RUNNING "(running)"
/* The providers, limits and rules that come with Postrider, as YAML. */
struct pr_slice pr_config_shipped_providers(void);
/* A reference to what provider_file names, if that is a file with replies; otherwise NULL. */
struct pr_config *pr_config_provider_rules(const struct pr_config *c);

#endif
