/* fault.h - why a request about customers is refused. Owns: its texts. Thread: any. */
#ifndef PR_SCHEDULER_API_CUSTOMERS_FAULT_H
#define PR_SCHEDULER_API_CUSTOMERS_FAULT_H

#include "common/base/slice.h"

struct customer_fault {
    unsigned status;
    const char *code; /* static */
    char field[96];   /* like domains[1].name; empty: no field is to blame */
    char message[600];
};

struct customer_blame {
    unsigned status;
    const char *code;
    const char *at;    /* the entry of a list, like domains[1]; "" or NULL: the body itself */
    const char *field; /* NULL: the entry as a whole */
};

/* The message begins with the field, and has no control characters. Returns false. */
bool sched_customer_refuse(struct customer_fault *f, struct customer_blame blame, const char *fmt, ...) PR_PRINTF(3, 4);
#define CUSTOMER_BAD(at, field) ((struct customer_blame){400, "bad_field", (at), (field)})
#define CUSTOMER_BLAME(status, code) ((struct customer_blame){(status), (code), NULL, NULL})

#endif
