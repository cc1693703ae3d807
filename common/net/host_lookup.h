/* host_lookup.h - the addresses of a neighbour by the system's resolver, which knows /etc/hosts and search domains.
 *
 * Owns: itself, until the resolver has answered; the loop must run that long. Thread: that of the loop. */
#ifndef PR_NET_HOST_LOOKUP_H
#define PR_NET_HOST_LOOKUP_H

#include <uv.h>

struct pr_host_lookup;
/* list: borrowed until return; NULL: there is no address now. */
typedef void (*pr_host_fn)(void *data, const struct addrinfo *list);

/* Calls back once, from the loop, unless it is cancelled before. */
struct pr_host_lookup *pr_host_lookup(uv_loop_t *loop, const char *host, uint16_t port, pr_host_fn fn, void *data);
/* NULL is a no-op. */
void pr_host_lookup_cancel(struct pr_host_lookup *l);

#endif
