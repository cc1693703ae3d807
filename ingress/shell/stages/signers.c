#include "ingress/shell/stages/signers.h"

#include "common/conf/receiving/principal.h"
#include "common/mail/mime/signers.h"

void ing_signers_of(const struct pr_config *c, const struct principal *p, struct pr_slice tenant,
                    struct pr_slice own_sender, struct pr_buf *out)
{
    bool limited = p->source == PRINCIPAL_USER
                       ? pr_config_limits_senders(c) || pr_config_sender_login(c, p) == PR_SENDER_LOGIN_REJECT
                       : p->n_patterns > 0;
    if (!limited && pr_slice_eq_str(tenant, "default"))
        return;
    /* A client who may name any tenant is the operator's own. */
    if (p->source == PRINCIPAL_LISTENER && (ing_marks_may(p, NULL) & 1u << MAIL_MARK_TENANT) != 0)
        return;
    for (size_t i = 0; i < p->n_patterns; i++)
        if (strcmp(p->patterns[i], "*") == 0)
            return;
    pr_buf_str(out, limited ? MAIL_SIGNERS_ONLY : MAIL_SIGNERS_NOT_OTHERS);
    if (p->source == PRINCIPAL_USER)
        pr_mail_signers_add(own_sender, out);
    if (pr_slice_find(p->name, '@') != SIZE_MAX)
        pr_mail_signers_add(p->name, out);
    for (size_t i = 0; i < p->n_patterns; i++)
        pr_mail_signers_add(pr_slice_str(p->patterns[i]), out);
}
