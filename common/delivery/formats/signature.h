/* signature.h - how Mailgun and SendGrid sign their webhooks. Thread: any. Errors: false if OpenSSL fails. */
#ifndef PR_DELIVERY_FORMATS_SIGNATURE_H
#define PR_DELIVERY_FORMATS_SIGNATURE_H

#include "common/base/buf.h"

/* Appends the HMAC in hex. The secret is used as it is written. */
PR_MUST_USE bool pr_mailgun_sign(struct pr_slice secret, struct pr_slice text, struct pr_buf *out);

/* The key (ECDSA with P-256) is derived from the webhook's secret, so it is stored, encrypted and replaced with that.
 * Both append DER in base64. */
PR_MUST_USE bool pr_sendgrid_sign(struct pr_slice secret, struct pr_slice text, struct pr_buf *out);
PR_MUST_USE bool pr_sendgrid_public_key(struct pr_slice secret, struct pr_buf *out);

/* Check what the services have signed. key: as they show it. */
bool pr_mailgun_verify(struct pr_slice key, struct pr_slice text, struct pr_slice signature);
bool pr_sendgrid_verify(struct pr_slice key, struct pr_slice text, struct pr_slice signature);
bool pr_sendgrid_is_key(struct pr_slice key);

#endif
