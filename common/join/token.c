#include "common/join/token.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <zmq.h>

#include "common/base/assert.h"
#include "common/base/hex.h"
#include "common/sys/clock.h"

enum { RANDOM_BYTES = 24 };

static const char prefix[] = "join-";

void pr_join_token_make(unsigned roles, struct pr_buf *out)
{
    uint8_t bytes[RANDOM_BYTES];
    pr_random_bytes(bytes, sizeof bytes);
    pr_buf_str(out, prefix);
    for (unsigned r = 0; r <= PR_ROLE_DELIVERER; r++)
        if ((roles & PR_ROLE_BIT(r)) != 0)
            pr_buf_char(out, pr_role_names[r][0]);
    pr_buf_char(out, '-');
    pr_hex_encode(pr_slice(bytes, sizeof bytes), out);
    pr_wipe(bytes, sizeof bytes);
}

unsigned pr_join_token_roles(struct pr_slice token)
{
    struct pr_slice digits;
    unsigned roles = 0;
    if (!pr_slice_starts(token, pr_slice_str(prefix)))
        return 0;
    struct pr_slice letters = pr_slice_cut(pr_slice_from(token, sizeof prefix - 1), '-', &digits);
    for (unsigned r = 0; r <= PR_ROLE_DELIVERER; r++)
        if (pr_slice_find(letters, pr_role_names[r][0]) != SIZE_MAX)
            roles |= PR_ROLE_BIT(r);
    return digits.len == (size_t)2 * RANDOM_BYTES ? roles : 0;
}

struct pr_join_hash pr_join_hash(struct pr_slice secret)
{
    struct pr_join_hash h;
    const unsigned char *done = SHA256((const unsigned char *)secret.ptr, secret.len, h.bytes);
    pr_assert(done != NULL);
    return h;
}

bool pr_join_hash_eq(const uint8_t *a, const uint8_t *b)
{
    return pr_slice_eq_secret(pr_slice(a, PR_JOIN_HASH_BYTES), pr_slice(b, PR_JOIN_HASH_BYTES));
}

uint64_t pr_join_id(const uint8_t hash[PR_JOIN_HASH_BYTES])
{
    const struct pr_join_hash again = pr_join_hash(pr_slice(hash, PR_JOIN_HASH_BYTES));
    uint64_t id = 0;
    for (size_t i = 0; i < sizeof id; i++)
        id = id << 8 | again.bytes[i];
    return id | 1;
}

int pr_join_shared_key(struct pr_slice secret, enum pr_role role, const char *name, struct pr_key_pair *ret)
{
    uint8_t bytes[SHA256_DIGEST_LENGTH];
    struct pr_buf label = {0};
    if (!pr_key_node_valid(pr_slice_str(name)))
        return PR_EINVAL;
    *ret = (struct pr_key_pair){.role = role};
    memcpy(ret->node, name, strlen(name) + 1);
    pr_buf_printf(&label, "postrider-bus-key:%s", pr_role_names[role]);
    bool made =
        HMAC(EVP_sha256(), secret.ptr, (int)secret.len, (const uint8_t *)label.ptr, label.len, bytes, NULL) != NULL &&
        zmq_z85_encode(ret->secret_key, bytes, sizeof bytes) != NULL &&
        zmq_curve_public(ret->public_key, ret->secret_key) == 0;
    pr_wipe(bytes, sizeof bytes);
    pr_buf_fini(&label);
    return made ? 0 : PR_EUNAVAIL;
}

unsigned pr_join_roles_parse(struct pr_slice text)
{
    unsigned roles = 0;
    while (text.len > 0) {
        enum pr_role role;
        if (!pr_role_parse(pr_slice_cut(text, ',', &text), &role) || role > PR_ROLE_DELIVERER)
            return 0;
        roles |= PR_ROLE_BIT(role);
    }
    return roles;
}

void pr_join_roles_print(unsigned roles, struct pr_buf *out)
{
    const char *comma = "";
    for (unsigned r = 0; r <= PR_ROLE_DELIVERER; r++) {
        if ((roles & PR_ROLE_BIT(r)) == 0)
            continue;
        pr_buf_printf(out, "%s%s", comma, pr_role_names[r]);
        comma = ",";
    }
}
