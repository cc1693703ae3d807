/* Key files and allow-lists as text: bounded, strict; what is read and written again is the same. */
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/net/bus/keys.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice text = pr_slice(data, size);
    struct pr_allow_list l = {0}, again = {0};
    struct pr_key_pair k;
    struct pr_buf out = {0};
    if (pr_key_pair_parse(text, &k) == 0) {
        pr_assert(pr_key_valid(pr_slice_str(k.secret_key)) && pr_key_node_valid(pr_slice_str(k.node)));
        pr_key_pair_clear(&k);
    }
    if (pr_allow_list_parse(text, &l) == 0) {
        pr_assert(l.n <= PR_ALLOWED_MAX);
        for (size_t i = 0; i < l.n; i++)
            pr_buf_printf(&out, "%s %s %s\n", l.items[i].key, pr_role_names[l.items[i].role], l.items[i].node);
        int rc = pr_allow_list_parse(pr_buf_slice(&out), &again);
        pr_assert(rc == 0 && again.n == l.n && again.notes.len == 0);
        for (size_t i = 0; i < l.n; i++)
            pr_assert(memcmp(&l.items[i], &again.items[i], sizeof l.items[i]) == 0);
    }
    pr_allow_list_fini(&l);
    pr_allow_list_fini(&again);
    pr_buf_fini(&out);
    return 0;
}
