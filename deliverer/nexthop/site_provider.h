/* site_provider.h - finds the provider of a set of mail exchangers by their addresses (providers[].networks).
 *
 * Borrows: the resolver and the exchangers until it is done. Owns: a reference to the configuration. Thread: the resolver's. Errors: an
 * exchanger without an answer is in no network. */
#ifndef PR_DELIVERER_SHELL_SITE_PROVIDER_H
#define PR_DELIVERER_SHELL_SITE_PROVIDER_H

#include "deliverer/nexthop/lookup.h"

struct dlv_site_provider {
    const struct pr_conf_provider *found; /* the result, or NULL */
    uint32_t ttl_s;                       /* how long it holds */
    /* private */
    struct pr_config *config;
    struct pr_resolver *resolver;
    const struct dlv_exchangers *exchangers;
    size_t at;
    uint32_t candidates;
    void (*done)(void *data);
    void *data;
};

/* done may be called before this returns. */
void dlv_site_provider_find(struct dlv_site_provider *p, struct pr_config *c, struct pr_resolver *resolver, const struct dlv_exchangers *e,
                            void (*done)(void *data), void *data);
/* After done, or when the resolver has been closed. All zero is fine. */
void dlv_site_provider_fini(struct dlv_site_provider *p);

#endif
