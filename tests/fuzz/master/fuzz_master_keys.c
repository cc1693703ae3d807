/* Lists of master keys: what was read is written and read again without a change, and an export has the same keys. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/customers/master/master_key.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void write_all(const struct master_list *l, struct pr_buf *out)
{
    for (size_t i = 0; i < l->n; i++)
        pr_master_write(&l->keys[i], true, out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct master_list *first = pr_new(struct master_list), *second = pr_new(struct master_list);
    struct pr_buf text = {0}, again = {0};
    (void)pr_masters_parse(pr_slice(data, size), first);
    write_all(first, &text);
    pr_assert(pr_masters_parse(pr_buf_slice(&text), second) == 0);
    write_all(second, &again);
    pr_assert(pr_slice_eq(pr_buf_slice(&text), pr_buf_slice(&again)));

    pr_buf_clear(&text);
    size_t exported = pr_masters_export(first, &text);
    pr_assert(pr_masters_parse(pr_buf_slice(&text), second) == 0 && second->n == exported);
    for (size_t i = 0; i < first->n; i++)
        pr_assert(first->keys[i].has_bytes == (pr_masters_find(second, first->keys[i].id) != NULL));
    pr_buf_fini(&text);
    pr_buf_fini(&again);
    pr_free(first);
    pr_free(second);
    return 0;
}
