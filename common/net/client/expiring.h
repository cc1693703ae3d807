/* expiring.h - a credential that expires, such as an access token or temporary keys for S3.
 *
 * It is renewed in the background once half of its lifetime has passed, so an issuer may be down for the other half. A
 * failed renewal is repeated after a second, and then ever more slowly, up to once a minute. An issuer's Retry-After
 * holds for up to an hour.
 *
 * Owns: the secret, which it overwrites, and a thread during a renewal. Thread: any. */
#ifndef PR_CLIENT_EXPIRING_H
#define PR_CLIENT_EXPIRING_H

#include "common/base/buf.h"
#include "common/base/err.h"

struct pr_renewal {
    const _Atomic bool *stop;
    struct pr_buf secret; /* empty: the renewal has failed */
    uint64_t lifetime_ms;
    struct pr_buf why;      /* of a failure; never has a secret */
    uint64_t retry_after_s; /* of a failure; pr_renewal_ask sets it */
};
/* Asks the issuer, and may block. Calls for one credential never overlap. */
typedef void (*pr_renew_fn)(void *data, struct pr_renewal *r);

/* For a pr_renew_fn: posts the form, or gets the URL if the form is NULL. `header` may be NULL. Returns the status, or
 * 0 after it has set r->why. */
long pr_renewal_ask(struct pr_renewal *r, const char *url, const char *form, const char *header, struct pr_buf *answer);
/* Appends name=value to a form, unless the value is empty. */
void pr_form_add(struct pr_buf *form, const char *name, struct pr_slice value);

struct pr_expiring;
struct pr_expiring *pr_expiring_new(pr_renew_fn renew, void *data);
/* Interrupts a renewal, which may take a second. */
void pr_expiring_free(struct pr_expiring *e);

/* Appends the secret, and starts a renewal if one is due. Never blocks. PR_EAGAIN: ask again in a moment. PR_EIO: there
 * is no valid secret. Whatever it returns, it appends to `why` if the last renewal has failed. */
int pr_expiring_get(struct pr_expiring *e, struct pr_buf *secret, struct pr_buf *why);
/* The same, but waits instead of PR_EAGAIN, and appends to `why` only with PR_EIO. PR_ECLOSED: *stop was set. */
PR_MUST_USE int pr_expiring_wait(struct pr_expiring *e, const _Atomic bool *stop, struct pr_buf *secret,
                                 struct pr_buf *why);
/* The secret was refused, or its settings may have changed. It is used again only if the next renewal fails,
 * or must wait for Retry-After. */
void pr_expiring_renew_now(struct pr_expiring *e);

#endif
