/* Chooses the sources of a new message from its pool. */
#include "scheduler/shard/limits/shard_pools.h"

#include "common/conf/delivery/pool_relay.h"
#include "common/mail/address.h"
#include "scheduler/shard/limits/shard_sites.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_parts.h"

enum { PERIOD_MS = 10 * 60 * 1000, COUNTERS = 1 << 18, SAME_SOURCE = 8, FEW_FLOWS = 2 };
enum { HASHES = 100000, DRAWN_LEN_MAX = 160 };
#define MEMBERS "=" /* stands where the name of a pool would, before the hash of the members */

struct shard_pools {
    uint64_t period;
    uint8_t messages[COUNTERS]; /* by the hash of the domain */
    struct pr_map members;      /* name of a pool -> hash of its members */
};

/* Returns the hash of the present members of these pools. *ret_noted is left alone if the text has no hash. */
static uint64_t members_of(const struct shard *s, struct pr_slice drawn, uint64_t *ret_noted)
{
    uint64_t hash = 0;
    while (drawn.len > 0) {
        struct pr_slice value, pool = pr_slice_cut(pr_slice_cut(drawn, ',', &drawn), '/', &value);
        if (pr_slice_eq_str(pool, MEMBERS))
            (void)!pr_parse_u64(value, HASHES, ret_noted);
        hash += (uintptr_t)pr_map_get_str(&s->pools->members, pool);
    }
    return hash % HASHES;
}

static void note_members(const struct shard *s, struct pr_buf *drawn)
{
    if (drawn->len == 0 || drawn->len > DRAWN_LEN_MAX)
        return;
    uint64_t hash = members_of(s, pr_buf_slice(drawn), &(uint64_t){0});
    pr_buf_str(drawn, "," MEMBERS "/");
    pr_buf_u64(drawn, hash);
}

bool sched_shard_sources_outdated(const struct shard *s, struct pr_slice drawn)
{
    uint64_t noted = HASHES, present = members_of(s, drawn, &noted);
    return noted != HASHES && noted != present;
}

static void hash_members(struct shard *s)
{
    struct pr_map *members = &s->pools->members;
    pr_map_fini(members);
    pr_map_init(members, 0);
    for (size_t i = 0; i < s->config->n_pools; i++) {
        const struct pr_conf_pool *p = &s->config->pools[i];
        uint64_t hash = 0;
        for (size_t k = 0; k < p->n_members; k++)
            if (p->members[k].weight > 0)
                hash += pr_hash(pr_slice_str(p->members[k].source->name), 0);
        (void)pr_map_put_str(members, pr_slice_str(p->name), (void *)(uintptr_t)(hash % HASHES + 1));
    }
}

struct pr_slice sched_shard_pin_sources(struct pr_slice drawn)
{
    size_t last = pr_slice_rfind(drawn, ',');
    bool noted = last != SIZE_MAX && pr_slice_starts(pr_slice_from(drawn, last + 1), PR_SLICE_LIT(MEMBERS "/"));
    return noted ? pr_slice_head(drawn, last) : drawn;
}

struct pr_slice sched_shard_mark_notice(struct shard *s, struct pr_slice drawn)
{
    bool matters = s->warmup != NULL || pr_config_has_pool_relays(s->config);
    if (!matters || drawn.len + strlen(SHARD_NOTICE_MARK) > CMD_NAME_MAX)
        return drawn;
    return pr_arena_format(&s->turn, "%.*s" SHARD_NOTICE_MARK, PR_SLICE_ARG(drawn));
}

/* The counters are empty after a restart and in each new period. Login codes for a domain that a mailing keeps busy
 * would then all wait for one source. */
static bool meets_backlog(struct shard *s, const struct wire_enqueue_item *it)
{
    if (it->class_ != MAIL_CLASS_TRANSACTIONAL)
        return false;
    const struct site_domain *d = sched_sites_find(&s->sites->book, it->groups[0].domain);
    return d != NULL && d->users > FEW_FLOWS;
}

/* Spread over a pool, each message for a small domain would need a flow and a connection of its own. All shards draw
 * the same source for the first ones, by weight, so the weights hold over many domains as they do for a large one. */
static void keep_together(struct shard *s, const struct wire_enqueue_item *it, struct pr_pool_ask *ask)
{
    struct shard_pools *p = s->pools;
    uint64_t period = sched_shard_now(s).wall.ms / PERIOD_MS, hash = pr_hash(ask->domains[0], period);
    if (p->period != period)
        memset(p->messages, 0, sizeof p->messages);
    p->period = period;
    uint8_t *n = &p->messages[hash % COUNTERS];
    if (*n < SAME_SOURCE && !meets_backlog(s, it))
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
    if (it->n_groups == 1)
        keep_together(s, it, &ask);
    if (pr_wire_envelope_decode(it->envelope, &s->turn, &e) == 0) {
        size_t at = pr_slice_rfind(e.sender, '@');
        struct pr_buf domain = {0};
        if (at != SIZE_MAX)
            pr_mail_domain_normalize(pr_slice_from(e.sender, at + 1), &domain);
        ask.sender_domain = pr_arena_take(&s->turn, &domain);
    }
    pr_config_draw(s->config, &ask, &drawn);
    note_members(s, &drawn);
    if (e.kind == MAIL_KIND_CALLOUT && pr_config_has_pool_relays(s->config) && drawn.len <= DRAWN_LEN_MAX)
        pr_buf_str(&drawn, SHARD_CALLOUT_MARK);
    struct pr_slice sources = pr_arena_take(&s->turn, &drawn);
    return e.kind == MAIL_KIND_CALLOUT ? sched_shard_mark_notice(s, sources) : sources;
}

static void fini(struct shard *s) { pr_map_fini(&s->pools->members); }

const struct shard_part sched_shard_pools_part = {SHARD_STATE(pools), .fini = fini, .take_over = hash_members,
                                                  .configure = hash_members};
