/* Which delivery reports the sender wants (RFC 3461), in the same words as in SMTP. */
#include "common/mail/smtp/command.h"
#include "common/mail/text.h"
#include "ingress/inject/inject_members.h"

enum { ENVID_MAX = 100 };

/* Parses the list like the NOTIFY parameter of RCPT. */
static bool read_notify(struct pr_slice list, unsigned *ret)
{
    struct pr_buf line = {NULL, 0, 0};
    struct mail_to to = {.notify = 0};
    struct mail_reply why;
    pr_buf_str(&line, "TO:<a@b.example> NOTIFY=");
    pr_buf_add(&line, list);
    bool ok = pr_slice_find(list, ' ') == SIZE_MAX &&
              pr_mail_command_to(pr_buf_slice(&line), MAIL_EXT_DSN, false, &to, &why) == 0;
    *ret = to.notify;
    pr_buf_fini(&line);
    return ok;
}

bool ing_inject_read_reports(struct inject_request *r, struct pr_slice notify, struct pr_slice ret, struct pr_slice envid)
{
    unsigned wish = 0;
    if (notify.len > 0 && !read_notify(notify, &wish))
        return ing_inject_fail(r, 422, "notify must be \"never\", or some of success, failure and delay, with commas");
    if (ret.len > 0 && !pr_slice_ieq_str(ret, "full") && !pr_slice_ieq_str(ret, "hdrs"))
        return ing_inject_fail(r, 422, "ret must be full or hdrs");
    if (envid.len > ENVID_MAX || !pr_is_ascii(envid) || !pr_mail_text_valid(envid))
        return ing_inject_fail(r, 422, "envid must be at most %d printable ASCII characters", ENVID_MAX);
    r->ret = ret.len == 0 ? MAIL_RET_DEFAULT : pr_slice_ieq_str(ret, "full") ? MAIL_RET_FULL : MAIL_RET_HDRS;
    r->envid = envid;
    r->notify = wish;
    for (size_t i = 0; i < r->n_messages; i++)
        for (size_t k = 0; k < r->messages[i].n_rcpts; k++)
            r->messages[i].rcpts[k].notify = wish;
    return true;
}
