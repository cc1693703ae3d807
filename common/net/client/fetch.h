/* fetch.h - gets a small document by HTTP. Owns: nothing. Thread: any that may block. */
#ifndef PR_CLIENT_FETCH_H
#define PR_CLIENT_FETCH_H

#include "common/net/client/libcurl.h"

/* Appends the body, of at most 1 MiB, and returns the status; 0: there is no answer, and reterr says why. o.on_answer
 * and o.data are ignored. headers may be NULL. */
long pr_curl_fetch(const struct pr_libcurl *lib, struct pr_curl_options o, const struct curl_slist *headers,
                   struct pr_buf *ret_body, struct pr_buf *reterr);

#endif
