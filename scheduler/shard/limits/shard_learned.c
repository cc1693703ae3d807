#include "scheduler/shard/limits/shard_learned.h"

#include "common/mail/mentions.h"
#include "scheduler/shard/limits/shard_warmup.h"
#include "scheduler/shard/shard_batch.h"

/* The gate writes its evidence again and again, so an erasure could not remove an address from it. */
void sched_shard_learned_put(struct shard *s, const struct sched_shard_post *p)
{
    for (size_t i = 0; s->leading && p->term == s->term && i < p->learned.n; i++) {
        const struct learned_row *r = &p->learned.items[i];
        struct pr_row row = {ROW_LEARNED, r->key, r->gone, .learned = r->limits};
        row.learned.evidence = pr_arena_dup(&s->turn, r->limits.evidence);
        (void)pr_mail_mask(&(struct mail_mentions){0}, row.learned.evidence);
        row.learned.rate_evidence = pr_arena_dup(&s->turn, r->limits.rate_evidence);
        (void)pr_mail_mask(&(struct mail_mentions){0}, row.learned.rate_evidence);
        (void)!sched_shard_put(s, &row, NULL, NULL);
        if (!r->gone)
            sched_shard_warmup_slowed(s, r->key, &row.learned);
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
