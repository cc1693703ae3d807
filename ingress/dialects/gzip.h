/* gzip.h - a request's body with Content-Encoding: gzip (RFC 1952), as one member. Thread: any. */
#ifndef PR_INGRESS_DIALECTS_GZIP_H
#define PR_INGRESS_DIALECTS_GZIP_H

#include "common/base/buf.h"

/* Neither JSON nor a message can begin like this. */
static inline bool ing_gzip_begins(struct pr_slice body) { return body.len > 0 && body.ptr[0] == 0x1f; }
/* The size that the body states for its content, so that the caller can refuse it before any memory is used. */
size_t ing_gzip_size(struct pr_slice body);
/* False: it is damaged, or the content has another size. */
PR_MUST_USE bool ing_gzip_open(struct pr_slice body, struct pr_buf *out);

/* For a body that arrives in pieces. NULL: no memory. */
struct z_stream_s *ing_gzip_new(void);
void ing_gzip_free(struct z_stream_s *z);
/* Takes input from *piece, and replaces `out` by the next content; call it until that is empty. PR_EAGAIN: the file
 * has not ended. PR_EPARSE: it is damaged, or something follows it. */
PR_MUST_USE int ing_gzip_read(struct z_stream_s *z, struct pr_slice *piece, struct pr_buf *out);

#endif
