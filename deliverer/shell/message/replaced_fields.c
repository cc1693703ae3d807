#include "deliverer/shell/message/replaced_fields.h"

#include "common/mail/mime/header_rewrite.h"
#include "common/mail/protections.h"

static bool is_replaced(const struct job *job, struct pr_slice name)
{
    if (pr_slice_ieq_str(name, "List-Unsubscribe") || pr_slice_ieq_str(name, "List-Unsubscribe-Post"))
        return job->envelope.unsubscribe && (job->envelope.protections & MAIL_PROTECT_LINK) != 0;
    return pr_slice_ieq_str(name, MAIL_PROTECTIONS_FIELD) || (job->identified && pr_slice_ieq_str(name, "Feedback-ID"));
}

bool dlv_job_drop_replaced(const struct job *job, struct pr_slice content, struct pr_buf *out)
{
    size_t copied = 0;
    for (size_t at = 0, n; (n = pr_mail_field_len(pr_slice_from(content, at))) > 0; at += n) {
        struct pr_slice value, name = pr_slice_cut(pr_slice(content.ptr + at, n), ':', &value);
        if (!is_replaced(job, pr_slice_trim(name)))
            continue;
        pr_buf_append(out, content.ptr + copied, at - copied);
        copied = at + n;
    }
    if (copied > 0)
        pr_buf_add(out, pr_slice_from(content, copied));
    return copied > 0;
}
