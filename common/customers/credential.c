#include "common/customers/credential.h"

#include <openssl/evp.h>
#include <openssl/rand.h>

#include "common/base/assert.h"
#include "common/base/hex.h"

#define PREFIX "pr_"
enum { ID_AT = sizeof PREFIX - 1, RANDOM_AT = ID_AT + CUST_ID_LEN + 1 };

void pr_credential_id(struct pr_slice tenant, struct pr_slice label, char ret[CUST_ID_LEN])
{
    unsigned char hash[CUST_HASH_LEN];
    struct pr_buf both = {0};
    pr_buf_printf(&both, "%.*s/%.*s", PR_SLICE_ARG(tenant), PR_SLICE_ARG(label));
    int rc = pr_credential_hash(pr_buf_slice(&both), hash);
    pr_assert(rc == 0); /* it fails only without memory */
    pr_hex_write(hash, CUST_ID_LEN / 2, ret);
    pr_buf_fini(&both);
}

int pr_credential_make(struct pr_slice id, char ret_secret[CUST_SECRET_LEN + 1])
{
    unsigned char bytes[CUST_RANDOM_LEN / 2];
    pr_assert(pr_credential_is_id(id));
    if (RAND_bytes(bytes, sizeof bytes) != 1)
        return PR_EIO;
    memcpy(ret_secret, PREFIX, sizeof PREFIX);
    memcpy(ret_secret + ID_AT, id.ptr, CUST_ID_LEN);
    ret_secret[RANDOM_AT - 1] = '_';
    pr_hex_write(bytes, sizeof bytes, ret_secret + RANDOM_AT);
    ret_secret[CUST_SECRET_LEN] = '\0';
    pr_wipe(bytes, sizeof bytes);
    return 0;
}

static bool is_lower_hex(struct pr_slice s)
{
    for (size_t i = 0; i < s.len; i++)
        if (!pr_is_digit(s.ptr[i]) && (s.ptr[i] < 'a' || s.ptr[i] > 'f'))
            return false;
    return true;
}

bool pr_credential_is_id(struct pr_slice text) { return text.len == CUST_ID_LEN && is_lower_hex(text); }

bool pr_credential_split(struct pr_slice text, struct pr_slice *ret_id)
{
    if (text.len != CUST_SECRET_LEN || !pr_slice_starts(text, PR_SLICE_LIT(PREFIX)) || text.ptr[RANDOM_AT - 1] != '_')
        return false;
    struct pr_slice id = pr_slice(text.ptr + ID_AT, CUST_ID_LEN);
    if (!pr_credential_is_id(id) || !is_lower_hex(pr_slice_from(text, RANDOM_AT)))
        return false;
    *ret_id = id;
    return true;
}

int pr_credential_hash(struct pr_slice secret, unsigned char ret[CUST_HASH_LEN])
{
    return EVP_Digest(secret.len == 0 ? "" : secret.ptr, secret.len, ret, NULL, EVP_sha256(), NULL) == 1 ? 0 : PR_EIO;
}

bool pr_credential_check(const struct cust_credential *c, struct pr_slice secret)
{
    unsigned char hash[CUST_HASH_LEN];
    return pr_credential_hash(secret, hash) == 0 &&
           pr_slice_eq_secret(pr_slice(hash, sizeof hash), pr_slice(c->hash, sizeof c->hash));
}
