/* Header fields that name marks: the first octet says where the header is cut. What is taken out and what stays does not depend on it, and
 * what stays has no such field. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/mail/mime/header.h"
#include "common/mail/text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool ok)
{
    if (!ok)
        abort();
}

static void take(struct mail_marks_taker *t, struct pr_slice in, size_t cut, struct pr_buf *out)
{
    struct pr_mail_header_scan scan;
    pr_mail_header_scan_init(&scan);
    pr_mail_header_scan(&scan, pr_slice_head(in, cut));
    if (!scan.done && cut < in.len)
        cut -= pr_mail_header_undecided(&scan);
    struct pr_slice pieces[] = {pr_slice_head(in, cut), pr_slice_from(in, PR_MIN(cut, in.len))};
    for (size_t i = 0; i < PR_ARRAY_LEN(pieces); i++) {
        size_t at = out->len;
        pr_buf_add(out, pieces[i]);
        if (pieces[i].len > 0)
            out->len = at + pr_mail_marks_take(t, out->ptr + at, pieces[i].len);
    }
    pr_mail_marks_end(t);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct mail_mark_fields fields = {.n = 0};
    struct pr_arena arena = {0};
    struct pr_buf whole = {0}, cut = {0};
    if (size == 0)
        return 0;
    pr_mail_mark_fields_add(&fields, MAIL_MARK_TENANT, PR_SLICE_LIT("X-Tenant"));
    pr_mail_mark_fields_add(&fields, MAIL_MARK_POOL, PR_SLICE_LIT("P"));
    struct mail_marks_taker a = {.fields = &fields, .arena = &arena}, b = a;
    struct pr_slice in = pr_slice(data + 1, size - 1);
    take(&a, in, in.len, &whole);
    take(&b, in, PR_MIN((size_t)data[0], in.len), &cut);
    for (unsigned i = 0; i < MAIL_MARK_NR; i++)
        require(pr_slice_eq(a.said.of[i], b.said.of[i]) && pr_mail_text_valid(a.said.of[i]));
    if (a.covered == 0) { /* a signature counts from the piece on that it stands in */
        struct pr_mail_header_scan scan;
        pr_mail_header_scan_init(&scan);
        scan.marks = &fields;
        pr_mail_header_scan(&scan, pr_buf_slice(&whole));
        require(pr_slice_eq(pr_buf_slice(&whole), pr_buf_slice(&cut)) && (scan.seen & MAIL_HEADER_MARK) == 0);
    }
    pr_arena_fini(&arena);
    pr_buf_fini(&whole);
    pr_buf_fini(&cut);
    return 0;
}
