/* heap.h - gives memory that the process has freed back to the system.
 *
 * glibc keeps what was freed in the middle of its heaps, one for each thread or two. After some thousand large messages, or a mailing to a
 * million domains, that is most of a daemon's memory, and it would stay for good. A thread of its own looks every half minute and
 * returns it when the process has grown. Other C libraries and the sanitizers have allocators of their own: there it does nothing. */
#ifndef PR_SYS_HEAP_H
#define PR_SYS_HEAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Starts the thread, which lives as long as the process. Call it after the last change of rights (rights.h). */
void pr_heap_watch(void);

/* Resident memory without mapped files, which the kernel can take back. 0: not known. */
size_t pr_heap_used(void);
/* Gives back what is free now. */
void pr_heap_trim(void);

/* One look. *kept: octets resident after the last one (0 at first). Returns how much was given back. */
size_t pr_heap_look(size_t *kept);

struct pr_heap_pace {
    uint64_t processor_ms;
    unsigned put_off;
};
/* Asked every half minute, with the processor time so far. A busy process needs its free memory again at once, and would pay a page fault
 * for each page. So it looks only every five minutes; near its budget it gives memory back anyway (common/daemon/resources.c). */
bool pr_heap_look_is_due(struct pr_heap_pace *p, uint64_t processor_ms);

#endif
