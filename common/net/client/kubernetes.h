/* kubernetes.h - one request to the Kubernetes API, as a pod's service account.
 *
 * Owns: nothing. Thread: any that may block, for a few seconds. */
#ifndef PR_NET_CLIENT_KUBERNETES_H
#define PR_NET_CLIENT_KUBERNETES_H

#include "common/net/client/libcurl.h"

struct pr_kubernetes_request {
    const char *account; /* the directory with the files token and ca.crt */
    const char *method, *url;
    const char *body; /* JSON, for PATCH a merge patch; or NULL */
    uint64_t timeout_ms;
};

/* Returns the HTTP status; 0: there is no answer, and reterr says why. */
long pr_kubernetes_call(const struct pr_libcurl *lib, const struct pr_kubernetes_request *r, struct pr_buf *answer,
                        struct pr_buf *reterr);

#endif
