#include "common/conf/delivery/pool_relay.h"

#include "common/conf/impl.h"

const struct pr_conf_source *pr_config_pool_relay(const struct pr_config *c, struct pr_slice source)
{
    const struct pr_conf_source *s = pr_config_has_pool_relays(c) ? pr_config_source_named(c, source) : NULL;
    return pr_source_is_relay(s) ? s : NULL;
}

const struct pr_conf_route *pr_config_pool_relays(const struct pr_config *c, size_t *ret_n)
{
    *ret_n = conf_impl(c)->n_relays;
    return conf_impl(c)->relays;
}

bool pr_config_has_pool_relays(const struct pr_config *c) { return conf_impl(c)->n_relays > 0; }

void pr_conf_pool_relays_index(struct pr_config *c)
{
    struct conf_impl *impl = conf_impl(c);
    size_t n = 0;
    for (size_t i = 0; i < c->n_sources; i++)
        n += pr_source_is_relay(&c->sources[i]);
    impl->relays = pr_arena_alloc(&impl->arena, (n + 1) * sizeof *impl->relays);
    for (size_t i = 0; i < c->n_sources; i++)
        if (pr_source_is_relay(&c->sources[i]))
            impl->relays[impl->n_relays++] = c->sources[i].via;
}
