/* sources.h - the addresses that mail leaves from. */
#ifndef PR_DELIVERER_SHELL_SOURCES_H
#define PR_DELIVERER_SHELL_SOURCES_H

#include "deliverer/shell/worker_state.h"

/* A source of the configuration. */
struct source {
    const struct pr_conf_source *conf;
    struct in6_addr v4, v6;
    struct proxy *proxy; /* NULL: the addresses are this machine's */
    bool has;            /* usable now: this machine has all of its addresses, or its proxy works */
};

void dlv_sources_make(struct settings *s);
/* Checks which sources can be used now, and tells the lane and the log what changed. */
void dlv_sources_check(struct dlv_worker *w, pr_mono now);
/* The same for the next few hundred, so that thousands do not hold up the lane; and for one. */
void dlv_sources_check_some(struct dlv_worker *w, pr_mono now);
void dlv_source_check(struct dlv_worker *w, const char *name);
/* This machine may use it, and has its addresses or a proxy for them. */
bool dlv_source_is_here(const struct settings *set, const struct source *s);
/* NULL: no such source. */
const struct source *dlv_source_find(const struct settings *s, struct pr_slice name);
/* The same, but also NULL for a relay without an address, to which the system chooses how to connect. */
const struct source *dlv_source_to_bind(const struct settings *s, struct pr_slice name);
/* IPv4 is given v4-mapped. Returns out. */
const struct sockaddr *dlv_socket_address(const struct in6_addr *addr, uint16_t port, struct sockaddr_storage *out);

#endif
