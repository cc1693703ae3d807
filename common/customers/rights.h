/* rights.h - what follows from the limits of a credential. Pure. */
#ifndef PR_CUSTOMERS_RIGHTS_H
#define PR_CUSTOMERS_RIGHTS_H

#include "common/customers/objects.h"

enum { CUST_ALL_CLASSES = (1 << MAIL_CLASS_NR) - 1 };

/* Its own class and bulk, with all protections. */
struct cust_limits pr_credential_narrow(const struct cust_credential *c);
/* The class of mail that names none. MAIL_CLASS_NR: the listener decides. */
enum mail_class pr_credential_class(const struct cust_credential *c);
/* The class that mail gets if it asks for this one. */
enum mail_class pr_credential_confine(const struct cust_credential *c, enum mail_class wanted);
/* May `mine` do everything that `other` may? */
bool pr_credential_covers(const struct cust_credential *mine, const struct cust_credential *other);

#endif
