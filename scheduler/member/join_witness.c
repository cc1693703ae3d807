/* The shell of witness.h: its file, and what the operator is told. */
#include "common/base/alloc.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "scheduler/member/join_internal.h"

enum { COUNT_MS = 900, PROBLEM_MS = 15000 };

int sched_join_witness_load(struct join *j)
{
    struct pr_buf error = {0};
    int rc = sched_witness_load(j->dir, &j->witness, &error);
    if (rc != 0 && rc != PR_ENOTFOUND)
        pr_error(j->o.log, "identity_unreadable", PR_S("error", pr_buf_cstr(&error)));
    pr_buf_fini(&error);
    j->stored_fence = j->witness.fence;
    sched_witness_begin(&j->witness, pr_random_seed() | 1, pr_clock_now().mono);
    j->witness.vouched = j->o.identity->id == 0; /* it has no past */
    return rc == PR_ENOTFOUND ? 0 : rc;
}

bool sched_join_may_vote(struct join *j)
{
    pthread_mutex_lock(&j->lock);
    bool yes = sched_witness_may_vote(&j->witness);
    pthread_mutex_unlock(&j->lock);
    return yes;
}

bool sched_join_is_fenced(struct join *j)
{
    pthread_mutex_lock(&j->lock);
    bool yes = j->witness.fence != WITNESS_UNFENCED;
    pthread_mutex_unlock(&j->lock);
    return yes;
}

bool sched_join_witness_ask(struct join *j, const struct wire_join *a, struct wire_join_ok *ret)
{
    if (a->id == 0 || a->cluster_id != j->o.identity->cluster_id)
        return true;
    enum witness_verdict v = sched_witness_hear(&j->witness, a->incarnation, &a->run, pr_clock_now().mono);
    ret->seen = sched_witness_testify(&j->witness, a->incarnation);
    if (v == WITNESS_CLONED)
        pr_problem(j->o.log, PR_PROBLEM_IDENTITY_CONFLICT, a->name, PROBLEM_MS,
                   "Two schedulers run with the data directory of %.*s, as after a machine was cloned. The one at %.*s "
                   "is the member; the other is fenced. Shut that one down.",
                   PR_SLICE_ARG(a->name), PR_SLICE_ARG(a->address));
    return v != WITNESS_UNSURE;
}

bool sched_join_witness_answer(struct join *j, struct other *o, const struct wire_join_ok *r)
{
    pthread_mutex_lock(&j->lock);
    if (r->your_id == j->o.identity->id) {
        (void)sched_witness_hear(&j->witness, r->incarnation, &r->run, pr_clock_now().mono);
        sched_witness_told(&j->witness, &r->seen);
        o->testified = !r->run.fenced;
    }
    bool fenced = j->witness.fence != WITNESS_UNFENCED;
    pthread_mutex_unlock(&j->lock);
    sched_join_witness_decide(j);
    return !fenced;
}

void sched_join_witness_decide(struct join *j)
{
    size_t answered = 0;
    for (size_t i = 0; i < j->others.n; i++)
        answered += j->others.items[i]->testified;
    pthread_mutex_lock(&j->lock);
    sched_witness_answered(&j->witness, answered, j->others.n, pr_clock_now().mono);
    bool may_vote = sched_witness_may_vote(&j->witness);
    pthread_mutex_unlock(&j->lock);
    if (may_vote != j->may_vote) {
        j->may_vote = may_vote;
        j->o.on_standing(j->o.data);
    }
}

static void report_fence(struct join *j, enum witness_fence fence)
{
    pr_problem(
        j->o.log, PR_PROBLEM_NODE_FENCED, text(self_node(j)->name), PROBLEM_MS, "%s",
        fence == WITNESS_BEHIND
            ? "This scheduler is fenced: its data directory is older than what it has acknowledged, as after a "
              "return to a snapshot. It neither votes nor stores mail. Rebuild it, or shut it down if it is a "
              "clone."
            : "This scheduler is fenced: while it was down, another returned to a snapshot and went on. Its data "
              "directory may have the only copy of accepted mail. Keep that directory, and restore it on a spare "
              "machine.");
}

/* The lock is not held while the disk works, because the bus needs it to answer. A disk that takes no writes is
 * reported by the shards. */
void sched_join_witness_count(struct join *j, pr_mono now)
{
    struct pr_buf ignored = {0};
    struct witness *next = pr_new(struct witness);
    pthread_mutex_lock(&j->lock);
    *next = j->witness;
    pthread_mutex_unlock(&j->lock);
    bool counts = sched_witness_may_vote(next) && j->others.n > 0 && now.ms >= j->next_count.ms;
    next->count += counts;
    if ((counts || next->fence != j->stored_fence) && sched_witness_save(j->dir, next, &ignored) == 0) {
        j->stored_fence = next->fence;
        j->next_count = pr_mono_add(now, COUNT_MS);
        pthread_mutex_lock(&j->lock);
        j->witness.count = next->count;
        pthread_mutex_unlock(&j->lock);
    }
    if (next->fence != WITNESS_UNFENCED)
        report_fence(j, next->fence);
    pr_buf_fini(&ignored);
    pr_free(next);
}
