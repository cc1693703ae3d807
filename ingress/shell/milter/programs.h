/* programs.h - the processes of a policy server that is a program, one for each connection. One that outlives its
 * connection is killed.
 *
 * Owns: the processes. Thread: that of the pool. A zeroed struct is valid and empty. */
#ifndef PR_INGRESS_SHELL_PROGRAMS_H
#define PR_INGRESS_SHELL_PROGRAMS_H

#include <sys/types.h>

#include "common/base/clock.h"
#include "common/conf/config.h"

struct programs {
    struct ending_program *ending;
};

/* Returns 0 or an errno. */
int ing_programs_start(const struct pr_conf_milter *conf, int *ret_fd, pid_t *ret_pid);
/* Its connection is closed. */
void ing_programs_end(struct programs *p, pid_t pid, pr_mono now);
void ing_programs_tick(struct programs *p, pr_mono now);
void ing_programs_fini(struct programs *p);

#endif
