/* signature.c - strict parsing of the DKIM-Signature field: RFC 6376 3.5, 6.1.1. */
#include "common/base/scan.h"
#include "common/mailauth/dkim/record.h"
#include "common/mailauth/dkim/tags.h"
#include "common/mailauth/dkim/verify.h"
#include "common/mail/address.h"

enum { FIELD_MAX = 64 * 1024, NAMES_MAX = 1000, SIGNATURE_MAX = 1024, INSTANCE_MAX = 50 /* RFC 8617 4.2.1 */ };

static struct pr_slice value_of(const struct dkim_tags *t, const char *name)
{
    const struct dkim_tag *tag = pr_dkim_tags_find(t, name);
    return tag == NULL ? pr_slice(NULL, 0) : tag->value;
}

static bool parse_algorithm(struct pr_slice a, struct dkim_signature *s, struct dkim_verdict *v)
{
    for (unsigned i = 0; i < DKIM_ALGORITHM_NR; i++)
        if (pr_slice_eq_str(a, pr_dkim_algorithm_names[i])) {
            s->algorithm = (enum dkim_algorithm)i;
            return true;
        }
    return dkim_refuse(
        pr_slice_eq_str(a, "rsa-sha1") ? "rsa-sha1 is no longer valid (RFC 8301)" : "unknown algorithm in a=", v);
}

static bool find_canon(struct pr_slice s, enum dkim_canon *ret)
{
    for (unsigned i = 0; i < DKIM_CANON_NR; i++)
        if (pr_slice_eq_str(s, pr_dkim_canon_names[i])) {
            *ret = (enum dkim_canon)i;
            return true;
        }
    return false;
}

/* RFC 6376 3.5: without c= it is simple/simple, and "relaxed" alone means relaxed/simple. */
static bool parse_canon(struct pr_slice c, struct dkim_signature *s, struct dkim_verdict *v)
{
    struct pr_slice body;
    s->header = s->body = DKIM_SIMPLE;
    if (c.ptr == NULL)
        return true;
    if (!find_canon(pr_slice_cut(c, '/', &body), &s->header) || (body.ptr != NULL && !find_canon(body, &s->body)))
        return dkim_refuse("unknown canonicalization in c=", v);
    return true;
}

static bool parse_number(const struct dkim_tags *t, const char *name, bool *ret_has, uint64_t *ret)
{
    struct pr_slice text = value_of(t, name);
    *ret_has = text.ptr != NULL;
    return text.ptr == NULL || (text.len <= 76 && pr_parse_u64(text, UINT64_MAX, ret) == 0);
}

static bool parse_numbers(const struct dkim_tags *t, struct dkim_signature *s, struct dkim_verdict *v)
{
    if (!parse_number(t, "l", &s->has_limit, &s->limit) || !parse_number(t, "t", &s->has_time, &s->time_s) ||
        !parse_number(t, "x", &s->has_expiry, &s->expiry_s))
        return dkim_refuse("malformed number in l=, t= or x=", v);
    if (s->has_time && s->has_expiry && s->expiry_s <= s->time_s)
        return dkim_refuse("x= is not later than t=", v);
    return true;
}

static bool parse_names(struct dkim_signature *s, struct dkim_verdict *v)
{
    struct pr_slice rest = s->names;
    bool from = false;
    size_t n = 0;
    while (rest.ptr != NULL) {
        struct pr_slice name = pr_dkim_colon_next(&rest);
        if (name.len == 0 || ++n > NAMES_MAX)
            return dkim_refuse(name.len == 0 ? "empty name in h=" : "too many names in h=", v);
        for (size_t i = 0; i < name.len; i++)
            if (name.ptr[i] <= ' ' || name.ptr[i] > '~')
                return dkim_refuse("malformed name in h=", v);
        from = from || pr_slice_ieq_str(name, "From");
        if (s->kind == DKIM_OF_ARC_MESSAGE && pr_slice_ieq_str(name, "ARC-Seal"))
            return dkim_refuse("h= covers ARC-Seal", v); /* RFC 8617 4.1.2 */
    }
    return from || dkim_refuse("h= does not cover From", v);
}

/* RFC 6376 3.5: the domain of i= must be d= or below it. The local part is ignored. */
static bool parse_identity(struct pr_slice i, struct dkim_signature *s, struct dkim_verdict *v)
{
    if (i.ptr == NULL)
        return true;
    size_t at = pr_slice_rfind(i, '@');
    if (at == SIZE_MAX)
        return dkim_refuse("malformed i=", v);
    s->identity = pr_slice_from(i, at + 1);
    if (pr_slice_ieq(s->identity, s->domain))
        return true;
    struct pr_slice parent = s->identity;
    if (parent.len > s->domain.len + 1) {
        parent = pr_slice_from(parent, parent.len - s->domain.len - 1);
        if (parent.ptr[0] == '.' && pr_slice_ieq(pr_slice_from(parent, 1), s->domain))
            return true;
    }
    return dkim_refuse("i= is not within d=", v);
}

/* A DNS name: labels of letters, digits, hyphens and underscores, so that all resolvers read it alike. */
static bool selector_valid(struct pr_slice s)
{
    if (s.len == 0 || s.len > MAIL_DOMAIN_MAX)
        return false;
    while (s.ptr != NULL) {
        struct pr_slice label = pr_slice_cut(s, '.', &s);
        if (label.len == 0 || label.len > MAIL_LABEL_MAX || !pr_all_alnum(label, "-_"))
            return false;
    }
    return true;
}

static bool parse_octets(const struct dkim_tags *t, struct dkim_signature *s, struct dkim_verdict *v)
{
    struct pr_buf hash = {0};
    bool fine = s->kind == DKIM_OF_ARC_SEAL;
    if (!fine)
        fine = pr_dkim_base64_decode(value_of(t, "bh"), &hash) == 0 && hash.len == DKIM_HASH_LEN;
    if (hash.len == DKIM_HASH_LEN)
        memcpy(s->body_hash, hash.ptr, DKIM_HASH_LEN);
    pr_buf_fini(&hash);
    if (!fine)
        return dkim_refuse("malformed bh=", v);
    s->signature = value_of(t, "b");
    if (pr_dkim_base64_decode(s->signature, &s->octets) != 0 || s->octets.len == 0 || s->octets.len > SIGNATURE_MAX)
        return dkim_refuse("malformed b=", v);
    return true;
}

static bool parse_place(const struct dkim_tags *t, struct dkim_signature *s, struct dkim_verdict *v)
{
    struct pr_slice d = value_of(t, "d"), selector = value_of(t, "s");
    if (!pr_mail_domain_valid(d, false))
        return dkim_refuse("malformed d=", v);
    s->domain = d;
    if (!selector_valid(selector))
        return dkim_refuse("malformed s=", v);
    s->selector = selector;
    return true;
}

static bool parse_instance(const struct dkim_tags *t, struct dkim_signature *s, struct dkim_verdict *v)
{
    uint32_t instance;
    if (pr_parse_u32(value_of(t, "i"), INSTANCE_MAX, &instance) != 0 || instance == 0)
        return dkim_refuse("malformed i=", v);
    s->instance = instance;
    return true;
}

/* RFC 8617 4.1.3: it has no h=, because it covers the ARC sets, and its canonicalization is always relaxed. */
static bool parse_seal(const struct dkim_tags *t, struct dkim_signature *s, struct dkim_verdict *v)
{
    if (pr_dkim_tags_find(t, "h") != NULL)
        return dkim_refuse("a seal must not have h=", v);
    s->header = s->body = DKIM_RELAXED;
    s->chain = value_of(t, "cv");
    return parse_algorithm(value_of(t, "a"), s, v) && parse_instance(t, s, v) && parse_octets(t, s, v);
}

static bool check_message_tags(const struct dkim_tags *t, struct dkim_verdict *v)
{
    struct pr_slice query = value_of(t, "q");
    if (!pr_slice_eq_str(value_of(t, "v"), "1"))
        return dkim_refuse("unknown version in v=", v);
    if (query.ptr != NULL && !pr_dkim_colon_has(query, "dns/txt"))
        return dkim_refuse("unknown query method in q=", v);
    return true;
}

bool pr_dkim_signature_parse_as(enum dkim_kind kind, const struct dkim_field *f, struct dkim_signature *ret,
                                struct dkim_verdict *ret_verdict)
{
    static const char *const needed[DKIM_KIND_NR][8] = {
        [DKIM_OF_MESSAGE] = {"v", "a", "b", "bh", "d", "h", "s"},
        [DKIM_OF_ARC_MESSAGE] = {"i", "a", "b", "bh", "d", "h", "s"},
        [DKIM_OF_ARC_SEAL] = {"i", "a", "b", "cv", "d", "s"},
    };
    struct dkim_tags t;
    *ret = (struct dkim_signature){.kind = kind, .field = f};
    if (f->raw.len > FIELD_MAX || pr_dkim_tags_parse(f->value, &t) != 0)
        return dkim_refuse("malformed tag list", ret_verdict);
    for (size_t i = 0; needed[kind][i] != NULL; i++)
        if (pr_dkim_tags_find(&t, needed[kind][i]) == NULL)
            return dkim_refuse("a required tag is missing", ret_verdict);
    if (!parse_place(&t, ret, ret_verdict))
        return false;
    if (kind == DKIM_OF_ARC_SEAL)
        return parse_seal(&t, ret, ret_verdict);
    if (kind == DKIM_OF_MESSAGE && !check_message_tags(&t, ret_verdict))
        return false;
    ret->names = value_of(&t, "h");
    return parse_algorithm(value_of(&t, "a"), ret, ret_verdict) && parse_canon(value_of(&t, "c"), ret, ret_verdict) &&
           parse_numbers(&t, ret, ret_verdict) && parse_names(ret, ret_verdict) &&
           (kind == DKIM_OF_MESSAGE ? parse_identity(value_of(&t, "i"), ret, ret_verdict)
                                    : parse_instance(&t, ret, ret_verdict)) &&
           parse_octets(&t, ret, ret_verdict);
}

bool pr_dkim_signature_parse(const struct dkim_field *f, struct dkim_signature *ret, struct dkim_verdict *ret_verdict)
{
    return pr_dkim_signature_parse_as(DKIM_OF_MESSAGE, f, ret, ret_verdict);
}

void pr_dkim_signature_fini(struct dkim_signature *s) { pr_buf_fini(&s->octets); }

void pr_dkim_signature_name(const struct dkim_signature *s, struct pr_buf *out)
{
    pr_buf_add(out, s->selector);
    pr_buf_str(out, "._domainkey.");
    pr_buf_add(out, s->domain);
}
