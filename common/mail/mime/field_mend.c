/* A field with octets above 127 is read with all its folded lines and written again, in the way its name requires: as
 * text, addresses, parameters, links, or data for software. A field with only long lines is folded and otherwise
 * unchanged. */
#include "common/mail/mime/field_mend.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/base/scan.h"
#include "common/mail/dot.h"
#include "common/mail/mime/header_rewrite.h"
#include "common/mail/mime/lex.h"
#include "common/mail/mime/mime.h"
#include "common/mail/text.h"

enum {
    WORD_LINE = 76,    /* RFC 2047 2: limit for lines with an encoded word */
    WORD_MAX = 900,    /* longest text that can stand on one line */
    FOLD_SOFT = MAIL_TEXT_COLUMNS
};

enum kind { TEXT, ADDRESSES, PARAMETERS, LINKS, SOFTWARE };

static enum kind kind_of(struct pr_slice name)
{
    static const char *const software[] = {
        "Received", "Return-Path", "Date", "Message-ID", "In-Reply-To", "References", "MIME-Version", "Content-ID",
        "Content-Transfer-Encoding", "Content-Location", "DKIM-Signature", "DomainKey-Signature", "ARC-Seal", "ARC-Message-Signature",
        "ARC-Authentication-Results", "Authentication-Results", "Received-SPF", "Delivered-To", "Resent-Date", "Resent-Message-ID",
    };
    if (pr_mail_field_holds_addresses(name, NULL) || pr_slice_ieq_str(name, "List-Id"))
        return ADDRESSES;
    if (pr_slice_ieq_str(name, "Content-Type") || pr_slice_ieq_str(name, "Content-Disposition"))
        return PARAMETERS;
    if (pr_slice_istarts(name, PR_SLICE_LIT("List-")))
        return LINKS;
    return PR_IS_ONE_OF(name, software) ? SOFTWARE : TEXT;
}

/* ---- writing a field again ---- */

struct writer {
    struct pr_buf *out;
    size_t column;
    bool begun; /* there is text after the colon */
};

/* Writes a piece that must not be split, after the blanks that preceded it. */
static void field_mend_put(struct writer *w, struct pr_slice blanks, struct pr_slice piece)
{
    if (w->begun && w->column + blanks.len + piece.len > FOLD_SOFT && blanks.len > 0) {
        pr_buf_str(w->out, "\r\n");
        w->column = 0;
    }
    pr_buf_add(w->out, blanks);
    pr_buf_add(w->out, piece);
    w->column += blanks.len + piece.len;
    w->begun = true;
}

/* Whole characters of UTF-8, at most max octets. */
static size_t characters(struct pr_slice s, size_t max, bool utf8) { return utf8 ? pr_utf8_head(s, max).len : PR_MIN(s.len, max); }

/* Writes text as encoded words, after a blank unless a comment has just begun. Text that is not UTF-8 is labelled with
 * an unknown character set (RFC 1428). */
static void put_encoded(struct writer *w, struct pr_slice text)
{
    enum { WORD_OCTETS = 36 };
    bool utf8 = pr_utf8_valid(text);
    struct pr_buf word = {NULL, 0, 0};
    while (text.len > 0) {
        size_t n = characters(text, WORD_OCTETS, utf8);
        pr_buf_clear(&word);
        pr_buf_str(&word, utf8 ? "=?utf-8?B?" : "=?unknown-8bit?B?");
        pr_mail_base64_encode(pr_slice_head(text, n), &word);
        pr_buf_str(&word, "?=");
        bool folds = w->begun && w->column + 1 + word.len > WORD_LINE;
        bool blank = folds || w->out->ptr[w->out->len - 1] != '(';
        pr_buf_str(w->out, folds ? "\r\n" : "");
        pr_buf_str(w->out, blank ? " " : "");
        pr_buf_add(w->out, pr_buf_slice(&word));
        w->column = (folds ? 0 : w->column) + blank + word.len;
        w->begun = true;
        text = pr_slice_from(text, n);
    }
    pr_buf_fini(&word);
}

static size_t blanks_at(struct pr_slice s, size_t at)
{
    size_t end = at;
    while (end < s.len && pr_is_blank(s.ptr[end]))
        end++;
    return end - at;
}

static struct pr_slice word_at(struct pr_slice s, size_t at)
{
    size_t end = at;
    while (end < s.len && !pr_is_blank(s.ptr[end]))
        end++;
    return pr_slice(s.ptr + at, end - at);
}

/* ---- text ---- */

static bool is_foreign(struct pr_slice word) { return !pr_is_ascii(word) || word.len > WORD_MAX; }

static bool is_encoded_word(struct pr_slice word)
{
    return pr_slice_starts(word, PR_SLICE_LIT("=?")) && pr_slice_iends(word, PR_SLICE_LIT("?="));
}

/* Words that need encoding are encoded together with the blanks between them, because readers drop blanks between
 * encoded words. */
static void write_text(struct writer *w, struct pr_slice s)
{
    bool after_encoded = false;
    for (size_t at = 0; at < s.len;) {
        struct pr_slice blanks = pr_slice(s.ptr + at, blanks_at(s, at)), word = word_at(s, at + blanks.len);
        size_t end = at + blanks.len + word.len;
        if (word.len == 0)
            break; /* blanks at the end */
        if (!is_foreign(word)) {
            field_mend_put(w, blanks.len > 0 || w->begun ? blanks : PR_SLICE_LIT(" "), word);
            after_encoded = is_encoded_word(word);
            at = end;
            continue;
        }
        size_t start = after_encoded ? at : at + blanks.len;
        struct pr_slice next;
        while ((next = word_at(s, end + blanks_at(s, end))).len > 0 && is_foreign(next))
            end += blanks_at(s, end) + next.len;
        put_encoded(w, pr_slice(s.ptr + start, end - start + (is_encoded_word(next) ? blanks_at(s, end) : 0)));
        after_encoded = false;
        at = end;
    }
}

/* ---- addresses ---- */

static bool names_mailbox(struct pr_slice s)
{
    for (size_t i = 0; i < s.len; i = s.ptr[i] == '"' ? pr_mail_lex_skip(s, i) : i + 1)
        if (s.ptr[i] == '@')
            return true;
    return false;
}

static void put_masked(struct writer *w, struct pr_slice s)
{
    struct pr_buf b = {NULL, 0, 0};
    pr_mail_text_clean(s, false, &b);
    field_mend_put(w, PR_SLICE_LIT(" "), pr_buf_slice(&b));
    pr_buf_fini(&b);
}

/* Writes a display name, or an address without <>. */
static bool write_run(struct writer *w, struct pr_slice run)
{
    struct pr_buf text = {NULL, 0, 0};
    bool good = true;
    run = pr_slice_trim(run);
    if (run.len == 0)
        return true;
    if (pr_is_ascii(run)) {
        field_mend_put(w, PR_SLICE_LIT(" "), run);
    } else if (names_mailbox(run)) {
        put_masked(w, run);
        good = false;
    } else {
        pr_mail_lex_unquote(run, &text);
        put_encoded(w, pr_buf_slice(&text));
    }
    pr_buf_fini(&text);
    return good;
}

static void write_comment(struct writer *w, struct pr_slice comment)
{
    if (pr_is_ascii(comment)) {
        field_mend_put(w, PR_SLICE_LIT(" "), comment);
        return;
    }
    field_mend_put(w, PR_SLICE_LIT(" "), PR_SLICE_LIT("("));
    put_encoded(w, pr_slice(comment.ptr + 1, comment.len - (comment.ptr[comment.len - 1] == ')' ? 2 : 1)));
    field_mend_put(w, PR_SLICE_LIT(""), PR_SLICE_LIT(")"));
}

static bool write_addresses(struct writer *w, struct pr_slice s)
{
    size_t start = 0, at = 0;
    bool good = true;
    while (at < s.len) {
        char c = s.ptr[at];
        size_t end = c == '"' || c == '(' || c == '<' ? pr_mail_lex_skip(s, at) : at + 1;
        struct pr_slice piece = pr_slice(s.ptr + at, end - at);
        if (c == '(' || c == '<' || c == ',' || c == ';' || c == ':') {
            good &= write_run(w, pr_slice(s.ptr + start, at - start));
            start = end;
        }
        if (c == '(') {
            write_comment(w, piece);
        } else if (c == '<' && pr_is_ascii(piece)) {
            field_mend_put(w, PR_SLICE_LIT(" "), piece);
        } else if (c == '<') {
            put_masked(w, piece);
            good = false;
        } else if (c == ',' || c == ';' || c == ':') {
            field_mend_put(w, PR_SLICE_LIT(""), piece);
        }
        at = end;
    }
    return write_run(w, pr_slice(s.ptr + start, at - start)) && good;
}

/* ---- parameters ---- */

static void write_parameters(struct writer *w, struct pr_slice s)
{
    struct pr_buf name = {NULL, 0, 0}, text = {NULL, 0, 0};
    put_masked(w, pr_mail_lex_parameter(&s));
    while (s.len > 0) {
        struct pr_slice value, p = pr_mail_lex_parameter(&s), key = pr_slice_trim(pr_slice_cut(p, '=', &value));
        if (p.len == 0)
            continue;
        if (pr_is_ascii(p) || !pr_mail_field_name_valid(key) || pr_slice_find(key, '*') != SIZE_MAX) {
            pr_buf_str(w->out, ";\r\n\t");
            pr_mail_text_clean(p, false, w->out);
            continue;
        }
        pr_buf_clear(&name);
        pr_buf_clear(&text);
        pr_buf_add(&name, key);
        pr_mail_lex_unquote(pr_slice_trim(value), &text);
        pr_mail_parameter(pr_buf_cstr(&name), pr_buf_slice(&text), w->out);
    }
    pr_buf_fini(&name);
    pr_buf_fini(&text);
}

/* ---- links ---- */

/* RFC 3987 3.1: the octets of UTF-8, percent-encoded. */
static void write_links(struct writer *w, struct pr_slice s)
{
    struct pr_buf b = {NULL, 0, 0};
    for (size_t i = 0; i < s.len; i++) {
        if ((unsigned char)s.ptr[i] < 0x80)
            pr_buf_char(&b, s.ptr[i]);
        else
            pr_hex_escape('%', s.ptr[i], &b);
    }
    for (size_t at = 0; at < b.len;) {
        struct pr_slice all = pr_buf_slice(&b), blanks = pr_slice(b.ptr + at, blanks_at(all, at));
        struct pr_slice word = word_at(all, at + blanks.len);
        if (word.len > 0)
            field_mend_put(w, blanks.len > 0 || w->begun ? blanks : PR_SLICE_LIT(" "), word);
        at += blanks.len + word.len;
    }
    pr_buf_fini(&b);
}

/* ---- folding only ---- */

/* The position at which to fold a line that is too long: a blank that begins the next line, or the place after a comma;
 * 0: none. Prefers a place between addresses, and one that makes the line short. */
static size_t fold_at(struct pr_slice line, bool addresses)
{
    size_t comma = 0, blank = 0;
    bool text = false; /* a line with only blanks would look like the end of the header */
    for (size_t i = 1; i + 1 < line.len && i <= MAIL_LINE_MAX; i++) {
        text = text || !pr_is_blank(line.ptr[i - 1]);
        bool after_comma = text && line.ptr[i - 1] == ',' && (addresses || pr_is_blank(line.ptr[i]));
        if (comma > 0 && i > FOLD_SOFT)
            return comma;
        if (after_comma)
            comma = i;
        if (text && pr_is_blank(line.ptr[i]) && !pr_is_blank(line.ptr[i + 1]))
            blank = i;
    }
    return comma > 0 ? comma : blank;
}

static void fold(struct pr_slice field, struct pr_buf *out)
{
    bool addresses =
        pr_mail_field_holds_addresses(pr_slice_trim(pr_slice_head(field, pr_slice_find(field, ':'))), NULL);
    while (field.len > 0) {
        size_t lf = pr_slice_find(field, '\n'), n = lf == SIZE_MAX ? field.len : lf + 1;
        struct pr_slice line = pr_slice_head(field, n);
        size_t at;
        while (line.len > MAIL_LINE_MAX + 2 && (at = fold_at(line, addresses)) > 0) {
            pr_buf_add(out, pr_slice_head(line, at));
            pr_buf_str(out, pr_is_blank(line.ptr[at]) ? "\r\n" : "\r\n ");
            line = pr_slice_from(line, at);
        }
        pr_buf_add(out, line);
        field = pr_slice_from(field, n);
    }
}

static bool has_long_line(struct pr_slice s)
{
    while (s.len > MAIL_LINE_MAX) {
        size_t n = pr_slice_find(s, '\n');
        if (n > MAIL_LINE_MAX + 1) /* also true for SIZE_MAX */
            return true;
        s = pr_slice_from(s, n + 1);
    }
    return false;
}

void pr_mail_header_fold(struct pr_slice content, struct pr_buf *out)
{
    size_t at = 0;
    for (size_t n; (n = pr_mail_field_len(pr_slice_from(content, at))) > 0; at += n) {
        struct pr_slice field = pr_slice(content.ptr + at, n);
        if (has_long_line(field))
            fold(field, out);
        else
            pr_buf_add(out, field);
    }
    pr_buf_add(out, pr_slice_from(content, at));
}

/* ---- a field ---- */

bool pr_mail_field_needs_mending(struct pr_slice field, unsigned how)
{
    return ((how & MAIL_MEND_ASCII) != 0 && !pr_is_ascii(field)) || ((how & MAIL_MEND_LINES) != 0 && has_long_line(field));
}

/* Writes the value on one line. */
static void unfold(struct pr_slice value, struct pr_buf *out)
{
    for (size_t i = 0; i < value.len; i++)
        if (value.ptr[i] != '\r' && value.ptr[i] != '\n')
            pr_buf_char(out, value.ptr[i] == '\0' ? '?' : value.ptr[i]);
}

static bool write_anew(struct pr_slice field, size_t colon, struct pr_buf *out)
{
    struct pr_buf value = {NULL, 0, 0};
    struct pr_slice name = pr_slice_trim(pr_slice_head(field, colon));
    struct writer w = {.out = out, .column = name.len + 1};
    bool good = true;
    unfold(pr_slice_from(field, colon + 1), &value);
    struct pr_slice s = pr_buf_slice(&value);
    pr_buf_add(out, name);
    pr_buf_char(out, ':');
    switch (kind_of(name)) {
    case TEXT:
        write_text(&w, s);
        break;
    case ADDRESSES:
        good = write_addresses(&w, s);
        break;
    case PARAMETERS:
        write_parameters(&w, s);
        break;
    case LINKS:
        write_links(&w, s);
        break;
    case SOFTWARE:
        pr_unreachable();
    }
    pr_buf_str(out, "\r\n");
    pr_buf_fini(&value);
    return good;
}

static bool make_ascii(struct pr_slice field, size_t colon, enum kind kind, struct pr_buf *out)
{
    if (kind != SOFTWARE)
        return write_anew(field, colon, out);
    for (size_t i = 0; i < field.len; i++)
        pr_buf_char(out, (unsigned char)field.ptr[i] < 0x80 ? field.ptr[i] : '?');
    return true;
}

bool pr_mail_field_mend(struct pr_slice field, unsigned how, struct pr_buf *out)
{
    struct pr_buf b = {NULL, 0, 0};
    size_t colon = pr_slice_find(field, ':');
    struct pr_slice name = pr_slice_trim(pr_slice_head(field, colon));
    enum kind kind = colon != SIZE_MAX && pr_mail_field_name_valid(name) ? kind_of(name) : SOFTWARE;
    bool good = true;
    if (!pr_mail_field_needs_mending(field, how)) {
        pr_buf_add(out, field);
        return true;
    }
    if ((how & MAIL_MEND_ASCII) != 0 && !pr_is_ascii(field)) {
        good = make_ascii(field, colon, kind, &b);
    } else {
        fold(field, &b);
        if (kind == TEXT && has_long_line(pr_buf_slice(&b))) {
            pr_buf_clear(&b); /* a word is too long to be folded */
            good = write_anew(field, colon, &b);
        }
    }
    if ((how & MAIL_MEND_LINES) != 0 && has_long_line(pr_buf_slice(&b)))
        fold(pr_buf_slice(&b), out);
    else
        pr_buf_add(out, pr_buf_slice(&b));
    pr_buf_fini(&b);
    return good;
}
