/* tls_expiry.h - tells the operator that a certificate in use has expired. Thread: any. */
#ifndef PR_NET_TLS_EXPIRY_H
#define PR_NET_TLS_EXPIRY_H

#include <stdint.h>

#include "common/base/log.h"

/* not_after_s: see pr_tls_not_after; 0 is no problem. for_ms: as for pr_problem. cure: a sentence. */
void pr_tls_expiry_look(struct pr_log *log, const char *file, int64_t not_after_s, uint64_t for_ms, const char *cure);

#endif
