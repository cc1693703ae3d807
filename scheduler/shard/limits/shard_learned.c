#include "scheduler/shard/limits/shard_learned.h"

#include "scheduler/shard/shard_batch.h"

void sched_shard_learned_put(struct shard *s, const struct sched_shard_post *p)
{
    for (size_t i = 0; s->leading && p->term == s->term && i < p->learned.n; i++) {
        const struct learned_row *r = &p->learned.items[i];
        (void)!sched_shard_put(s, &(struct pr_row){ROW_LEARNED, r->key, r->gone, .learned = r->limits}, NULL, NULL);
    }
}

/* The gate deletes a malformed one. */
static bool on_row(void *rows, const struct pr_row *row)
{
    sched_learned_rows_add(rows, (struct learned_row){row->name, row->malformed, row->learned});
    return true;
}

void sched_shard_learned_read(struct shard *s, struct learned_rows *rows)
{
    (void)!pr_rows_each(s->stage, ROW_LEARNED, "", on_row, rows);
}
