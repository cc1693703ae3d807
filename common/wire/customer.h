/* customer.h - the one encoding of an object (common/customers/objects.h), in rows, commands and frames.
 *
 * Head: revision u64, created u64, changed u64, kind u8, then name and tenant, each after a length u16; little-endian.
 * The rest is a CustObject (proto/customer.proto). The state machine reads only the head, so replicas of different
 * versions store the same octets.
 *
 * Borrows: what is decoded points into the input and the arena. Thread: any. Errors: PR_EPARSE. */
#ifndef PR_WIRE_CUSTOMER_H
#define PR_WIRE_CUSTOMER_H

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/customers/changes.h"

struct wire_customer_head {
    uint64_t revision;
    pr_wall created, changed;
    enum cust_kind kind;
    struct pr_slice name, tenant, rest;
};

/* These append. */
void pr_wire_customer_encode(const struct cust_object *o, struct pr_buf *out);
void pr_wire_customer_head_encode(const struct wire_customer_head *h, struct pr_buf *out);
PR_MUST_USE int pr_wire_customer_decode(struct pr_slice in, struct pr_arena *arena, struct cust_object *ret);
PR_MUST_USE int pr_wire_customer_head_decode(struct pr_slice in, struct wire_customer_head *ret);

/* The changes of a commit follow each other: op u8, tenant_in_file u8, expected u64, and the object after a length u32.
 */
struct wire_change {
    enum cust_op op;
    bool tenant_in_file;
    uint64_t expected;
    struct wire_customer_head object;
};
/* PR_EINVAL for a bad name or a secret in clear, PR_ETOOBIG. */
PR_MUST_USE int pr_wire_change_encode(const struct cust_change *c, struct pr_buf *out);
PR_MUST_USE int pr_wire_change_next(struct pr_slice *in, struct wire_change *ret);
bool pr_wire_changes_valid(struct pr_slice in);

#endif
