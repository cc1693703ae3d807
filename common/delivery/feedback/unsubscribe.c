#include "common/delivery/feedback/unsubscribe.h"

#include <openssl/evp.h>

#include "common/base/base64.h"

enum { VERSION = 1, TAG_LEN = 16, PLAIN_MIN = 23, PLAIN_MAX = UNSUBSCRIBE_TOKEN_MAX / 4 * 3 - TAG_LEN };

enum { FOLD_AT = 76 };

/* Each use has its own key, so that the field's token does not work as a link. */
static const char for_link[] = "unsubscribe", for_field[] = "recipient", for_relay[] = "relay", for_view[] = "view";

/* Encrypting writes the tag, decrypting checks it. */
static bool run_cipher(struct pr_slice secret, const char *use, bool encrypt, struct pr_slice in, uint8_t tag[TAG_LEN],
                       uint8_t *out)
{
    uint8_t key[FEEDBACK_MAC_LEN];
    int n = 0;
    EVP_CIPHER *cipher = EVP_CIPHER_fetch(NULL, "AES-128-SIV", NULL);
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    bool ok = cipher != NULL && ctx != NULL && pr_feedback_mac(secret, pr_slice_str(use), key) &&
              EVP_CipherInit_ex2(ctx, cipher, key, NULL, encrypt, NULL) == 1 &&
              (encrypt || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, TAG_LEN, tag) == 1) &&
              EVP_CipherUpdate(ctx, out, &n, (const uint8_t *)in.ptr, (int)in.len) == 1 && EVP_CipherFinal_ex(ctx, out + n, &n) == 1 &&
              (!encrypt || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, TAG_LEN, tag) == 1);
    pr_wipe(key, sizeof key);
    EVP_CIPHER_CTX_free(ctx);
    EVP_CIPHER_free(cipher);
    return ok;
}

/* ---- tokens ---- */

static bool make_token(const struct feedback_keys *keys, const char *use, const struct unsubscribe_wish *w,
                       struct pr_buf *out)
{
    uint8_t raw[TAG_LEN + PLAIN_MAX];
    struct pr_buf plain = {0};
    pr_buf_u8(&plain, VERSION);
    pr_buf_u8(&plain, w->shard);
    pr_buf_le64(&plain, w->msg_id);
    pr_buf_le32(&plain, w->group);
    pr_buf_u8(&plain, w->class_);
    pr_buf_len16(&plain, w->tenant);
    pr_buf_len16(&plain, w->list);
    pr_buf_len16(&plain, w->address);
    pr_buf_len16(&plain, plain.len + 2 + w->campaign.len <= PLAIN_MAX ? w->campaign : PR_SLICE_LIT(""));
    bool has_sender = w->sender.len > 0 && plain.len + 4 + w->tags.len + w->sender.len <= PLAIN_MAX;
    if (has_sender || (w->tags.len > 0 && plain.len + 2 + w->tags.len <= PLAIN_MAX))
        pr_buf_len16(&plain, w->tags);
    if (has_sender)
        pr_buf_len16(&plain, w->sender);
    bool ok = keys->n > 0 && w->shard <= UINT8_MAX && plain.len <= PLAIN_MAX &&
              run_cipher(keys->secrets[0], use, true, pr_buf_slice(&plain), raw, raw + TAG_LEN);
    if (ok)
        pr_base64url_encode(pr_slice(raw, TAG_LEN + plain.len), out);
    pr_buf_fini(&plain);
    return ok;
}

bool pr_unsubscribe_token(const struct feedback_keys *keys, const struct unsubscribe_wish *w, struct pr_buf *out)
{
    return make_token(keys, for_link, w, out);
}

void pr_recipient_field(const struct feedback_keys *keys, const struct unsubscribe_wish *w, struct pr_buf *out)
{
    struct pr_buf token = {0};
    if (make_token(keys, for_field, w, &token))
        pr_buf_str(out, RECIPIENT_FIELD ":");
    for (size_t at = 0, n = FOLD_AT - strlen(RECIPIENT_FIELD); at < token.len; at += n, n = FOLD_AT)
        pr_buf_printf(out, " %.*s\r\n", PR_SLICE_ARG(pr_slice_head(pr_slice_from(pr_buf_slice(&token), at), n)));
    pr_buf_fini(&token);
}

bool pr_unsubscribe_link(const struct feedback_keys *keys, const struct unsubscribe_wish *w, struct pr_slice url, struct pr_buf *out)
{
    size_t before = out->len;
    pr_buf_printf(out, "%.*s%s", PR_SLICE_ARG(url), pr_slice_iends(url, PR_SLICE_LIT("/")) ? "" : "/");
    if (pr_unsubscribe_token(keys, w, out))
        return true;
    out->len = before;
    return false;
}

void pr_unsubscribe_fields(struct pr_slice link, struct pr_buf *out)
{
    pr_buf_printf(out, "List-Unsubscribe: <%.*s>\r\nList-Unsubscribe-Post: List-Unsubscribe=One-Click\r\n", PR_SLICE_ARG(link));
}

static bool parse(struct pr_slice plain, struct unsubscribe_wish *ret)
{
    uint8_t version = 0, shard = 0, class_ = 0;
    bool ok = pr_get_u8(&plain, &version) == 0 && version == VERSION && pr_get_u8(&plain, &shard) == 0 &&
              pr_get_le64(&plain, &ret->msg_id) == 0 && pr_get_le32(&plain, &ret->group) == 0 && pr_get_u8(&plain, &class_) == 0 &&
              class_ < MAIL_CLASS_NR && pr_get_len16(&plain, &ret->tenant) == 0 &&
              pr_get_len16(&plain, &ret->list) == 0 && pr_get_len16(&plain, &ret->address) == 0 && pr_get_len16(&plain, &ret->campaign) == 0;
    ret->shard = shard;
    ret->class_ = (enum mail_class)class_;
    ret->tags = ret->sender = PR_SLICE_LIT("");
    return ok && (plain.len == 0 || pr_get_len16(&plain, &ret->tags) == 0) &&
           (plain.len == 0 || pr_get_len16(&plain, &ret->sender) == 0);
}

static bool read_token(const struct feedback_keys *keys, const char *use, struct pr_slice token, struct pr_buf *room,
                       struct unsubscribe_wish *ret)
{
    struct pr_buf raw = {0};
    bool ok = false;
    pr_buf_clear(room);
    if (token.len <= UNSUBSCRIBE_TOKEN_MAX && pr_base64url_decode(token, &raw) && raw.len >= TAG_LEN + PLAIN_MIN) {
        struct pr_slice secret_text = pr_slice_from(pr_buf_slice(&raw), TAG_LEN);
        uint8_t *plain = (uint8_t *)pr_buf_reserve(room, secret_text.len);
        for (size_t i = 0; i < keys->n && !ok; i++)
            ok = run_cipher(keys->secrets[i], use, false, secret_text, (uint8_t *)raw.ptr, plain);
        room->len = ok ? secret_text.len : 0;
    }
    pr_buf_fini(&raw);
    return ok && parse(pr_buf_slice(room), ret);
}

bool pr_unsubscribe_read(const struct feedback_keys *keys, struct pr_slice token, struct pr_buf *room,
                         struct unsubscribe_wish *ret)
{
    return read_token(keys, for_link, token, room, ret);
}

bool pr_view_link(const struct feedback_keys *keys, const struct unsubscribe_wish *w, struct pr_slice url, struct pr_buf *out)
{
    const size_t before = out->len;
    pr_buf_printf(out, "%.*s%s" VIEW_LINK_PREFIX, PR_SLICE_ARG(url), pr_slice_iends(url, PR_SLICE_LIT("/")) ? "" : "/");
    const bool made = make_token(keys, for_view, w, out);
    out->len = made ? out->len : before;
    return made;
}

bool pr_view_read(const struct feedback_keys *keys, struct pr_slice token, struct pr_buf *room, struct unsubscribe_wish *ret)
{
    return read_token(keys, for_view, token, room, ret);
}

bool pr_relay_token(const struct feedback_keys *keys, const struct unsubscribe_wish *w, struct pr_buf *out)
{
    return make_token(keys, for_relay, w, out);
}

bool pr_relay_token_read(const struct feedback_keys *keys, struct pr_slice token, struct pr_buf *room,
                         struct unsubscribe_wish *ret)
{
    return read_token(keys, for_relay, token, room, ret);
}

bool pr_recipient_field_read(const struct feedback_keys *keys, struct pr_slice value, struct pr_buf *room,
                             struct unsubscribe_wish *ret)
{
    char token[UNSUBSCRIBE_TOKEN_MAX + 1];
    size_t n = 0;
    for (size_t i = 0; i < value.len && n < sizeof token; i++)
        if ((unsigned char)value.ptr[i] > ' ')
            token[n++] = value.ptr[i];
    return n > 0 && read_token(keys, for_field, pr_slice(token, n), room, ret);
}

/* Without escapes, both encodings have name and value as they are. The token proves the right; this only tells a click from a program that
 * posts to any link. */
bool pr_unsubscribe_is_asked(struct pr_slice body)
{
    size_t name = pr_slice_find_slice(body, PR_SLICE_LIT("List-Unsubscribe"));
    return name != SIZE_MAX && pr_slice_find_slice(pr_slice_from(body, name), PR_SLICE_LIT("One-Click")) != SIZE_MAX;
}
