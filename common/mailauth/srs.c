#include "common/mailauth/srs.h"

#include "common/base/alloc.h"
#include "common/mailauth/dkim/hmac.h"

enum { DAY_MS = 86400000, DAYS = 1024 /* two digits of base 32 */, TAG_LEN = 4, EARLIER_DAYS_MAX = 4 };
static const char base32[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

/* The text between the quotes of a quoted local part. */
static struct pr_slice unquoted(struct pr_slice local, bool *ret_quoted)
{
    *ret_quoted = local.len >= 2 && local.ptr[0] == '"';
    return *ret_quoted ? pr_slice(local.ptr + 1, local.len - 2) : local;
}

static bool has_tag(struct pr_slice local, const char *tag)
{
    return local.len > TAG_LEN && pr_slice_istarts(local, pr_slice_str(tag)) && memchr("=+-", local.ptr[TAG_LEN], 3) != NULL;
}

/* Everything is taken in lower case, because some hosts change the case of an address. */
static bool make_hash(struct pr_slice secret, const struct pr_slice *parts, size_t n, struct pr_buf *out)
{
    struct pr_buf text = {0};
    for (size_t i = 0; i < n; i++)
        for (size_t k = 0; k < parts[i].len; k++)
            pr_buf_char(&text, pr_lower(parts[i].ptr[k]));
    bool ok = secret.len > 0 && pr_dkim_hmac_sha1(secret, pr_buf_slice(&text), out);
    pr_buf_fini(&text);
    return ok;
}

/* Some hosts refuse senders with a slash, which is one of the digits of base 64. */
static char no_slash(char c) { return c == '/' ? '_' : c; }

static bool hash_matches(struct pr_slice secret, const struct pr_slice *parts, size_t n, struct pr_slice given)
{
    struct pr_buf hash = {0};
    unsigned differs = !make_hash(secret, parts, n, &hash) || given.len > hash.len;
    for (size_t i = 0; i < given.len && i < hash.len; i++)
        differs |= (unsigned char)(pr_lower(no_slash(given.ptr[i])) ^ pr_lower(no_slash(hash.ptr[i])));
    pr_buf_fini(&hash);
    return differs == 0;
}

static bool is_signed(const struct srs_rules *r, const struct pr_slice *parts, size_t n, struct pr_slice given)
{
    return given.len >= r->hash_length && (hash_matches(r->secret, parts, n, given) || hash_matches(r->old_secret, parts, n, given));
}

/* Appends the address only if it is a valid one. */
static bool add_address(struct pr_slice local, bool quoted, struct pr_slice domain, struct pr_buf *out)
{
    struct mail_address a;
    struct pr_slice rest;
    size_t before = out->len;
    pr_buf_str(out, quoted ? "\"" : "");
    pr_buf_add(out, local);
    pr_buf_str(out, quoted ? "\"@" : "@");
    pr_buf_add(out, domain);
    bool ok = pr_mail_address_parse(pr_slice_from(pr_buf_slice(out), before), MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) == 0 &&
              a.kind == MAIL_ADDRESS_DOMAIN && a.domain.len == domain.len;
    if (!ok)
        out->len = before;
    return ok;
}

static bool add_local(const struct srs_rules *r, const char *tag, const struct pr_slice *parts, size_t n, struct pr_buf *out)
{
    struct pr_buf hash = {0};
    bool ok = make_hash(r->secret, parts, n, &hash);
    pr_buf_printf(out, "%s=", tag);
    for (size_t i = 0; i < r->hash_length && i < hash.len; i++)
        pr_buf_char(out, no_slash(hash.ptr[i]));
    for (size_t i = 0; i < n; i++) {
        pr_buf_char(out, '=');
        pr_buf_add(out, parts[i]);
    }
    pr_buf_fini(&hash);
    return ok;
}

/* Other programs cannot verify a hash in which the slash is replaced. The hash of an earlier day most often has none. */
static bool add_first(const struct srs_rules *r, struct pr_slice domain, struct pr_slice local, pr_wall now, struct pr_buf *out)
{
    uint64_t most = PR_MIN(r->max_age_ms / DAY_MS / 5, (uint64_t)EARLIER_DAYS_MAX);
    for (uint64_t earlier = 0;; earlier++) {
        uint64_t day = (now.ms / DAY_MS + DAYS - earlier) % DAYS;
        const char stamp[2] = {base32[day / 32], base32[day % 32]};
        pr_buf_clear(out);
        if (!add_local(r, "SRS0", (struct pr_slice[]){pr_slice(stamp, 2), domain, local}, 3, out))
            return false;
        if (earlier == most || pr_slice_find(pr_slice_head(pr_buf_slice(out), TAG_LEN + 1 + r->hash_length), '_') == SIZE_MAX)
            return true;
    }
}

bool pr_srs_forward(const struct srs_rules *r, const struct mail_address *sender, pr_wall now, struct pr_buf *out)
{
    struct pr_buf domain = {0}, made = {0};
    bool quoted, ok = sender->kind == MAIL_ADDRESS_DOMAIN && pr_mail_domain_ascii(sender->domain, &domain) == 0;
    struct pr_slice local = unquoted(sender->local, &quoted), rest = {NULL, 0}, first = {NULL, 0};
    if (has_tag(local, "SRS1")) {
        (void)pr_slice_cut(pr_slice_from(local, TAG_LEN + 1), '=', &rest);
        first = pr_slice_cut(rest, '=', &rest);
    } else if (has_tag(local, "SRS0")) {
        first = pr_buf_slice(&domain);
        rest = pr_slice_from(local, TAG_LEN);
    }
    /* The address does not grow with each forwarder: bounces go straight back to the first one. */
    if (rest.len > 0 && memchr("=+-", rest.ptr[0], 3) != NULL && pr_mail_domain_valid(first, false))
        ok = ok && add_local(r, "SRS1", (struct pr_slice[]){first, rest}, 2, &made);
    else
        ok = ok && add_first(r, pr_buf_slice(&domain), local, now, &made);
    ok = ok && add_address(pr_buf_slice(&made), quoted, r->domain, out);
    pr_buf_fini(&domain);
    pr_buf_fini(&made);
    return ok;
}

static bool is_fresh(const struct srs_rules *r, struct pr_slice stamp, pr_wall now)
{
    uint64_t day = 0;
    for (size_t i = 0; i < stamp.len; i++) {
        const char *digit = memchr(base32, pr_upper(stamp.ptr[i]), 32);
        if (digit == NULL)
            return false;
        day = day * 32 + (uint64_t)(digit - base32);
    }
    uint64_t age = (now.ms / DAY_MS + DAYS - day) % DAYS;
    return age <= r->max_age_ms / DAY_MS || age == DAYS - 1; /* the clock of another machine may be ahead at midnight */
}

enum srs_result pr_srs_reverse(const struct srs_rules *r, const struct mail_address *rcpt, pr_wall now, struct pr_buf *out)
{
    bool quoted;
    struct pr_slice local = unquoted(rcpt->local, &quoted), rest, parts[3];
    bool second = has_tag(local, "SRS1");
    if (rcpt->kind != MAIL_ADDRESS_DOMAIN || !(second || has_tag(local, "SRS0")) || !pr_mail_domain_eq(rcpt->domain, r->domain))
        return SRS_OTHER;
    struct pr_slice hash = pr_slice_cut(pr_slice_from(local, TAG_LEN + 1), '=', &rest);
    parts[0] = pr_slice_cut(rest, '=', &parts[1]);
    if (second) {
        struct pr_buf theirs = {0};
        pr_buf_str(&theirs, "SRS0");
        pr_buf_add(&theirs, parts[1]);
        bool ok = has_tag(pr_buf_slice(&theirs), "SRS0") && is_signed(r, parts, 2, hash) &&
                  add_address(pr_buf_slice(&theirs), quoted, parts[0], out);
        pr_buf_fini(&theirs);
        return ok ? SRS_OK : SRS_FORGED;
    }
    parts[1] = pr_slice_cut(parts[1], '=', &parts[2]);
    if (parts[0].len != 2 || !is_signed(r, parts, 3, hash))
        return SRS_FORGED;
    if (!is_fresh(r, parts[0], now))
        return SRS_OLD;
    return add_address(parts[2], quoted, parts[1], out) ? SRS_OK : SRS_FORGED;
}
