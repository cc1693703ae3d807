/* deliverer.c - what is watched in the deliverers. */
#include <glob.h>
#include <unistd.h>

#include "deliverer/shell/connect/conn.h"
#include "deliverer/shell/job.h"
#include "deliverer/shell/process.h"
#include "reloads.h"
#include "system.h"

/* From the end of the content until the shard has the result, only the machine knows of a delivery. */
struct unacknowledged {
    size_t n;
    const char *addresses[MAIL_RCPTS_MAX];
};

static struct pr_map unacknowledged[PROC_NR];

static uint64_t key_of(uint32_t shard, const struct dlv_ref *ref) { return pr_hash_u64(ref->attempt_id) + shard; }

WRAP(void, dlv_lane_dot, struct dlv_lane *l, struct dlv_job *core)
{
    const struct job *job = job_of(core);
    struct unacknowledged *u = pr_arena_zalloc(&the_world()->texts, sizeof *u);
    for (size_t i = 0; i < job->group.n_rcpts; i++)
        if (job->mail.results[i].in_doubt)
            u->addresses[u->n++] = pr_arena_cstr(&the_world()->texts, job->group.rcpts[i].address);
    (void)pr_map_put(&unacknowledged[the_world()->running->id], key_of(core->shard, &core->ref), u);
    reloads_check(the_world(), dlv_dest_name(core->dest), job->conn->host);
    REAL(dlv_lane_dot)(l, core);
}

WRAP(struct dlv_job *, dlv_lane_ack, struct dlv_lane *l, uint32_t shard, const struct dlv_ref *ref)
{
    if (!the_world()->running->stopping) /* then it also drops jobs this way */
        (void)pr_map_del(&unacknowledged[the_world()->running->id], key_of(shard, ref));
    return REAL(dlv_lane_ack)(l, shard, ref);
}

WRAP(struct dlv_job *, dlv_lane_next_return, struct dlv_lane *l)
{
    struct dlv_job *job = REAL(dlv_lane_next_return)(l);
    the_world()->n.returned += job != NULL;
    return job;
}

static void lose_journals(const struct proc *p)
{
    glob_t files = {0};
    (void)glob(format("%s/deliverer/journal.*", p->dir), 0, NULL, &files);
    for (size_t i = 0; i < files.gl_pathc; i++)
        (void)unlink(files.gl_pathv[i]);
    globfree(&files);
}

void lane_crash(struct world *w, unsigned index, bool with_host)
{
    struct proc *p = &w->procs[PROC_LANE + index];
    size_t it = 0;
    proc_kill(w, p);
    for (const struct unacknowledged *u; (u = pr_map_next(&unacknowledged[p->id], &it, NULL)) != NULL;)
        for (size_t i = 0; i < u->n; i++) {
            if (with_host)
                sink_excuse(w, pr_slice_str(u->addresses[i]));
            if (w->bystander != NULL) /* it is in doubt, and so deferred */
                mail_for(w, pr_slice_str(u->addresses[i]))->related = true;
        }
    if (with_host) {
        lose_journals(p);
        pr_map_fini(&unacknowledged[p->id]);
    }
}

WRAP(void, dlv_lane_open, struct dlv_lane *l, struct dlv_conn *conn, struct dlv_dest *dest, pr_mono now)
{
    struct proc *p = the_world()->running;
    p->tried_while_ill |= p->ill != ILL_NONE;
    REAL(dlv_lane_open)(l, conn, dest, now);
}

bool lane_is_troubled(struct world *w, unsigned index)
{
    return proc_has_problem(&w->procs[PROC_LANE + index], PR_PROBLEM_DELIVERER_FAILING);
}

const char *lane_node_id(const struct world *w, unsigned index)
{
    return ((const struct dlv_node *)w->procs[PROC_LANE + index].daemon)->node_id;
}

/* --- packed mail --- */

WRAP(int, pr_unpack, void *unpacker, struct pr_slice dictionary, struct pr_slice packed, struct pr_buf *out)
{
    struct world *w = the_world();
    w->n.unpacked += w->running->id >= PROC_LANE;
    return REAL(pr_unpack)(unpacker, dictionary, packed, out);
}
