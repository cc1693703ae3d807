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

/* Do not copy it: the principal borrows the texts beside it. */
struct holder {
    enum holder_access access;
    struct principal principal;
    char id[CUST_ID_LEN + 1], tenant[CUST_NAME_MAX + 1];
};

/* ask: the answered question for the secret's ID. */
void ing_holder_judge(const struct cust_ask *ask, struct pr_slice secret, struct holder *ret);
/* Borrows from the credential. */
struct ing_ownership_case ing_holder_case(const struct principal *credential);

#endif
