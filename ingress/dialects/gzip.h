/* gzip.h - a request's body with Content-Encoding: gzip (RFC 1952), as one member. Thread: any. */
#ifndef PR_INGRESS_DIALECTS_GZIP_H
#define PR_INGRESS_DIALECTS_GZIP_H

#include "common/base/buf.h"

/* The size that the body states for its content, so that the caller can refuse it before any memory is used. */
size_t ing_gzip_size(struct pr_slice body);
/* False: it is damaged, or the content has another size. */
PR_MUST_USE bool ing_gzip_open(struct pr_slice body, struct pr_buf *out);

#endif
