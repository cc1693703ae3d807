/* proxy.h - proxies that hold source addresses. Each lane tests by itself whether a proxy works. */
#ifndef PR_DELIVERER_SHELL_PROXY_H
#define PR_DELIVERER_SHELL_PROXY_H

#include "deliverer/core/tunnel.h"
#include "deliverer/shell/connect/conn.h"

/* The proxy that the connection uses; NULL: none. */
struct proxy *dlv_conn_proxy(const struct conn *c);
const char *dlv_proxy_name(const struct proxy *p);
/* Valid once the proxy has passed a check. */
const struct sockaddr *dlv_proxy_address(const struct proxy *p, struct sockaddr_storage *out);
/* NULL: the source has no proxy. Borrows both. */
struct proxy *dlv_proxy_new(struct settings *set, const struct source *s);
void dlv_proxy_free(struct proxy *p);
/* Looks up the proxy's address, and tests the proxy while it fails. True: it can be used, as far as known. */
bool dlv_proxy_check(struct proxy *p, struct dlv_worker *w, pr_mono now);
bool dlv_proxy_is_down(const struct proxy *p);
/* The proxy failed: its source is not used until the proxy works again. */
void dlv_proxy_down(struct proxy *p, struct dlv_worker *w, const char *reason);
/* Call this before the settings are replaced, and at the end. */
void dlv_proxies_stop(struct dlv_worker *w);
/* The host behind the proxy closed the connection before a greeting; proxy_spoke: it sent something. */
void dlv_proxy_hung_up(struct conn *c);
void dlv_proxy_spoke(struct conn *c);
/* The hosts that did not answer lately, as seen from the source of this connection. */
struct dlv_deadlist *dlv_conn_dead(const struct conn *c);
struct dlv_tunnel_options dlv_proxy_tunnel(const struct proxy *p, const struct dlv_target *to);
/* The connection to the proxy is up: requests the destination. */
enum dlv_tunnel_status dlv_tunnel_begin(struct conn *c);
/* Takes the proxy's answers, and leaves in *data what comes from the remote host. */
enum dlv_tunnel_status dlv_tunnel_data(struct conn *c, struct pr_slice *data);
/* A proxy that was down before a reload is tested before it is used again. */
void dlv_proxies_inherit(const struct settings *now, const struct settings *before);

#endif
