#include "scheduler/events/say.h"

static struct admin_request *request_for(const struct cmd *c)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_WRITE);
    struct cmd *copy = pr_arena_alloc(&r->edit_arena, sizeof *copy);
    *copy = *c;
    if (c->type == CMD_HEARD)
        copy->heard.items = pr_arena_dup(&r->edit_arena, c->heard.items);
    if (c->type == CMD_STATS)
        copy->stats.bytes = pr_arena_dup(&r->edit_arena, c->stats.bytes);
    if (c->type == CMD_GATE_PUT || c->type == CMD_GATE_DEL)
        copy->gate = (struct cmd_gate){pr_arena_dup(&r->edit_arena, c->gate.key), pr_arena_dup(&r->edit_arena, c->gate.value)};
    r->command = copy;
    return r;
}

struct admin_request *sched_events_write_start(struct shard *s, const struct cmd *c)
{
    struct admin_request *r = request_for(c);
    int rc = sched_admin_request_start(s, r);
    if (rc != 0)
        sched_shard_admin_finish(r, rc);
    return r;
}

int sched_events_write(struct shard *s, const struct cmd *c, uint64_t timeout_ms)
{
    struct admin_request *r = request_for(c);
    int rc = timeout_ms == 0 ? sched_admin_request_start(s, r) : sched_admin_request_run(s, r, timeout_ms);
    sched_admin_request_unref(r);
    return rc;
}
