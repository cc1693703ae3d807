/* header_rewrite.c - finds addresses field by field: the text around an @ outside of quotes and comments. */
#include "common/mail/mime/header_rewrite.h"

#include "common/base/alloc.h"
#include "common/mail/address.h"

/* The party that each field names; the same for the Resent- forms. */
static const struct {
    const char *name;
    enum mail_header_party party;
} fields[] = {
    {"From", MAIL_HEADER_SENDER},
    {"Sender", MAIL_HEADER_SENDER},
    {"Reply-To", MAIL_HEADER_SENDER},
    {"Errors-To", MAIL_HEADER_SENDER},
    {"Return-Receipt-To", MAIL_HEADER_SENDER},
    {"Disposition-Notification-To", MAIL_HEADER_SENDER},
    {"Mail-Reply-To", MAIL_HEADER_SENDER},
    {"Mail-Followup-To", MAIL_HEADER_SENDER},
    {"To", MAIL_HEADER_RECIPIENT},
    {"Cc", MAIL_HEADER_RECIPIENT},
    {"Bcc", MAIL_HEADER_RECIPIENT},
};

bool pr_mail_field_holds_addresses(struct pr_slice name, enum mail_header_party *ret_party)
{
    static const struct pr_slice resent = PR_SLICE_LIT("Resent-");
    if (pr_slice_istarts(name, resent))
        name = pr_slice_from(name, resent.len);
    for (size_t i = 0; i < PR_ARRAY_LEN(fields); i++)
        if (pr_slice_ieq_str(name, fields[i].name)) {
            if (ret_party != NULL)
                *ret_party = fields[i].party;
            return true;
        }
    return false;
}

/* RFC 5322 3.2.3 atext, the dot, and UTF-8 (RFC 6532). */
static bool is_local_char(char c)
{
    return pr_is_alnum(c) || (unsigned char)c >= 0x80 || (c != '\0' && strchr("!#$%&'*+-/=?^_`{|}~.", c) != NULL);
}

static size_t domain_end(struct pr_slice s, size_t at)
{
    size_t end = at;
    if (at < s.len && s.ptr[at] == '[') {
        while (end < s.len && s.ptr[end] != ']' && s.ptr[end] != '\r' && s.ptr[end] != '\n')
            end++;
        return end < s.len && s.ptr[end] == ']' ? end + 1 : at;
    }
    while (end < s.len && (pr_is_alnum(s.ptr[end]) || (unsigned char)s.ptr[end] >= 0x80 || s.ptr[end] == '-' || s.ptr[end] == '.'))
        end++;
    while (end > at && s.ptr[end - 1] == '.')
        end--;
    return end;
}

static bool is_address(struct pr_slice s)
{
    struct mail_address a;
    struct pr_slice rest;
    return pr_mail_address_parse(s, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) == 0 && rest.len == 0;
}

/* The position after the quoted string or comment that begins at `at`; the end of s if it is not closed. */
static size_t skip(struct pr_slice s, size_t at)
{
    bool quote = s.ptr[at] == '"';
    unsigned depth = 0;
    for (; at < s.len; at++) {
        char c = s.ptr[at];
        if (c == '\\')
            at++;
        else if (quote ? c == '"' && depth++ == 1 : c == ')' && --depth == 0)
            return at + 1;
        else if (!quote && c == '(')
            depth++;
    }
    return s.len;
}

size_t pr_mail_field_len(struct pr_slice s)
{
    size_t end = 0;
    if (s.len == 0 || s.ptr[0] == '\n' || (s.len > 1 && s.ptr[0] == '\r' && s.ptr[1] == '\n'))
        return 0;
    do {
        size_t line = pr_slice_find(pr_slice_from(s, end), '\n');
        end = line == SIZE_MAX ? s.len : end + line + 1;
    } while (end < s.len && (s.ptr[end] == ' ' || s.ptr[end] == '\t'));
    return end;
}

/* The next address of the field that ends at w->end. */
static bool next_in_field(struct mail_header_addresses *w, struct pr_slice *ret)
{
    struct pr_slice s = pr_slice_head(w->content, w->end);
    while (w->at < s.len) {
        size_t i = w->at;
        char c = s.ptr[i];
        if (c == '"' || c == '(') {
            w->at = skip(s, i);
            /* A quoted string may be the local part; a comment cannot. */
            w->start = c == '(' ? w->at : i;
        } else if (c == '@') {
            size_t end = domain_end(s, i + 1), start = w->start;
            struct pr_slice address = pr_slice(s.ptr + start, end - start);
            w->at = w->start = PR_MAX(end, i + 1);
            if (start < i && end > i + 1 && is_address(address)) {
                *ret = address;
                return true;
            }
        } else {
            w->at++;
            if (!is_local_char(c))
                w->start = w->at;
        }
    }
    return false;
}

/* Moves to the value of the next field that holds addresses; false: the header has ended. */
static bool next_field(struct mail_header_addresses *w)
{
    for (size_t n; (n = pr_mail_field_len(pr_slice_from(w->content, w->end))) > 0;) {
        struct pr_slice field = pr_slice_head(pr_slice_from(w->content, w->end), n);
        size_t colon = pr_slice_find(field, ':');
        w->at = w->start = w->end + colon + 1;
        w->end += n;
        if (colon != SIZE_MAX && pr_mail_field_holds_addresses(pr_slice_trim(pr_slice_head(field, colon)), &w->party))
            return true;
    }
    w->at = w->end;
    return false;
}

void pr_mail_header_addresses_init(struct mail_header_addresses *w, struct pr_slice content)
{
    *w = (struct mail_header_addresses){.content = content};
}

bool pr_mail_header_addresses_next(struct mail_header_addresses *w, struct pr_slice *ret)
{
    while (!next_in_field(w, ret))
        if (!next_field(w))
            return false;
    return true;
}

void pr_mail_header_rewrite(struct pr_slice content, mail_header_rewrite_fn fn, void *data, struct pr_buf *out)
{
    struct mail_header_addresses w;
    struct pr_slice address;
    const char *copied = content.ptr;
    pr_mail_header_addresses_init(&w, content);
    while (pr_mail_header_addresses_next(&w, &address)) {
        pr_buf_append(out, copied, (size_t)(address.ptr - copied));
        fn(data, address, out);
        copied = address.ptr + address.len;
    }
    pr_buf_append(out, copied, content.len - (size_t)(copied - content.ptr));
}

size_t pr_mail_header_drop_bcc(char *content, size_t len)
{
    size_t kept = 0, at = 0;
    for (size_t n; (n = pr_mail_field_len(pr_slice(content + at, len - at))) > 0; at += n) {
        struct pr_slice field = pr_slice(content + at, n);
        size_t colon = pr_slice_find(field, ':');
        struct pr_slice name = pr_slice_trim(pr_slice_head(field, colon));
        if (colon != SIZE_MAX && (pr_slice_ieq_str(name, "Bcc") || pr_slice_ieq_str(name, "Resent-Bcc")))
            continue;
        memmove(content + kept, content + at, n);
        kept += n;
    }
    memmove(content + kept, content + at, len - at);
    return kept + len - at;
}

/* ---- addresses without a domain ---- */

enum { WORDS_NO_ADDRESS = 2 }; /* a name, or an address that is complete */

/* The part of a list element read so far. */
struct element {
    unsigned words; /* number of words outside of comments; a single word is an address */
    struct pr_slice word;
};

struct origin {
    struct pr_slice content, domain;
    size_t room; /* octets left for added domains */
    struct pr_buf *out;
    size_t copied; /* length of the content that out covers */
};

static struct pr_slice take_word(struct pr_slice s, size_t at)
{
    size_t end = at;
    while (end < s.len && is_local_char(s.ptr[end]))
        end++;
    return pr_slice(s.ptr + at, end - at);
}

/* Adds the domain after the word, if that gives a valid address. */
static int complete(struct origin *o, struct pr_slice word)
{
    char text[MAIL_LOCAL_MAX + 1 + MAIL_DOMAIN_MAX];
    size_t n = word.len + 1 + o->domain.len, end = (size_t)(word.ptr - o->content.ptr) + word.len;
    if (word.len > MAIL_LOCAL_MAX || o->domain.len > MAIL_DOMAIN_MAX)
        return 0;
    memcpy(text, word.ptr, word.len);
    text[word.len] = '@';
    memcpy(text + word.len + 1, o->domain.ptr, o->domain.len);
    if (!is_address(pr_slice(text, n)))
        return 0;
    if (o->domain.len + 1 > o->room)
        return PR_ETOOBIG;
    o->room -= o->domain.len + 1;
    pr_buf_append(o->out, o->content.ptr + o->copied, end - o->copied);
    pr_buf_append(o->out, text + word.len, n - word.len);
    o->copied = end;
    return 0;
}

static int end_element(struct origin *o, struct element *e)
{
    int rc = e->words == 1 ? complete(o, e->word) : 0;
    *e = (struct element){.words = 0};
    return rc;
}

/* Reads the text in <>; *at is the position after the <, and moves to the one after the >. */
static int take_angle(struct origin *o, struct pr_slice s, size_t *at)
{
    struct element e = {.words = 0};
    size_t i = *at;
    while (i < s.len && s.ptr[i] != '>') {
        struct pr_slice word = take_word(s, i);
        bool space = strchr(" \t\r\n", s.ptr[i]) != NULL && s.ptr[i] != '\0';
        if (s.ptr[i] == '"')
            i = skip(s, i);
        else
            i += PR_MAX(word.len, (size_t)1);
        e.words += word.len > 0 ? 1 : space ? 0 : WORDS_NO_ADDRESS;
        e.word = word.len > 0 ? word : e.word;
    }
    *at = i;
    return i < s.len ? end_element(o, &e) : 0;
}

/* Handles the address lists from `at` to the end of s. */
static int complete_field(struct origin *o, struct pr_slice s, size_t at)
{
    struct element e = {.words = 0};
    int rc = 0;
    while (at < s.len && rc == 0) {
        char c = s.ptr[at];
        struct pr_slice word = take_word(s, at);
        if (word.len > 0) {
            e.words++;
            e.word = word;
            at += word.len;
        } else if (c == '"' || c == '(') {
            e.words += c == '"' ? WORDS_NO_ADDRESS : 0;
            at = skip(s, at);
        } else {
            at++;
            if (c == ',' || c == ';')
                rc = end_element(o, &e);
            else if (c == ':')
                e.words = 0; /* the words were the name of a group */
            else if (c != ' ' && c != '\t' && c != '\r' && c != '\n')
                e.words += WORDS_NO_ADDRESS;
            if (c == '<')
                rc = take_angle(o, s, &at);
        }
    }
    return rc == 0 ? end_element(o, &e) : rc;
}

bool pr_mail_field_names_author(struct pr_slice name, struct pr_slice value)
{
    size_t angle = pr_slice_rfind(value, '<');
    return pr_slice_ieq_str(name, "From") && angle != SIZE_MAX && pr_slice_find(pr_slice_from(value, angle), '@') != SIZE_MAX;
}

int pr_mail_header_add_origin(struct pr_slice header, struct pr_slice domain, size_t growth_max, struct pr_buf *out)
{
    struct origin o = {.content = header, .domain = domain, .room = growth_max, .out = out};
    size_t start = out->len, at = 0;
    enum mail_header_party party;
    int rc = 0;
    for (size_t n; rc == 0 && (n = pr_mail_field_len(pr_slice_from(header, at))) > 0; at += n) {
        struct pr_slice field = pr_slice_head(pr_slice_from(header, at), n);
        size_t colon = pr_slice_find(field, ':');
        struct pr_slice name = pr_slice_trim(pr_slice_head(field, colon));
        if (colon != SIZE_MAX && pr_mail_field_holds_addresses(name, &party) && !pr_mail_field_names_author(name, field))
            rc = complete_field(&o, field, colon + 1);
    }
    if (rc != 0)
        out->len = start;
    else if (o.copied == 0)
        rc = PR_ENOTFOUND;
    else
        pr_buf_add(out, pr_slice_from(header, o.copied));
    return rc;
}
