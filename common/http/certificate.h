/* certificate.h - the certificate of HTTP servers, which can be replaced while they run. A connection keeps the one
 * with which it began. Without one, handshakes fail.
 *
 * Owns: certificate and key; free it after its servers have stopped. Thread: any. Errors: see pr_http_certificate_set.
 */
#ifndef PR_HTTP_CERTIFICATE_H
#define PR_HTTP_CERTIFICATE_H

#include <stdint.h>

#include "common/base/err.h"
#include "common/base/slice.h"

struct pr_http_certificate;
struct pr_http_certificate *pr_http_certificate_new(void);
void pr_http_certificate_free(struct pr_http_certificate *c); /* NULL is a no-op */

/* PEM texts. PR_EPARSE, with a static text: the one before stays in use. *ret_not_after_s: since 1970. */
PR_MUST_USE int pr_http_certificate_set(struct pr_http_certificate *c, struct pr_slice chain, struct pr_slice key,
                                        int64_t *ret_not_after_s, const char **reterr_why);

/* ---- for http.c ---- */

struct MHD_Connection;
struct MHD_OptionItem;
/* Lets the library start without a certificate of its own. */
void pr_http_certificate_option(struct MHD_OptionItem *ret);
/* Call it before the handshake, and pass the result to `release` when the connection has ended. */
void *pr_http_certificate_lend(struct pr_http_certificate *c, struct MHD_Connection *connection);
void pr_http_certificate_release(void *lent);

#endif
