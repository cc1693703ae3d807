/* Chooses the sources of a new message from its pool. */
#include "common/mail/address.h"
#include "scheduler/shard/shard_flows.h"

/* The envelope is decoded only if there are pools. */
struct pr_slice sched_shard_draw_sources(struct shard *s, const struct wire_enqueue_item *it)
{
    struct mail_envelope e;
    struct pr_buf drawn = {0};
    struct pr_pool_ask ask = {.pool = it->pool,
                              .tenant = pr_mail_tenant_of(it->tenant),
                              .n_domains = it->n_groups,
                              .random = pr_rng_next(&s->rng)};
    if (s->config->n_pools == 0)
        return it->pool;
    struct pr_slice *domains = pr_arena_alloc(&s->turn, it->n_groups * sizeof *domains);
    for (size_t g = 0; g < it->n_groups; g++)
        domains[g] = it->groups[g].domain;
    ask.domains = domains;
    if (pr_wire_envelope_decode(it->envelope, &s->turn, &e) == 0) {
        size_t at = pr_slice_rfind(e.sender, '@');
        struct pr_buf domain = {0};
        if (at != SIZE_MAX)
            pr_mail_domain_normalize(pr_slice_from(e.sender, at + 1), &domain);
        ask.sender_domain = pr_arena_take(&s->turn, &domain);
    }
    pr_config_draw(s->config, &ask, &drawn);
    return pr_arena_take(&s->turn, &drawn);
}
