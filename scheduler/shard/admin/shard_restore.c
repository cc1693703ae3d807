#include "scheduler/shard/admin/shard_restore.h"

#include "scheduler/shard/kept/shard_kept.h"
#include "scheduler/shard/mail/shard_admission.h"
#include "scheduler/shard/mail/shard_repeat.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_timing.h"
#include "scheduler/shard/writes.h"

enum { ADMISSION_FULL = 4 };

static void applied(struct shard *s, void *data, const struct fsm_effect *f)
{
    (*(struct admin_request **)data)->changed = f->status == FSM_OK;
    sched_shard_admin_ended(s, data, f->status == FSM_OK || f->status == FSM_DUPLICATE ? 0 : PR_EPARSE);
}

static void schedule(struct shard *s, struct cmd_enqueue *e, pr_wall now)
{
    const uint64_t release_ms = sched_shard_times(s, e->envelope, e->received_ms).release_ms;
    e->msg_id = sched_shard_next_id(s, now);
    e->keep_s = sched_shard_keep_s(s, e);
    e->check_ms = PR_MAX(e->check_ms, now.ms);
    for (uint32_t i = 0; i < e->n_groups; i++)
        e->groups[i].due_ms = PR_MAX(release_ms, now.ms);
}

void sched_shard_restore_mail(struct shard *s, struct admin_request *r, uint64_t *body_id)
{
    static const struct waiter_ops ops = {
        .size = sizeof(struct admin_request *), .applied = applied, .failed = sched_shard_admin_ended};
    const pr_wall now = sched_shard_now(s).wall;
    struct cmd c = *r->command;
    if (c.type == CMD_ENQUEUE) {
        c.enqueue.body_id = c.enqueue.body_id == 0 ? 0 : *body_id;
        schedule(s, &c.enqueue, now);
    } else {
        c.part.body_id = *body_id = c.part.seq == 0 ? sched_shard_next_id(s, now) : *body_id;
        c.part.reap_ms = now.ms + SHARD_UPLOAD_LIFETIME_MS;
    }
    (void)sched_admin_request_ref(r);
    if (s->admission >= ADMISSION_FULL || sched_shard_propose(s, &c, &ops, (void *)&r) != 0) {
        sched_shard_admin_ended(s, (void *)&r, PR_ETOOBIG);
    } else if (c.type == CMD_ENQUEUE && r->command->enqueue.msg_id == WRITE_ON_HOLD) {
        sched_shard_batch_join(s, true);
        sched_shard_again_propose(s, CMD_HOLD, &(struct cmd_attempt_ref){.msg_id = c.enqueue.msg_id});
        sched_shard_batch_join(s, false);
    }
}
