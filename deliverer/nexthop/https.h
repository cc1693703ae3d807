/* https.h - requests to servers that other people's DNS names: MTA-STS policies, TLS reports. libcurl works on a thread that starts with
 * the first request. Names are looked up by our resolver, and delivery.refused_networks holds. The certificate must be valid; redirections
 * are not followed.
 *
 * Owns: thread, requests. Borrows: the resolver. Thread: that of the loop. */
#ifndef PR_DELIVERER_SHELL_HTTPS_H
#define PR_DELIVERER_SHELL_HTTPS_H

#include "common/conf/config.h"
#include "common/net/dns/resolver.h"

struct dlv_https;
struct dlv_https_request {
    struct pr_slice url, host; /* the host that the URL names */
    struct pr_slice post;      /* empty: GET */
    const char *content_type;  /* of post */
    uint64_t timeout_ms;
    size_t body_max; /* a longer answer is a failure; 0: the body is ignored */
};
enum dlv_https_outcome {
    DLV_HTTPS_ANSWERED,
    DLV_HTTPS_FAILED,
    DLV_HTTPS_BAD_CERTIFICATE,
    DLV_HTTPS_NOT_TRIED, /* the fault is ours: no libcurl, too many requests, stopping */
};
struct dlv_https_answer {
    enum dlv_https_outcome outcome;
    unsigned status;
    struct pr_slice text; /* the body, or the reason */
    bool busy;            /* NOT_TRIED, but nothing is broken */
};
/* The answer is borrowed until return. */
typedef void (*dlv_https_fn)(void *data, const struct dlv_https_answer *answer);

struct dlv_https *dlv_https_new(uv_loop_t *loop, struct pr_resolver *resolver);
/* Copies the request. Calls back exactly once, and inside the call only after dlv_https_stop. */
void dlv_https_ask(struct dlv_https *h, struct pr_config *config, const struct dlv_https_request *r, dlv_https_fn fn, void *data);
/* Ends all requests, which call back now. Call it before the resolver is closed. */
void dlv_https_stop(struct dlv_https *h);
/* After stop, when the loop has ended. NULL is a no-op. */
void dlv_https_free(struct dlv_https *h);

#endif
