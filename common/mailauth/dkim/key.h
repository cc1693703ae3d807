/* key.h - private keys: loading, generating and signing; and the DNS record of a key (RFC 6376 3.6.1, RFC 8301, RFC
 * 8463).
 *
 * Owns: the parsed key; no copy of the file stays in memory. Thread: a loaded key may sign on several threads at a
 * time. Errors: PR_E* with the reason in words in *reterr_text (static). */
#ifndef PR_DKIM_KEY_H
#define PR_DKIM_KEY_H

#include "common/base/buf.h"
#include "common/base/err.h"

enum dkim_algorithm { DKIM_RSA_SHA256, DKIM_ED25519_SHA256, DKIM_ALGORITHM_NR };
extern const char *const pr_dkim_algorithm_names[DKIM_ALGORITHM_NR]; /* as in a= */
extern const char *const pr_dkim_key_types[DKIM_ALGORITHM_NR];       /* as in k= */

/* RFC 8301 3.2 asks signers for 2048 bits; verifiers accept 1024. */
enum { DKIM_RSA_BITS_MIN = 2048, DKIM_RSA_BITS_MAX = 4096, DKIM_RSA_VERIFY_BITS_MIN = 1024 };

struct dkim_key;

/* Loads an unencrypted PEM key, PKCS#1 or PKCS#8. PR_ENOTFOUND or PR_EIO: it cannot be read; PR_EDENIED: users other
 * than its owner and group can read it, or others than its owner can change it; PR_EPARSE: not a usable key; PR_ERANGE:
 * too short or too long. */
PR_MUST_USE int pr_dkim_key_load(const char *path, struct dkim_key **ret, const char **reterr_text);
/* The same from memory. */
PR_MUST_USE int pr_dkim_key_parse(struct pr_slice pem, struct dkim_key **ret, const char **reterr_text);
/* The same for a sending domain, which may bring a key as short as verifiers accept. */
PR_MUST_USE int pr_dkim_key_parse_published(struct pr_slice pem, struct dkim_key **ret, const char **reterr_text);
/* A new key as PKCS#8 PEM, which the caller wipes (pr_dkim_key_wipe). bits is for RSA. */
PR_MUST_USE int pr_dkim_key_generate(enum dkim_algorithm algorithm, unsigned bits, struct pr_buf *out_pem);
void pr_dkim_key_wipe(struct pr_buf *pem);
/* Another reference, which pr_dkim_key_free gives up. Both take NULL. */
struct dkim_key *pr_dkim_key_ref(struct dkim_key *k);
void pr_dkim_key_free(struct dkim_key *k);

/* Does its public half verify what its private half signs? A PEM text can pair any two. */
bool pr_dkim_key_is_pair(const struct dkim_key *k);
enum dkim_algorithm pr_dkim_key_algorithm(const struct dkim_key *k);
unsigned pr_dkim_key_bits(const struct dkim_key *k);
/* Appends the text of its TXT record: v=DKIM1; k=...; p=... */
PR_MUST_USE int pr_dkim_key_record(const struct dkim_key *k, struct pr_buf *out);

/* Signs the SHA-256 digest of a header (RFC 6376 3.7, RFC 8463 3), appends the octets of the signature. PR_EIO. */
PR_MUST_USE int pr_dkim_key_sign(const struct dkim_key *k, const uint8_t digest[32], struct pr_buf *out);

#endif
