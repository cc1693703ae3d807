/* config.c - the life of a loaded configuration; load/load.c fills it. */
#include "common/conf/config.h"

#include "common/base/alloc.h"
#include "common/conf/delivery/site.h"
#include "common/conf/impl.h"
#include "common/conf/running.h"
#include "common/conf/shared.h"

struct pr_config *pr_conf_new(void)
{
    struct pr_config *c = pr_new(struct pr_config);
    struct conf_impl *impl = pr_new(struct conf_impl);
    atomic_init(&impl->refs, 1);
    pr_map_init(&impl->origins, 0);
    pr_map_init(&impl->lacking, 0);
    pr_map_init(&impl->members, 0);
    pr_map_init(&impl->routes, 0);
    pr_map_init(&impl->limits, 0);
    pr_map_init(&impl->logins, 0);
    pr_map_init(&impl->roles, 0);
    pr_map_init(&impl->tls, 0);
    pr_map_init(&impl->sources, 0);
    pr_map_init(&impl->pools, 0);
    pr_map_init(&impl->providers, 0);
    pr_map_init(&impl->tenants, 0);
    pr_map_init(&impl->lifetimes, 0);
    pr_map_init(&impl->transactional, 0);
    pr_map_init(&impl->pool_senders, 0);
    pr_map_init(&impl->pool_tenants, 0);
    pr_map_init(&impl->credentials, 0);
    c->impl = impl;
    return c;
}

struct pr_config *pr_config_ref(struct pr_config *c)
{
    (void)atomic_fetch_add_explicit(&conf_impl(c)->refs, 1, memory_order_relaxed);
    return c;
}

static void close_shared(struct pr_conf_shared *s)
{
    if (s == NULL)
        return;
    if (s->object != NULL)
        s->close(s->object);
    (void)pthread_mutex_destroy(&s->lock);
}

void pr_config_unref(struct pr_config *c)
{
    if (c == NULL)
        return;
    struct conf_impl *impl = conf_impl(c);
    if (atomic_fetch_sub_explicit(&impl->refs, 1, memory_order_acq_rel) != 1)
        return;
    for (size_t i = 0; i < c->n_tables; i++)
        close_shared(c->tables[i].shared);
    pr_config_unref(impl->provider_file);
    pr_config_unref(impl->written);
    pr_conf_transports_free(c);
    pr_map_fini(&impl->origins);
    pr_map_fini(&impl->lacking);
    pr_map_fini(&impl->members);
    pr_map_fini(&impl->routes);
    pr_map_fini(&impl->limits);
    pr_map_fini(&impl->logins);
    pr_map_fini(&impl->roles);
    pr_map_fini(&impl->tls);
    pr_map_fini(&impl->sources);
    pr_map_fini(&impl->pools);
    pr_map_fini(&impl->providers);
    pr_map_fini(&impl->tenants);
    pr_map_fini(&impl->lifetimes);
    pr_map_fini(&impl->transactional);
    pr_map_fini(&impl->pool_senders);
    pr_map_fini(&impl->pool_tenants);
    pr_map_fini(&impl->credentials);
    pr_arena_fini(&impl->arena);
    pr_free(impl);
    pr_free(c);
}

bool pr_config_events_on(const struct pr_config *c)
{
    return c->events.enabled || c->statistics.enabled || c->events.n_consumers > 0 || c->suppression.enabled ||
           c->feedback.n_keys > 0;
}

const struct pr_config *pr_config_written(const struct pr_config *c)
{
    return conf_impl(c)->written != NULL ? conf_impl(c)->written : c;
}

struct pr_config *pr_config_provider_rules(const struct pr_config *c)
{
    struct pr_config *file = conf_impl(c)->provider_file;
    return file == NULL || file->n_replies == 0 ? NULL : pr_config_ref(file);
}
