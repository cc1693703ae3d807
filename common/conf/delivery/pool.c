#include "common/conf/delivery/pool_relay.h"
#include "common/conf/delivery/pool_rules.h"
#include "common/conf/impl.h"
#include "common/conf/parse/value.h"
#include "common/mail/address.h"

enum { DRAWN_MAX = 255, WEIGHT_MAX = 1000 };
/* Each flow of a pool may have to look for another source at the same moment, so each looks at no more than these. */
enum { CANDIDATES_MAX = 1000, WEIGHTED_DRAWS = 16 };

/* If its pool has three members or more, a message has a lot besides its source, a number from 0 to LOTS - 1:
 * "main/c,~/5". When a source cannot be used, its mail is divided among the others by this number. Earlier versions
 * read it as the source of an unknown pool and ignore it. */
enum { LOTS = 8 };
#define LOT_POOL "~"

bool pr_conf_pool_member(struct pr_slice text, struct pr_slice *ret_name, unsigned *ret_weight)
{
    struct pr_slice digits;
    uint32_t weight = 1;
    *ret_name = pr_slice_cut(text, ':', &digits);
    if (digits.ptr != NULL && pr_parse_u32(digits, WEIGHT_MAX, &weight) != 0)
        return false;
    *ret_weight = weight;
    return ret_name->len > 0;
}

/* Mail of a pool without sources waits. The pool gets a placeholder source without an address, which no deliverer has. */
static void add_nobody(struct pr_config *c, struct pr_conf_pool *p)
{
    struct pr_conf_source *s = pr_arena_zalloc(&conf_impl(c)->arena, sizeof *s);
    s->name = pr_arena_printf(&conf_impl(c)->arena, "%s:none", p->name);
    s->pool = p->name;
    s->nobody = true;
    p->members[0] = (struct pr_pool_member){s, 1};
    p->n_members = 1;
    pr_map_put_str(&conf_impl(c)->sources, pr_slice_str(s->name), s);
}

static void add_members(struct pr_config *c, struct pr_conf_pool *p)
{
    bool weighted = false;
    p->members = pr_arena_zalloc(&conf_impl(c)->arena, (p->n_sources + 1) * sizeof *p->members);
    for (size_t i = 0; i < p->n_sources; i++) {
        struct pr_slice name;
        struct pr_pool_member m;
        if (!pr_conf_pool_member(pr_slice_str(p->sources[i]), &name, &m.weight))
            continue; /* reported already */
        m.source = pr_map_get_str(&conf_impl(c)->sources, name);
        if (m.source == NULL)
            continue;
        p->members[p->n_members++] = m;
        weighted = weighted || m.weight > 0;
        struct pr_conf_source *s = &c->sources[m.source - c->sources];
        if (s->pool == NULL)
            s->pool = p->name;
    }
    if (!weighted && p->name != NULL)
        add_nobody(c, p);
}

static uint64_t member_key(const struct pr_config *c, const struct pr_conf_pool *p, const struct pr_conf_source *s)
{
    return (uint64_t)(p - c->pools) << 32 | (uint64_t)(s - c->sources);
}

static void index_members(struct pr_config *c, struct pr_conf_pool *p)
{
    struct conf_impl *impl = conf_impl(c);
    uint64_t *sums = impl->weights_up_to[p - c->pools] = pr_arena_alloc(&impl->arena, p->n_members * sizeof *sums);
    for (size_t i = 0; i < p->n_members; i++) {
        sums[i] = (i == 0 ? 0 : sums[i - 1]) + p->members[i].weight;
        if (!p->members[i].source->nobody)
            (void)pr_map_put(&impl->members, member_key(c, p, p->members[i].source), p);
    }
}

static bool is_member(const struct pr_config *c, const struct pr_conf_pool *p, const struct pr_conf_source *s)
{
    return s != NULL && (s->nobody ? s == p->members[0].source : pr_map_get(&conf_impl(c)->members, member_key(c, p, s)) != NULL);
}

static void name_proxy(struct pr_config *c, struct pr_conf_proxy *p)
{
    struct pr_buf at = {0};
    if (p->address.host == NULL)
        return;
    pr_conf_hostport_text(&p->address, &at);
    p->text = pr_arena_printf(&conf_impl(c)->arena, "%s %s", p->protocol == PR_PROXY_V2 ? "proxy_v2" : "socks5",
                              pr_buf_cstr(&at));
    pr_buf_fini(&at);
}

void pr_conf_pools_index(struct pr_config *c)
{
    struct conf_impl *impl = conf_impl(c);
    for (size_t i = 0; i < c->n_sources; i++) {
        name_proxy(c, &c->sources[i].proxy);
        if (c->sources[i].name != NULL)
            pr_map_put_str(&impl->sources, pr_slice_str(c->sources[i].name), &c->sources[i]);
    }
    impl->weights_up_to = pr_arena_zalloc(&impl->arena, (c->n_pools + 1) * sizeof *impl->weights_up_to);
    for (size_t i = 0; i < c->n_pools; i++) {
        struct pr_conf_pool *p = &c->pools[i];
        add_members(c, p);
        if (p->name == NULL || p->n_members == 0)
            continue;
        index_members(c, p);
        pr_map_put_str(&impl->pools, pr_slice_str(p->name), p);
        for (size_t j = 0; j < p->n_senders; j++)
            if (pr_map_get_str(&impl->pool_senders, pr_slice_str(p->senders[j])) == NULL)
                pr_map_put_str(&impl->pool_senders, pr_slice_str(p->senders[j]), p);
        for (size_t j = 0; j < p->n_tenants; j++)
            if (pr_map_get_str(&impl->pool_tenants, pr_slice_str(p->tenants[j])) == NULL)
                pr_map_put_str(&impl->pool_tenants, pr_slice_str(p->tenants[j]), p);
    }
}

/* Chooses among all sources by weight. */
static const struct pr_conf_source *choose_any(const struct pr_config *c, const struct pr_conf_pool *p, uint64_t random, uint32_t lot)
{
    const uint64_t *sums = conf_impl(c)->weights_up_to[p - c->pools];
    size_t low = 0, high = p->n_members - 1;
    uint64_t at = (random + lot * sums[high] / LOTS) % sums[high];
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (at < sums[middle])
            high = middle;
        else
            low = middle + 1;
    }
    return p->members[low].source;
}

/* For a large pool: a few draws by weight, then steps of a prime number, which come to no member twice. */
static const struct pr_conf_source *probe(const struct pr_config *c, const struct pr_conf_pool *p, uint64_t random, pr_source_has_fn has,
                                          void *data)
{
    size_t step = p->n_members % 7919 != 0 ? 7919 : 7907;
    for (size_t i = 0; i < CANDIDATES_MAX; i++) {
        random = i <= WEIGHTED_DRAWS ? pr_hash_u64(random) >> 1 : random + step;
        const struct pr_conf_source *s = i < WEIGHTED_DRAWS ? choose_any(c, p, random, 0) : p->members[random % p->n_members].source;
        if ((i < WEIGHTED_DRAWS || p->members[random % p->n_members].weight > 0) && has(data, s))
            return s;
    }
    return NULL;
}

/* Chooses among the usable sources by weight; NULL: none is usable. The lots divide the weights evenly. */
static const struct pr_conf_source *choose(const struct pr_conf_pool *p, uint64_t random, uint32_t lot, pr_source_has_fn has, void *data)
{
    uint64_t total = 0;
    for (size_t i = 0; i < p->n_members; i++)
        total += has(data, p->members[i].source) ? p->members[i].weight : 0;
    uint64_t at = total == 0 ? 0 : (random + lot * total / LOTS) % total;
    for (size_t i = 0; i < p->n_members; i++) {
        if (!has(data, p->members[i].source))
            continue;
        if (at < p->members[i].weight)
            return p->members[i].source;
        at -= p->members[i].weight;
    }
    return NULL;
}

/* The same, but if none with a weight is usable, the first usable one of weight 0. */
static const struct pr_conf_source *choose_or_overflow(const struct pr_config *c, const struct pr_conf_pool *p,
                                                       uint64_t random, uint32_t lot, pr_source_has_fn has, void *data)
{
    const struct pr_conf_source *s =
        p->n_members > CANDIDATES_MAX ? probe(c, p, random + lot, has, data) : choose(p, random, lot, has, data);
    for (size_t i = 0; s == NULL && i < p->n_members; i++)
        if (p->members[i].weight == 0 && has(data, p->members[i].source))
            s = p->members[i].source;
    return s;
}

struct filter {
    bool relays;
    pr_source_has_fn has; /* NULL: all can be used */
    void *data;
};

static bool passes(void *data, const struct pr_conf_source *s)
{
    const struct filter *f = data;
    return (f->relays || !pr_source_is_relay(s)) && (f->has == NULL || f->has(f->data, s));
}

static const struct pr_conf_pool *pool_named(const struct pr_config *c, struct pr_slice name)
{
    return name.len == 0 ? NULL : pr_map_get_str(&conf_impl(c)->pools, name);
}

/* NULL: nothing names one. */
static const struct pr_conf_pool *pool_by_rules(const struct pr_config *c, const struct pr_pool_ask *ask)
{
    const struct conf_impl *impl = conf_impl(c);
    /* Submitters send "default" if no pool was requested. */
    const struct pr_conf_pool *p = pr_slice_eq_str(ask->pool, "default") ? NULL : pool_named(c, ask->pool);
    if (p == NULL && ask->sender_domain.len > 0 && impl->pool_senders.count > 0)
        p = pr_conf_most_specific(&impl->pool_senders, ask->sender_domain);
    if (p == NULL && ask->tenant.len > 0)
        p = pr_map_get_str(&impl->pool_tenants, ask->tenant);
    return p;
}

/* The pool of the message itself, regardless of its recipients. */
static const struct pr_conf_pool *pool_of_message(const struct pr_config *c, const struct pr_pool_ask *ask)
{
    const struct pr_conf_pool *p = pool_by_rules(c, ask);
    return p != NULL ? p : pool_named(c, PR_SLICE_LIT("default"));
}

bool pr_config_chooses_pool(const struct pr_config *c, struct pr_slice named, struct pr_slice sender, struct pr_slice tenant)
{
    struct pr_buf domain = {0};
    pr_mail_domain_normalize(pr_slice_from(sender, pr_slice_rfind(sender, '@') + 1), &domain);
    const struct pr_pool_ask ask = {.pool = named, .sender_domain = pr_buf_slice(&domain), .tenant = tenant};
    bool chooses = pool_by_rules(c, &ask) != NULL;
    pr_buf_fini(&domain);
    return chooses;
}

static void add_drawn(const struct pr_config *c, struct pr_buf *out, size_t start, const char *before, const struct pr_conf_pool *p,
                      uint64_t random)
{
    const struct pr_conf_source *s = choose_any(c, p, random, 0);
    if (out->len - start + strlen(before) + strlen(p->name) + 1 + strlen(s->name) > DRAWN_MAX)
        return; /* the source of such a pool follows from the rest of the text */
    pr_buf_printf(out, "%s%s/%s", before, p->name, s->name);
}

/* The source that the text gives for the pool; the first entry belongs to the message itself. */
static struct pr_slice find_drawn(struct pr_slice drawn, const char *pool)
{
    while (drawn.len > 0) {
        struct pr_slice source, entry = pr_slice_cut(drawn, ',', &drawn);
        if (pr_slice_eq_str(pr_slice_cut(entry, '/', &source), pool))
            return source;
    }
    return (struct pr_slice){NULL, 0};
}

void pr_config_draw(const struct pr_config *c, const struct pr_pool_ask *ask, struct pr_buf *out)
{
    size_t start = out->len;
    uint64_t random = ask->random;
    if (conf_impl(c)->pools.count == 0) {
        pr_buf_add(out, pr_slice_head(ask->pool, DRAWN_MAX));
        return;
    }
    const struct pr_conf_pool *own = pool_of_message(c, ask);
    bool lots = own != NULL && own->n_members > 2;
    if (own != NULL)
        add_drawn(c, out, start, "", own, random);
    for (size_t i = 0; i < ask->n_domains; i++) {
        const struct pr_conf_pool *p = pool_named(c, pr_slice_str(pr_config_route(c, ask->domains[i])->pool));
        if (p == NULL || p == own || find_drawn(pr_slice_from(pr_buf_slice(out), start), p->name).len > 0)
            continue;
        random = pr_hash_u64(random);
        add_drawn(c, out, start, ",", p, random);
        lots = lots || p->n_members > 2;
    }
    if (lots && !ask->undivided && out->len - start + strlen("," LOT_POOL "/0") <= DRAWN_MAX)
        pr_buf_printf(out, "," LOT_POOL "/%u", (unsigned)(pr_hash_u64(random) % LOTS));
}

const struct pr_conf_pool *pr_config_pool_named(const struct pr_config *c, struct pr_slice name)
{
    return pool_named(c, name);
}

bool pr_config_has_pool(const struct pr_config *c, struct pr_slice name)
{
    return pool_named(c, name) != NULL;
}

const struct pr_conf_source *pr_config_source_named(const struct pr_config *c, struct pr_slice name)
{
    return name.len == 0 ? NULL : pr_map_get_str(&conf_impl(c)->sources, name);
}

const struct pr_conf_pool *pr_config_pool_of(const struct pr_config *c, struct pr_slice drawn, struct pr_slice domain)
{
    struct pr_slice rest;
    if (conf_impl(c)->pools.count == 0)
        return NULL;
    const struct pr_conf_route *route = pr_config_route(c, domain);
    const struct pr_conf_pool *p = pool_named(c, pr_slice_str(route->pool));
    if (p == NULL && pr_route_kind(route)->final)
        return NULL; /* mailbox servers do not care which address mail comes from */
    if (p == NULL)
        p = pool_named(c, pr_slice_cut(pr_slice_cut(drawn, ',', &rest), '/', &rest));
    if (p == NULL)
        p = pool_named(c, PR_SLICE_LIT("default")); /* mail from before pools were configured, or of a removed pool */
    return p;
}

const struct pr_conf_source *pr_config_source(const struct pr_config *c, struct pr_slice drawn, struct pr_slice domain,
                                              pr_source_has_fn has, void *data)
{
    const struct pr_conf_pool *p = pr_config_pool_of(c, drawn, domain);
    if (p == NULL)
        return NULL;
    const struct pr_conf_source *s = pr_config_source_named(c, find_drawn(drawn, p->name));
    bool member = is_member(c, p, s);
    bool relays = pr_config_has_pool_relays(c) && pr_route_uses_pool_relays(pr_config_route(c, domain));
    struct filter usable = {relays, has, data}, allowed = {.relays = relays};
    if (member && passes(&usable, s))
        return s;
    uint32_t lot = 0;
    if (pr_parse_u32(find_drawn(drawn, LOT_POOL), LOTS - 1, &lot) != 0)
        lot = 0;
    uint64_t random = pr_hash(find_drawn(drawn, p->name), pr_hash(domain, 1)) >> 1;
    const struct pr_conf_source *other = choose_or_overflow(c, p, random, lot, passes, &usable);
    if (other == NULL)
        other = member ? s : choose_any(c, p, random, lot);
    return passes(&allowed, other) ? other : choose_or_overflow(c, p, random, lot, passes, &allowed);
}
