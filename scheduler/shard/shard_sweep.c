/* Drops flows that have had no mail for a while, so that a mailing to a million domains does not fill the memory for good. The
 * leader checks some of them each second. Once it has proposed to drop a flow, it reserves no jobs for it, because their rows
 * would belong to another flow. If mail arrives before the command is applied, the flow stays. */
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_internal.h"

enum { UNUSED_MS = 60 * 1000, ROUND_MS = 10 * 1000, LOOKS = 16384, DROPS = 2048 };

void sched_shard_flow_kept(struct shard *s, uint32_t flow_id)
{
    struct flow_entry *f = pr_map_get(&s->flow_ids, flow_id);
    if (f != NULL)
        f->dropping = false;
}

static bool drop(struct shard *s, struct flow_entry *f)
{
    struct waiter w = {.kind = WAIT_FLOW, .flow_id = f->flow_id};
    struct cmd c = {.type = CMD_FLOW_DROP, .flow_id = f->flow_id};
    f->dropping = sched_shard_propose(s, &c, &w) == 0;
    return f->dropping;
}

void sched_shard_sweep_second(struct shard *s)
{
    struct pr_now now = sched_shard_now(s);
    size_t drops = 0;
    if (sched_shard_is_damaged(s))
        return; /* a flow whose rows cannot be read only looks empty */
    if (s->sweep_cursor == 0 && now.mono.ms < s->next_sweep.ms)
        return;
    if (s->sweep_cursor == 0)
        s->next_sweep = pr_mono_add(now.mono, ROUND_MS);
    for (size_t i = 0; i < LOOKS && drops < DROPS; i++) {
        struct flow_entry *f = pr_map_next(&s->flow_ids, &s->sweep_cursor, NULL);
        if (f == NULL) {
            s->sweep_cursor = 0;
            return;
        }
        if (!f->dropping && sched_flow_unused(s->sched, now, f->flow_id, UNUSED_MS))
            drops += drop(s, f);
    }
}
