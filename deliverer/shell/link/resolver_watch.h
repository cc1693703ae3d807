/* resolver_watch.h - tells a resolver that is dead from domains whose name servers are. After a few failures, or a
 * stall, it asks for a name that cannot exist and is in no cache. Any resolver that works denies it.
 *
 * Owns: nothing; all zero is a resolver that works. Thread: that of the resolver. */
#ifndef PR_DELIVERER_SHELL_RESOLVER_WATCH_H
#define PR_DELIVERER_SHELL_RESOLVER_WATCH_H

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/net/dns/resolver.h"

struct dlv_resolver_watch {
    bool dead, named;
    bool asking, has_answered;
    unsigned failures;         /* in a row */
    pr_mono silent_at;         /* 0: there is no doubt */
    pr_mono next_dnssec_probe; /* hop_tls.c: whether it validates */
};

/* Call this for each query that has ended. */
void dlv_resolver_watch_note(struct dlv_resolver_watch *w, enum pr_dns_status status);
/* Asks at once, without waiting for look-ups to time out. */
void dlv_resolver_watch_doubt(struct dlv_resolver_watch *w, struct pr_resolver *resolver, pr_mono now);
/* True from half a second after the doubt until any query is answered. */
bool dlv_resolver_watch_is_silent(const struct dlv_resolver_watch *w, pr_mono now);
void dlv_resolver_watch_second(struct dlv_resolver_watch *w, struct pr_resolver *resolver, struct pr_log *log);

#endif
