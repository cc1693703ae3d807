/* resources.h - a daemon's budget of memory and open files: where it comes from, and whether it is being kept.
 * common/conf/shares.h divides it. Thread: the daemon's main one. Errors: none. */
#ifndef PR_NET_RESOURCES_H
#define PR_NET_RESOURCES_H

#include <uv.h>

#include "common/base/log.h"
#include "common/conf/config.h"

/* `postrider run` sets this variable for its daemons: they share one limit. */
#define PR_TOGETHER_VARIABLE "POSTRIDER_TOGETHER"

struct pr_resources {
    struct pr_conf_budget budget;
    uint64_t process_bytes; /* in postrider-node, the memory of all three daemons */
    uint64_t trimmed_bytes; /* in use after free memory was last given back */
    bool memory_low;        /* the process has nearly reached its budget */
    struct pr_log *log;
    uv_timer_t timer;
};

/* reader: PR_CONF_BY_*. seated: the daemon shares its process with the other two. */
void pr_resources_init(struct pr_resources *r, const struct pr_config *c, unsigned reader, bool seated,
                       struct pr_log *log);
void pr_resources_watch(struct pr_resources *r, uv_loop_t *loop);
/* The loop has to turn once more. */
void pr_resources_close(struct pr_resources *r);

#endif
