/* Turns the journal for backups on and off as the settings say. The leader does that itself, so that a new shard has it
 * before its first mail. Both commands can be repeated. */
#include "common/wire/version.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/storage/queue/journal_rows.h"

enum { NODE_BYTES = 512 << 20 }; /* that may wait on one node's disk */

static void configure(struct shard *s)
{
    struct journal_head head;
    bool wanted = s->config->backup.to != NULL;
    if (pr_journal_head(s->stage, &head) != 0 || wanted == head.on || !sched_shard_may_use(s, WIRE_LEVEL_RECOVERY))
        return;
    const struct cmd c = {
        .type = CMD_JOURNAL,
        .journal = {.op = wanted ? CMD_JOURNAL_ON : CMD_JOURNAL_OFF, .bytes = NODE_BYTES / PR_MAX(s->o.n_local, 1U)}};
    (void)!sched_shard_propose(s, &c, NULL, NULL);
}

const struct shard_part sched_shard_journal_part = {
    .take_over = configure, .configure = configure, .second = configure};
