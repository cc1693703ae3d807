#include "ingress/shell/milter/programs.h"

#include <signal.h>
#include <sys/wait.h>

#include "common/base/alloc.h"
#include "common/sys/spawn.h"

enum { GRACE_MS = 2000 };

struct ending_program {
    struct ending_program *next;
    pid_t pid;
    pr_mono until;
};

int ing_programs_start(const struct pr_conf_milter *conf, int *ret_fd, pid_t *ret_pid)
{
    char path[] = "PATH=/usr/local/bin:/usr/bin:/bin"; /* our own environment may hold secrets */
    char **arguments = pr_calloc(conf->n_command + 1, sizeof *arguments);
    memcpy(arguments, conf->command, conf->n_command * sizeof *arguments);
    int error = pr_spawn(&(struct pr_spawn){arguments[0], arguments, (char *[]){path, NULL}, true}, ret_fd, ret_pid);
    pr_free(arguments);
    return error;
}

void ing_programs_end(struct programs *p, pid_t pid, pr_mono now)
{
    struct ending_program *e = pr_new(struct ending_program);
    *e = (struct ending_program){p->ending, pid, pr_mono_add(now, GRACE_MS)};
    p->ending = e;
}

static void collect(struct programs *p, pr_mono now, int how)
{
    for (struct ending_program **at = &p->ending, *e; (e = *at) != NULL;) {
        if (now.ms >= e->until.ms)
            (void)kill(-e->pid, SIGKILL);
        if (waitpid(e->pid, NULL, how) == 0) {
            at = &e->next;
            continue;
        }
        *at = e->next;
        pr_free(e);
    }
}

void ing_programs_tick(struct programs *p, pr_mono now) { collect(p, now, WNOHANG); }

void ing_programs_fini(struct programs *p) { collect(p, (pr_mono){UINT64_MAX}, 0); }
