#include "scheduler/storage/store/left.h"

#include "common/base/array.h"
#include "common/base/assert.h"

void pr_store_left_push(struct left_list *l, struct pr_slice key, uint64_t index)
{
    pr_assert(key.len == LEFT_KEY_LEN);
    PR_ARRAY_GROW(l->items, l->n, l->cap, 64);
    struct left_body *b = &l->items[l->n++];
    memcpy(b->key, key.ptr, LEFT_KEY_LEN);
    b->index = index;
}

void pr_store_left_fini(struct left_list *l)
{
    pr_free(l->items);
    *l = (struct left_list){NULL, 0, 0};
}

void pr_store_left_encode(const struct left_list *l, struct pr_buf *out)
{
    pr_buf_clear(out);
    for (size_t i = 0; i < l->n; i++) {
        pr_buf_add(out, left_key(&l->items[i]));
        pr_buf_le64(out, l->items[i].index);
    }
}

int pr_store_left_decode(struct pr_slice row, struct left_list *l)
{
    l->n = 0;
    while (row.len > 0) {
        struct pr_slice key;
        uint64_t index;
        if (pr_get_bytes(&row, LEFT_KEY_LEN, &key) != 0 || pr_get_le64(&row, &index) != 0)
            return PR_ECORRUPT;
        pr_store_left_push(l, key, index);
    }
    return 0;
}
