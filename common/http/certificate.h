/* certificate.h - the certificate of HTTP servers, which can be replaced while they run. A connection keeps the one
 * with which it began. Without one, handshakes fail.
 *
 * Owns: certificate and key; free it after its servers have stopped. Thread: the main one, except for what server.c
 * calls. */
#ifndef PR_HTTP_CERTIFICATE_H
#define PR_HTTP_CERTIFICATE_H

#include <stdint.h>

#include "common/base/err.h"

struct pr_http_certificate;
/* The names of PEM files, which are copied and not read yet; NULL if there are none. */
struct pr_http_certificate *pr_http_certificate_new(const char *chain, const char *key);
void pr_http_certificate_free(struct pr_http_certificate *c); /* NULL is a no-op */

/* Reads the files. Returns NULL, or a static text about *reterr_file: then the certificate before stays in use. */
PR_MUST_USE const char *pr_http_certificate_load(struct pr_http_certificate *c, const char **reterr_file);
/* Of the one in use, in seconds since 1970; 0: there is none, or c is NULL. */
int64_t pr_http_certificate_not_after(const struct pr_http_certificate *c);

/* ---- for server.c ---- */

struct MHD_Connection;
struct MHD_OptionItem;
/* Writes two options: the TLS versions, and one that lets the library start without a certificate of its own. */
void pr_http_certificate_options(struct MHD_OptionItem *ret);
/* Call it before the handshake, and pass the result to `release` when the connection has ended. */
void *pr_http_certificate_lend(struct pr_http_certificate *c, struct MHD_Connection *connection);
void pr_http_certificate_release(void *lent);

#endif
