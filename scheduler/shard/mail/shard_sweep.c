/* Drops flows that have had no mail for a while, so that a mailing to a million domains does not fill the memory for good. The
 * leader checks some of them each second. Once it has proposed to drop a flow, it reserves no jobs for it, because their rows
 * would belong to another flow. If mail arrives before the command is applied, the flow stays. */
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/limits/shard_room.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_parts.h"

enum { UNUSED_MS = 60 * 1000, SHORT_UNUSED_MS = 2000, ROUND_MS = 10 * 1000, LOOKS = 16384, DROPS = 2048 };

struct shard_sweep {
    size_t cursor; /* position in flow_ids */
    pr_mono next;
};

static void drop_ended(struct shard *s, void *flow_id, int error)
{
    struct flow_entry *f = pr_map_get(&s->flow_ids, *(const uint32_t *)flow_id);
    (void)error;
    if (f != NULL)
        f->dropping = false;
}

static bool drop(struct shard *s, struct flow_entry *f)
{
    static const struct waiter_ops ops = {.size = sizeof f->flow_id, .ended = drop_ended};
    struct cmd c = {.type = CMD_FLOW_DROP, .flow_id = f->flow_id};
    f->dropping = sched_shard_propose(s, &c, &ops, &f->flow_id) == 0;
    return f->dropping;
}

static void second(struct shard *s)
{
    struct pr_now now = sched_shard_now(s);
    size_t drops = 0;
    bool is_short = sched_shard_room_is_short(s);
    if (sched_shard_is_damaged(s))
        return; /* a flow whose rows cannot be read only looks empty */
    if (s->sweep->cursor == 0 && now.mono.ms < s->sweep->next.ms && !is_short)
        return;
    if (s->sweep->cursor == 0)
        s->sweep->next = pr_mono_add(now.mono, ROUND_MS);
    for (size_t i = 0; i < LOOKS && drops < DROPS; i++) {
        struct flow_entry *f = pr_map_next(&s->flow_ids, &s->sweep->cursor, NULL);
        if (f == NULL) {
            s->sweep->cursor = 0;
            return;
        }
        if (!f->dropping && sched_flow_unused(s->sched, now, f->flow_id, is_short ? SHORT_UNUSED_MS : UNUSED_MS))
            drops += drop(s, f);
    }
}

const struct shard_part sched_shard_sweep_part = {SHARD_STATE(sweep), .second = second};
