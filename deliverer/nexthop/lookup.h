/* lookup.h - from the name of a next hop to the addresses to try: looks up in DNS what core/route.c asks for.
 * Deliverers use it for each connection, and `postrider explain` uses it too.
 *
 * Owns: its queries. Borrows: all that it points to, until done or cancelled. Thread: that of the resolver's loop. */
#ifndef PR_DELIVERER_SHELL_LOOKUP_H
#define PR_DELIVERER_SHELL_LOOKUP_H

#include "common/base/arena.h"
#include "common/conf/config.h"
#include "common/net/dns/resolver.h"
#include "deliverer/core/route.h"

/* All mail exchangers that DNS names for a domain, also those that are not tried. */
struct dlv_exchangers {
    struct pr_buf names; /* with a NUL after each */
    size_t n;
    uint32_t ttl_s;
};
/* domain: the one that was looked up; without an MX it is its own exchanger. */
void dlv_exchangers_read(struct dlv_exchangers *e, struct pr_slice domain, const struct pr_dns_answer *answer);
/* out: room for n. */
void dlv_exchangers_list(const struct dlv_exchangers *e, struct pr_slice *out);
/* Appends the name of their site (common/mail/site.h). */
void dlv_exchangers_site(const struct dlv_exchangers *e, struct pr_buf *out);
void dlv_exchangers_copy(struct dlv_exchangers *to, const struct dlv_exchangers *from);
void dlv_exchangers_fini(struct dlv_exchangers *e);

struct dlv_lookup {
    struct dlv_route route; /* the result */
    struct dlv_exchangers exchangers; /* freed by dlv_lookup_cancel */
    /* For DANE; likewise. Secure: validated by DNSSEC. An alias is what CNAMEs lead to, or NULL. */
    bool mx_secure, secure[DLV_HOSTS_MAX];
    char *mx_alias, *aliases[DLV_HOSTS_MAX];
    /* Set by the caller. */
    struct pr_resolver *resolver;
    uv_loop_t *native; /* NULL, or the loop on which the system's resolver finds a host whose MX is not looked up */
    struct pr_rng *rng;
    const struct dlv_deadlist *dead;
    const struct dlv_route_options *options;
    void (*done)(void *data); /* may be called before dlv_lookup_start returns */
    void *data;
    struct pr_slice name; /* that was looked up */
    /* private */
    struct pr_host_lookup *host;
    uint64_t mx_query, queries[DLV_HOSTS_MAX];
};

/* The other arguments are those of dlv_route_begin. */
void dlv_lookup_start(struct dlv_lookup *l, struct pr_slice name, bool mx, uint16_t port);
/* Frees what the look-up owns; afterwards done is not called. May be called for a look-up that never started. */
void dlv_lookup_cancel(struct dlv_lookup *l);

/* Options for routes from the configuration and this machine: our name and listeners, and the networks that MX records
 * must not lead to. Borrows from both arguments. */
void dlv_route_options_make(const struct pr_config *c, struct pr_arena *arena, struct dlv_route_options *ret);
/* Sets those that depend on the next hop. */
void dlv_route_options_for(const struct pr_config *c, const struct pr_conf_route *hop, struct dlv_route_options *o);

#endif
