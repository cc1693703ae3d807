#include "common/daemon/daemon_metrics.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"

const char *const pr_log_level_labels[] = {"error", "warn", "info", "debug", NULL};
const char *const pr_direction_labels[] = {"in", "out", NULL};
const char *const pr_version_labels[] = {POSTRIDER_VERSION, NULL};

void pr_daemon_config_metrics(const struct pr_config *c, struct pr_metrics *m, size_t time_id, size_t info_id)
{
    char hash[17];
    (void)snprintf(hash, sizeof hash, "%016" PRIx64, c->text_hash);
    struct pr_metric_named info = {.names = {pr_slice_str(hash)}, .value = 1};
    pr_metric_set(m, time_id, 0, 0, 0, (int64_t)(pr_clock_now().wall.ms / 1000));
    (void)pr_metric_name(m, info_id, &info, 1);
}

/* Pools come first, because a provider needs more series. */
void pr_daemon_label_metrics(const struct pr_config *c, struct pr_metrics *m, size_t dropped_id, unsigned l_provider)
{
    struct pr_slice *names = pr_calloc(PR_MAX(c->n_pools, c->n_providers) + 1, sizeof *names);
    names[0] = PR_SLICE_LIT("default");
    for (size_t i = 0; i < c->n_pools; i++)
        names[i + 1] = pr_slice_str(c->pools[i].name);
    pr_metric_add(m, dropped_id, l_provider + 1, 0, 0, (int64_t)pr_metrics_name(m, "source_pool", names, c->n_pools + 1));
    for (size_t i = 0; i < c->n_providers; i++)
        names[i] = pr_slice_str(c->providers[i].name);
    pr_metric_add(m, dropped_id, l_provider, 0, 0, (int64_t)pr_metrics_name(m, "provider", names, c->n_providers));
    pr_free(names);
}

unsigned pr_provider_label(const struct pr_config *c, const struct pr_metrics *m, struct pr_slice destination)
{
    const struct pr_conf_provider *p = pr_config_provider(c, destination);
    return p == NULL ? 0 : pr_metric_label(m, "provider", pr_slice_str(p->name));
}

unsigned pr_pool_label(const struct pr_config *c, const struct pr_metrics *m, struct pr_slice source)
{
    const struct pr_conf_source *s = pr_config_source_named(c, source);
    return pr_metric_label(m, "source_pool", s == NULL || s->pool == NULL ? PR_SLICE_LIT("default") : pr_slice_str(s->pool));
}
