#include "deliverer/agent/delivery.h"

#include "common/mail/address.h"

enum { REPLY_MAX = 480 };

void dlv_agent_say(struct pr_buf *out, const char *status, const char *fmt, ...)
{
    struct pr_buf words = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&words, fmt, ap);
    va_end(ap);
    /* 421 tells the deliverer that the place itself is down, so that it backs off instead of trying message after message. */
    int code = status[0] == '2' ? 250 : status[0] == '5' ? 550 : strcmp(status, "4.4.1") == 0 ? 421 : 451;
    pr_buf_printf(out, "%d %s ", code, status);
    for (size_t i = 0; i < words.len && i < REPLY_MAX; i++)
        pr_buf_char(out, pr_is_ctl(words.ptr[i]) ? ' ' : (unsigned char)words.ptr[i] > 0x7f ? '?' : words.ptr[i]);
    while (out->ptr[out->len - 1] == ' ')
        out->len--;
    pr_buf_str(out, "\r\n");
    pr_buf_fini(&words);
}

void dlv_agent_value(const struct agent_delivery *d, char letter, struct pr_buf *out)
{
    char plain[MAIL_LOCAL_MAX];
    size_t at = pr_slice_rfind(d->recipient, '@'), user = 1;
    struct pr_slice local = pr_mail_local_plain(pr_slice_head(d->recipient, at), plain);
    while (user < local.len && strchr(d->o->delimiters, local.ptr[user]) == NULL)
        user++;
    if (letter == 'u' || letter == 'a')
        for (size_t i = 0; i < user && i < local.len; i++)
            pr_buf_char(out, pr_lower(local.ptr[i]));
    if (letter == 'a')
        pr_buf_char(out, '@');
    if (letter == 'd' || letter == 'a')
        pr_mail_domain_normalize(at == SIZE_MAX ? pr_slice_str(d->o->hostname) : pr_slice_from(d->recipient, at + 1), out);
    if (letter == 'e' && user < local.len)
        pr_buf_add(out, pr_slice_from(local, user + 1));
    if (letter == 's')
        pr_buf_add(out, d->sender.len > 0 ? d->sender : PR_SLICE_LIT("MAILER-DAEMON"));
    if (letter == 'i')
        pr_buf_add(out, d->queue_id);
    if (letter == '%')
        pr_buf_char(out, '%');
}

void dlv_agent_fill(const struct agent_delivery *d, struct pr_slice text, struct pr_buf *out)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.ptr[i] == '%' && i + 1 < text.len)
            dlv_agent_value(d, text.ptr[++i], out);
        else
            pr_buf_char(out, text.ptr[i]);
}
