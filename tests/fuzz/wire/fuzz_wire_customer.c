/* Stored tenants, domains, credentials and webhooks, and the changes of a commit. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include "common/customers/copy.h"
#include "common/wire/customer.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A copy of it, and what is decoded from that, have the same encoding. */
static void check(const struct cust_object *o, struct pr_arena *arena)
{
    struct pr_buf first = {0};
    struct pr_buf second = {0};
    struct cust_object again;
    pr_wire_customer_encode(pr_cust_copy_to(o, pr_arena_alloc(arena, pr_cust_size(o))), &first);
    if (first.len <= CUST_OBJECT_MAX) {
        if (pr_wire_customer_decode(pr_buf_slice(&first), arena, &again) != 0)
            abort();
        pr_wire_customer_encode(&again, &second);
        if (!pr_slice_eq(pr_buf_slice(&first), pr_buf_slice(&second)))
            abort();
    }
    pr_buf_fini(&first);
    pr_buf_fini(&second);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_arena arena = {0};
    struct pr_slice in = pr_slice(data, size);
    struct cust_object o;
    struct wire_change change;
    if (pr_wire_customer_decode(in, &arena, &o) == 0)
        check(&o, &arena);
    for (bool valid = pr_wire_changes_valid(in); valid && in.len > 0;)
        if (pr_wire_change_next(&in, &change) != 0)
            abort();
    pr_arena_fini(&arena);
    return 0;
}
