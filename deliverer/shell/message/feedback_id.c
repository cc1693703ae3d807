#include "deliverer/shell/message/feedback_id.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/mail/mime/header_rewrite.h"

enum { PART_MAX = 255 };

/* Reports that the queue writes are no tenant's mailing. */
bool dlv_feedback_id_is_wanted(const struct pr_config *c, const struct mail_envelope *e)
{
    return c->dkim.feedback_id != NULL && e->submitted && !pr_slice_eq_str(e->protocol, "local");
}

static void add_part(struct pr_slice part, struct pr_buf *out)
{
    for (size_t i = 0; i < PR_MIN(part.len, (size_t)PART_MAX); i++)
        pr_buf_char(out, (char)(pr_all_alnum(pr_slice(part.ptr + i, 1), "-._") ? part.ptr[i] : '_'));
    pr_buf_char(out, ':');
}

void dlv_feedback_id_write(const char *sender_id, const struct mail_envelope *e, struct pr_buf *out)
{
    pr_buf_str(out, "Feedback-ID: ");
    add_part(e->campaign, out);
    add_part(e->tenant, out);
    add_part(pr_slice_str(pr_mail_class_names[e->class_]), out);
    pr_buf_printf(out, "%s\r\n", sender_id);
}

bool dlv_feedback_id_drop(struct pr_slice content, struct pr_buf *out)
{
    size_t copied = 0;
    for (size_t at = 0, n; (n = pr_mail_field_len(pr_slice_from(content, at))) > 0; at += n) {
        struct pr_slice value, name = pr_slice_cut(pr_slice(content.ptr + at, n), ':', &value);
        if (!pr_slice_ieq_str(pr_slice_trim(name), "Feedback-ID"))
            continue;
        pr_buf_append(out, content.ptr + copied, at - copied);
        copied = at + n;
    }
    if (copied > 0)
        pr_buf_add(out, pr_slice_from(content, copied));
    return copied > 0;
}
