/* cipher.h - the stored form of an object:
 *
 *   "PRB1" | id of the recovery key (8) | salt (24) | content under AES-256-GCM | tag (16)
 *
 * The object's own key is an HMAC of the salt, so the nonce can be fixed. The name is authenticated and not stored.
 *
 * Owns: nothing; wipe a key after use. Thread: any. Errors: see each. */
#ifndef PR_BACKUP_CIPHER_H
#define PR_BACKUP_CIPHER_H

#include "common/base/buf.h"

enum { RECOVERY_TEXT_MIN = 32, CIPHER_OVERHEAD = 52 };

struct recovery_key {
    unsigned char secret[32], id[32];
};

/* White space at the ends is ignored. False: the text is too short. */
PR_MUST_USE bool pr_recovery_key_derive(struct pr_slice text, struct recovery_key *ret);
/* Both replace the content of *ret. */
void pr_object_encrypt(const struct recovery_key *key, const char *name, struct pr_slice content, struct pr_buf *ret);
/* PR_EDENIED: it has another key; PR_ECORRUPT. *ret is then empty. */
PR_MUST_USE int pr_object_decrypt(const struct recovery_key *key, const char *name, struct pr_slice stored,
                                  struct pr_buf *ret);

#endif
