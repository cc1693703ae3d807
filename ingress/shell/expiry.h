/* expiry.h - tells the operator of certificates that the ingress presents although they have expired. It goes by what
 * is in use, which may be older than the files. Thread: the main one. */
#ifndef PR_INGRESS_SHELL_EXPIRY_H
#define PR_INGRESS_SHELL_EXPIRY_H

#include <stdint.h>

#include "common/base/log.h"

struct policy;

/* When the certificates of the HTTP listeners expire, in seconds since 1970; 0: none is in use. */
struct http_expiry {
    int64_t inject_s, unsubscribe_s;
};

/* Call this when a listener has read the files. They may be NULL. */
int64_t ing_expiry_of_files(const char *certificate, const char *key);
/* Call this every second. */
void ing_expiry_look(const struct policy *p, const struct http_expiry *http, struct pr_log *log);

#endif
