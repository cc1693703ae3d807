/* array.h - arrays on the heap that double when they are full. */
#ifndef PR_BASE_ARRAY_H
#define PR_BASE_ARRAY_H

#include "common/base/alloc.h"

/* Makes room for items[n], where n <= cap. first: the capacity of a new array. The arguments are evaluated more than
 * once. */
#define PR_ARRAY_GROW(items, n, cap, first)                                                                            \
    do {                                                                                                               \
        if ((n) == (cap)) {                                                                                            \
            (cap) = (cap) == 0 ? (first) : (cap)*2;                                                                    \
            (items) = pr_realloc((items), (cap) * sizeof(__typeof__(*(items))));                                       \
        }                                                                                                              \
    } while (0)

#endif
