/* record.h - the parsed key record; private to common/mailauth/dkim. */
#ifndef PR_DKIM_RECORD_H
#define PR_DKIM_RECORD_H

#include <openssl/types.h>
#include <stdbool.h>

struct dkim_record {
    EVP_PKEY *key;
    bool testing;
};

#endif
