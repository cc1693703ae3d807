/* Any bytes as HTML. Without a replacement nothing changes; with one, only targets do; the picture is one insertion. */
#include "common/base/assert.h"
#include "common/mail/mime/html_links.h"

#define MARK "\033"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_target(void *data, struct pr_slice target, struct pr_buf *out)
{
    pr_assert(target.len <= MAIL_LINK_TARGET_MAX && pr_slice_istarts(target, PR_SLICE_LIT("http")));
    for (size_t i = 0; i < target.len; i++)
        pr_assert(target.ptr[i] > ' ' && target.ptr[i] <= '~');
    pr_buf_str(out, data);
}

static void assert_parts_in_order(struct pr_slice marked, struct pr_slice html)
{
    while (marked.len > 0) {
        const struct pr_slice part = pr_slice_cut(marked, MARK[0], &marked);
        const size_t at = part.len == 0 ? 0 : pr_slice_find_slice(html, part);
        pr_assert(at != SIZE_MAX);
        html = pr_slice_from(html, at + part.len);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct pr_slice html = pr_slice(data, size);
    char nothing[] = "", mark[] = MARK;
    struct pr_buf out = {0};
    pr_mail_html_track(html, &(struct mail_tracker){check_target, .data = nothing}, &out);
    pr_assert(pr_slice_eq(pr_buf_slice(&out), html));
    pr_buf_clear(&out);
    pr_mail_html_track(html, &(struct mail_tracker){check_target, .data = mark}, &out);
    assert_parts_in_order(pr_buf_slice(&out), html);
    pr_buf_clear(&out);
    pr_mail_html_track(html, &(struct mail_tracker){.picture = PR_SLICE_LIT(MARK)}, &out);
    if (out.len > size) {
        const size_t at = pr_slice_find(pr_buf_slice(&out), MARK[0]) - strlen("<img src=\"");
        pr_assert(pr_slice_starts(pr_buf_slice(&out), pr_slice_head(html, at)));
        pr_assert(pr_slice_eq(pr_slice_from(pr_buf_slice(&out), at + out.len - size), pr_slice_from(html, at)));
    }
    pr_buf_fini(&out);
    return 0;
}
