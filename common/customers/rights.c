#include "common/customers/rights.h"

#include "common/mail/protections.h"

static bool denies(const struct cust_credential *c, enum mail_class class_)
{
    return (c->limits.denied_classes & 1U << class_) != 0;
}

static bool may_choose(const struct cust_credential *c) { return (c->limits.denied_marks & CUST_MARK_CLASS) == 0; }

struct cust_limits pr_credential_narrow(const struct cust_credential *c)
{
    unsigned allowed = 1U << (c->has_class ? c->class_ : MAIL_CLASS_NORMAL) | 1U << MAIL_CLASS_BULK;
    return (struct cust_limits){.denied_classes = CUST_ALL_CLASSES & ~allowed,
                                .protections = (1U << MAIL_PROTECTION_NR) - 1};
}

enum mail_class pr_credential_class(const struct cust_credential *c)
{
    if (c->has_class)
        return c->class_;
    if (may_choose(c) && c->limits.denied_classes == 0)
        return MAIL_CLASS_NR;
    return !denies(c, MAIL_CLASS_NORMAL) ? MAIL_CLASS_NORMAL
           : !denies(c, MAIL_CLASS_BULK) ? MAIL_CLASS_BULK
                                         : MAIL_CLASS_TRANSACTIONAL;
}

enum mail_class pr_credential_confine(const struct cust_credential *c, enum mail_class wanted)
{
    return may_choose(c) && !denies(c, wanted) ? wanted : pr_credential_class(c);
}

bool pr_credential_covers(const struct cust_credential *mine, const struct cust_credential *other)
{
    for (enum mail_class k = 0; k < MAIL_CLASS_NR; k++)
        if (pr_credential_confine(other, k) == k && pr_credential_confine(mine, k) != k)
            return false;
    return (mine->may_send || !other->may_send) && (mine->may_manage || !other->may_manage) &&
           (mine->limits.denied_marks & ~other->limits.denied_marks & CUST_MARK_CAMPAIGN) == 0 &&
           (mine->limits.protections & ~other->limits.protections) == 0;
}
