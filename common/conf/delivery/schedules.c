#include "common/conf/delivery/schedules.h"

#include "common/conf/impl.h"

uint64_t pr_config_shortest_lifetime(const struct pr_config *c) { return conf_impl(c)->shortest_lifetime_ms; }

void pr_conf_schedules_index(struct pr_config *c)
{
    struct conf_impl *impl = conf_impl(c);
    const struct conf_item *section = pr_conf_schema_find(&pr_conf_schema, "limits[].timeouts");
    impl->default_limit.timeouts = (struct pr_conf_timeouts){
        .connect_ms = c->delivery.connect_timeout_ms,
        .greeting_ms = c->delivery.greeting_timeout_ms,
        .command_ms = c->delivery.command_timeout_ms,
        .data_ms = c->delivery.data_timeout_ms,
        .block_ms = c->delivery.block_timeout_ms,
        .dot_ms = c->delivery.dot_timeout_ms,
        .idle_ms = c->delivery.idle_timeout_ms,
        .quit_ms = c->delivery.quit_timeout_ms,
    };
    for (size_t i = 0; i < c->n_limits; i++) {
        struct pr_conf_limit *l = &c->limits[i];
        for (const struct conf_item *item = section + 1; pr_conf_item_is_child(item, section); item++)
            if (pr_conf_origin_find(&impl->origins, item, l) == NULL)
                memcpy((char *)l + item->offset, (const char *)&impl->default_limit + item->offset, item->size);
        if (l->lifetime_ms != 0 && (impl->shortest_lifetime_ms == 0 || l->lifetime_ms < impl->shortest_lifetime_ms))
            impl->shortest_lifetime_ms = l->lifetime_ms;
    }
}
