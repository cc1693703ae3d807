#include "ingress/shell/stages/signers.h"

#include "common/mail/mime/signers.h"

void ing_signers_of_login(const struct pr_config *c, struct pr_slice login, struct pr_slice tenant,
                          struct pr_slice own_sender, struct pr_buf *out)
{
    const struct pr_conf_login *l = pr_config_login(c, login);
    size_t n = l == NULL ? 0 : l->n_senders;
    if (!pr_config_limits_senders(c) && pr_slice_eq_str(tenant, "default"))
        return;
    for (size_t i = 0; i < n; i++)
        if (strcmp(l->senders[i], "*") == 0)
            return;
    pr_buf_str(out, pr_config_limits_senders(c) ? MAIL_SIGNERS_ONLY : MAIL_SIGNERS_NOT_OTHERS);
    pr_mail_signers_add(own_sender, out);
    if (pr_slice_find(login, '@') != SIZE_MAX)
        pr_mail_signers_add(login, out);
    for (size_t i = 0; i < n; i++)
        pr_mail_signers_add(pr_slice_str(l->senders[i]), out);
}

void ing_signers_of_token(struct pr_slice senders, struct pr_slice tenant, struct pr_buf *out)
{
    if (senders.len == 0 && !pr_slice_eq_str(tenant, "default"))
        pr_buf_str(out, MAIL_SIGNERS_NOT_OTHERS);
    for (size_t at = 0, start = 0; at <= senders.len; at++) {
        if (at < senders.len && (unsigned char)senders.ptr[at] > ' ')
            continue;
        struct pr_slice word = pr_slice_from(pr_slice_head(senders, at), start);
        start = at + 1;
        if (pr_slice_eq_str(word, "*")) {
            pr_buf_clear(out);
            return;
        }
        if (word.len > 0 && out->len == 0)
            pr_buf_str(out, MAIL_SIGNERS_ONLY);
        pr_mail_signers_add(word, out);
    }
}

/* A client who may name any tenant is the operator's own. */
void ing_signers_of_listener(const struct ing_party *listener, struct pr_slice tenant, struct pr_buf *out)
{
    if ((ing_marks_may(listener, NULL) & 1u << MAIL_MARK_TENANT) == 0 && !pr_slice_eq_str(tenant, "default"))
        pr_buf_str(out, MAIL_SIGNERS_NOT_OTHERS);
}
