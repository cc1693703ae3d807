/* credential.h - the secret of a credential: pr_ID_RANDOM, both parts in lower-case hexadecimal.
 *
 * The ID is the name of the object, so one look-up finds it. Only the SHA-256 of the whole secret is stored; a plain
 * hash is enough for 160 random bits.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_CUSTOMERS_CREDENTIAL_H
#define PR_CUSTOMERS_CREDENTIAL_H

#include "common/customers/objects.h"

/* 60 characters in all, because some mail clients cut passwords at 64. */
enum { CUST_ID_LEN = 16, CUST_RANDOM_LEN = 40, CUST_SECRET_LEN = 3 + CUST_ID_LEN + 1 + CUST_RANDOM_LEN };

/* The ID follows from tenant and label, so no two credentials of a tenant can have the same label. Writes no NUL. */
void pr_credential_id(struct pr_slice tenant, struct pr_slice label, char ret[CUST_ID_LEN]);
/* Writes a new secret and a NUL; wipe it after use. PR_EIO: no entropy. */
PR_MUST_USE int pr_credential_make(struct pr_slice id, char ret_secret[CUST_SECRET_LEN + 1]);
/* Has the text the form of a secret? Then *ret_id is its ID, a part of the text. */
bool pr_credential_split(struct pr_slice text, struct pr_slice *ret_id);
/* Has the text the form of an ID? */
bool pr_credential_is_id(struct pr_slice text);
/* PR_EIO: the library has failed. */
PR_MUST_USE int pr_credential_hash(struct pr_slice secret, unsigned char ret[CUST_HASH_LEN]);
/* Is this the credential's secret? The time that it takes reveals nothing about the hash. */
bool pr_credential_check(const struct cust_credential *c, struct pr_slice secret);

#endif
