#include "common/mail/protections.h"

const char *const pr_mail_protection_names[MAIL_PROTECTION_NR] = {"unsubscribe_link", "all_lists", "bounces",
                                                                  "suppressions"};

void pr_mail_protections_write(unsigned protections, struct pr_buf *out)
{
    if (protections == 0)
        return;
    pr_buf_str(out, MAIL_PROTECTIONS_FIELD ":");
    for (unsigned i = 0; i < MAIL_PROTECTION_NR; i++)
        if ((protections & 1U << i) != 0)
            pr_buf_printf(out, " %s", pr_mail_protection_names[i]);
    pr_buf_str(out, "\r\n");
}

unsigned pr_mail_protections_read(struct pr_slice value)
{
    unsigned protections = 0;
    for (unsigned i = 0; i < MAIL_PROTECTION_NR; i++)
        if (pr_slice_find_slice(value, pr_slice_str(pr_mail_protection_names[i])) != SIZE_MAX)
            protections |= 1U << i;
    return protections;
}

bool pr_mail_is_bounce(const struct mail_envelope *e)
{
    if (e->sender.len > 0 || pr_slice_starts(e->signers, PR_SLICE_LIT(MAIL_SIGNERS_STORED)) ||
        pr_slice_starts(e->protocol, PR_SLICE_LIT("HTTP")))
        return false;
    bool logged_in = pr_slice_iends(e->protocol, PR_SLICE_LIT("A")); /* RFC 3848 */
    return !logged_in || pr_slice_eq_str(e->tenant, "default");
}

bool pr_mail_gets_return_path(const struct mail_envelope *e)
{
    return e->verp && (e->sender.len > 0 || (e->protections & MAIL_PROTECT_BOUNCES) != 0);
}
