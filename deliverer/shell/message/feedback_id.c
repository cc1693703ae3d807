#include "deliverer/shell/message/feedback_id.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"

enum { PART_MAX = 255 };

/* Reports that the queue writes are no tenant's mailing. */
bool dlv_feedback_id_is_wanted(const struct pr_config *c, const struct mail_envelope *e)
{
    return c->dkim.feedback_id != NULL && e->submitted && !pr_slice_eq_str(e->protocol, "local");
}

/* Gmail counts each part by itself, so a hash keeps apart names that look alike here or have different owners. */
static void add_part(struct pr_slice part, struct pr_slice owner, struct pr_buf *out)
{
    for (size_t i = 0; i < PR_MIN(part.len, (size_t)PART_MAX); i++)
        pr_buf_char(out, (char)(pr_all_alnum(pr_slice(part.ptr + i, 1), "-._") ? part.ptr[i] : '_'));
    if (part.len > 0 && (owner.len > 0 || !pr_all_alnum(part, "-._")))
        pr_buf_printf(out, "-%08x", (unsigned)pr_hash(part, pr_hash(owner, 0)));
    pr_buf_char(out, ':');
}

void dlv_feedback_id_write(const char *sender_id, const struct mail_envelope *e, struct pr_buf *out)
{
    const struct pr_slice nobody = PR_SLICE_LIT("");
    pr_buf_str(out, "Feedback-ID: ");
    add_part(e->campaign, pr_slice_eq_str(e->tenant, "default") ? nobody : e->tenant, out);
    add_part(e->tenant, nobody, out);
    add_part(pr_slice_str(pr_mail_class_names[e->class_]), nobody, out);
    pr_buf_printf(out, "%s\r\n", sender_id);
}
