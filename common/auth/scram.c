#include "common/auth/scram.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include "common/base/assert.h"
#include "common/base/base64.h"
#include "common/base/scan.h"
#include "common/mail/text.h"

enum { NEW_SALT_BYTES = 16, NAME_MAX_BYTES = 255, TYPE_MAX = 32 };

static const char tag[] = "SCRAM-SHA-256$";

/* ---- keys ---- */

static void hmac(struct pr_slice key, struct pr_slice data, char out[PR_SCRAM_KEY_BYTES])
{
    unsigned n = PR_SCRAM_KEY_BYTES;
    pr_assert(key.len <= INT32_MAX);
    const unsigned char *ok = HMAC(EVP_sha256(), key.ptr, (int)key.len, (const unsigned char *)data.ptr, data.len,
                                   (unsigned char *)out, &n);
    pr_assert(ok != NULL && n == PR_SCRAM_KEY_BYTES);
}

static void sha256(struct pr_slice data, char out[PR_SCRAM_KEY_BYTES])
{
    int ok = EVP_Digest(data.ptr, data.len, (unsigned char *)out, NULL, EVP_sha256(), NULL);
    pr_assert(ok == 1);
}

static struct pr_slice key_slice(const char key[PR_SCRAM_KEY_BYTES])
{
    return pr_slice(key, PR_SCRAM_KEY_BYTES);
}

void pr_scram_derive_client(struct pr_slice password, struct pr_slice salt, uint32_t iterations, struct pr_scram_keys *ret,
                            char ret_client[PR_SCRAM_KEY_BYTES])
{
    char salted[PR_SCRAM_KEY_BYTES];
    pr_assert(salt.len > 0 && salt.len <= PR_SCRAM_SALT_MAX && password.len <= INT32_MAX && iterations <= INT32_MAX);
    int ok = PKCS5_PBKDF2_HMAC(password.ptr, (int)password.len, (const unsigned char *)salt.ptr, (int)salt.len,
                               (int)iterations, EVP_sha256(), sizeof salted, (unsigned char *)salted);
    pr_assert(ok == 1);
    ret->iterations = iterations;
    ret->salt_len = salt.len;
    memcpy(ret->salt, salt.ptr, salt.len);
    hmac(key_slice(salted), PR_SLICE_LIT("Client Key"), ret_client);
    sha256(key_slice(ret_client), ret->stored);
    hmac(key_slice(salted), PR_SLICE_LIT("Server Key"), ret->server);
    pr_wipe(salted, sizeof salted);
}

void pr_scram_derive(struct pr_slice password, struct pr_slice salt, uint32_t iterations, struct pr_scram_keys *ret)
{
    char client[PR_SCRAM_KEY_BYTES];
    pr_scram_derive_client(password, salt, iterations, ret, client);
    pr_wipe(client, sizeof client);
}

void pr_scram_prove(const struct pr_scram_keys *k, const char client[PR_SCRAM_KEY_BYTES], struct pr_slice auth_message,
                    char ret_proof[PR_SCRAM_KEY_BYTES], char ret_signature[PR_SCRAM_KEY_BYTES])
{
    hmac(key_slice(k->stored), auth_message, ret_proof);
    for (size_t i = 0; i < PR_SCRAM_KEY_BYTES; i++)
        ret_proof[i] = (char)(ret_proof[i] ^ client[i]);
    hmac(key_slice(k->server), auth_message, ret_signature);
}

int pr_scram_make(struct pr_slice password, struct pr_scram_keys *ret)
{
    unsigned char salt[NEW_SALT_BYTES];
    if (RAND_bytes(salt, sizeof salt) != 1)
        return PR_EIO;
    pr_scram_derive(password, pr_slice(salt, sizeof salt), PR_SCRAM_ITERATIONS, ret);
    return 0;
}

void pr_scram_fake(struct pr_slice secret, struct pr_slice login, struct pr_scram_keys *ret)
{
    char salt[PR_SCRAM_KEY_BYTES];
    *ret = (struct pr_scram_keys){.iterations = PR_SCRAM_ITERATIONS, .salt_len = NEW_SALT_BYTES};
    hmac(secret, login, salt);
    memcpy(ret->salt, salt, NEW_SALT_BYTES);
}

void pr_scram_format(const struct pr_scram_keys *k, struct pr_buf *out)
{
    pr_buf_str(out, tag);
    pr_buf_u64(out, k->iterations);
    pr_buf_char(out, ':');
    pr_mail_base64_encode(pr_slice(k->salt, k->salt_len), out);
    pr_buf_char(out, '$');
    pr_mail_base64_encode(key_slice(k->stored), out);
    pr_buf_char(out, ':');
    pr_mail_base64_encode(key_slice(k->server), out);
}

/* Decodes into a field of `max` bytes; PR_EPARSE unless it holds min to max bytes. */
static int decode(struct pr_slice text, char *field, size_t min, size_t max, size_t *ret_len)
{
    struct pr_buf b = {NULL, 0, 0};
    int rc = pr_mail_base64_decode(text, &b);
    if (rc == 0 && (b.len < min || b.len > max))
        rc = PR_EPARSE;
    if (rc == 0 && b.len > 0)
        memcpy(field, b.ptr, b.len);
    if (rc == 0)
        *ret_len = b.len;
    pr_buf_wipe(&b);
    return rc;
}

int pr_scram_parse(struct pr_slice text, struct pr_scram_keys *ret)
{
    struct pr_scram_keys k = {0};
    struct pr_slice head, tail, salt, server;
    size_t n;
    if (!pr_slice_starts(text, pr_slice_str(tag)))
        return PR_EPARSE;
    head = pr_slice_cut(pr_slice_from(text, sizeof tag - 1), '$', &tail);
    struct pr_slice iterations = pr_slice_cut(head, ':', &salt);
    struct pr_slice stored = pr_slice_cut(tail, ':', &server);
    if (pr_parse_u32(iterations, PR_SCRAM_ITERATIONS_MAX, &k.iterations) != 0 || k.iterations < PR_SCRAM_ITERATIONS_MIN ||
        decode(salt, k.salt, 1, sizeof k.salt, &k.salt_len) != 0 ||
        decode(stored, k.stored, sizeof k.stored, sizeof k.stored, &n) != 0 ||
        decode(server, k.server, sizeof k.server, sizeof k.server, &n) != 0)
        return PR_EPARSE;
    *ret = k;
    return 0;
}

/* ---- messages ---- */

/* saslname (RFC 5802 7): "=2C" and "=3D" stand for the comma and the equals sign. */
static int decode_name(struct pr_slice in, struct pr_buf *out)
{
    size_t start = out->len;
    for (size_t i = 0; i < in.len; i++) {
        if (in.ptr[i] != '=') {
            pr_buf_char(out, in.ptr[i]);
        } else if (pr_slice_starts(pr_slice_from(in, i), PR_SLICE_LIT("=2C"))) {
            pr_buf_char(out, ',');
            i += 2;
        } else if (pr_slice_starts(pr_slice_from(in, i), PR_SLICE_LIT("=3D"))) {
            pr_buf_char(out, '=');
            i += 2;
        } else {
            return PR_EPARSE;
        }
    }
    struct pr_slice name = pr_slice_from(pr_buf_slice(out), start);
    return name.len > 0 && name.len <= NAME_MAX_BYTES && pr_mail_text_valid(name) ? 0 : PR_EPARSE;
}

/* printable: %x21-2B / %x2D-7E */
static bool nonce_valid(struct pr_slice s)
{
    return pr_all_printable(s, " ,") && s.len > 0 && s.len <= PR_SCRAM_NONCE_MAX;
}

static bool type_valid(struct pr_slice s)
{
    return pr_all_alnum(s, ".-") && s.len > 0 && s.len <= TYPE_MAX;
}

/* Takes the value of the first attribute, which must be `name`, and the comma after it. */
static bool scram_take(struct pr_slice *rest, char name, struct pr_slice *ret_value)
{
    struct pr_slice next;
    struct pr_slice item = pr_slice_cut(*rest, ',', &next);
    if (item.len < 2 || item.ptr[0] != name || item.ptr[1] != '=')
        return false;
    *ret_value = pr_slice_from(item, 2);
    *rest = next;
    return true;
}

/* gs2-header: binding flag, comma, optional authzid, comma. */
static int parse_gs2(struct pr_slice message, struct pr_buf *names, size_t *ret_authzid, struct pr_scram_first *f)
{
    struct pr_slice rest;
    struct pr_slice flag = pr_slice_cut(message, ',', &rest);
    f->binding = flag.len > 0 ? flag.ptr[0] : '\0';
    if (f->binding == 'p') {
        if (flag.len < 2 || flag.ptr[1] != '=' || !type_valid(pr_slice_from(flag, 2)))
            return PR_EPARSE;
        f->binding_type = pr_slice_from(flag, 2);
    } else if (flag.len != 1 || (f->binding != 'n' && f->binding != 'y')) {
        return PR_EPARSE;
    }
    size_t comma = pr_slice_find(rest, ',');
    if (comma == SIZE_MAX)
        return PR_EPARSE;
    struct pr_slice authzid = pr_slice_head(rest, comma);
    if (authzid.len > 0 && (!pr_slice_starts(authzid, PR_SLICE_LIT("a=")) ||
                            decode_name(pr_slice_from(authzid, 2), names) != 0))
        return PR_EPARSE;
    *ret_authzid = names->len;
    f->bare = pr_slice_from(rest, comma + 1);
    f->gs2 = pr_slice_head(message, message.len - f->bare.len);
    return 0;
}

int pr_scram_parse_first(struct pr_slice message, struct pr_buf *names, struct pr_scram_first *ret)
{
    struct pr_scram_first f = {.binding = '\0'};
    struct pr_slice name;
    size_t authzid_len;
    pr_buf_clear(names);
    int rc = parse_gs2(message, names, &authzid_len, &f);
    if (rc != 0)
        return rc;
    struct pr_slice rest = f.bare;
    /* "m=" announces a mandatory extension, and none is supported. */
    if (!scram_take(&rest, 'n', &name) || decode_name(name, names) != 0 || !scram_take(&rest, 'r', &f.nonce) || !nonce_valid(f.nonce))
        return PR_EPARSE;
    f.authzid = pr_slice_head(pr_buf_slice(names), authzid_len);
    f.login = pr_slice_from(pr_buf_slice(names), authzid_len);
    *ret = f;
    return 0;
}

int pr_scram_parse_final(struct pr_slice message, struct pr_scram_final *ret)
{
    struct pr_scram_final f = {.nonce = {NULL, 0}};
    struct pr_slice rest = message, proof;
    size_t n, at = pr_slice_rfind(message, ',');
    if (at == SIZE_MAX || !scram_take(&rest, 'c', &f.binding) || !scram_take(&rest, 'r', &f.nonce))
        return PR_EPARSE;
    f.without_proof = pr_slice_head(message, at);
    rest = pr_slice_from(message, at + 1);
    if (f.nonce.ptr + f.nonce.len > message.ptr + at || !scram_take(&rest, 'p', &proof) ||
        decode(proof, f.proof, sizeof f.proof, sizeof f.proof, &n) != 0)
        return PR_EPARSE;
    *ret = f;
    return 0;
}

bool pr_scram_check(const struct pr_scram_keys *k, struct pr_slice auth_message, const char proof[PR_SCRAM_KEY_BYTES],
                    char ret_signature[PR_SCRAM_KEY_BYTES])
{
    char client[PR_SCRAM_KEY_BYTES], stored[PR_SCRAM_KEY_BYTES];
    hmac(key_slice(k->stored), auth_message, client);
    for (size_t i = 0; i < sizeof client; i++)
        client[i] = (char)(client[i] ^ proof[i]);
    sha256(key_slice(client), stored);
    bool ok = pr_slice_eq_secret(key_slice(stored), key_slice(k->stored));
    hmac(key_slice(k->server), auth_message, ret_signature);
    pr_wipe(client, sizeof client);
    return ok;
}
