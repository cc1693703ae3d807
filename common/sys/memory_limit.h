/* memory_limit.h - how much memory this process may use before the kernel ends it. Thread: any. Errors: none. */
#ifndef PR_SYS_MEMORY_LIMIT_H
#define PR_SYS_MEMORY_LIMIT_H

#include <stdint.h>

enum pr_memory_source { PR_MEMORY_OF_MACHINE, PR_MEMORY_OF_PARENT_CGROUP, PR_MEMORY_OF_CGROUP };

struct pr_memory_limit {
    uint64_t bytes; /* 0: not known */
    enum pr_memory_source source;
};

/* The lowest of the machine's memory and the limits of the process's cgroup (version 1 or 2) and its parents.
 * root: put in front of /proc and of mount points; "" except in tests. */
struct pr_memory_limit pr_memory_limit(const char *root);

#endif
