/* copy.h - an object with all its texts in one piece of memory. Thread: any. Errors: none. */
#ifndef PR_CUSTOMERS_COPY_H
#define PR_CUSTOMERS_COPY_H

#include "common/customers/objects.h"

size_t pr_cust_size(const struct cust_object *o);
/* memory has pr_cust_size octets, and is returned. */
struct cust_object *pr_cust_copy_to(const struct cust_object *o, void *memory);

#endif
