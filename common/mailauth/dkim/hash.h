/* hash.h - the body hash (bh=) of a message that arrives in pieces: SHA-256 of the canonical body (RFC 6376 3.7).
 *
 * Owns: a digest context. Thread: one at a time. Errors: PR_ENOMEM if the library cannot create a digest. */
#ifndef PR_DKIM_HASH_H
#define PR_DKIM_HASH_H

#include "common/mailauth/dkim/canon.h"

enum { DKIM_HASH_LEN = 32 };
#define DKIM_NO_LIMIT UINT64_MAX

struct dkim_hash;

/* limit: how many octets of the canonical body are hashed (l=), or DKIM_NO_LIMIT. */
PR_MUST_USE int pr_dkim_hash_new(enum dkim_canon canon, uint64_t limit, struct dkim_hash **ret);
void pr_dkim_hash_free(struct dkim_hash *h);
enum dkim_canon pr_dkim_hash_canon(const struct dkim_hash *h);
/* Feeds octets of a whole message, from its first on; the header is skipped. */
void pr_dkim_hash_message(struct dkim_hash *h, struct pr_slice in);
/* Feeds octets of the body. */
void pr_dkim_hash_body(struct dkim_hash *h, struct pr_slice in);
/* ret_octets: length of the whole canonical body, may be NULL. Feed nothing afterwards. */
PR_MUST_USE int pr_dkim_hash_finish(struct dkim_hash *h, uint8_t ret_hash[DKIM_HASH_LEN], uint64_t *ret_octets);

/* Hashes a whole body at once. */
PR_MUST_USE int pr_dkim_hash_of_body(enum dkim_canon canon, struct pr_slice body, uint8_t ret_hash[DKIM_HASH_LEN]);

#endif
