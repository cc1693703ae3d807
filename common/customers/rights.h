/* rights.h - what follows from the limits of a credential. Pure. */
#ifndef PR_CUSTOMERS_RIGHTS_H
#define PR_CUSTOMERS_RIGHTS_H

#include "common/customers/objects.h"

enum { CUST_ALL_CLASSES = (1 << MAIL_CLASS_NR) - 1 };

/* Its own class and bulk, with all protections. */
struct cust_limits pr_credential_narrow(const struct cust_credential *c);

/* The class of mail that names none. MAIL_CLASS_NR: the listener decides. */
static inline enum mail_class pr_credential_class(const struct cust_credential *c)
{
    unsigned denied = c->limits.denied_classes;
    if (c->has_class)
        return c->class_;
    if (denied == 0 && (c->limits.denied_marks & CUST_MARK_CLASS) == 0)
        return MAIL_CLASS_NR;
    if ((denied & 1U << MAIL_CLASS_NORMAL) == 0)
        return MAIL_CLASS_NORMAL;
    return (denied & 1U << MAIL_CLASS_BULK) == 0 ? MAIL_CLASS_BULK : MAIL_CLASS_TRANSACTIONAL;
}

/* The class that mail gets if it asks for this one. */
static inline enum mail_class pr_credential_confine(const struct cust_credential *c, enum mail_class wanted)
{
    bool allowed = (c->limits.denied_marks & CUST_MARK_CLASS) == 0 && (c->limits.denied_classes & 1U << wanted) == 0;
    return allowed ? wanted : pr_credential_class(c);
}

/* Messages and their subjects. A key in one application must not show the login codes that another has sent. */
static inline bool pr_credential_reads_content(const struct cust_credential *c)
{
    return c->may_manage && !c->may_send;
}

/* May `mine` do everything that `other` may? */
bool pr_credential_covers(const struct cust_credential *mine, const struct cust_credential *other);

#endif
