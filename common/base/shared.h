/* shared.h - octets that several owners read, on any thread, and nobody changes. The last one frees them.
 * A large content goes this way from the ingress through the queue to the deliverer, instead of being copied. */
#ifndef PR_BASE_SHARED_H
#define PR_BASE_SHARED_H

#include <stdatomic.h>

#include "common/base/buf.h"
#include "common/base/slice.h"

/* From this size on, a message of its own on the bus costs less than a copy. */
enum { PR_SHARED_MIN = 32 * 1024 };

struct pr_shared {
    struct pr_slice bytes;
    atomic_uint refs;
    void (*release)(struct pr_shared *s); /* frees the octets, and what contains this struct */
};

/* With one reference. */
void pr_shared_init(struct pr_shared *s, struct pr_slice bytes, void (*release)(struct pr_shared *s));
/* Takes the buffer's memory, and gives back what it does not use of it. */
struct pr_shared *pr_shared_of_buf(struct pr_buf *b);
struct pr_shared *pr_shared_ref(struct pr_shared *s);
/* NULL is a no-op. */
void pr_shared_unref(struct pr_shared *s);
/* For functions that want a buffer and only read it. */
struct pr_buf pr_shared_view(const struct pr_shared *s);

#endif
