#include "common/mail/mime/word_decode.h"

#include "common/base/alloc.h"
#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/base/text.h"
#include "common/mail/mime/lex.h"
#include "common/mail/text.h"

void pr_mail_unescape(struct pr_slice s, char prefix, char space, struct pr_buf *out)
{
    char *to = pr_buf_reserve(out, s.len);
    size_t n = 0;
    for (size_t i = 0; i < s.len; i++, n++) {
        to[n] = s.ptr[i] == space ? ' ' : s.ptr[i];
        i += s.ptr[i] == prefix && pr_hex_unescape(prefix, pr_slice_from(s, i), &to[n]) ? 2 : 0;
    }
    out->len += n;
}

void pr_mail_latin1_decode(struct pr_slice s, struct pr_buf *out)
{
    static const uint16_t windows[32] = {0x20ac, 0x81,   0x201a, 0x192,  0x201e, 0x2026, 0x2020, 0x2021,
                                         0x2c6,  0x2030, 0x160,  0x2039, 0x152,  0x8d,   0x17d,  0x8f,
                                         0x90,   0x2018, 0x2019, 0x201c, 0x201d, 0x2022, 0x2013, 0x2014,
                                         0x2dc,  0x2122, 0x161,  0x203a, 0x153,  0x9d,   0x17e,  0x178};
    for (size_t i = 0; i < s.len; i++) {
        unsigned char c = (unsigned char)s.ptr[i];
        pr_text_char(out, c >= 0x80 && c < 0xa0 ? windows[c - 0x80] : c);
    }
}

bool pr_mail_is_latin1(struct pr_slice charset)
{
    return pr_slice_ieq_str(charset, "iso-8859-1") || pr_slice_ieq_str(charset, "windows-1252") ||
           pr_slice_ieq_str(charset, "cp1252") || pr_slice_ieq_str(charset, "latin1");
}

/* =?charset*language?encoding?text?= at the beginning of s. Returns its length; 0: there is none that can be decoded. */
static size_t take_word(struct pr_slice s, pr_mail_charset_fn *convert, struct pr_buf *out)
{
    enum { PARTS = 3 };
    struct pr_slice part[PARTS], rest = pr_slice_from(s, PR_MIN(s.len, (size_t)2));
    struct pr_buf text = {0};
    if (!pr_slice_starts(s, PR_SLICE_LIT("=?")))
        return 0;
    for (size_t i = 0; i < PARTS; i++) {
        part[i] = pr_slice_cut(rest, '?', &rest);
        if (rest.ptr == NULL)
            return 0;
    }
    if (rest.len == 0 || rest.ptr[0] != '=' || part[1].len != 1)
        return 0;
    struct pr_slice language, charset = pr_slice_cut(part[0], '*', &language);
    bool base64 = pr_lower(part[1].ptr[0]) == 'b';
    bool ok = base64 ? pr_mail_base64_decode(part[2], &text) == 0 : pr_lower(part[1].ptr[0]) == 'q';
    if (ok && !base64)
        pr_mail_unescape(part[2], '=', '_', &text);
    if (ok && pr_mail_is_latin1(charset))
        pr_mail_latin1_decode(pr_buf_slice(&text), out);
    else if (ok && (pr_slice_ieq_str(charset, "utf-8") || pr_slice_ieq_str(charset, "us-ascii")))
        pr_buf_add(out, pr_buf_slice(&text));
    else
        ok = ok && convert != NULL && convert(charset, pr_buf_slice(&text), out);
    pr_buf_fini(&text);
    return ok ? (size_t)(rest.ptr + 1 - s.ptr) : 0;
}

void pr_mail_words_decode(struct pr_slice value, struct pr_buf *out) { pr_mail_words_convert(value, NULL, out); }

void pr_mail_words_convert(struct pr_slice value, pr_mail_charset_fn *convert, struct pr_buf *out)
{
    struct pr_buf text = {0};
    bool after_word = false;
    for (size_t i = 0; i < value.len;) {
        size_t blanks = 0;
        while (i + blanks < value.len && pr_is_space(value.ptr[i + blanks]))
            blanks++;
        size_t before = text.len, n = take_word(pr_slice_from(value, i + blanks), convert, &text);
        if (n > 0 && blanks > 0 && !after_word) { /* blanks between two encoded words are not part of the text */
            pr_buf_char(&text, ' ');
            memmove(text.ptr + before + 1, text.ptr + before, text.len - before - 1);
            text.ptr[before] = ' ';
        }
        after_word = n > 0;
        for (size_t k = 0; k < blanks && n == 0; k++)
            if (value.ptr[i + k] != '\r' && value.ptr[i + k] != '\n')
                pr_buf_char(&text, ' ');
        i += blanks + n;
        while (n == 0 && i < value.len && !pr_is_space(value.ptr[i]))
            pr_buf_char(&text, value.ptr[i++]);
    }
    pr_mail_text_clean(pr_slice_trim(pr_buf_slice(&text)), true, out);
    pr_buf_fini(&text);
}

/* ---- parameters ---- */

/* Browsers and curl do not escape a backslash, so it counts only before a quote or another one. */
static void add_value(struct pr_slice s, struct pr_buf *out)
{
    if (s.len == 0 || s.ptr[0] != '"') {
        pr_buf_add(out, pr_slice_trim(pr_slice_head(s, pr_slice_find_slice(s, PR_SLICE_LIT(" (")))));
        return;
    }
    for (size_t i = 1; i < s.len && s.ptr[i] != '"'; i++) {
        i += s.ptr[i] == '\\' && i + 1 < s.len && (s.ptr[i + 1] == '"' || s.ptr[i + 1] == '\\');
        pr_buf_char(out, s.ptr[i]);
    }
}

/* Continuations are joined in the order in which they are written. */
void pr_mail_parameter_decode(struct pr_slice value, const char *name, struct pr_buf *out)
{
    struct pr_buf plain = {0}, extended = {0}, piece = {0};
    bool latin1 = false;
    while (value.len > 0) {
        struct pr_slice text, section, key = pr_slice_trim(pr_slice_cut(pr_mail_lex_parameter(&value), '=', &text));
        if (!pr_slice_ieq_str(pr_slice_cut(key, '*', &section), name) || (section.ptr == NULL && plain.len > 0))
            continue;
        if (key.ptr[key.len - 1] != '*') {
            add_value(pr_slice_trim(text), section.ptr == NULL ? &plain : &extended);
            continue;
        }
        pr_buf_clear(&piece);
        add_value(pr_slice_trim(text), &piece);
        text = pr_buf_slice(&piece);
        if (section.len == 0 || pr_slice_eq_str(section, "0*")) { /* charset'language'text */
            latin1 = pr_mail_is_latin1(pr_slice_cut(text, '\'', &text));
            (void)pr_slice_cut(text, '\'', &text);
        }
        pr_mail_unescape(text, '%', ' ', &extended);
    }
    if (latin1 && extended.len > 0)
        pr_mail_latin1_decode(pr_buf_slice(&extended), out);
    else
        pr_buf_add(out, pr_buf_slice(extended.len > 0 && pr_utf8_valid(pr_buf_slice(&extended)) ? &extended : &plain));
    pr_buf_fini(&plain);
    pr_buf_fini(&extended);
    pr_buf_fini(&piece);
}

/* ---- bodies ---- */

static void decode_quoted(struct pr_slice s, struct pr_buf *out)
{
    while (s.len > 0) {
        struct pr_slice line = pr_slice_cut(s, '\n', &s), bare = pr_slice_strip(line);
        bool soft = pr_slice_iends(bare, PR_SLICE_LIT("="));
        pr_mail_unescape(soft ? pr_slice_head(line, pr_slice_rfind(line, '=')) : line, '=', ' ', out);
        if (!soft && s.ptr != NULL)
            pr_buf_char(out, '\n');
    }
}

/* Unlike pr_mail_base64_decode it passes over what does not belong (RFC 2045 6.8), and takes a text that is cut off. */
static void decode_base64(struct pr_slice s, struct pr_buf *out)
{
    uint32_t bits = 0, n = 0;
    size_t len = 0;
    char *to = pr_buf_reserve(out, s.len + 1);
    for (size_t i = 0; i < s.len; i++) {
        char c = s.ptr[i];
        int v = pr_base64_digit(c);
        n = c == '=' ? 0 : n;
        if (v < 0)
            continue;
        bits = (bits & 0xffff) << 6 | (uint32_t)v;
        if ((n += 6) >= 8)
            to[len++] = (char)(bits >> (n -= 8) & 0xff);
    }
    out->len += len;
}

bool pr_mail_body_decode(struct pr_slice body, enum mail_entity_encoding encoding, struct pr_buf *out)
{
    if (encoding == MAIL_ENTITY_QP)
        decode_quoted(body, out);
    if (encoding == MAIL_ENTITY_BASE64)
        decode_base64(body, out);
    return encoding == MAIL_ENTITY_QP || encoding == MAIL_ENTITY_BASE64;
}
