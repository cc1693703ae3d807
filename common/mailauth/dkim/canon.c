/* canon.c - canonical forms. Body octets are collected in a stage, so that the sink (a digest) gets large pieces. */
#include "common/mailauth/dkim/canon.h"

#ifdef __SSE2__
#include <emmintrin.h>
#endif

const char *const pr_dkim_canon_names[DKIM_CANON_NR] = {"simple", "relaxed"};

/* RFC 6376 3.4.2: folds are undone, white space becomes one space, none stands at either end of the value. */
static void relax_value(struct pr_slice v, struct pr_buf *out)
{
    bool wsp = false, any = false;
    for (size_t i = 0; i < v.len; i++) {
        char c = v.ptr[i];
        if (c == '\r' && i + 1 < v.len && v.ptr[i + 1] == '\n') {
            i++;
        } else if (pr_is_blank(c)) {
            wsp = true;
        } else {
            if (wsp && any)
                pr_buf_char(out, ' ');
            pr_buf_char(out, c);
            wsp = false;
            any = true;
        }
    }
}

void pr_dkim_canon_field(enum dkim_canon canon, const struct dkim_field *f, struct pr_buf *out)
{
    if (canon == DKIM_SIMPLE) {
        pr_buf_add(out, f->raw);
        return;
    }
    (void)pr_buf_reserve(out, f->raw.len + 1);
    for (size_t i = 0; i < f->name.len; i++)
        pr_buf_char(out, pr_lower(f->name.ptr[i]));
    pr_buf_char(out, ':');
    relax_value(f->value, out);
}

void pr_dkim_body_canon_init(struct dkim_body_canon *c, enum dkim_canon canon, dkim_sink *sink, void *data)
{
    c->canon = canon;
    c->sink = sink;
    c->data = data;
    c->crlfs = 0;
    c->cr = c->wsp = c->any = false;
    c->staged = 0;
}

static void flush(struct dkim_body_canon *c)
{
    if (c->staged > 0)
        c->sink(c->data, c->stage, c->staged);
    c->staged = 0;
}

static void canon_put(struct dkim_body_canon *c, char octet)
{
    if (c->staged == sizeof c->stage)
        flush(c);
    c->stage[c->staged++] = octet;
}

/* More text follows, so the line ends and white space that were held back belong to the body. */
static void release(struct dkim_body_canon *c)
{
    for (; c->crlfs > 0; c->crlfs--) {
        canon_put(c, '\r');
        canon_put(c, '\n');
    }
    if (c->wsp)
        canon_put(c, ' ');
    c->wsp = false;
    c->any = true;
}

static void canon_take(struct dkim_body_canon *c, char octet)
{
    if (c->cr) {
        c->cr = false;
        if (octet == '\n') {
            /* RFC 6376 3.4.4: white space at the end of a line is dropped. */
            c->wsp = false;
            c->crlfs++;
            return;
        }
        release(c);
        canon_put(c, '\r');
    }
    if (octet == '\r') {
        c->cr = true;
    } else if (c->canon == DKIM_RELAXED && pr_is_blank(octet)) {
        c->wsp = true;
    } else {
        if (c->crlfs > 0 || c->wsp || !c->any)
            release(c);
        canon_put(c, octet);
    }
}

#ifdef __SSE2__

static __m128i octets_at(const char *p) { return _mm_loadu_si128((const void *)p); }
static __m128i equals(__m128i v, char c) { return _mm_cmpeq_epi8(v, _mm_set1_epi8(c)); }
static __m128i wsp_of(__m128i v) { return equals(v, ' ') | equals(v, '\t'); }

/* As relax, sixteen octets at a time. Returns how many it has taken. */
static size_t relax_blocks(struct dkim_body_canon *c, struct pr_slice text)
{
    enum { BLOCK = 16 };
    size_t at = 0;
    while (text.len - at >= BLOCK + 2) {
        if (sizeof c->stage - c->staged < BLOCK)
            flush(c);
        const char *p = text.ptr + at;
        __m128i v = octets_at(p), next = octets_at(p + 1), wsp = wsp_of(v);
        unsigned drop = (unsigned)_mm_movemask_epi8(wsp & (wsp_of(next) | (equals(next, '\r') & equals(octets_at(p + 2), '\n'))));
        _mm_storeu_si128((void *)(c->stage + c->staged), (v & ~wsp) | (wsp & _mm_set1_epi8(' ')));
        if (drop == 0) {
            c->staged += BLOCK;
            at += BLOCK;
            continue;
        }
        unsigned kept = (unsigned)__builtin_ctz(drop);
        c->staged += kept;
        at += kept + (unsigned)__builtin_ctz(~(drop >> kept));
    }
    return at;
}

#else

static size_t relax_blocks(struct dkim_body_canon *c, struct pr_slice text)
{
    (void)c, (void)text;
    return 0;
}

#endif

/* Of a run of white space the last octet stays, as a space, unless the line ends there. The text ends with neither of them. */
static void relax(struct dkim_body_canon *c, struct pr_slice text)
{
    const char *p = text.ptr;
    for (size_t at = relax_blocks(c, text); at < text.len; at++)
        if (!pr_is_blank(p[at]))
            canon_put(c, p[at]);
        else if (!pr_is_blank(p[at + 1]) && (p[at + 1] != '\r' || p[at + 2] != '\n'))
            canon_put(c, ' ');
}

static bool is_blank(char c) { return pr_is_blank(c) || c == '\r' || c == '\n'; }

/* Only the blanks at both ends of a piece depend on other pieces, and go through canon_take. */
void pr_dkim_body_canon_feed(struct dkim_body_canon *c, struct pr_slice in)
{
    size_t at = 0, end = in.len;
    while (end > 0 && is_blank(in.ptr[end - 1]))
        end--;
    for (bool blank = true; blank && at < end; at++) {
        blank = is_blank(in.ptr[at]);
        canon_take(c, in.ptr[at]);
    }
    if (at < end && c->canon == DKIM_RELAXED) {
        relax(c, pr_slice(in.ptr + at, end - at));
    } else if (at < end) {
        flush(c);
        c->sink(c->data, in.ptr + at, end - at);
    }
    for (at = end; at < in.len; at++)
        canon_take(c, in.ptr[at]);
}

void pr_dkim_body_canon_finish(struct dkim_body_canon *c)
{
    if (c->cr) {
        c->cr = false;
        release(c);
        canon_put(c, '\r');
    }
    /* RFC 6376 3.4.3, 3.4.4: one CRLF at the end; an empty body is CRLF in simple and nothing in relaxed. */
    if (c->any || c->canon == DKIM_SIMPLE) {
        canon_put(c, '\r');
        canon_put(c, '\n');
    }
    flush(c);
}
