#include "ingress/protocol/milter_envelope.h"

#include "common/base/alloc.h"
#include "ingress/protocol/milter_packet.h"

static void put_path(struct pr_buf *b, struct pr_slice address)
{
    pr_buf_printf(b, "<%.*s>", PR_SLICE_ARG(address));
    pr_buf_char(b, '\0');
}

static void put_arg(struct pr_buf *b, const char *name, struct pr_slice value)
{
    if (value.len == 0)
        return;
    pr_buf_printf(b, "%s=%.*s", name, PR_SLICE_ARG(value));
    pr_buf_char(b, '\0');
}

void ing_milter_put_mail(const struct mail_from *from, struct pr_buf *out)
{
    static const char *const bodies[] = {[MAIL_BODY_7BIT] = "", [MAIL_BODY_8BITMIME] = "8BITMIME", [MAIL_BODY_BINARYMIME] = "BINARYMIME"};
    static const char *const rets[] = {[MAIL_RET_DEFAULT] = "", [MAIL_RET_FULL] = "FULL", [MAIL_RET_HDRS] = "HDRS"};
    struct pr_buf size = {NULL, 0, 0};
    put_path(out, from->path.text);
    if (from->has_size)
        pr_buf_u64(&size, from->size_bytes);
    put_arg(out, "SIZE", pr_buf_slice(&size));
    put_arg(out, "BODY", pr_slice_str(bodies[from->body]));
    put_arg(out, "RET", pr_slice_str(rets[from->ret]));
    put_arg(out, "ENVID", from->envid_xtext);
    put_arg(out, "AUTH", from->auth_xtext);
    if (from->smtputf8)
        ing_milter_text(out, PR_SLICE_LIT("SMTPUTF8"));
    if (from->requiretls)
        ing_milter_text(out, PR_SLICE_LIT("REQUIRETLS"));
    pr_buf_fini(&size);
}

void ing_milter_put_rcpt(const struct mail_to *to, struct pr_buf *out)
{
    static const char *const names[] = {"NEVER", "SUCCESS", "FAILURE", "DELAY"};
    struct pr_buf notify = {NULL, 0, 0};
    put_path(out, to->path.text);
    for (size_t i = 0; i < PR_ARRAY_LEN(names); i++)
        if ((to->notify & 1u << i) != 0)
            pr_buf_printf(&notify, "%s%s", notify.len > 0 ? "," : "", names[i]);
    put_arg(out, "NOTIFY", pr_buf_slice(&notify));
    put_arg(out, "ORCPT", to->orcpt_xtext);
    pr_buf_fini(&notify);
}
