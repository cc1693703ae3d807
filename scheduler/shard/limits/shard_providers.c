/* Metrics of the mail that waits for each provider. The core keeps the sums of its shard. Once a second the changes are added to the metrics,
 * which hold the total of all shards of the process. */
#include "common/daemon/daemon_metrics.h"
#include "scheduler/shard/shard_stats.h"

_Static_assert((int)PR_PROVIDER_LABELS < (int)SCHED_GROUPS_MAX, "a group for each label");

unsigned sched_shard_provider_of(void *data, struct pr_slice destination)
{
    const struct shard *s = data;
    return pr_provider_label(s->config, s->o.metrics, destination);
}

static void tell(struct shard *s, unsigned provider, unsigned state, uint64_t now, int64_t *told)
{
    if ((int64_t)now != *told)
        pr_metric_add(s->o.metrics, SM_QUEUE_BY_PROVIDER, provider, state, 0, (int64_t)now - *told);
    *told = (int64_t)now;
}

void sched_shard_providers_tell(struct shard *s, int64_t told[][2])
{
    for (unsigned i = 0; i <= PR_PROVIDER_LABELS; i++) {
        struct sched_group_info g = {0};
        if (s->leading)
            g = sched_group_rows(s->sched, i);
        tell(s, i, 0, g.ready, &told[i][0]);
        tell(s, i, 1, g.scheduled, &told[i][1]);
    }
}
