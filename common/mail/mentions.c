#include "common/mail/mentions.h"

#include "common/base/hex.h"

enum { MASK = '*', PART_MAX = 255 };

/* What may be an address: text[from, at) is its local part, and the domain follows the sign. */
struct place {
    struct pr_slice text, domain;
    size_t from, at;
    char sign; /* '@', '%' for "%40", or '=' */
};

static bool is_one_of(char c, const char *set) { return c != '\0' && strchr(set, c) != NULL; }
static bool is_letter(char c) { return pr_is_alnum(c) || (unsigned char)c >= 0x80; }

/* The length of a sign in UTF-8 that ends a word, like a quotation mark or a no-break space; otherwise 0. */
static size_t punctuation_at(struct pr_slice rest)
{
    uint32_t c = 0;
    size_t n = pr_utf8_first(rest, &c);
    return (c >= 0xa0 && c < 0xc0 && c != 0xb7) || (c >= 0x2010 && c < 0x2070) ||
                   (c >= 0x3000 && c < 0x3020 && c != 0x3005)
               ? n
               : 0;
}

static struct pr_slice domain_at(struct pr_slice rest)
{
    size_t n = 0;
    rest = pr_slice_head(rest, PART_MAX);
    if (rest.len > 0 && rest.ptr[0] == '[' && pr_slice_find(rest, ']') != SIZE_MAX)
        return pr_slice_head(rest, pr_slice_find(rest, ']') + 1);
    while (n < rest.len && (is_letter(rest.ptr[n]) || is_one_of(rest.ptr[n], "-._")) &&
           punctuation_at(pr_slice_from(rest, n)) == 0 && !pr_slice_starts(pr_slice_from(rest, n), PR_SLICE_LIT("..")))
        n++;
    while (n > 0 && !is_letter(rest.ptr[n - 1]))
        n--;
    return pr_slice_head(rest, n);
}

static size_t local_start(const char *text, size_t at)
{
    size_t from = at, least = at > PART_MAX ? at - PART_MAX : 0;
    if (at >= 2 && text[at - 1] == '"') {
        for (from = at - 2; from > least && (text[from] != '"' || text[from - 1] == '\\');)
            from--;
        return from;
    }
    while (from > least && (is_letter(text[from - 1]) || is_one_of(text[from - 1], ".!#$%&'*+-/=?^_`{|}~"))) {
        from--;
        size_t n = punctuation_at(pr_slice(text + from, at - from));
        if (n > 0)
            return from + n;
    }
    return from;
}

static bool find_place(const struct mail_mentions *m, struct pr_slice text, size_t at, struct place *ret)
{
    char sign = text.ptr[at];
    bool escaped = sign == '%' && pr_slice_starts(pr_slice_from(text, at), PR_SLICE_LIT("%40"));
    if (sign != '@' && !escaped && (sign != '=' || !m->verp))
        return false;
    struct pr_slice rest = pr_slice_from(text, at + (escaped ? 3 : 1)), domain = domain_at(rest);
    bool within = domain.len < rest.len && rest.ptr[domain.len] == '@';
    if (domain.len == 0 || (within ? !m->verp : sign == '='))
        return false;
    *ret = (struct place){text, domain, local_start(text.ptr, at), at, sign};
    return true;
}

/* In "?to=ann@" and "'ann@" the address begins later, though a local part may have these characters. Not so in
 * "o'ann@", or if the text is nothing but one address. */
static bool may_begin_at(const struct place *p, size_t i)
{
    const char *text = p->text.ptr;
    if (p->sign == '=')
        return is_one_of(text[i - 1], "+-=");
    if (p->from == 0 && p->domain.ptr + p->domain.len == text + p->text.len)
        return false;
    return is_one_of(text[i - 1], "=/?&|{`") || (text[i - 1] == '\'' && (i < 2 || !is_letter(text[i - 2]))) ||
           (i >= 3 && memcmp(text + i - 3, "=3D", 3) == 0);
}

static bool is_wanted(const struct mail_mentions *m, const struct place *p, size_t from)
{
    char address[2 * PART_MAX + 1];
    size_t n = 0;
    for (size_t i = from; i < p->at; i++, n++) {
        address[n] = p->text.ptr[i];
        if (p->sign == '%' && pr_hex_unescape('%', pr_slice(p->text.ptr + i, p->at - i), &address[n]))
            i += 2;
    }
    address[n++] = '@';
    memcpy(address + n, p->domain.ptr, p->domain.len);
    return m->wanted == NULL || m->wanted(m->data, pr_slice(address, n + p->domain.len));
}

/* Where the wanted address begins; p->at: there is none. */
static size_t wanted_from(const struct mail_mentions *m, const struct place *p)
{
    enum { READINGS_MAX = 8 }; /* the shortest ones, besides the whole */
    if (p->from == p->at || is_wanted(m, p, p->from))
        return p->from;
    for (size_t i = p->at - 1, left = READINGS_MAX; i > p->from && left > 0; i--) {
        if (!may_begin_at(p, i))
            continue;
        if (is_wanted(m, p, i))
            return i;
        left--;
    }
    return p->at;
}

static size_t search(const struct mail_mentions *m, struct pr_slice text, bool mask)
{
    size_t found = 0;
    for (size_t at = 1; at < text.len; at++) {
        struct place p;
        size_t from = find_place(m, text, at, &p) ? wanted_from(m, &p) : at;
        found += from < at;
        if (mask && from < at)
            memset((char *)(uintptr_t)text.ptr + from, MASK, at - from);
    }
    return found;
}

size_t pr_mail_mentions(const struct mail_mentions *m, struct pr_slice text) { return search(m, text, false); }

size_t pr_mail_mask(const struct mail_mentions *m, struct pr_slice text) { return search(m, text, true); }

void pr_mail_mask_text(struct pr_slice text, struct pr_slice part)
{
    for (size_t at = 0; part.len > 0 && at < text.len; at++)
        if (pr_slice_istarts(pr_slice_from(text, at), part))
            memset((char *)(uintptr_t)text.ptr + at, MASK, part.len);
}

bool pr_mail_is_masked(struct pr_slice address)
{
    size_t n = 0;
    while (n < address.len && address.ptr[n] == MASK)
        n++;
    return n > 0 && n < address.len && address.ptr[n] == '@';
}
