/* keys.h - the secrets behind return paths and unsubscribe links. The first one signs; all of them are believed.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_FEEDBACK_KEYS_H
#define PR_FEEDBACK_KEYS_H

#include "common/base/slice.h"

enum { FEEDBACK_KEYS_MAX = 8, FEEDBACK_MAC_LEN = 32 };

struct feedback_keys {
    struct pr_slice secrets[FEEDBACK_KEYS_MAX];
    size_t n;
};

/* HMAC-SHA-256. Each use begins its text with a word of its own. False: the library failed. */
PR_MUST_USE bool pr_feedback_mac(struct pr_slice secret, struct pr_slice text, uint8_t ret[FEEDBACK_MAC_LEN]);

#endif
