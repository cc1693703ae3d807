/* link_visit.h - opens an unsubscribe link, at the addresses that the DNS gives to recipients. That changes nothing.
 *
 * Owns: nothing. Thread: one that may block. */
#ifndef PR_DELIVERER_SHELL_CHECKUP_LINK_VISIT_H
#define PR_DELIVERER_SHELL_CHECKUP_LINK_VISIT_H

#include "common/delivery/sender/own_domain.h"
#include "common/net/dns/blocking.h"

enum { DLV_VISITS_MAX = 8 };
#define DLV_VISIT_UNREACHED                                                                                            \
    "open the port in the firewall and let an ingress listen there; if this machine cannot reach its own public "      \
    "address, try it from outside"

struct dlv_link_visit {
    const struct pr_config *config; /* it makes links */
    struct pr_blocking_dns *dns;
    uint64_t timeout_ms; /* for each address */
    bool loopback_only;  /* other addresses are left out */
    struct sender_listener to;
    const char *url; /* NULL: feedback.unsubscribe.url */
};
void dlv_link_visit(const struct dlv_link_visit *v);
/* The host of feedback.unsubscribe.url, without brackets. */
struct pr_slice dlv_link_host(const char *url);
/* Clients fall back to IPv4, so IPv6 counts only for a host that has nothing else. */
const struct policy_answer *dlv_visit_addresses(struct pr_blocking_dns *dns, struct pr_slice host);

#endif
