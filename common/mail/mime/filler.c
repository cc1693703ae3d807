/* Octets are decoded, searched (Knuth, Morris and Pratt) and encoded again. What may still become a placeholder is a
 * prefix of it, so nothing has to be kept. */
#include "common/mail/mime/filler.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/base64.h"
#include "common/base/hex.h"

enum { ESCAPE_LEN = 3, BASE64_BITS = 6, OCTET_BITS = 8, DECODED_MAX = 256 };

bool pr_mail_placeholder_valid(struct pr_slice text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.ptr[i] <= ' ' || text.ptr[i] > '~')
            return false;
    return text.len >= MAIL_PLACEHOLDER_MIN && text.len <= MAIL_PLACEHOLDER_MAX;
}

void pr_mail_filler_add(struct mail_filler *f, struct pr_slice placeholder, struct pr_slice value)
{
    pr_assert(pr_mail_placeholder_valid(placeholder) && f->n < MAIL_PLACEHOLDERS_MAX);
    struct mail_filling *x = &f->fillings[f->n++];
    *x = (struct mail_filling){.placeholder = placeholder, .value = value};
    for (size_t i = 1, n = 0; i < placeholder.len; i++) {
        while (n > 0 && placeholder.ptr[i] != placeholder.ptr[n])
            n = x->fallback[n - 1];
        n += placeholder.ptr[i] == placeholder.ptr[n];
        x->fallback[i] = (unsigned char)n;
    }
}

void pr_mail_filler_begin(struct mail_filler *f, const struct mail_entity *part, struct mail_recoder *to)
{
    const enum mail_entity_encoding from = f->from = part->encoding;
    f->collects = f->tracker != NULL && part->html && to != NULL;
    pr_buf_clear(&f->html);
    f->to = to;
    if (to != NULL)
        to->decoded = from == MAIL_ENTITY_QP;
    for (size_t i = 0; i < f->n; i++)
        f->fillings[i].matched = 0;
    f->n_held = 0;
    f->bits = f->n_bits = 0;
}

void pr_mail_filler_fini(struct mail_filler *f)
{
    pr_buf_fini(&f->html);
    pr_buf_fini(&f->own_unsubscribe);
}

/* ---- decoded octets ---- */

// NOLINTBEGIN(misc-no-recursion): as deep as there are placeholders
static void search_from(struct mail_filler *f, size_t i, struct pr_slice text, struct pr_buf *out);

static void give_up(struct mail_filler *f, size_t i, size_t keep, struct pr_buf *out)
{
    struct mail_filling *x = &f->fillings[i];
    search_from(f, i + 1, pr_slice_head(x->placeholder, x->matched - keep), out);
    x->matched = keep;
}

static void match(struct mail_filler *f, size_t i, char c, struct pr_buf *out)
{
    struct mail_filling *x = &f->fillings[i];
    while (x->matched > 0 && x->placeholder.ptr[x->matched] != c)
        give_up(f, i, x->fallback[x->matched - 1], out);
    if (x->placeholder.ptr[x->matched] != c) {
        search_from(f, i + 1, pr_slice(&c, 1), out);
    } else if (++x->matched == x->placeholder.len) {
        bool room = f->filled < MAIL_FILLINGS_MAX;
        f->filled += room;
        x->matched = 0;
        search_from(f, i + 1, room ? x->value : x->placeholder, out);
    }
}

static void search_from(struct mail_filler *f, size_t i, struct pr_slice text, struct pr_buf *out)
{
    if (i == f->n && f->to != NULL && text.len > 0)
        pr_mail_recode_text(f->to, text, out);
    while (i < f->n && text.len > 0) {
        const struct mail_filling *x = &f->fillings[i];
        struct pr_slice other = pr_slice_head(text, x->matched > 0 ? 0 : pr_slice_find(text, x->placeholder.ptr[0]));
        if (other.len > 0)
            search_from(f, i + 1, other, out);
        else
            match(f, i, text.ptr[0], out);
        text = pr_slice_from(text, other.len > 0 ? other.len : 1);
    }
}
// NOLINTEND(misc-no-recursion)

static void give_up_all(struct mail_filler *f, struct pr_buf *out)
{
    for (size_t i = 0; i < f->n; i++)
        give_up(f, i, 0, out);
}

/* ---- tracked HTML ---- */

static bool says_unsubscribe(struct pr_slice target)
{
    const struct pr_slice word = PR_SLICE_LIT("unsubscribe");
    for (size_t i = 0; i + word.len <= target.len; i++)
        if (pr_lower(target.ptr[i]) == word.ptr[0] && pr_slice_istarts(pr_slice_from(target, i), word))
            return true;
    return false;
}

static void track_link(void *data, struct pr_slice target, struct pr_buf *out)
{
    const struct mail_filler *f = data;
    const struct pr_slice field = pr_buf_slice(&f->own_unsubscribe);
    const size_t at = pr_slice_find_slice(field, target);
    bool stays = says_unsubscribe(target) ||
                 (at != SIZE_MAX && pr_slice_starts(pr_slice_from(field, at + target.len), PR_SLICE_LIT(">")));
    for (size_t i = 0; i < f->n; i++)
        stays = stays || pr_slice_find_slice(target, f->fillings[i].placeholder) != SIZE_MAX;
    if (!stays)
        f->tracker->link(f->tracker->data, target, out);
}

static void pass_lines(struct mail_filler *f, struct pr_slice text, struct pr_buf *out)
{
    const struct pr_slice crlf = PR_SLICE_LIT("\r\n");
    f->collects = false;
    for (size_t at; f->from != MAIL_ENTITY_BASE64 && (at = pr_slice_find_slice(text, crlf)) != SIZE_MAX;) {
        search_from(f, 0, pr_slice_head(text, at), out);
        give_up_all(f, out);
        pr_mail_recode_line_end(f->to, crlf, out);
        text = pr_slice_from(text, at + crlf.len);
    }
    search_from(f, 0, text, out);
}

static void pass_tracked(struct mail_filler *f, struct pr_buf *out)
{
    const struct mail_tracker tracker = {f->tracker->link == NULL ? NULL : track_link, f, f->tracker->picture};
    struct pr_buf tracked = {0};
    pr_mail_html_track(pr_buf_slice(&f->html), &tracker, &tracked);
    pass_lines(f, pr_buf_slice(&tracked), out);
    pr_buf_fini(&tracked);
}

static void search(struct mail_filler *f, struct pr_slice text, struct pr_buf *out)
{
    if (f->collects) {
        const struct pr_slice fits =
            pr_slice_head(text, MAIL_TRACKED_MAX - PR_MIN(f->html.len, (size_t)MAIL_TRACKED_MAX));
        pr_buf_add(&f->html, fits);
        text = pr_slice_from(text, fits.len);
        if (text.len > 0)
            pass_lines(f, pr_buf_slice(&f->html), out);
    }
    search_from(f, 0, text, out);
}

/* ---- quoted-printable (RFC 2045 6.7) ---- */

/* Blanks may follow the equals sign of a soft line break. */
static bool holds_soft_break(const struct mail_filler *f)
{
    return f->n_held > 0 && pr_slice_trim(pr_slice(f->held + 1, f->n_held - 1)).len == 0;
}

/* An equals sign that begins no escape stands for itself. */
static void release(struct mail_filler *f, struct pr_buf *out)
{
    search(f, pr_slice(f->held, f->n_held), out);
    f->n_held = 0;
}

static void hold(struct mail_filler *f, char c, struct pr_buf *out)
{
    char octet = 0;
    if (c == '=')
        release(f, out);
    f->held[f->n_held++] = c;
    if (pr_hex_unescape('=', pr_slice(f->held, f->n_held), &octet)) {
        f->n_held = 0;
        search(f, pr_slice(&octet, 1), out);
    } else if (f->n_held == sizeof f->held || (f->n_held >= ESCAPE_LEN && !holds_soft_break(f))) {
        release(f, out);
    }
}

static void decode_qp(struct mail_filler *f, struct pr_slice text, struct pr_buf *out)
{
    while (text.len > 0) {
        struct pr_slice plain = pr_slice_head(text, f->n_held > 0 ? 0 : pr_slice_find(text, '='));
        if (plain.len > 0)
            search(f, plain, out);
        else
            hold(f, text.ptr[0], out);
        text = pr_slice_from(text, plain.len > 0 ? plain.len : 1);
    }
}

/* ---- base64 (RFC 2045 6.8) ---- */

static void decode_base64(struct mail_filler *f, struct pr_slice text, struct pr_buf *out)
{
    char decoded[DECODED_MAX];
    size_t n = 0;
    for (size_t i = 0; i < text.len; i++) {
        int digit = pr_base64_digit(text.ptr[i]);
        if (text.ptr[i] == '=')
            f->n_bits = 0;
        if (digit < 0)
            continue;
        f->bits = (f->bits & UINT8_MAX) << BASE64_BITS | (unsigned)digit;
        f->n_bits += BASE64_BITS;
        if (f->n_bits < OCTET_BITS)
            continue;
        f->n_bits -= OCTET_BITS;
        decoded[n++] = (char)(f->bits >> f->n_bits & UINT8_MAX);
        if (n == sizeof decoded) {
            search(f, pr_slice(decoded, n), out);
            n = 0;
        }
    }
    if (n > 0)
        search(f, pr_slice(decoded, n), out);
}

/* ---- the interface ---- */

void pr_mail_filler_text(struct mail_filler *f, struct pr_slice text, struct pr_buf *out)
{
    if (f->from == MAIL_ENTITY_QP)
        decode_qp(f, text, out);
    else if (f->from == MAIL_ENTITY_BASE64)
        decode_base64(f, text, out);
    else
        search(f, text, out);
}

void pr_mail_filler_line_end(struct mail_filler *f, struct pr_slice end, struct pr_buf *out)
{
    if (f->from == MAIL_ENTITY_BASE64 || holds_soft_break(f)) {
        f->n_held = 0;
        return;
    }
    release(f, out);
    if (f->collects) {
        pr_buf_str(&f->html, "\r\n");
        if (f->html.len > MAIL_TRACKED_MAX)
            pass_lines(f, pr_buf_slice(&f->html), out);
        return;
    }
    give_up_all(f, out);
    if (f->to != NULL)
        pr_mail_recode_line_end(f->to, end, out);
}

void pr_mail_filler_finish(struct mail_filler *f, struct pr_buf *out)
{
    if (holds_soft_break(f))
        f->n_held = 0;
    release(f, out);
    if (f->collects)
        pass_tracked(f, out);
    give_up_all(f, out);
}
