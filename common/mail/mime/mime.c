#include "common/mail/mime/mime.h"

#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/base/runs/runs.h"
#include "common/base/scan.h"
#include "common/mail/address.h"
#include "common/mail/mime/addrlist.h"
#include "common/base/base64.h"
#include "common/mail/dot.h"
#include "common/mail/mime/header.h"
#include "common/mail/text.h"

enum {
    LINE = 76,       /* RFC 2045 6.7, 6.8; RFC 2047 2 */
    WORD_OCTETS = 45 /* of text in an encoded word: 60 octets of base64, 72 with =?utf-8?B?...?= */
};

/* ---- header text ---- */

static bool is_plain(struct pr_slice s)
{
    return pr_all_printable(s, "");
}

/* The longest prefix of whole characters within max octets; s must be valid UTF-8. */
static size_t characters(struct pr_slice s, size_t max) { return pr_utf8_head(s, max).len; }

static void encoded_words(struct pr_slice text, size_t *column, struct pr_buf *out)
{
    enum { FRAME = 12 /* =?utf-8?B??= */ };
    while (text.len > 0) {
        /* The octets that still fit on the line, in whole characters. */
        size_t room = *column + FRAME < LINE ? (LINE - *column - FRAME) / 4 * 3 : 0;
        size_t n = characters(text, PR_MIN(room, (size_t)WORD_OCTETS)), at = out->len;
        if (n > 0) {
            pr_buf_str(out, "=?utf-8?B?");
            pr_mail_base64_encode(pr_slice_head(text, n), out);
            pr_buf_str(out, "?=");
            *column += out->len - at;
            text = pr_slice_from(text, n);
        }
        if (text.len > 0) {
            pr_buf_str(out, "\r\n ");
            *column = 1;
        }
    }
}

/* Also encodes ASCII text that a reader would take for an encoded word, or that cannot be folded. */
static bool needs_encoding(struct pr_slice s)
{
    enum { WORD_MAX = 900 };
    size_t run = 0;
    for (size_t i = 0; i < s.len; i++) {
        run = s.ptr[i] == ' ' && i + 1 < s.len && s.ptr[i + 1] != ' ' ? 0 : run + 1;
        if (run > WORD_MAX)
            return true;
    }
    return !is_plain(s) || pr_slice_find_slice(s, PR_SLICE_LIT("=?")) != SIZE_MAX;
}

/* Folds before a space and keeps the space, so unfolding restores the text. */
static void fold(struct pr_slice s, size_t column, struct pr_buf *out)
{
    for (size_t i = 0, end; i < s.len; i = end) {
        end = i + 1;
        while (end < s.len && s.ptr[end] != ' ')
            end++;
        bool word = end - i > 1; /* a line of white space alone would look like the end of the header */
        if (i > 0 && s.ptr[i] == ' ' && word && column + end - i > MAIL_TEXT_COLUMNS) {
            pr_buf_str(out, "\r\n");
            column = 0;
        }
        pr_buf_append(out, s.ptr + i, end - i);
        column += end - i;
    }
}

void pr_mail_field_text(const char *name, struct pr_slice text, struct pr_buf *out)
{
    struct pr_buf clean = {NULL, 0, 0};
    size_t column = strlen(name) + 2;
    pr_mail_text_clean(text, true, &clean);
    struct pr_slice s = pr_slice_trim(pr_buf_slice(&clean));
    pr_buf_str(out, name);
    pr_buf_str(out, ": ");
    if (needs_encoding(s))
        encoded_words(s, &column, out);
    else
        fold(s, column, out);
    pr_buf_str(out, "\r\n");
    pr_buf_fini(&clean);
}

static bool is_atext(char c)
{
    return pr_is_alnum(c) || pr_slice_find(PR_SLICE_LIT("!#$%&'*+-/=?^_`{|}~"), c) != SIZE_MAX;
}

/* Writes a display name as a phrase: atoms, a quoted string, or encoded words. *column is the position on the line, and
 * is updated. */
static void pr_mail_phrase(struct pr_slice name, size_t *column, struct pr_buf *out)
{
    struct pr_buf clean = {NULL, 0, 0};
    pr_mail_text_clean(name, true, &clean);
    struct pr_slice s = pr_slice_trim(pr_buf_slice(&clean));
    size_t at = out->len;
    bool atoms = s.len > 0;
    for (size_t i = 0; i < s.len; i++)
        atoms = atoms && (is_atext(s.ptr[i]) || (s.ptr[i] == ' ' && s.ptr[i - 1] != ' '));
    if (s.len > LINE || needs_encoding(s)) {
        encoded_words(s, column, out);
        pr_buf_fini(&clean);
        return;
    }
    if (atoms) {
        pr_buf_add(out, s);
    } else {
        pr_add_quoted(s, out);
    }
    *column += out->len - at;
    pr_buf_fini(&clean);
}

/* An address with an ASCII local part is written with its domain in the form used in DNS (RFC 5890), which every server
 * can handle. room: scratch. */
static struct pr_slice plain_address(struct pr_slice address, struct pr_buf *room)
{
    size_t at = pr_slice_rfind(address, '@');
    if (at == SIZE_MAX || pr_is_ascii(address) || !pr_is_ascii(pr_slice_head(address, at)))
        return address;
    pr_buf_add(room, pr_slice_head(address, at + 1));
    return pr_mail_domain_ascii(pr_slice_from(address, at + 1), room) == 0 ? pr_buf_slice(room) : address;
}

void pr_mail_mailbox(struct pr_slice name, struct pr_slice address, bool first, size_t *column, struct pr_buf *out)
{
    struct pr_buf room = {NULL, 0, 0};
    address = plain_address(address, &room);
    size_t needs = name.len + address.len + 5;
    if (!first) {
        pr_buf_char(out, ',');
        (*column)++;
    }
    if (!first && *column + needs > MAIL_TEXT_COLUMNS) {
        pr_buf_str(out, "\r\n");
        *column = 0;
    }
    if (!first) {
        pr_buf_char(out, ' ');
        (*column)++;
    }
    if (name.len > 0) {
        pr_mail_phrase(name, column, out);
        if (*column + address.len + 3 > MAIL_TEXT_COLUMNS) {
            pr_buf_str(out, "\r\n");
            *column = 0;
        }
        pr_buf_str(out, " <");
    }
    /* The address was parsed before, so it has no control characters. */
    pr_buf_add(out, address);
    if (name.len > 0)
        pr_buf_char(out, '>');
    *column += address.len + (name.len > 0 ? 3 : 0);
    pr_buf_fini(&room);
}

bool pr_mail_field_name_valid(struct pr_slice name)
{
    return pr_all_printable(name, " :") && name.len > 0 && name.len <= LINE;
}

/* ---- fields without free text ---- */

/* These fields may contain display names besides the text in <>. */
static bool has_names(struct pr_slice name)
{
    static const char *const fields[] = {"Disposition-Notification-To", "Return-Receipt-To", "Errors-To", "Mail-Reply-To",
                                         "Mail-Followup-To", "List-Id", "Sender"};
    return PR_IS_ONE_OF(name, fields);
}

bool pr_mail_field_structured(struct pr_slice name)
{
    static const char *const fields[] = {"In-Reply-To", "References",  "Archived-At", "Auto-Submitted", "Precedence",
                                         "Importance",  "Priority",    "Sensitivity", "Feedback-ID",    "Expires",
                                         "Supersedes",  "Autocrypt",   "BIMI-Selector", "Require-Recipient-Valid-Since",
                                         "Message-ID",  "Date"};
    return PR_IS_ONE_OF(name, fields) || has_names(name) || pr_slice_istarts(name, PR_SLICE_LIT("List-"));
}

/* Does the longest word fit on a line of legal length? */
static bool words_fit(const char *name, struct pr_slice s)
{
    size_t run = strlen(name) + 1;
    for (size_t i = 0; i < s.len; i++) {
        run = s.ptr[i] == ' ' ? 1 : run + 1;
        if (run >= MAIL_LINE_MAX)
            return false;
    }
    return true;
}

/* Encodes display names and leaves addresses unchanged; writes one line, which is folded later. */
static bool encode_names(struct pr_slice list, struct pr_buf *out)
{
    struct pr_buf address = {NULL, 0, 0}, name = {NULL, 0, 0}, made = {NULL, 0, 0};
    size_t column = 0;
    int rc;
    while ((rc = pr_mail_addrlist_next(&list, &address, &name)) == 0)
        pr_mail_mailbox(pr_buf_slice(&name), pr_buf_slice(&address), made.len == 0, &column, &made);
    for (size_t i = 0; i < made.len; i++)
        if (made.ptr[i] != '\r' && made.ptr[i] != '\n')
            pr_buf_char(out, made.ptr[i]);
    pr_buf_fini(&address);
    pr_buf_fini(&name);
    pr_buf_fini(&made);
    return rc == PR_ENOTFOUND;
}

bool pr_mail_field_plain_value(const char *name, struct pr_slice value, struct pr_buf *out)
{
    size_t start = out->len;
    value = pr_slice_trim(value);
    if (is_plain(value) || !has_names(pr_slice_str(name)))
        pr_buf_add(out, value);
    else if (!encode_names(value, out))
        return false;
    value = pr_slice_from(pr_buf_slice(out), start);
    return is_plain(value) && words_fit(name, value);
}

void pr_mail_field_plain(const char *name, struct pr_slice value, struct pr_buf *out)
{
    pr_buf_str(out, name);
    pr_buf_str(out, ": ");
    fold(value, strlen(name) + 2, out);
    pr_buf_str(out, "\r\n");
}

/* ---- parameters ---- */

/* RFC 2231 4.1: splits the value into pieces, percent-encodes each, and gives the character set in the first. */
static void extended_parameter(const char *name, struct pr_slice s, struct pr_buf *out)
{
    enum { PIECE = 45 };
    unsigned piece = 0;
    for (size_t i = 0; i < s.len || piece == 0; piece++) {
        pr_buf_printf(out, ";\r\n\t%s*%u*=%s", name, piece, piece == 0 ? "utf-8''" : "");
        for (size_t start = out->len; i < s.len && out->len - start < PIECE; i++) {
            char c = s.ptr[i];
            if (pr_is_alnum(c) || c == '.' || c == '-' || c == '_') {
                pr_buf_char(out, c);
            } else {
                pr_hex_escape('%', c, out);
            }
        }
    }
}

void pr_mail_parameter(const char *name, struct pr_slice value, struct pr_buf *out)
{
    enum { SIMPLE_MAX = 60 };
    struct pr_buf clean = {NULL, 0, 0};
    pr_mail_text_clean(value, true, &clean);
    struct pr_slice s = pr_buf_slice(&clean);
    if (s.len > SIMPLE_MAX || !is_plain(s)) {
        extended_parameter(name, s, out);
    } else {
        pr_buf_printf(out, ";\r\n\t%s=", name);
        pr_add_quoted(s, out);
    }
    pr_buf_fini(&clean);
}

/* ---- bodies ---- */

/* Octets of the line end at s[i]: CRLF, LF or CR; 0: none. */
static size_t line_end(struct pr_slice s, size_t i)
{
    if (s.ptr[i] == '\n')
        return 1;
    if (s.ptr[i] != '\r')
        return 0;
    return i + 1 < s.len && s.ptr[i + 1] == '\n' ? 2 : 1;
}

static inline pr_octets is_not_literal(pr_octets c) { return (c < ' ') | (c > '~') | (c == '='); }

/* How many octets stand for themselves wherever they are, except at the beginning of a line. */
static size_t literal_run(struct pr_slice s, size_t most)
{
    size_t n = pr_run(s, most, is_not_literal);
    return n > 0 && s.ptr[n - 1] == ' ' ? n - 1 : n;
}

/* Writes one encoded line, from text.ptr[i] on. Returns where the next begins. */
static size_t quote_line(struct pr_slice text, size_t i, struct pr_buf *out)
{
    char *line = pr_buf_reserve(out, LINE + 2);
    size_t column = 0, end = 0;
    /* Some programs mishandle a line with only a dot, or one that begins with "From ", so encode these characters. */
    bool risky = (i == 0 || line_end(text, i - 1) > 0) && (text.ptr[i] == '.' || text.ptr[i] == 'F');
    for (; i < text.len && (end = line_end(text, i)) == 0; risky = false) {
        char c = text.ptr[i];
        bool plain = pr_is_blank(c) ? i + 1 < text.len && line_end(text, i + 1) == 0 : c > ' ' && c <= '~' && c != '=' && !risky;
        if (column + (plain ? 1 : 3) > LINE - 1) {
            line[column++] = '=';
            break;
        }
        if (plain)
            line[column] = c;
        else
            pr_hex_write_escape('=', c, line + column);
        column += plain ? 1 : 3;
        for (i++; i < text.len && (unsigned char)text.ptr[i] >= 0x80 && column + 3 < LINE; i++, column += 3)
            pr_hex_write_escape('=', text.ptr[i], line + column);
        size_t run = literal_run(pr_slice_from(text, i), LINE - 1 - column);
        if (run > 0)
            memcpy(line + column, text.ptr + i, run);
        column += run;
        i += run;
    }
    memcpy(line + column, "\r\n", 2);
    out->len += column + 2;
    return i + end;
}

void pr_mail_quoted_printable(struct pr_slice text, struct pr_buf *out)
{
    (void)pr_buf_reserve(out, text.len + text.len / 8);
    for (size_t i = 0; i < text.len;)
        i = quote_line(text, i, out);
}

size_t pr_mail_base64_wrapped_len(size_t len) { return len + (len + LINE - 1) / LINE * 2; }

void pr_mail_base64_wrap(struct pr_slice text, struct pr_buf *out)
{
    size_t len = pr_mail_base64_wrapped_len(text.len);
    char *to = pr_buf_reserve(out, len);
    while (text.len > 0) {
        size_t n = PR_MIN(text.len, (size_t)LINE);
        memcpy(to, text.ptr, n);
        memcpy(to + n, "\r\n", 2);
        to += n + 2;
        text = pr_slice_from(text, n);
    }
    out->len += len;
}

void pr_mail_base64_lines(struct pr_slice octets, struct pr_buf *out)
{
    enum { PER_LINE = LINE / 4 * 3 };
    while (octets.len > 0) {
        size_t n = PR_MIN(octets.len, (size_t)PER_LINE);
        pr_mail_base64_encode(pr_slice_head(octets, n), out);
        pr_buf_str(out, "\r\n");
        octets = pr_slice_from(octets, n);
    }
}

/* ---- missing header fields ---- */

void pr_mail_complete(const struct mail_completion *c, unsigned seen, struct pr_buf *out)
{
    if ((seen & MAIL_HEADER_DATE) == 0) {
        pr_buf_str(out, "Date: ");
        pr_mail_date_format(c->date, out);
        pr_buf_str(out, "\r\n");
    }
    if ((seen & MAIL_HEADER_MESSAGE_ID) == 0)
        pr_buf_printf(out, "Message-ID: <%.*s@%.*s>\r\n", PR_SLICE_ARG(c->id), PR_SLICE_ARG(c->hostname));
    if ((seen & MAIL_HEADER_FROM) == 0 && c->sender.len > 0) {
        size_t column = 6;
        pr_buf_str(out, "From: ");
        pr_mail_mailbox(c->name, c->sender, true, &column, out);
        pr_buf_str(out, "\r\n");
    } else if ((seen & MAIL_HEADER_FROM) == 0) {
        /* Mail filters recognise mail from mail systems by this name. */
        pr_buf_printf(out, "From: MAILER-DAEMON@%.*s\r\n", PR_SLICE_ARG(c->hostname));
    }
}
