#include "common/mail/mime/boundaries.h"

#include "common/base/assert.h"

void pr_mail_boundaries_clear(struct mail_boundaries *b)
{
    b->n = 0;
    pr_buf_clear(&b->text);
}

void pr_mail_boundaries_fini(struct mail_boundaries *b) { pr_buf_fini(&b->text); }

void pr_mail_boundaries_push(struct mail_boundaries *b, const struct mail_entity *e)
{
    pr_assert(b->n < MAIL_MULTIPART_DEPTH);
    b->levels[b->n].at = b->text.len;
    b->levels[b->n].len = e->boundary.len;
    b->levels[b->n].digest = e->digest;
    b->levels[b->n++].sealed = e->sealed;
    pr_buf_add(&b->text, pr_buf_slice(&e->boundary));
}

static bool is_blank(struct pr_slice s) { return pr_slice_trim(s).len == 0; }

size_t pr_mail_boundaries_find(const struct mail_boundaries *b, struct pr_slice line, bool *ret_last)
{
    while (line.len > 0 && (line.ptr[line.len - 1] == '\n' || line.ptr[line.len - 1] == '\r'))
        line.len--;
    if (!pr_slice_starts(line, PR_SLICE_LIT("--")))
        return b->n;
    line = pr_slice_from(line, 2);
    for (size_t i = b->n; i-- > 0;) {
        if (!pr_slice_starts(line, pr_slice(b->text.ptr + b->levels[i].at, b->levels[i].len)))
            continue;
        struct pr_slice rest = pr_slice_from(line, b->levels[i].len);
        *ret_last = pr_slice_starts(rest, PR_SLICE_LIT("--")) && is_blank(pr_slice_from(rest, 2));
        if (*ret_last || is_blank(rest))
            return i;
    }
    return b->n;
}

void pr_mail_boundaries_pass(struct mail_boundaries *b, size_t level, bool last)
{
    b->n = last ? level : level + 1;
    b->text.len = b->n == 0 ? 0 : b->levels[b->n - 1].at + b->levels[b->n - 1].len;
}

bool pr_mail_boundaries_holds_message(const struct mail_boundaries *b, const struct mail_entity *e, bool is_part)
{
    bool digested = !e->has_type && is_part && b->n > 0 && b->levels[b->n - 1].digest;
    return (e->kind == MAIL_ENTITY_MESSAGE || digested) && e->encoding <= MAIL_ENTITY_BINARY;
}
