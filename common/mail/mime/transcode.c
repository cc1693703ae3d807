/* Both passes run the same code. The first one finds out at the end of each part what the part needs, and writes it to
 * the plan; the second one reads it from there.
 *
 *   HEADER --empty line--> BODY --boundary--> HEADER ...
 *
 * 1. Header lines are collected into fields. Each field is read for what it says about the body, and written.
 * 2. After the header of a multipart its boundary is searched, together with those around it; after that of a
 *    message/rfc822 another header follows.
 * 3. A body line is held back as long as it may be a boundary. The line end before a boundary belongs to it (RFC 2046
 *    5.1.1), so each line end is held back until the next line is known.
 *
 * Lines end at LF, with or without CR, as in the parsers of mail programs. */
#include "common/mail/mime/transcode.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/mime/boundaries.h"
#include "common/mail/dot.h"
#include "common/mail/mime/field_mend.h"
#include "common/mail/mime/filler.h"
#include "common/mail/mime/mime.h"
#include "common/mail/mime/recode.h"

enum {
    PARTS_MAX = 1 << 20,             /* further parts become base64 where that is allowed */
    HEADER_LINE_MAX = 64 * 1024,     /* a longer one is folded at this length */
    FIELD_MAX = 1024 * 1024,         /* a longer one is read in pieces */
    FEW_ESCAPES = 32,
};

/* An entry of the plan: an enum mail_recode, and what the header does not state. There is one for each header with its
 * body, and one for the text between parts. */
enum { PLAN_RECODE = 0x0f, PLAN_UTF8 = 0x10, PLAN_UNKNOWN = 0x20, PLAN_FILL = 0x40 };

/* Properties of a body. */
struct findings {
    bool eight_bit, binary, not_utf8;
    size_t line_len, longest_line;
    uint64_t octets, escapes;
    unsigned more; /* octets still missing from the present UTF-8 character */
    unsigned char least, most; /* allowed range of the next one */
};

struct mail_transcoder {
    unsigned to;
    bool writing, changes, loses_address;
    struct pr_buf *out;
    struct pr_buf plan; /* one octet per entry */
    size_t part;        /* index of the present entry */

    struct mail_boundaries around;

    bool in_header;
    bool message;  /* it is the header of a message, not of a part */
    bool between;  /* body: in a multipart, outside of its parts */
    bool unsaid;   /* header: its encoding field was left out */
    struct mail_entity entity;
    struct pr_buf field, line;

    bool line_start, cr;
    size_t line_end; /* length of the line end held back */
    struct findings found;
    struct mail_recoder recoder;

    struct mail_filler *filler; /* NULL: there is no placeholder */
    bool filling;               /* the present body goes through it */
    unsigned filled_before;     /* its count when that body began */
    size_t attached;            /* inside an attached message: the multiparts around that, and 1 */
};

/* ---- properties of a body ---- */

/* RFC 3629 4 */
static void check_utf8(struct findings *f, unsigned char c)
{
    if (f->more > 0) {
        f->not_utf8 |= c < f->least || c > f->most;
        f->more--;
        f->least = 0x80;
        f->most = 0xbf;
        return;
    }
    f->more = c >= 0xf0 ? 3 : c >= 0xe0 ? 2 : 1;
    f->not_utf8 |= c < 0xc2 || c > 0xf4;
    f->least = c == 0xe0 ? 0xa0 : c == 0xf0 ? 0x90 : 0x80;
    f->most = c == 0xed ? 0x9f : c == 0xf4 ? 0x8f : 0xbf;
}

static void transcode_find(struct findings *f, struct pr_slice text)
{
    for (size_t i = 0; i < text.len; i++) {
        unsigned char c = (unsigned char)text.ptr[i];
        f->binary |= c == '\0' || c == '\r';
        f->eight_bit |= c >= 0x80;
        f->escapes += c >= 0x7f || c == '=' || (c < ' ' && c != '\t');
        if (c >= 0x80 || f->more > 0)
            check_utf8(f, c);
    }
    f->octets += text.len;
    f->line_len += text.len;
    f->longest_line = PR_MAX(f->longest_line, f->line_len);
}

static void find_line_end(struct findings *f, size_t n)
{
    f->binary |= n == 1;
    f->not_utf8 |= f->more > 0;
    f->more = 0;
    f->line_len = 0;
}

static bool is_sealed(const struct mail_transcoder *t)
{
    for (size_t i = 0; i < t->around.n; i++)
        if (t->around.levels[i].sealed)
            return true;
    return false;
}

/* The encoding for the present part; MAIL_RECODE_NOTHING: it can stay as it is. */
static enum mail_recode choose(const struct mail_transcoder *t)
{
    const struct findings *f = &t->found;
    bool octets = (f->eight_bit && (t->to & MAIL_TO_7BIT) != 0) || (f->binary && (t->to & MAIL_TO_TEXT) != 0);
    bool lines = f->longest_line > MAIL_LINE_MAX && (t->to & MAIL_TO_LINES) != 0 && !is_sealed(t);
    if (!octets && !lines)
        return MAIL_RECODE_NOTHING;
    if (t->between)
        return MAIL_RECODE_PLAIN;
    if (t->entity.kind == MAIL_ENTITY_FIELDS || t->entity.encoding == MAIL_ENTITY_FOREIGN)
        return octets ? MAIL_RECODE_PLAIN : MAIL_RECODE_NOTHING;
    if (t->entity.encoding == MAIL_ENTITY_QP)
        return MAIL_RECODE_QP_MEND;
    if (t->entity.encoding == MAIL_ENTITY_BASE64)
        return MAIL_RECODE_BASE64_MEND;
    /* Quoted-printable keeps short texts and mostly Latin ones readable. */
    bool legible = f->escapes < FEW_ESCAPES || f->escapes * 3 <= f->octets;
    return (f->binary && (t->to & MAIL_TO_TEXT) != 0) || !legible ? MAIL_RECODE_BASE64 : MAIL_RECODE_QP;
}

/* It is encoded anew whatever it holds, so the first pass need not look at it. */
static bool is_tracked(const struct mail_transcoder *t) { return t->filling && t->filler->tracker != NULL && t->entity.html; }

/* The first pass has read the whole body: notes in the plan what it needs. */
static void note_body(struct mail_transcoder *t)
{
    bool fills = is_tracked(t) || (t->filling && t->filler->filled > t->filled_before);
    enum mail_recode recode = !fills ? choose(t) : t->entity.encoding == MAIL_ENTITY_BASE64 ? MAIL_RECODE_BASE64 : MAIL_RECODE_QP;
    const struct findings *f = &t->found;
    t->changes |= recode != MAIL_RECODE_NOTHING;
    if (t->part >= t->plan.len)
        return;
    bool said = t->between || t->entity.has_type || !f->eight_bit;
    unsigned charset = said ? 0 : f->not_utf8 || f->more > 0 ? PLAN_UNKNOWN : PLAN_UTF8;
    t->plan.ptr[t->part] = (char)(recode | charset | (fills ? PLAN_FILL : 0));
}

static void next_part(struct mail_transcoder *t)
{
    t->part++;
    if (!t->writing && t->plan.len < PARTS_MAX)
        pr_buf_char(&t->plan, '\0');
}

static enum mail_recode planned(const struct mail_transcoder *t, unsigned *ret_charset)
{
    *ret_charset = 0;
    if (!t->writing)
        return MAIL_RECODE_NOTHING;
    if (t->part >= t->plan.len)
        return t->between ? MAIL_RECODE_PLAIN : t->entity.encoding <= MAIL_ENTITY_BINARY ? MAIL_RECODE_BASE64 : MAIL_RECODE_NOTHING;
    unsigned plan = (unsigned char)t->plan.ptr[t->part];
    *ret_charset = plan & (PLAN_UTF8 | PLAN_UNKNOWN);
    return (enum mail_recode)(plan & PLAN_RECODE);
}

/* ---- bodies ---- */

static bool is_to_fill(const struct mail_transcoder *t)
{
    if (t->filler == NULL || t->part >= t->plan.len)
        return false;
    if (t->writing)
        return (t->plan.ptr[t->part] & PLAN_FILL) != 0;
    return !t->between && !t->entity.other && t->entity.encoding != MAIL_ENTITY_FOREIGN && t->attached == 0 && !is_sealed(t);
}

static void begin_body(struct mail_transcoder *t, enum mail_recode recode)
{
    t->in_header = false;
    t->line_start = true;
    t->cr = false;
    t->line_end = 0;
    t->found = (struct findings){.eight_bit = false};
    pr_mail_recoder_init(&t->recoder, recode);
    t->filling = is_to_fill(t);
    if (t->filling) {
        t->filled_before = t->filler->filled;
        pr_mail_filler_begin(t->filler, &t->entity, t->writing ? &t->recoder : NULL);
    }
}

/* Begins the text before the first part of a multipart, or after its last. */
static void begin_between(struct mail_transcoder *t)
{
    unsigned unused;
    next_part(t);
    t->between = true;
    begin_body(t, planned(t, &unused));
}

static struct pr_slice line_end_text(size_t n) { return n == 2 ? PR_SLICE_LIT("\r\n") : PR_SLICE_LIT("\n"); }

static void release_line_end(struct mail_transcoder *t)
{
    if (t->line_end == 0)
        return;
    if (t->filling)
        pr_mail_filler_line_end(t->filler, line_end_text(t->line_end), t->out);
    else if (t->writing)
        pr_mail_recode_line_end(&t->recoder, line_end_text(t->line_end), t->out);
    if (!t->writing)
        find_line_end(&t->found, t->line_end);
    t->line_end = 0;
}

static void take_text(struct mail_transcoder *t, struct pr_slice text)
{
    if (text.len == 0 || (!t->writing && is_tracked(t)))
        return;
    release_line_end(t);
    if (t->filling)
        pr_mail_filler_text(t->filler, text, t->out);
    else if (t->writing)
        pr_mail_recode_text(&t->recoder, text, t->out);
    if (!t->writing)
        transcode_find(&t->found, text);
}

/* Takes text up to a line end or the end of the input. A CR at its end may belong to the line end, so it is held back. */
static void take_piece(struct mail_transcoder *t, struct pr_slice piece)
{
    if (piece.len == 0)
        return;
    if (t->cr)
        take_text(t, PR_SLICE_LIT("\r"));
    t->cr = piece.ptr[piece.len - 1] == '\r';
    take_text(t, pr_slice_head(piece, piece.len - t->cr));
}

static void take_line_end(struct mail_transcoder *t)
{
    release_line_end(t);
    t->line_end = t->cr ? 2 : 1;
    t->cr = false;
    t->line_start = true;
}

/* end: nothing follows. */
static void end_body(struct mail_transcoder *t, bool end)
{
    if (end) {
        if (t->cr)
            take_text(t, PR_SLICE_LIT("\r"));
        release_line_end(t);
    }
    if (t->filling)
        pr_mail_filler_finish(t->filler, t->out);
    if (!t->writing) {
        note_body(t);
        return;
    }
    pr_mail_recode_finish(&t->recoder, t->out);
    if (t->line_end > 0)
        pr_buf_str(t->out, "\r\n");
    else if (end && (t->recoder.kind == MAIL_RECODE_BASE64 || t->recoder.kind == MAIL_RECODE_BASE64_MEND) && t->recoder.column > 0)
        pr_buf_str(t->out, "\r\n");
    else if (end && t->filling && t->recoder.column > 0) /* it ended with a soft line break */
        pr_buf_str(t->out, "=\r\n");
    t->line_end = 0;
}

/* ---- boundaries ---- */

static struct pr_slice without_line_end(struct pr_slice line)
{
    while (line.len > 0 && (line.ptr[line.len - 1] == '\n' || line.ptr[line.len - 1] == '\r'))
        line.len--;
    return line;
}

static void begin_header(struct mail_transcoder *t, bool message)
{
    t->in_header = true;
    t->message = message;
    t->between = t->unsaid = false;
    pr_mail_entity_clear(&t->entity);
    pr_buf_clear(&t->field);
    next_part(t);
}

/* Begins what follows the boundary of level i. */
static void enter_part(struct mail_transcoder *t, size_t i, bool last)
{
    pr_mail_boundaries_pass(&t->around, i, last);
    if (i + 1 < t->attached)
        t->attached = 0;
    if (last)
        begin_between(t);
    else
        begin_header(t, false);
}

/* Decides about the line held back, once it is complete or too long for a boundary. */
static void check_line(struct mail_transcoder *t)
{
    struct pr_slice line = pr_buf_slice(&t->line);
    bool last = false, whole = line.len > 0 && line.ptr[line.len - 1] == '\n';
    size_t i = pr_mail_boundaries_find(&t->around, line, &last);
    if (i < t->around.n) {
        end_body(t, false);
        if (t->writing) {
            pr_buf_add(t->out, without_line_end(line));
            pr_buf_str(t->out, whole ? "\r\n" : "");
        }
        enter_part(t, i, last);
    } else {
        t->line_start = false;
        take_piece(t, pr_slice_head(line, line.len - whole));
        if (whole)
            take_line_end(t);
    }
    pr_buf_clear(&t->line);
}

/* ---- headers ---- */

static unsigned mending(const struct mail_transcoder *t)
{
    unsigned how = (t->to & MAIL_TO_7BIT) != 0 ? MAIL_MEND_ASCII : 0;
    if (is_sealed(t))
        return how;
    return how | ((t->to & MAIL_TO_ASCII_HEADER) != 0 ? MAIL_MEND_ASCII : 0) | ((t->to & MAIL_TO_LINES) != 0 ? MAIL_MEND_LINES : 0);
}

/* Does the encoding field no longer match the converted content? */
static bool says_too_much(const struct mail_transcoder *t)
{
    enum mail_entity_encoding e = t->entity.encoding;
    return !is_sealed(t) && ((e == MAIL_ENTITY_8BIT && (t->to & MAIL_TO_7BIT) != 0) || (e == MAIL_ENTITY_BINARY && (t->to & MAIL_TO_TEXT) != 0));
}

static bool encodes(enum mail_recode recode) { return recode == MAIL_RECODE_QP || recode == MAIL_RECODE_BASE64; }

static void end_field(struct mail_transcoder *t)
{
    struct pr_slice value, field = pr_buf_slice(&t->field), name = pr_slice_trim(pr_slice_cut(field, ':', &value));
    struct pr_buf unused = {NULL, 0, 0};
    unsigned charset;
    if (field.len == 0)
        return;
    pr_mail_entity_field(&t->entity, field);
    if (!t->writing) {
        if (t->filler != NULL && t->part == 0 && t->filler->own_unsubscribe.len == 0 && pr_slice_ieq_str(name, "List-Unsubscribe"))
            pr_buf_add(&t->filler->own_unsubscribe, value);
        if (pr_mail_field_needs_mending(field, mending(t))) {
            t->changes = true;
            t->loses_address |= !pr_mail_field_mend(field, mending(t), &unused) && t->part == 0;
            pr_buf_fini(&unused);
        }
    } else if (pr_slice_ieq_str(name, "Content-Transfer-Encoding") && (encodes(planned(t, &charset)) || says_too_much(t))) {
        t->unsaid = true;
    } else {
        (void)pr_mail_field_mend(field, mending(t), t->out);
    }
    pr_buf_clear(&t->field);
}

static void say_encoding(struct mail_transcoder *t, enum mail_recode recode, unsigned charset)
{
    const char *plain = (t->to & MAIL_TO_7BIT) != 0 ? "7bit" : "8bit";
    bool mime = encodes(recode) || (t->entity.kind == MAIL_ENTITY_MULTIPART && !is_sealed(t));
    if (mime && t->message && !t->entity.has_version)
        pr_buf_str(t->out, "MIME-Version: 1.0\r\n");
    if (encodes(recode) && charset != 0)
        pr_buf_printf(t->out, "Content-Type: text/plain; charset=%s\r\n", charset == PLAN_UTF8 ? "utf-8" : "unknown-8bit");
    if (encodes(recode) || t->unsaid)
        pr_buf_printf(t->out, "Content-Transfer-Encoding: %s\r\n",
                      recode == MAIL_RECODE_QP ? "quoted-printable" : recode == MAIL_RECODE_BASE64 ? "base64" : plain);
}

/* empty_line: as in the original; empty: the body began without one. */
static void end_header(struct mail_transcoder *t, struct pr_slice empty_line)
{
    unsigned charset = 0;
    end_field(t);
    bool message = pr_mail_boundaries_holds_message(&t->around, &t->entity, !t->message);
    bool multipart = t->entity.kind == MAIL_ENTITY_MULTIPART && t->around.n < MAIL_MULTIPART_DEPTH;
    enum mail_recode recode = message || multipart ? MAIL_RECODE_NOTHING : planned(t, &charset);
    if (t->writing) {
        size_t before = t->out->len;
        say_encoding(t, recode, charset);
        pr_buf_str(t->out, empty_line.len > 0 || t->out->len > before ? "\r\n" : "");
    }
    if (message) {
        t->attached = t->attached != 0 ? t->attached : t->around.n + 1;
        begin_header(t, true);
    } else if (multipart) {
        pr_mail_boundaries_push(&t->around, &t->entity);
        begin_between(t);
    } else {
        begin_body(t, recode);
    }
}

static bool begins_field(struct pr_slice line)
{
    size_t colon = pr_slice_find(line, ':');
    return colon != SIZE_MAX && pr_mail_field_name_valid(pr_slice_trim(pr_slice_head(line, colon)));
}

/* Handles a whole header line, with its line end. */
static void header_line(struct mail_transcoder *t)
{
    struct pr_slice line = pr_buf_slice(&t->line), bare = without_line_end(line);
    bool blank = bare.len > 0 && (line.ptr[0] == ' ' || line.ptr[0] == '\t');
    if (blank && t->field.len > 0) {
        if (t->field.len + line.len > FIELD_MAX)
            end_field(t);
        pr_buf_add(&t->field, line);
    } else if (begins_field(line)) {
        end_field(t);
        pr_buf_add(&t->field, line);
    } else if (bare.len == 0) {
        end_header(t, line);
    } else {
        /* The line is a boundary or text, so the header ended without an empty line; so did the header of a message
         * inside it. */
        while (t->in_header)
            end_header(t, pr_slice(NULL, 0));
        check_line(t);
    }
    pr_buf_clear(&t->line);
}

/* ---- input ---- */

/* Collects octets in t->line up to a line end, at most max in all. True: the line is complete, or has max octets. */
static bool gather(struct mail_transcoder *t, struct pr_slice *in, size_t max)
{
    struct pr_slice s = pr_slice_head(*in, max - t->line.len);
    size_t n = pr_slice_find(s, '\n');
    s = pr_slice_head(s, n == SIZE_MAX ? s.len : n + 1);
    pr_buf_add(&t->line, s);
    *in = pr_slice_from(*in, s.len);
    return n != SIZE_MAX || t->line.len == max;
}

static void take_header(struct mail_transcoder *t, struct pr_slice *in)
{
    if (!gather(t, in, HEADER_LINE_MAX))
        return;
    bool cut = t->line.ptr[t->line.len - 1] != '\n';
    if (cut || t->line.len == 1 || t->line.ptr[t->line.len - 2] != '\r') {
        t->line.len -= !cut;
        pr_buf_str(&t->line, "\r\n");
        t->changes |= (t->to & MAIL_TO_TEXT) != 0;
    }
    header_line(t);
    if (cut && t->in_header)
        pr_buf_char(&t->line, ' ');
}

/* The line may still be a boundary. */
static bool may_be_boundary(const struct mail_transcoder *t)
{
    return t->around.n > 0 && (t->line.len == 0 || t->line.ptr[0] == '-') && (t->line.len < 2 || t->line.ptr[1] == '-');
}

static void take_body(struct mail_transcoder *t, struct pr_slice *in)
{
    if (t->line_start && may_be_boundary(t) && (t->line.len > 0 || in->ptr[0] == '-')) {
        /* Look at two octets first, because they nearly always decide. */
        if (gather(t, in, t->line.len < 2 ? 2 : MAIL_BOUNDARY_LINE_MAX) && (t->line.len != 2 || t->line.ptr[1] != '-'))
            check_line(t);
        return;
    }
    size_t n = pr_slice_find(*in, '\n');
    struct pr_slice piece = pr_slice_head(*in, n);
    t->line_start = false;
    take_piece(t, piece);
    if (n != SIZE_MAX)
        take_line_end(t);
    *in = pr_slice_from(*in, piece.len + (n != SIZE_MAX));
}

static void walk(struct mail_transcoder *t, struct pr_slice in)
{
    while (in.len > 0) {
        if (t->in_header)
            take_header(t, &in);
        else
            take_body(t, &in);
    }
}

static void finish(struct mail_transcoder *t)
{
    if (t->in_header && t->line.len > 0) {
        pr_buf_str(&t->line, "\r\n");
        header_line(t);
    }
    if (!t->in_header && t->line.len > 0)
        check_line(t);
    while (t->in_header)
        end_header(t, pr_slice(NULL, 0));
    end_body(t, true);
}

static void start(struct mail_transcoder *t)
{
    pr_mail_boundaries_clear(&t->around);
    pr_buf_clear(&t->line);
    t->attached = 0;
    if (t->filler != NULL)
        t->filler->filled = 0;
    t->part = SIZE_MAX; /* the first entry gets index 0 */
    begin_header(t, true);
}

/* ---- public functions ---- */

struct mail_transcoder *pr_mail_transcoder_new(unsigned to)
{
    struct mail_transcoder *t = pr_new(struct mail_transcoder);
    t->to = to | ((to & MAIL_TO_7BIT) != 0 ? MAIL_TO_TEXT : 0);
    start(t);
    return t;
}

void pr_mail_transcoder_free(struct mail_transcoder *t)
{
    if (t == NULL)
        return;
    pr_mail_entity_fini(&t->entity);
    pr_buf_fini(&t->plan);
    pr_mail_boundaries_fini(&t->around);
    pr_buf_fini(&t->field);
    pr_buf_fini(&t->line);
    if (t->filler != NULL)
        pr_mail_filler_fini(t->filler);
    pr_free(t->filler);
    pr_free(t);
}

void pr_mail_transcoder_fill(struct mail_transcoder *t, struct pr_slice placeholder, struct pr_slice value)
{
    pr_assert(!t->writing);
    if (t->filler == NULL)
        t->filler = pr_new(struct mail_filler);
    pr_mail_filler_add(t->filler, placeholder, value);
}

void pr_mail_transcoder_track(struct mail_transcoder *t, const struct mail_tracker *tracker)
{
    pr_assert(!t->writing);
    if (t->filler == NULL)
        t->filler = pr_new(struct mail_filler);
    t->filler->tracker = tracker;
}

void pr_mail_transcoder_look(struct mail_transcoder *t, struct pr_slice in)
{
    pr_assert(!t->writing);
    walk(t, in);
}

bool pr_mail_transcoder_begin(struct mail_transcoder *t)
{
    if (!t->writing)
        finish(t);
    t->writing = true;
    start(t);
    return t->changes;
}

bool pr_mail_transcoder_loses_address(const struct mail_transcoder *t) { return t->loses_address; }

void pr_mail_transcoder_write(struct mail_transcoder *t, struct pr_slice in, struct pr_buf *out)
{
    pr_assert(t->writing);
    t->out = out;
    walk(t, in);
}

void pr_mail_transcoder_end(struct mail_transcoder *t, struct pr_buf *out)
{
    t->out = out;
    finish(t);
}

bool pr_mail_transcoder_run(struct mail_transcoder *t, struct pr_slice content, struct pr_buf *out)
{
    pr_mail_transcoder_look(t, content);
    bool changes = pr_mail_transcoder_begin(t);
    if (changes) {
        pr_mail_transcoder_write(t, content, out);
        pr_mail_transcoder_end(t, out);
    }
    return changes;
}

bool pr_mail_transcode(unsigned to, struct pr_slice content, struct pr_buf *out, bool *ret_loses_address)
{
    struct mail_transcoder *t = pr_mail_transcoder_new(to);
    bool changes = pr_mail_transcoder_run(t, content, out);
    *ret_loses_address = pr_mail_transcoder_loses_address(t);
    pr_mail_transcoder_free(t);
    return changes;
}
