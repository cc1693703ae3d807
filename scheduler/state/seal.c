/* seal.c - an encrypted secret is a format octet, a random nonce, the cipher text and the tag. */
#include "scheduler/state/seal.h"

#include <openssl/evp.h>
#include <openssl/rand.h>

#include "common/customers/claim.h"
#include "common/sys/thread.h"
#include "scheduler/state/keyring_internal.h"

enum { FORMAT = 1, NONCE_BYTES = 12, TAG_BYTES = 16, HEAD_BYTES = 1 + NONCE_BYTES };

struct crypt {
    struct master_key key;
    const struct cust_object *owner;
    bool encrypts;
    const unsigned char *nonce;
    unsigned char tag[TAG_BYTES];
};

static bool run_cipher(struct crypt *c, struct pr_slice in, unsigned char *out)
{
    struct pr_buf bound = {0};
    pr_buf_u8(&bound, FORMAT);
    pr_buf_len16(&bound, pr_slice_str(pr_cust_kind_names[c->owner->kind]));
    pr_buf_len16(&bound, pr_cust_plain_name(c->owner));
    pr_buf_len16(&bound, c->owner->tenant);
    EVP_CIPHER_CTX *x = EVP_CIPHER_CTX_new();
    int n = 0;
    bool ok = x != NULL && EVP_CipherInit_ex(x, EVP_aes_256_gcm(), NULL, c->key.bytes, c->nonce, c->encrypts) == 1 &&
              EVP_CipherUpdate(x, NULL, &n, (const unsigned char *)bound.ptr, (int)bound.len) == 1 &&
              EVP_CipherUpdate(x, out, &n, (const unsigned char *)in.ptr, (int)in.len) == 1 &&
              (c->encrypts || EVP_CIPHER_CTX_ctrl(x, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, c->tag) == 1) &&
              EVP_CipherFinal_ex(x, out + n, &n) == 1 &&
              (!c->encrypts || EVP_CIPHER_CTX_ctrl(x, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, c->tag) == 1);
    EVP_CIPHER_CTX_free(x);
    pr_buf_fini(&bound);
    pr_wipe(&c->key, sizeof c->key);
    return ok;
}

static bool wait_for_key(struct keyring *k, uint64_t wait_ms, struct master_key *ret)
{
    struct timespec until = pr_cond_deadline(wait_ms);
    pthread_mutex_lock(&k->lock);
    if (sched_keyring_encrypting(k) == NULL) {
        k->wanted = true;
        sched_keyring_wake(k);
    }
    const struct master_key *key;
    while ((key = k->in_touch ? sched_keyring_encrypting(k) : NULL) == NULL && wait_ms > 0 && !k->closed &&
           pthread_cond_timedwait(&k->stepped, &k->lock, &until) == 0)
        continue;
    if (key != NULL)
        *ret = *key;
    pthread_mutex_unlock(&k->lock);
    return key != NULL;
}

int sched_seal(struct keyring *k, const struct cust_object *owner, struct cust_secret *secret, uint64_t wait_ms,
               struct pr_arena *arena)
{
    struct pr_slice clear = secret->bytes;
    if (secret->master != 0 || clear.len == 0)
        return 0;
    if (clear.len > CUST_OBJECT_MAX)
        return PR_ETOOBIG;
    unsigned char *out = pr_arena_alloc(arena, HEAD_BYTES + clear.len + TAG_BYTES);
    struct crypt c = {.owner = owner, .encrypts = true, .nonce = out + 1};
    out[0] = FORMAT;
    if (k == NULL || RAND_bytes(out + 1, NONCE_BYTES) != 1 || !wait_for_key(k, wait_ms, &c.key))
        return PR_EUNAVAIL;
    uint64_t id = c.key.id;
    if (!run_cipher(&c, clear, out + HEAD_BYTES))
        return PR_EUNAVAIL;
    memcpy(out + HEAD_BYTES + clear.len, c.tag, TAG_BYTES);
    *secret = (struct cust_secret){id, pr_slice(out, HEAD_BYTES + clear.len + TAG_BYTES)};
    return 0;
}

size_t sched_secrets_of(struct cust_object *o, struct cust_secret *ret[CUST_KEYS_MAX])
{
    size_t n = 0;
    for (; o->kind == CUST_DOMAIN && n < o->as_domain.n_keys; n++)
        ret[n] = &o->as_domain.keys[n].private_key;
    if (o->kind == CUST_WEBHOOK) {
        ret[n++] = &o->as_webhook.secret;
        ret[n++] = &o->as_webhook.previous_secret;
        ret[n++] = &o->as_webhook.authorization;
    }
    return n;
}

int sched_seal_object(struct keyring *k, struct cust_object *o, uint64_t wait_ms, struct pr_arena *arena)
{
    struct cust_secret *secrets[CUST_KEYS_MAX];
    for (size_t i = 0, n = sched_secrets_of(o, secrets); i < n; i++)
        PR_TRY(sched_seal(k, o, secrets[i], wait_ms, arena));
    return 0;
}

static bool copy_key(struct keyring *k, uint64_t id, struct master_key *ret)
{
    pthread_mutex_lock(&k->lock);
    const struct master_key *key = sched_keyring_key(k, id);
    if (key != NULL)
        *ret = *key;
    pthread_mutex_unlock(&k->lock);
    return key != NULL;
}

int sched_unseal(struct keyring *k, const struct cust_object *owner, const struct cust_secret *secret,
                 struct pr_arena *arena, struct pr_slice *ret_clear)
{
    struct pr_slice in = secret->bytes;
    if (secret->master == 0) {
        *ret_clear = pr_slice(pr_arena_cstr(arena, in), in.len);
        return 0;
    }
    if (in.len <= HEAD_BYTES + TAG_BYTES || in.len > INT32_MAX || in.ptr[0] != FORMAT)
        return PR_ECORRUPT;
    struct crypt c = {.owner = owner, .nonce = (const unsigned char *)in.ptr + 1};
    if (k == NULL || !sched_keyring_need(k, secret->master) || !copy_key(k, secret->master, &c.key))
        return PR_ENOTFOUND;
    size_t len = in.len - HEAD_BYTES - TAG_BYTES;
    unsigned char *out = pr_arena_zalloc(arena, len + 1);
    memcpy(c.tag, in.ptr + HEAD_BYTES + len, TAG_BYTES);
    if (!run_cipher(&c, pr_slice(in.ptr + HEAD_BYTES, len), out)) {
        pr_wipe(out, len);
        return PR_ECORRUPT;
    }
    *ret_clear = pr_slice(out, len);
    return 0;
}
