#include "common/customers/rights.h"

#include "common/mail/protections.h"

struct cust_limits pr_credential_narrow(const struct cust_credential *c)
{
    unsigned allowed = 1U << (c->has_class ? c->class_ : MAIL_CLASS_NORMAL) | 1U << MAIL_CLASS_BULK;
    return (struct cust_limits){.denied_classes = CUST_ALL_CLASSES & ~allowed,
                                .protections = (1U << MAIL_PROTECTION_NR) - 1};
}

bool pr_credential_covers(const struct cust_credential *mine, const struct cust_credential *other)
{
    for (enum mail_class k = 0; k < MAIL_CLASS_NR; k++)
        if (pr_credential_confine(other, k) == k && pr_credential_confine(mine, k) != k)
            return false;
    return (mine->may_send || !other->may_send) && (mine->may_manage || !other->may_manage) &&
           (pr_credential_reads_content(mine) || !pr_credential_reads_content(other)) &&
           (mine->limits.denied_marks & ~other->limits.denied_marks & CUST_MARK_CAMPAIGN) == 0 &&
           (mine->limits.protections & ~other->limits.protections) == 0;
}
