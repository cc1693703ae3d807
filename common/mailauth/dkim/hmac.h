/* hmac.h - HMAC-SHA-1 (RFC 2104), for SRS addresses. Owns: nothing. Thread: any. */
#ifndef PR_DKIM_HMAC_H
#define PR_DKIM_HMAC_H

#include "common/base/buf.h"

/* Appends it in base64. False: the library failed. */
PR_MUST_USE bool pr_dkim_hmac_sha1(struct pr_slice key, struct pr_slice text, struct pr_buf *out);

#endif
