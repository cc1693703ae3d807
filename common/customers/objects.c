#include "common/customers/objects.h"

const char *const pr_cust_kind_names[CUST_KIND_NR] = {"tenant", "domain", "credential", "webhook"};
