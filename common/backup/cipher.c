#include "common/backup/cipher.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "common/base/assert.h"
#include "common/sys/clock.h"

#define MAGIC "PRB1"

enum { MAGIC_BYTES = 4, ID_BYTES = 8, SALT_BYTES = 24, TAG_BYTES = 16, KEY_BYTES = 32, NONCE_BYTES = 12 };
enum { HEAD_BYTES = MAGIC_BYTES + ID_BYTES + SALT_BYTES };
_Static_assert(HEAD_BYTES + TAG_BYTES == CIPHER_OVERHEAD, "the stored form");

static void mac(struct pr_slice key, struct pr_slice text, unsigned char out[KEY_BYTES])
{
    const void *made = HMAC(EVP_sha256(), key.ptr, (int)key.len, (const unsigned char *)text.ptr, text.len, out, NULL);
    pr_assert(made != NULL);
}

bool pr_recovery_key_derive(struct pr_slice text, struct recovery_key *ret)
{
    text = pr_slice_strip(text);
    if (text.len < RECOVERY_TEXT_MIN)
        return false;
    mac(PR_SLICE_LIT("postrider-recovery-key"), text, ret->secret);
    mac(pr_slice(ret->secret, KEY_BYTES), PR_SLICE_LIT("id"), ret->id);
    return true;
}

/* Writes in.len octets. Makes the tag, or checks it. */
static bool run_cipher(const struct recovery_key *key, const char *head, const char *name, struct pr_slice in,
                       unsigned char *out, unsigned char tag[TAG_BYTES], bool encrypts)
{
    unsigned char own[KEY_BYTES], nonce[NONCE_BYTES] = {0};
    int n;
    mac(pr_slice(key->secret, KEY_BYTES), pr_slice(head, HEAD_BYTES), own);
    EVP_CIPHER_CTX *c = EVP_CIPHER_CTX_new();
    bool ok = c != NULL && EVP_CipherInit_ex(c, EVP_aes_256_gcm(), NULL, own, nonce, encrypts) == 1 &&
              EVP_CipherUpdate(c, NULL, &n, (const unsigned char *)name, (int)strlen(name)) == 1 &&
              (in.len == 0 || EVP_CipherUpdate(c, out, &n, (const unsigned char *)in.ptr, (int)in.len) == 1) &&
              (encrypts || EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) == 1) &&
              EVP_CipherFinal_ex(c, out + in.len, &n) == 1 &&
              (!encrypts || EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1);
    EVP_CIPHER_CTX_free(c);
    pr_wipe(own, sizeof own);
    return ok;
}

void pr_object_encrypt(const struct recovery_key *key, const char *name, struct pr_slice content, struct pr_buf *ret)
{
    pr_buf_clear(ret);
    char *head = pr_buf_reserve(ret, content.len + CIPHER_OVERHEAD);
    pr_buf_str(ret, MAGIC);
    pr_buf_append(ret, key->id, ID_BYTES);
    pr_random_bytes(head + ret->len, SALT_BYTES);
    unsigned char *body = (unsigned char *)head + HEAD_BYTES;
    bool ok = run_cipher(key, head, name, content, body, body + content.len, true);
    pr_assert(ok);
    ret->len = content.len + CIPHER_OVERHEAD;
}

int pr_object_decrypt(const struct recovery_key *key, const char *name, struct pr_slice stored, struct pr_buf *ret)
{
    unsigned char tag[TAG_BYTES];
    pr_buf_clear(ret);
    if (stored.len < CIPHER_OVERHEAD || !pr_slice_starts(stored, PR_SLICE_LIT(MAGIC)))
        return PR_ECORRUPT;
    if (memcmp(stored.ptr + MAGIC_BYTES, key->id, ID_BYTES) != 0)
        return PR_EDENIED;
    struct pr_slice body = pr_slice(stored.ptr + HEAD_BYTES, stored.len - CIPHER_OVERHEAD);
    memcpy(tag, body.ptr + body.len, TAG_BYTES);
    if (!run_cipher(key, stored.ptr, name, body, (unsigned char *)pr_buf_reserve(ret, body.len + 1), tag, false))
        return PR_ECORRUPT;
    ret->len = body.len;
    return 0;
}
