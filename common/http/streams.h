/* streams.h - responses without a fixed end. While a stream has no new data, its connection is suspended. One thread,
 * started with the first stream, resumes all of them several times a second to ask again. Thread: any. */
#ifndef PR_HTTP_STREAMS_H
#define PR_HTTP_STREAMS_H

#include "common/http/workers.h"

struct MHD_Response;

/* A scope (pr_http_scope) is a tenant. Its streams are counted apart, and use its shares of connections and processor time. */
enum { HTTP_STREAMS_MAX = 16, HTTP_STREAMS_OF_SCOPE_MAX = 4 };

struct http_streams;
/* tenant_workers may be NULL. */
struct http_streams *pr_http_streams_new(struct http_workers *tenant_workers);
/* Takes over the stream in any case. NULL: there are too many already. */
struct MHD_Response *pr_http_stream_response(struct http_streams *all, struct MHD_Connection *connection,
                                             const struct pr_http_stream *s, struct pr_slice scope);
/* Ends all streams. Call it before the daemon stops. */
void pr_http_streams_stop(struct http_streams *all);
void pr_http_streams_free(struct http_streams *all);

#endif
