/* The text is cut into parts with and without names, and each is encoded alone. A cut is at a line end if one is near
 * the name, and is a soft line break (RFC 2045 6.7) otherwise. */
#include "common/mail/mime/template.h"

#include "common/base/alloc.h"
#include "common/mail/mime/mime.h"

enum { NEAR = 100, FIXED_MIN = 64 };

struct mail_template_part {
    struct mail_template_part *next;
    struct pr_slice text;
    struct pr_slice encoded; /* ptr NULL: the text has names */
};

static void encode(struct pr_slice text, bool last, struct pr_buf *out)
{
    pr_mail_quoted_printable(text, out);
    if (!last && text.ptr[text.len - 1] != '\n') {
        out->len -= 2;
        pr_buf_str(out, "=\r\n");
    }
}

struct maker {
    struct mail_template *made;
    struct mail_template_part **next;
    struct pr_arena *arena;
    struct pr_slice text;
    size_t at; /* the parts so far reach to here */
};

static void add_part(struct maker *m, size_t end, bool fixed)
{
    if (end == m->at)
        return;
    struct mail_template_part *part = pr_arena_zalloc(m->arena, sizeof *part);
    part->text = pr_slice(m->text.ptr + m->at, end - m->at);
    if (fixed) {
        struct pr_buf encoded = {0};
        encode(part->text, end == m->text.len, &encoded);
        part->encoded = pr_arena_dup(m->arena, pr_buf_slice(&encoded));
        m->made->encoded_bytes += encoded.len;
        pr_buf_fini(&encoded);
    }
    *m->next = part;
    m->next = &part->next;
    m->at = end;
}

/* There is no name from begin to end. Nothing is cut after a CR, which may be half of a line end. */
static struct pr_slice fixed_between(struct pr_slice whole, size_t begin, size_t end)
{
    const char *text = whole.ptr;
    if (begin > 0) {
        size_t far = PR_MIN(begin + NEAR, end);
        begin++;
        while (begin < end && text[begin - 1] != '\n' && (begin < far || text[begin - 1] == '\r'))
            begin++;
    }
    if (end < whole.len) {
        size_t far = end - PR_MIN(end, (size_t)NEAR);
        while (end > begin && text[end - 1] != '\n' && (end > far || text[end - 1] == '\r'))
            end--;
    }
    bool worth_it = end >= begin + FIXED_MIN || (begin == 0 && end == whole.len);
    return worth_it ? pr_slice_from(pr_slice_head(whole, end), begin) : pr_slice(NULL, 0);
}

static void add_between(struct maker *m, size_t begin, size_t end)
{
    struct pr_slice fixed = fixed_between(m->text, begin, end);
    if (fixed.len > 0) {
        add_part(m, (size_t)(fixed.ptr - m->text.ptr), false);
        add_part(m, m->at + fixed.len, true);
    }
}

struct mail_template pr_mail_template_make(struct pr_slice text, bool html, bool names, struct pr_arena *arena)
{
    struct mail_template t = {.html = html};
    struct maker m = {.made = &t, .next = &t.first, .arena = arena, .text = text};
    size_t at = 0;
    for (struct mail_placeholder p; names && pr_mail_placeholder(pr_slice_from(text, at), &p); at += p.end)
        add_between(&m, at, at + p.begin);
    add_between(&m, at, text.len);
    add_part(&m, text.len, false);
    return t;
}

int pr_mail_template_fill(const struct mail_template *t, size_t max, mail_value_fn find, void *data, struct pr_buf *out,
                          struct pr_slice *ret_name)
{
    struct pr_buf filled = {0};
    int rc = 0;
    if (out != NULL && t->encoded_bytes > 0)
        (void)pr_buf_reserve(out, t->encoded_bytes);
    for (const struct mail_template_part *part = t->first; part != NULL; part = part->next) {
        bool fixed = part->encoded.ptr != NULL;
        pr_buf_clear(&filled);
        if (fixed)
            rc = part->text.len > max ? PR_ETOOBIG : 0;
        else
            rc = pr_mail_substitute(part->text, t->html, max, find, data, &filled, ret_name);
        if (rc != 0)
            break;
        max -= fixed ? part->text.len : filled.len;
        if (out != NULL && fixed)
            pr_buf_add(out, part->encoded);
        else if (out != NULL && filled.len > 0)
            encode(pr_buf_slice(&filled), part->next == NULL, out);
    }
    pr_buf_fini(&filled);
    return rc;
}

struct mail_piece pr_mail_piece_make(struct pr_slice text, struct pr_arena *arena)
{
    struct pr_slice fixed = text.len < FIXED_MIN ? pr_slice(NULL, 0) : fixed_between(text, 1, text.len - 1);
    struct pr_buf encoded = {0};
    if (fixed.len == 0)
        return (struct mail_piece){.head = text};
    size_t begin = (size_t)(fixed.ptr - text.ptr);
    encode(fixed, false, &encoded);
    return (struct mail_piece){pr_slice_head(text, begin), pr_arena_take(arena, &encoded),
                               pr_slice_from(text, begin + fixed.len)};
}

void pr_mail_piece_add(const struct mail_piece *p, struct pr_buf *pending, struct pr_buf *out)
{
    pr_buf_add(pending, p->head);
    if (p->encoded.len == 0)
        return;
    encode(pr_buf_slice(pending), false, out);
    pr_buf_add(out, p->encoded);
    pr_buf_clear(pending);
    pr_buf_add(pending, p->tail);
}
