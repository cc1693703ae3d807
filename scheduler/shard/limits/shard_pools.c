/* Chooses the sources of a new message from its pool. */
#include "common/mail/address.h"
#include "scheduler/shard/limits/shard_pool_changes.h"
#include "scheduler/shard/limits/shard_warmup.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_parts.h"

enum { PERIOD_MS = 10 * 60 * 1000, COUNTERS = 1 << 18, SAME_SOURCE = 8 };

struct shard_pools {
    uint64_t period;
    uint8_t messages[COUNTERS]; /* by the hash of the domain */
};

/* Spread over a pool, each message for a small domain would need a flow and a connection of its own. All shards draw
 * the same source for the first ones, by weight, so the weights hold over many domains as they do for a large one. */
static void keep_together(struct shard *s, struct pr_pool_ask *ask)
{
    struct shard_pools *p = s->pools;
    uint64_t period = sched_shard_now(s).wall.ms / PERIOD_MS, hash = pr_hash(ask->domains[0], period);
    if (p->period != period)
        memset(p->messages, 0, sizeof p->messages);
    p->period = period;
    uint8_t *n = &p->messages[hash % COUNTERS];
    if (*n < SAME_SOURCE)
        ask->random = hash / COUNTERS;
    ask->undivided = *n < UINT8_MAX;
    if (ask->undivided)
        (*n)++;
}

/* The envelope is decoded only if there are pools. */
struct pr_slice sched_shard_draw_sources(struct shard *s, const struct wire_enqueue_item *it)
{
    struct mail_envelope e = {0};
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
    if (s->config->delivery.source_by_domain && it->n_groups == 1)
        keep_together(s, &ask);
    if (pr_wire_envelope_decode(it->envelope, &s->turn, &e) == 0) {
        size_t at = pr_slice_rfind(e.sender, '@');
        struct pr_buf domain = {0};
        if (at != SIZE_MAX)
            pr_mail_domain_normalize(pr_slice_from(e.sender, at + 1), &domain);
        ask.sender_domain = pr_arena_take(&s->turn, &domain);
    }
    pr_config_draw(s->config, &ask, &drawn);
    sched_shard_note_members(s, &drawn);
    struct pr_slice sources = pr_arena_take(&s->turn, &drawn);
    /* A relay accepts any recipient, so it must not answer a callout. */
    return e.kind == MAIL_KIND_CALLOUT ? sched_shard_warmup_exempt(s, sources) : sources;
}

const struct shard_part sched_shard_pools_part = {SHARD_STATE(pools)};
