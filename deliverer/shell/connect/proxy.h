/* proxy.h - what a reload takes over from the proxies of before. Everything else about proxies is in worker_internal.h.
 *
 * Thread: the lane's. */
#ifndef PR_DELIVERER_PROXY_H
#define PR_DELIVERER_PROXY_H

struct settings;

/* A proxy that was down before a reload is tested before it is used again. */
void dlv_proxies_inherit(const struct settings *now, const struct settings *before);

#endif
