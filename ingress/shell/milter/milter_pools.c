/* The connections of a configuration, for all clients of the thread: to the milters, and behind them to the policy servers. */
#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "ingress/shell/milter/milters.h"
#include "ingress/shell/worker_internal.h"

struct milter_pool *ing_milters_pool(struct lookups *l, size_t i)
{
    const struct pr_config *c = l->config;
    size_t n = c->ingress.n_milters;
    if (l->milters == NULL)
        l->milters = pr_calloc(n + c->ingress.n_services, sizeof(struct milter_pool *));
    if (l->milters[i] == NULL)
        l->milters[i] = ing_milter_pool_new(l->worker, l->config, i < n ? &c->ingress.milters[i] : &c->ingress.services[i - n], i >= n);
    return l->milters[i];
}

struct milter_pool *ing_milters_service(struct lookups *l, const char *name)
{
    size_t i = 0;
    while (strcmp(l->config->ingress.services[i].name, name) != 0) /* config check has found it */
        i++;
    return ing_milters_pool(l, l->config->ingress.n_milters + i);
}

void ing_milters_close(struct lookups *l)
{
    for (size_t i = 0; l->milters != NULL && i < l->config->ingress.n_milters + l->config->ingress.n_services; i++)
        if (l->milters[i] != NULL)
            ing_milter_pool_unref(l->milters[i]);
    pr_free(l->milters);
    l->milters = NULL;
}

void ing_milters_flush(struct worker *w)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &w->milter_pools)
        ing_milter_pool_flush(ing_milter_pool_of(it));
}

void ing_milters_tick(struct worker *w)
{
    struct pr_list *it, *tmp;
    pr_mono now = pr_clock_now().mono;
    pr_list_foreach(it, tmp, &w->milter_pools)
        ing_milter_pool_tick(ing_milter_pool_of(it), now);
}
