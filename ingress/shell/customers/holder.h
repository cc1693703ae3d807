/* holder.h - whom a credential lets in, by SMTP or by HTTP.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_INGRESS_SHELL_HOLDER_H
#define PR_INGRESS_SHELL_HOLDER_H

#include "common/customers/ask.h"
#include "common/customers/credential.h"
#include "ingress/core/marks.h"
#include "ingress/core/ownership.h"

enum holder_access { HOLDER_STRANGER, HOLDER_UNKNOWN /* no scheduler has answered */, HOLDER_BARRED, HOLDER_SENDS };

struct holder {
    enum holder_access access;
    char id[CUST_ID_LEN + 1], tenant[CUST_NAME_MAX + 1];
    unsigned char hash[CUST_HASH_LEN];
    const char *class_; /* static; NULL: none */
};

/* ask: the answered question for the secret's ID. */
void ing_holder_judge(const struct cust_ask *ask, struct pr_slice secret, struct holder *ret);
/* Both borrow from the holder. */
struct ing_ownership_case ing_holder_case(const struct holder *h);
struct ing_party ing_holder_party(const struct holder *h);

#endif
