/* login.h - the client's side of PLAIN (RFC 4616), LOGIN and SCRAM-SHA-256 (RFC 5802, 7677).
 *
 * A login is a name and its password; an exchange is one attempt to log in with it.
 * Owns: a login owns its texts and the keys derived from them, an exchange owns its messages; both are overwritten when
 * freed. An exchange takes a reference to its login. Thread: one at a time for a login and all its exchanges.
 * The first SCRAM exchange with a server takes some milliseconds to compute the server's iterations; the keys are then
 * kept. */
#ifndef PR_AUTH_LOGIN_H
#define PR_AUTH_LOGIN_H

#include "common/auth/sasl.h"

enum { PR_LOGIN_ITERATIONS_MAX = 200000 }; /* more would block the thread for too long */

struct pr_login;
struct pr_login *pr_login_new(struct pr_slice name, struct pr_slice password);
void pr_login_unref(struct pr_login *l);
struct pr_slice pr_login_name(const struct pr_login *l);
/* A hash that differs if the name or password differs; valid within one process. */
uint64_t pr_login_mark(const struct pr_login *l);
/* Reads "name:password" or, with a name given, "password" from a file: its first line, without its line end. Other
 * users must not be able to read the file. PR_EIO, PR_EPARSE with a static text. */
PR_MUST_USE int pr_login_load(const char *path, struct pr_slice name_or_none, struct pr_login **ret, const char **reterr_text);
/* The same from a text. PR_EPARSE: no name, no password, or control bytes. */
PR_MUST_USE int pr_login_parse(struct pr_slice text, struct pr_slice name_or_none, struct pr_login **ret);

struct pr_exchange;
struct pr_exchange *pr_exchange_new(struct pr_login *l);
void pr_exchange_free(struct pr_exchange *d);
/* Appends the response to a challenge; neither is base64-encoded. challenge.ptr NULL: the first step. False: the server
 * violates the mechanism, or has not proven that it knows the password. */
PR_MUST_USE bool pr_exchange_respond(struct pr_exchange *d, enum pr_sasl_mechanism m, struct pr_slice challenge,
                                     struct pr_buf *out);
/* The same for XOAUTH2, where the password is an access token. */
PR_MUST_USE bool pr_exchange_xoauth2(struct pr_exchange *d, struct pr_slice challenge, struct pr_buf *out);
/* The server reports success. True if it has also proven its identity, where the mechanism requires that. */
bool pr_exchange_accept(const struct pr_exchange *d, enum pr_sasl_mechanism m);

#endif
