/* Values of delivery.tls_table: what is accepted has a mode, and names only where they are checked. */
#include "common/base/assert.h"
#include "common/conf/delivery/policy.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct pr_config c = {.delivery = {.dns_trusted = true}};
    struct pr_arena arena = {0};
    struct pr_conf_tls t;
    if (pr_policy_parse(&c, PR_SLICE_LIT("[relay.example]:587"), pr_slice(data, size), &arena, &t) == NULL)
        pr_assert(t.mode < PR_TLS_MODE_NR && (t.n_names == 0 || t.mode == PR_TLS_VERIFIED));
    pr_arena_fini(&arena);
    return 0;
}
