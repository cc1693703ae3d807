/* certificate.h - the certificate of HTTP servers, which can be replaced while they run. A connection keeps the one
 * with which it began. Without one, handshakes fail. Pre-shared keys may take its place.
 *
 * Owns: certificate and key; free it after its servers have stopped. Thread: the main one, except for what server.c
 * calls. */
#ifndef PR_HTTP_CERTIFICATE_H
#define PR_HTTP_CERTIFICATE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"

struct pr_http_certificate;
/* The names of PEM files, which are copied and not read yet; NULL if there are none. */
struct pr_http_certificate *pr_http_certificate_new(const char *chain, const char *key);
enum { PR_HTTP_PSK_BYTES = 32 };
/* Finds the key for a client's identity. Thread: any; it must not wait. */
typedef bool (*pr_http_psk_fn)(void *data, const char *identity, uint8_t ret[PR_HTTP_PSK_BYTES]);
/* A server with this speaks TLS 1.3 to clients that have such a key, and plain HTTP to others, on the same port. */
struct pr_http_certificate *pr_http_certificate_new_psk(pr_http_psk_fn find, void *data);
void pr_http_certificate_free(struct pr_http_certificate *c); /* NULL is a no-op */

/* Reads the files. Returns NULL, or a static text about *reterr_file: then the certificate before stays in use. */
PR_MUST_USE const char *pr_http_certificate_load(struct pr_http_certificate *c, const char **reterr_file);
/* Of the one in use, in seconds since 1970; 0: there is none, or c is NULL. */
int64_t pr_http_certificate_not_after(const struct pr_http_certificate *c);

/* ---- for server.c ---- */

struct MHD_Connection;
struct MHD_OptionItem;
bool pr_http_certificate_is_psk(const struct pr_http_certificate *c); /* false for NULL */
/* Writes two options: the TLS versions, and one that lets the library start without a certificate of its own. */
void pr_http_certificate_options(const struct pr_http_certificate *c, struct MHD_OptionItem *ret);
/* Call it before the handshake, and pass the result to `release` when the connection has ended. */
void *pr_http_certificate_lend(struct pr_http_certificate *c, struct MHD_Connection *connection);
void pr_http_certificate_release(void *lent);

#endif
