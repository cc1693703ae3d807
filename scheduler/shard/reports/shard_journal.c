/* Turns the journal for backups on and off as the settings say. The leader does that itself, so that a new shard has it
 * before its first mail. Both commands can be repeated. */
#include "common/sys/clock.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/storage/queue/journal_rows.h"

enum { NODE_BYTES = 512 << 20 }; /* that may wait on one node's disk */

enum { RUNS_KEPT = 32 };

static struct wire_numbers with_last(struct wire_numbers list, uint64_t last, uint64_t room[RUNS_KEPT])
{
    size_t n = 0;
    for (size_t i = list.n < RUNS_KEPT ? 0 : list.n - RUNS_KEPT + 1; i < list.n; i++)
        room[n++] = list.of[i];
    room[n++] = last;
    return (struct wire_numbers){n, room};
}

/* scheduler/journal/timeline.h */
static void begin_run(struct shard *s, uint64_t start)
{
    struct pr_row row = {.kind = ROW_RUNS};
    uint64_t ids[RUNS_KEPT], starts[RUNS_KEPT], id;
    pr_random_bytes(&id, sizeof id);
    /* A retired shard may have had this number. */
    if (pr_row_read(s->stage, &row, &s->turn) != 0 && s->o.id >= s->o.n_homes)
        (void)!sched_shard_put(s, &(struct pr_row){ROW_EPOCH, .mark = {pr_clock_now().wall.ms}}, NULL, NULL);
    row.runs = (struct wire_runs){row.runs.count + 1, s->term, with_last(row.runs.ids, id | 1, ids),
                                  with_last(row.runs.starts, start, starts)};
    if (sched_shard_put(s, &row, NULL, NULL) == 0)
        s->run_term = s->term;
}

static void configure(struct shard *s)
{
    struct journal_head head;
    bool wanted = s->config->backup.to != NULL;
    if (pr_journal_head(s->stage, &head) != 0)
        return;
    if (wanted && s->run_term != s->term)
        begin_run(s, head.next);
    if (wanted == head.on)
        return;
    const struct cmd c = {
        .type = CMD_JOURNAL,
        .journal = {.op = wanted ? CMD_JOURNAL_ON : CMD_JOURNAL_OFF, .bytes = NODE_BYTES / PR_MAX(s->o.n_local, 1U)}};
    (void)!sched_shard_propose(s, &c, NULL, NULL);
}

const struct shard_part sched_shard_journal_part = {
    .take_over = configure, .configure = configure, .second = configure};
