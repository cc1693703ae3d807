#include "scheduler/shard/paths/path_table.h"

#include "common/conf/delivery/pool_relay.h"
#include "common/conf/delivery/pool_rules.h"
#include "scheduler/shard/shard_clock.h"

/* A relay is the same path for all destinations. */
uint64_t sched_shard_path_key(const char *destination, const struct pr_conf_source *source)
{
    return pr_hash(pr_slice_str(pr_source_is_relay(source) ? "" : destination), pr_hash(pr_slice_str(source->name), 0));
}

struct slow_path *sched_shard_slow_path(const struct shard *s, const char *destination,
                                        const struct pr_conf_source *source)
{
    const struct pr_map *paths = &s->slow_paths->paths;
    return source == NULL || pr_map_count(paths) == 0 ? NULL
                                                      : pr_map_get(paths, sched_shard_path_key(destination, source));
}

bool sched_shard_path_is_slow(struct shard *s, const char *destination, const struct pr_conf_source *source,
                              uint64_t within_ms)
{
    const struct slow_path *p = sched_shard_slow_path(s, destination, source);
    return p != NULL && pr_mono_since(sched_shard_now(s).mono, p->found) < within_ms;
}

void sched_shard_slow_paths_list(struct shard *s, struct flow_entry *f, bool moved)
{
    const struct pr_conf_pool *pool =
        f->class_ == MAIL_CLASS_TRANSACTIONAL ? pr_config_pool_of(s->config, f->pool, f->domain) : NULL;
    if (pool == NULL || pool->n_members < 2)
        pr_list_remove(&f->of_watched);
    else if (!sched_shard_flow_is_watched(f))
        pr_list_push_back(&s->slow_paths->watched, &f->of_watched);
    if (moved && sched_shard_flow_is_watched(f)) {
        f->progress = (struct progress){0};
        f->left_behind = sched_flow_info(s->sched, f->flow_id).issued;
    }
}
