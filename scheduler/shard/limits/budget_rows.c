#include "scheduler/shard/limits/budget_rows.h"

#include "scheduler/shard/limits/shard_zero.h"
#include "scheduler/shard/replicas.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"

uint64_t sched_by_volume_day(struct replicas *r)
{
    unsigned ticket = sched_replicas_enter(r);
    uint64_t day = sched_replicas_has(r, 0) ? pr_row_number(r->of[0]->stage, ROW_BY_VOLUME) : 0;
    sched_replicas_leave(r, ticket);
    return day;
}

struct quota_calendar sched_calendar_of(const struct pr_warmup *w, uint64_t by_volume_day)
{
    return (struct quota_calendar){
        .days = w->days, .n_days = w->n_days, .first_day = w->first_day, .cap = w->cap, .by_volume_day = by_volume_day};
}

bool sched_shard_copy_budget(void *data, const struct pr_row *row)
{
    struct shard *s = data;
    struct warmup_record r;
    struct pr_buf value = {0};
    if (sched_warmup_decode(row->bytes, &r) == 0) {
        r.why[0] = '\0'; /* a reply may quote a recipient */
        sched_warmup_encode(&r, &value);
    }
    sched_shard_zero_update(s, ROW_WARMUP_COPY, row->name, pr_buf_slice(&value));
    pr_buf_fini(&value);
    return true;
}

/* A restore forgets the deliverers, so the queue would look new to note_day. */
int sched_by_volume_day_restore(struct stage *state, pr_wall now, struct cmd_batch *batch)
{
    if (pr_row_number(state, ROW_BY_VOLUME) != 0)
        return 0;
    struct pr_arena arena = {0};
    const struct cmd c = pr_row_command(&(struct pr_row){ROW_BY_VOLUME, .mark = {now.ms / warmup_day_ms}}, &arena);
    int rc = pr_cmd_batch_add(batch, &c);
    pr_arena_fini(&arena);
    return rc;
}

/* A cluster that has never had a deliverer has warmed nothing up, whatever the dates in its configuration say. */
static void note_day(struct shard *s)
{
    if (s->o.id != 0 || pr_row_number(s->stage, ROW_BY_VOLUME) != 0)
        return;
    bool is_new = pr_row_read(s->stage, &(struct pr_row){.kind = ROW_MEMBERS}, &s->turn) == PR_ENOTFOUND;
    uint64_t day = is_new ? 1 : sched_shard_now(s).wall.ms / warmup_day_ms;
    (void)!sched_shard_put(s, &(struct pr_row){ROW_BY_VOLUME, .mark = {day}}, NULL, NULL);
}

const struct shard_part sched_shard_budget_rows_part = {.taken_over = note_day, .second = note_day};
