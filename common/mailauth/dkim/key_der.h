/* key_der.h - the usual encodings of keys, without the decoders and encoders of OpenSSL 3.0, which search all their
 * providers for each key and take twenty times as long. Inside this folder only. Owns: nothing. Thread: any. */
#ifndef PR_DKIM_KEY_DER_H
#define PR_DKIM_KEY_DER_H

#include <openssl/types.h>

#include "common/base/buf.h"
#include "common/base/err.h"

/* The first block of the text, if it is an unencrypted Ed25519 key, or an RSA key with two primes. NULL: it is anything
 * else, which OpenSSL's decoder may still understand. */
EVP_PKEY *pr_dkim_der_private(struct pr_slice pem);
/* An RSA key as SubjectPublicKeyInfo or as RSAPublicKey. NULL: it is anything else. */
EVP_PKEY *pr_dkim_der_read_rsa_public(struct pr_slice der);
/* Appends the SubjectPublicKeyInfo of an RSA key. PR_EIO. */
PR_MUST_USE int pr_dkim_der_rsa_public(const EVP_PKEY *key, struct pr_buf *out);

#endif
