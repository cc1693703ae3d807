#include "common/delivery/feedback/tracking.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>

#include "common/base/alloc.h"
#include "common/base/base64.h"
#include "common/mail/heard.h"
#include "common/mail/mime/html_links.h"

enum { NAME_LEN = 11, PROOF_LEN = 10, PREFIX_LEN = 2 };

bool pr_tracking_signer_init(struct tracking_signer *s, struct pr_slice secret)
{
    char digest[] = "SHA256";
    const OSSL_PARAM params[] = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0), OSSL_PARAM_END};
    EVP_MAC *hmac = EVP_MAC_fetch(NULL, "HMAC", NULL);
    s->mac = hmac == NULL ? NULL : EVP_MAC_CTX_new(hmac);
    EVP_MAC_free(hmac);
    return s->mac != NULL && EVP_MAC_init(s->mac, (const uint8_t *)secret.ptr, secret.len, params) == 1;
}

void pr_tracking_signer_fini(struct tracking_signer *s)
{
    EVP_MAC_CTX_free(s->mac);
    s->mac = NULL;
}

/* As pr_feedback_mac, which would prepare the key again for each link of a letter. */
static bool prove(struct tracking_signer *s, struct pr_slice name, struct pr_slice target,
                  uint8_t ret[FEEDBACK_MAC_LEN])
{
    const struct pr_slice parts[] = {PR_SLICE_LIT("track "), name, target};
    bool ok = EVP_MAC_init(s->mac, NULL, 0, NULL) == 1;
    for (size_t i = 0; i < PR_ARRAY_LEN(parts); i++)
        ok = ok && EVP_MAC_update(s->mac, (const uint8_t *)parts[i].ptr, parts[i].len) == 1;
    return ok && EVP_MAC_final(s->mac, ret, &(size_t){0}, FEEDBACK_MAC_LEN) == 1;
}

void pr_tracking_link(struct tracking_signer *s, struct pr_slice url, struct tracked_mail mail, struct pr_slice target,
                      struct pr_buf *out)
{
    uint8_t proof[FEEDBACK_MAC_LEN];
    struct pr_buf token = {0};
    pr_buf_u8(&token, mail.shard);
    pr_buf_le64(&token, mail.msg_id);
    pr_buf_le16(&token, mail.group);
    if (prove(s, pr_buf_slice(&token), target, proof)) {
        pr_buf_add(&token, pr_slice(proof, PROOF_LEN));
        pr_buf_add(out, pr_slice_head(url, url.len - pr_slice_iends(url, PR_SLICE_LIT("/"))));
        pr_buf_str(out, target.len > 0 ? "/c." : "/o.");
        pr_base64url_encode(pr_buf_slice(&token), out);
        pr_buf_str(out, target.len > 0 ? "." : "");
        pr_base64url_encode(target, out);
    }
    pr_buf_fini(&token);
}

bool pr_tracking_is_link(struct pr_slice segment)
{
    return pr_slice_starts(segment, PR_SLICE_LIT("c.")) || pr_slice_starts(segment, PR_SLICE_LIT("o."));
}

static bool is_target(struct pr_slice text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.ptr[i] <= ' ' || text.ptr[i] > '~')
            return false;
    return text.len <= MAIL_LINK_TARGET_MAX &&
           (pr_slice_istarts(text, PR_SLICE_LIT("https://")) || pr_slice_istarts(text, PR_SLICE_LIT("http://")));
}

static bool is_proven(struct pr_slice secret, struct pr_slice token, struct pr_slice target)
{
    struct tracking_signer s;
    uint8_t proof[FEEDBACK_MAC_LEN];
    const bool proven = pr_tracking_signer_init(&s, secret) &&
                        prove(&s, pr_slice_head(token, NAME_LEN), target, proof) &&
                        CRYPTO_memcmp(proof, token.ptr + NAME_LEN, PROOF_LEN) == 0;
    pr_tracking_signer_fini(&s);
    return proven;
}

enum tracking_proof pr_tracking_read(const struct feedback_keys *keys, struct pr_slice segment,
                                     struct tracked_mail *ret, struct pr_buf *target)
{
    struct pr_buf token = {0};
    struct pr_slice rest;
    pr_buf_clear(target);
    if (!pr_tracking_is_link(segment))
        return TRACKING_MALFORMED;
    bool ok =
        pr_base64url_decode(pr_slice_cut(pr_slice_from(segment, PREFIX_LEN), '.', &rest), &token) &&
        token.len == NAME_LEN + PROOF_LEN &&
        (segment.ptr[0] == 'o' ? rest.len == 0 : pr_base64url_decode(rest, target) && is_target(pr_buf_slice(target)));
    rest = pr_buf_slice(&token);
    ok = ok && pr_get_u8(&rest, &ret->shard) == 0 && pr_get_le64(&rest, &ret->msg_id) == 0 &&
         pr_get_le16(&rest, &ret->group) == 0;
    enum tracking_proof proof = ok ? TRACKING_UNPROVEN : TRACKING_MALFORMED;
    for (size_t i = 0; i < keys->n && proof == TRACKING_UNPROVEN; i++)
        if (is_proven(keys->secrets[i], pr_buf_slice(&token), pr_buf_slice(target)))
            proof = TRACKING_PROVEN;
    if (!ok)
        pr_buf_clear(target);
    pr_buf_fini(&token);
    return proof;
}

static bool has_word(struct pr_slice text, struct pr_slice word)
{
    for (; text.len >= word.len; text = pr_slice_from(text, 1))
        if (pr_slice_istarts(text, word))
            return true;
    return false;
}

/* The picture proxies of Gmail and Yahoo ask when a person opens the mail. Apple's asks when it arrives, and has this
 * short name. */
unsigned pr_tracking_machine(struct pr_slice method, struct pr_slice user_agent, bool is_prefetch)
{
    static const char programs[] = "bot/ bot- crawler spider scanner preview headless python curl/ wget/ java/ "
                                   "go-http httpclient libwww barracuda proofpoint mimecast externalhit";
    enum { LOOKED_AT = 300 };
    if (is_prefetch || pr_slice_eq_str(user_agent, "Mozilla/5.0"))
        return MAIL_BY_PREFETCH;
    bool is_program = user_agent.len == 0 || !pr_slice_eq_str(method, "GET");
    for (struct pr_slice rest = PR_SLICE_LIT(programs); rest.len > 0 && !is_program;)
        is_program = has_word(pr_slice_head(user_agent, LOOKED_AT), pr_slice_cut(rest, ' ', &rest));
    return is_program ? MAIL_BY_SCANNER : 0;
}
