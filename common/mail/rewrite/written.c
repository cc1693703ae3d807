#include "common/mail/rewrite/written.h"

#include "common/base/text.h"
#include "common/mail/address.h"
#include "common/mail/mime/lex.h"

void pr_mail_internal_mailbox(struct pr_slice internal, struct pr_slice origin, struct pr_buf *out)
{
    struct pr_slice local = pr_slice_head(internal, pr_slice_rfind(internal, '@'));
    const char *quote = "";
    if (internal.len == 0)
        return;
    for (size_t i = 0; i < local.len; i++)
        if (strchr(" \"(),:;<>@[\\]", local.ptr[i]) != NULL)
            quote = "\"";
    pr_buf_str(out, quote);
    for (size_t i = 0; i < local.len; i++) {
        if (local.ptr[i] == '"' || local.ptr[i] == '\\')
            pr_buf_char(out, '\\');
        pr_buf_char(out, local.ptr[i]);
    }
    pr_buf_str(out, quote);
    if (local.len == internal.len)
        pr_buf_printf(out, "@%.*s", PR_SLICE_ARG(origin));
    else
        pr_buf_add(out, pr_slice_from(internal, local.len));
}

void pr_mail_written_mailbox(struct pr_slice written, struct pr_slice origin, struct pr_buf *out)
{
    written = pr_text_trim(written);
    if (written.len > 2 && written.ptr[0] == '"' && written.ptr[written.len - 1] == '"') {
        struct pr_buf internal = {0};
        pr_mail_lex_unquote(written, &internal);
        pr_mail_internal_mailbox(pr_buf_slice(&internal), origin, out);
        pr_buf_fini(&internal);
        return;
    }
    pr_buf_add(out, written);
    if (written.len > 0 && pr_slice_find(written, '@') == SIZE_MAX)
        pr_buf_printf(out, "@%.*s", PR_SLICE_ARG(origin));
}

bool pr_mail_is_daemon(struct pr_slice mailbox, struct pr_slice origin)
{
    struct pr_slice domain;
    return pr_slice_ieq_str(pr_slice_cut(mailbox, '@', &domain), "MAILER-DAEMON") && pr_mail_domain_eq(domain, origin);
}
