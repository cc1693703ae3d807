#include "scheduler/shard/shard_damage.h"

#include <stdio.h>

#include "common/net/problems.h"
#include "scheduler/shard/shard_parts.h"

enum { SUBJECT_LEN = 24 };

struct shard_damage {
    struct pr_buf not_open; /* why the database could not be opened */
    uint64_t told[3];       /* already added to the metrics */
};

static int open_state(struct shard *s, const char *dir, const struct kv_rocks_settings *settings, struct pr_buf *reterr)
{
    PR_TRY(pr_kv_rocks_open(dir, settings, &s->kv, reterr));
    int rc = pr_fsm_open(s->kv, &s->fsm, reterr);
    if (rc == 0)
        return 0;
    /* A row that is readable but not understood may be one of a newer version. */
    rc = rc == PR_ECORRUPT && !sched_shard_is_damaged(s) ? PR_EPARSE : rc;
    kv_close(s->kv);
    s->kv = NULL;
    return rc;
}

int sched_shard_open_state(struct shard *s, const char *dir, struct kv_rocks_settings *settings, struct pr_buf *reterr)
{
    int rc = open_state(s, dir, settings, reterr);
    if (rc != PR_ECORRUPT || s->o.to_peer == NULL)
        return rc;
    pr_buf_add(&s->damage->not_open, pr_buf_slice(reterr));
    pr_buf_clear(reterr);
    settings->placeholder = true;
    return open_state(s, dir, settings, reterr);
}

/* ---- failed reads ---- */

bool sched_shard_leaves_it_to_others(struct shard *s)
{
    return s->raft == NULL || !s->leading || (sched_shard_is_damaged(s) && pr_raft_host_unreadable(s->raft, false));
}

void sched_shard_cannot_lead(struct shard *s, const char *text)
{
    if (sched_shard_is_damaged(s) && s->raft != NULL)
        (void)pr_raft_host_unreadable(s->raft, true);
    else
        sched_shard_fatal(s, text);
}

void sched_shard_read_failed(struct shard *s)
{
    if (sched_shard_is_damaged(s))
        (void)sched_shard_leaves_it_to_others(s);
    else
        sched_shard_fatal(s, kv_error(s->kv));
}

int sched_shard_read_message(struct shard *s, uint64_t msg_id, struct qread_msg *ret)
{
    int rc = pr_qread_message(s->stage, msg_id, &s->turn, ret);
    if (rc == 0)
        ret->expiry_ms = sched_shard_expiry_ms(s, ret->received_ms, ret->expiry_ms);
    else if (rc != PR_ENOTFOUND)
        (void)sched_shard_leaves_it_to_others(s);
    return rc;
}

/* ---- telling the operator ---- */

static void tell_replica(struct shard *s, struct pr_slice subject)
{
    struct shard_damage *d = s->damage;
    if (!sched_shard_is_damaged(s)) {
        /* A rebuild may begin and end between two calls. The disk should be checked all the same. */
        if (s->view.raft.repairs > d->told[2])
            pr_problem(s->o.log, PR_PROBLEM_REPLICA_DAMAGED, subject, 0,
                       "The queue database on this node was damaged, and has been rebuilt from another node.");
        pr_buf_clear(&d->not_open);
        pr_problem_end(s->o.log, PR_PROBLEM_REPLICA_DAMAGED, subject);
        return;
    }
    const char *why = d->not_open.len > 0          ? pr_buf_cstr(&d->not_open)
                      : kv_error(s->kv)[0] != '\0' ? kv_error(s->kv)
                                                   : "it does not fit the log";
    const char *follows = s->o.to_peer != NULL     ? "It is rebuilt as soon as another node with a good copy answers"
                          : sched_shard_is_lost(s) ? "The shard has stopped: restore a backup"
                                                   : "There is no other copy; readable mail is still sent";
    pr_problem(s->o.log, PR_PROBLEM_REPLICA_DAMAGED, subject, 0,
               "The queue database on this node is damaged. %s. Cause: %s", follows, why);
}

static void watch(struct shard *s)
{
    const struct pr_raft_host_stats *r = &s->view.raft;
    char subject[SUBJECT_LEN];
    (void)snprintf(subject, sizeof subject, "shard %u", s->o.id);
    tell_replica(s, pr_slice_str(subject));
    sched_shard_add_growth(s, SM_SCRUB_BYTES, 0, 0, r->scrubbed_bytes, &s->damage->told[0]);
    sched_shard_add_growth(s, SM_SCRUB_PASSES, 0, 0, r->scrubs, &s->damage->told[1]);
    sched_shard_add_growth(s, SM_REPAIRS, 0, 0, r->repairs, &s->damage->told[2]);
}

static void fini(struct shard *s) { pr_buf_fini(&s->damage->not_open); }

const struct shard_part sched_shard_damage_part = {SHARD_STATE(damage), .fini = fini, .watch = watch};
