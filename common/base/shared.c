#include "common/base/shared.h"

#include <stdint.h>

#include "common/base/alloc.h"

void pr_shared_init(struct pr_shared *s, struct pr_slice bytes, void (*release)(struct pr_shared *s))
{
    s->bytes = bytes;
    s->release = release;
    atomic_init(&s->refs, 1);
}

struct pr_buf pr_shared_view(const struct pr_shared *s)
{
    return (struct pr_buf){(char *)(uintptr_t)s->bytes.ptr, s->bytes.len, s->bytes.len};
}

static void release_buf(struct pr_shared *s)
{
    pr_free(pr_shared_view(s).ptr);
    pr_free(s);
}

struct pr_shared *pr_shared_of_buf(struct pr_buf *b)
{
    struct pr_shared *s = pr_new(struct pr_shared);
    pr_shared_init(s, pr_slice(pr_realloc(b->ptr, b->len), b->len), release_buf);
    pr_buf_init(b);
    return s;
}

struct pr_shared *pr_shared_ref(struct pr_shared *s)
{
    atomic_fetch_add_explicit(&s->refs, 1, memory_order_relaxed);
    return s;
}

void pr_shared_unref(struct pr_shared *s)
{
    if (s != NULL && atomic_fetch_sub_explicit(&s->refs, 1, memory_order_acq_rel) == 1)
        s->release(s);
}
