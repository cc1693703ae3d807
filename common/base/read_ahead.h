/* read_ahead.h - for loops over content that another thread wrote, or that was last used a while ago.
 *
 * The processor's own look ahead ends at each page, and such a loop then spends half of its time waiting for memory. */
#ifndef PR_BASE_READ_AHEAD_H
#define PR_BASE_READ_AHEAD_H

#include <stddef.h>

#define PR_READ_AHEAD 2048

/* Call it for each 64 octets; `left` of them remain at p. */
static inline void pr_read_ahead(const char *p, size_t left)
{
    if (left > PR_READ_AHEAD)
        __builtin_prefetch(p + PR_READ_AHEAD);
}

#endif
