/* record.h - the parsed key record, and what the other files share; private to common/mailauth/dkim. */
#ifndef PR_DKIM_RECORD_H
#define PR_DKIM_RECORD_H

#include <openssl/types.h>

#include "common/mailauth/dkim/verify.h"

struct dkim_record {
    EVP_PKEY *key;
    bool testing;
};

static inline bool dkim_refuse(const char *why, struct dkim_verdict *ret)
{
    *ret = (struct dkim_verdict){DKIM_PERMERROR, why};
    return false;
}

/* A new SHA-256 digest, or NULL. */
EVP_MD_CTX *pr_dkim_digest_begin(void);

#endif
