/* Some commands must be repeated here if their entry was not accepted, for instance because the log was full, because
 * nothing else would trigger them again: the release of a lease (without it this leader could never issue the row
 * again) and the hold of a message. They are proposed again about a second later, as long as this node leads. A new
 * leader finds the leases by itself. */
#include "scheduler/shard/mail/shard_repeat.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/shard/reports/shard_history.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_parts.h"

struct again {
    enum cmd_type type;
    struct cmd_attempt_ref ref;
};

struct shard_repeat {
    SHARD_ARRAY(struct again) list;
};

static void failed(struct shard *s, void *data, int error)
{
    (void)error;
    if (s->leading)
        *SHARD_APPEND(s->repeat->list) = *(const struct again *)data;
}

/* A message that was deleted during its attempt ends with the lease. */
static void caused(struct shard *s, void *data, const struct fsm_effect *f)
{
    sched_shard_note_effect(s, f, ((const struct again *)data)->ref.msg_id, SM_END_DELETED, true);
}

void sched_shard_again_propose(struct shard *s, enum cmd_type type, const struct cmd_attempt_ref *ref)
{
    static const struct waiter_ops ops = {.size = sizeof(struct again), .caused = caused, .failed = failed};
    struct cmd c = {.type = type};
    if (type == CMD_RELEASE_LEASE)
        c.release = *ref;
    else
        c.admin.msg_id = ref->msg_id;
    if (sched_shard_propose(s, &c, &ops, &(struct again){type, *ref}) != 0)
        pr_unreachable(); /* these commands always fit */
}

void sched_shard_free_lease(void *data, const struct sched_ref *ref)
{
    struct cmd_attempt_ref lease = {ref->msg_id, (uint16_t)ref->group, ref->attempt_id};
    sched_shard_again_propose(data, CMD_RELEASE_LEASE, &lease);
}

size_t sched_shard_again_count(const struct shard *s) { return s->repeat->list.n; }

static void forget(struct shard *s)
{
    pr_free(s->repeat->list.items);
    *s->repeat = (struct shard_repeat){0};
}

static void second(struct shard *s)
{
    for (size_t i = 0; i < s->repeat->list.n; i++)
        sched_shard_again_propose(s, s->repeat->list.items[i].type, &s->repeat->list.items[i].ref);
    forget(s);
}

const struct shard_part sched_shard_repeat_part = {
    SHARD_STATE(repeat),
    .fini = forget,
    .step_down = forget,
    .second = second,
};
