/* changes.h - how objects are listed and changed. Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_CUSTOMERS_CHANGES_H
#define PR_CUSTOMERS_CHANGES_H

#include "common/customers/objects.h"

enum { CUST_CHANGES_MAX = 1000, CUST_COMMIT_MAX = 480 << 10 /* encoded */, CUST_NEWS_KEPT = 65536 };

struct cust_query {
    enum cust_kind kind;
    struct pr_slice tenant; /* empty: of all tenants */
    struct pr_slice after;  /* the last name of the page before; empty: from the start */
    size_t limit;
};
struct cust_page {
    struct cust_object *items;
    size_t n;
    bool more;
};

struct cust_totals {
    uint64_t revision; /* of the last change; each put or deletion takes the next number */
    uint64_t count[CUST_KIND_NR];
};

/* An object was put or deleted. Read it to learn its present state. */
struct cust_news {
    uint64_t revision;
    enum cust_kind kind;
    struct pr_slice name;
    bool deleted;
};

enum cust_op { CUST_PUT, CUST_DELETE, CUST_EXPECT /* changes nothing */, CUST_OP_NR };

#define CUST_ABSENT UINT64_C(0)
#define CUST_ANY UINT64_MAX

struct cust_change {
    enum cust_op op;
    uint64_t expected;         /* the object's revision, CUST_ABSENT or CUST_ANY */
    bool tenant_in_file;       /* PUT: its tenant is one of the configuration, and need not be stored */
    struct cust_object object; /* except in a PUT, only kind and name count */
    /* DELETE of a tenant: the value of its ROW_TOMBSTONE. With one, or with tenant_in_file,
     * its objects may stay. With data_left it is that of its ROW_FORMER instead. */
    struct pr_slice tombstone;
};

/* Tenants and their objects are judged as they would be after the whole commit, so their order does not matter. */
enum cust_verdict {
    CUST_DONE,
    CUST_EXISTS,      /* CUST_ABSENT was expected */
    CUST_GONE,        /* a revision was expected, and there is no such object */
    CUST_CHANGED,     /* it has another revision */
    CUST_NO_TENANT,   /* its tenant does not exist, or it is new and its tenant has a tombstone */
    CUST_HAS_OBJECTS, /* the tenant still has objects */
    CUST_VERDICT_NR,
};
struct cust_outcome {
    enum cust_verdict verdict;
    uint32_t index;    /* unless DONE: the change that was refused */
    uint64_t revision; /* of the totals afterwards. Get an object to learn its own */
};

#endif
