#include "common/join/admin_psk.h"

#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <zmq.h>

#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/conf/joined.h"
#include "common/join/token.h"
#include "common/sys/clock.h"

enum { KEY_BYTES = 32 };

struct both_keys {
    uint8_t caller[KEY_BYTES], scheduler[KEY_BYTES];
};

static bool decode_key(struct pr_slice z85, uint8_t ret[KEY_BYTES])
{
    char text[PR_KEY_TEXT + 1] = "";
    if (!pr_key_valid(z85))
        return false;
    memcpy(text, z85.ptr, PR_KEY_TEXT);
    bool decoded = zmq_z85_decode(ret, text) != NULL;
    pr_wipe(text, sizeof text);
    return decoded;
}

/* The hash of the X25519 secret and both public keys (RFC 7748 6.1). It sets our half of `keys`. */
static bool derive(const uint8_t secret[KEY_BYTES], bool as_caller, struct both_keys *keys,
                   uint8_t ret[PR_ADMIN_PSK_BYTES])
{
    struct {
        char label[sizeof "postrider-admin-psk"];
        uint8_t shared[KEY_BYTES];
        struct both_keys keys;
    } input = {.label = "postrider-admin-psk"};
    size_t len = KEY_BYTES;
    EVP_PKEY *ours = EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, secret, KEY_BYTES);
    EVP_PKEY *theirs =
        EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, as_caller ? keys->scheduler : keys->caller, KEY_BYTES);
    EVP_PKEY_CTX *context = ours == NULL || theirs == NULL ? NULL : EVP_PKEY_CTX_new(ours, NULL);
    bool derived = context != NULL &&
                   EVP_PKEY_get_raw_public_key(ours, as_caller ? keys->caller : keys->scheduler, &len) == 1 &&
                   EVP_PKEY_derive_init(context) == 1 && EVP_PKEY_derive_set_peer(context, theirs) == 1 &&
                   EVP_PKEY_derive(context, input.shared, &len) == 1;
    input.keys = *keys;
    derived = derived && EVP_Digest(&input, sizeof input, ret, NULL, EVP_sha256(), NULL) == 1;
    pr_wipe(&input, sizeof input);
    EVP_PKEY_CTX_free(context);
    EVP_PKEY_free(theirs);
    EVP_PKEY_free(ours);
    ERR_clear_error();
    return derived;
}

bool pr_admin_psk_accept(const struct pr_key_pair *own, struct pr_slice identity, uint8_t ret[PR_ADMIN_PSK_BYTES])
{
    struct both_keys keys = {0};
    uint8_t secret[KEY_BYTES];
    bool accepted = pr_hex_read(identity, KEY_BYTES, keys.caller) &&
                    decode_key(pr_slice_str(own->secret_key), secret) && derive(secret, false, &keys, ret);
    pr_wipe(secret, sizeof secret);
    return accepted;
}

static struct pr_admin_tls with_key(struct pr_admin_tls t, struct pr_slice key)
{
    struct both_keys keys = {0};
    uint8_t secret[KEY_BYTES];
    pr_random_bytes(secret, sizeof secret);
    if (!decode_key(key, keys.scheduler) || !derive(secret, true, &keys, t.psk))
        pr_random_bytes(t.psk, sizeof t.psk); /* nobody has it, so nothing is sent */
    pr_hex_write(keys.caller, KEY_BYTES, t.identity);
    pr_wipe(secret, sizeof secret);
    return t;
}

/* Schedulers' secrets come first, because whoever has the secret can pose as a scheduler. */
static struct pr_admin_tls with_join_secret(struct pr_admin_tls t, const struct pr_config *c)
{
    const struct pr_conf_join_secret *s = NULL;
    for (unsigned role = PR_ROLE_SCHEDULER; role <= PR_ROLE_DELIVERER && s == NULL; role++)
        s = pr_config_join_secret(c, role);
    if (s == NULL)
        return t;
    const struct pr_join_hash hash = pr_join_hash(pr_slice_str(s->secret));
    memcpy(t.psk, hash.bytes, sizeof t.psk);
    (void)snprintf(t.identity, sizeof t.identity, "%016" PRIx64, pr_join_id(hash.bytes));
    return t;
}

struct pr_admin_tls pr_admin_tls_to_key(const struct pr_config *c, struct pr_slice key)
{
    const struct pr_admin_tls t = pr_admin_tls_of(c);
    return t.on || (key.len == 0 && !pr_config_has_bus_keys(c)) ? t : with_key(t, key);
}

static bool is_same_port(const struct pr_hostport *a, const struct pr_hostport *b)
{
    return a->host != NULL && b->host != NULL && strcmp(a->host, b->host) == 0 && a->port == b->port;
}

bool pr_admin_is_own(const struct pr_config *c, const struct pr_hostport *at)
{
    return c->cluster.on && c->cluster.self != SIZE_MAX &&
           (is_same_port(at, &c->admin.scheduler) || is_same_port(at, &c->cluster.nodes[c->cluster.self].admin));
}

struct pr_admin_tls pr_admin_tls_to_address(const struct pr_config *c, const struct pr_hostport *to)
{
    const struct pr_admin_tls t = pr_admin_tls_of(c);
    if (t.on || to->host == NULL || !pr_config_has_bus_keys(c))
        return t;
    if (pr_admin_is_own(c, to)) { /* the call does not leave this machine, so it can do without the key */
        const char *key = c->cluster.nodes[c->cluster.self].key;
        return key == NULL ? t : with_key(t, pr_slice_str(key));
    }
    for (size_t i = 0; i < c->cluster.n_nodes; i++)
        if (is_same_port(to, &c->cluster.nodes[i].admin))
            return with_key(t, pr_slice_str(c->cluster.nodes[i].key));
    return with_join_secret(t, c);
}
