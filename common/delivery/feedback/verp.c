#include "common/delivery/feedback/verp.h"

enum { NAME_LEN = 15, SIGNATURE_LEN = 10, RAW_LEN = NAME_LEN + SIGNATURE_LEN, DAY_MS = 24 * 60 * 60 * 1000 };
_Static_assert(RAW_LEN * 8 == VERP_TOKEN_LEN * 5, "no bit of a token is unsigned");

static const char digits[] = "abcdefghijklmnopqrstuvwxyz234567"; /* RFC 4648 6 */

static void encode(const uint8_t raw[RAW_LEN], struct pr_buf *out)
{
    unsigned bits = 0, n = 0;
    for (size_t i = 0; i < RAW_LEN; i++)
        for (bits = (bits & 0xff) << 8 | raw[i], n += 8; n >= 5; n -= 5)
            pr_buf_char(out, digits[bits >> (n - 5) & 31]);
}

static bool decode(struct pr_slice token, uint8_t ret[RAW_LEN])
{
    unsigned bits = 0, n = 0;
    if (token.len != VERP_TOKEN_LEN)
        return false;
    for (size_t i = 0; i < token.len; i++) {
        size_t digit = pr_slice_find(PR_SLICE_LIT(digits), pr_lower(token.ptr[i]));
        if (digit == SIZE_MAX)
            return false;
        bits = (bits & 0xff) << 5 | (unsigned)digit;
        n += 5;
        if (n >= 8) {
            n -= 8;
            *ret++ = (uint8_t)(bits >> n);
        }
    }
    return true;
}

static void put(uint8_t *at, size_t len, uint64_t value)
{
    for (; len > 0; value >>= 8)
        at[--len] = (uint8_t)value;
}

static uint64_t get(const uint8_t *at, size_t len)
{
    uint64_t value = 0;
    for (size_t i = 0; i < len; i++)
        value = value << 8 | at[i];
    return value;
}

/* domain: empty for the field. */
static bool sign(struct pr_slice secret, const uint8_t name[NAME_LEN], struct pr_slice domain, uint8_t ret[FEEDBACK_MAC_LEN])
{
    struct pr_buf text = {0};
    pr_buf_str(&text, "verp ");
    pr_buf_append(&text, name, NAME_LEN);
    if (domain.len > 0)
        pr_mail_domain_normalize(domain, &text);
    bool ok = pr_feedback_mac(secret, pr_buf_slice(&text), ret);
    pr_buf_fini(&text);
    return ok;
}

static bool make(const struct verp_rules *r, const struct verp_name *name, pr_wall sent, struct pr_slice domain, uint8_t ret[RAW_LEN])
{
    uint8_t mac[FEEDBACK_MAC_LEN];
    if (r->keys.n == 0 || name->shard > UINT8_MAX || name->group >= 1u << 24 || name->index > UINT8_MAX)
        return false;
    put(ret, 1, name->shard);
    put(ret + 1, 8, name->msg_id);
    put(ret + 9, 3, name->group);
    put(ret + 12, 1, name->index);
    put(ret + 13, 2, (uint64_t)sent.ms / DAY_MS);
    if (!sign(r->keys.secrets[0], ret, domain, mac))
        return false;
    memcpy(ret + NAME_LEN, mac, SIGNATURE_LEN);
    return true;
}

bool pr_verp_address(const struct verp_rules *r, const struct verp_name *name, pr_wall sent, struct pr_slice domain, struct pr_buf *out)
{
    uint8_t raw[RAW_LEN];
    if (domain.len == 0 || !make(r, name, sent, domain, raw))
        return false;
    pr_buf_add(out, r->prefix);
    pr_buf_char(out, '-');
    encode(raw, out);
    pr_buf_char(out, '@');
    pr_mail_domain_normalize(domain, out);
    return true;
}

bool pr_verp_field(const struct verp_rules *r, const struct verp_name *name, pr_wall sent, struct pr_buf *out)
{
    uint8_t raw[RAW_LEN];
    if (!make(r, name, sent, PR_SLICE_LIT(""), raw))
        return false;
    pr_buf_str(out, VERP_FIELD ": ");
    encode(raw, out);
    pr_buf_str(out, "\r\n");
    return true;
}

static enum verp_result read_token(const struct verp_rules *r, struct pr_slice token, struct pr_slice domain, pr_wall now, struct verp_name *ret)
{
    uint8_t raw[RAW_LEN] = {0}, mac[FEEDBACK_MAC_LEN];
    bool good = false;
    if (!decode(token, raw))
        return VERP_OTHER;
    for (size_t i = 0; i < r->keys.n && !good; i++)
        good = sign(r->keys.secrets[i], raw, domain, mac) &&
               pr_slice_eq_secret(pr_slice(mac, SIGNATURE_LEN), pr_slice(raw + NAME_LEN, SIGNATURE_LEN));
    if (!good)
        return VERP_FORGED;
    *ret = (struct verp_name){(uint32_t)get(raw, 1), get(raw + 1, 8), (uint32_t)get(raw + 9, 3), (uint32_t)get(raw + 12, 1)};
    return (uint64_t)now.ms / DAY_MS > get(raw + 13, 2) + r->max_age_ms / DAY_MS ? VERP_OLD : VERP_OK;
}

enum verp_result pr_verp_read_address(const struct verp_rules *r, struct pr_slice mailbox, pr_wall now, struct verp_name *ret)
{
    char room[MAIL_LOCAL_MAX];
    size_t at = pr_slice_rfind(mailbox, '@');
    if (at <= VERP_TOKEN_LEN || at > MAIL_LOCAL_MAX || at + 1 == mailbox.len)
        return VERP_OTHER;
    struct pr_slice local = pr_mail_local_plain(pr_slice_head(mailbox, at), room);
    if (local.len <= VERP_TOKEN_LEN || local.ptr[local.len - VERP_TOKEN_LEN - 1] != '-')
        return VERP_OTHER;
    enum verp_result result = read_token(r, pr_slice_from(local, local.len - VERP_TOKEN_LEN), pr_slice_from(mailbox, at + 1), now, ret);
    /* Other programs write long tokens too. */
    bool has_prefix = pr_slice_ieq(pr_slice_head(local, local.len - VERP_TOKEN_LEN - 1), r->prefix);
    return result == VERP_FORGED && !has_prefix ? VERP_OTHER : result;
}

enum verp_result pr_verp_read_field(const struct verp_rules *r, struct pr_slice value, pr_wall now, struct verp_name *ret)
{
    while (value.len > 0 && (unsigned char)value.ptr[0] <= ' ')
        value = pr_slice_from(value, 1);
    while (value.len > 0 && (unsigned char)value.ptr[value.len - 1] <= ' ')
        value.len--;
    return read_token(r, value, PR_SLICE_LIT(""), now, ret);
}
