#include "scheduler/state/leases.h"

#include <pthread.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/map.h"
#include "common/wire/key_owners.h"

enum {
    GAP_MS = LEASES_LAST_MS + LEASES_LENT_MS, /* from the last lease for one gate to the first for another */
    KEYS_NOTICE_MS = 3000,                    /* for the shards that work to apply a new record */
    KEYS_SETTLE_MS = LEASES_LAST_MS + 200,
    PATIENCE_MS = 5000, /* or a stand-in and its backers could give up and begin by turns */
    TIME_BITS = 44,     /* of a stamp; the others are drawn by the process */
};

#define ANYBODY UINT64_MAX /* in leases_memory.backed */

struct member {
    uint64_t id;
    struct wire_promise said;
    pr_mono heard;
    pr_mono lease; /* the end of what it has promised this node */
    bool leaving;  /* it may lead for a long time yet, so it gets leases, but gives none */
};

/* The cluster as a shard knew it last. Machines that are added or removed on one side of a cut make no majority. */
struct basis {
    size_t n; /* 0: the shard needs no lease, so nobody can take its place */
    uint64_t next_id;
    bool limits; /* its limits need one too, not only its keys */
};

struct home {
    pr_mono promised;  /* when this node last gave its gate, or its stand-in, a lease; 0: none is left */
    pr_mono withdrawn; /* since when the stand-in gets none; 0: it does */
    pr_mono preferred; /* when the stand-in was last this node's choice */
    pr_mono lease;     /* of its gate, if that runs on this node */
    pr_mono inherited; /* until then an earlier process on this node may have something lent */
    pr_mono tickets;   /* until then a keeper of quotas that stands in here may have some lent */
    bool lends;
};

struct leases {
    pthread_mutex_t lock;
    uint64_t process, self;
    pr_mono started;
    bool needs_leases, limits_too, stepped, news;
    struct leases_memory memory, saved;
    struct member members[WIRE_MEMBERS_MAX];
    size_t n, staying;
    struct home homes[WIRE_HOMES_MAX];
    uint32_t n_homes;
    pr_mono led[WIRE_SHARDS_MAX];
    struct basis basis[WIRE_SHARDS_MAX];
    uint64_t keys_move; /* the revision that began the last one */
    pr_mono keys_move_seen, keys_saved, keys_lease;
    uint64_t keys_revision; /* that keys_lease is for */
    uint64_t told;          /* a hash of what this node promises */
};

struct leases_memory sched_leases_memory_lost(void)
{
    struct leases_memory m = {0};
    for (uint32_t h = 0; h < WIRE_HOMES_MAX; h++)
        m.backed[h] = ANYBODY;
    return m;
}

struct leases *sched_leases_new(uint64_t seed)
{
    struct leases *l = pr_new(struct leases);
    (void)pthread_mutex_init(&l->lock, NULL);
    l->process = pr_hash_u64(seed) >> TIME_BITS | 1;
    return l;
}

void sched_leases_free(struct leases *l)
{
    if (l == NULL)
        return;
    (void)pthread_mutex_destroy(&l->lock);
    pr_free(l);
}

static void lock(struct leases *l) { (void)pthread_mutex_lock(&l->lock); }
static void unlock(struct leases *l) { (void)pthread_mutex_unlock(&l->lock); }
static uint64_t bit(uint32_t home) { return UINT64_C(1) << home; }
static pr_mono time_of(uint64_t stamp) { return (pr_mono){stamp & (bit(TIME_BITS) - 1)}; }

void sched_leases_start(struct leases *l, const struct leases_memory *saved, bool alone, pr_mono now)
{
    lock(l);
    l->memory = l->saved = *saved;
    l->needs_leases = l->limits_too = !alone;
    l->started = l->keys_saved = now;
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++)
        l->led[s] = s < WIRE_HOMES_MAX && saved->backed[s] != 0 ? (pr_mono){0} : now;
    for (uint32_t h = 0; h < WIRE_HOMES_MAX; h++) {
        l->homes[h].promised = now;
        l->homes[h].inherited = pr_mono_add(now, saved->backed[h] != 0 ? GAP_MS : 0);
    }
    unlock(l);
}

/* ---- members ---- */

static struct member *member_of(struct leases *l, uint64_t id)
{
    for (size_t i = 0; i < l->n; i++)
        if (l->members[i].id == id)
            return &l->members[i];
    return NULL;
}

static void note_members(struct leases *l, const struct wire_cluster *c)
{
    struct member next[WIRE_MEMBERS_MAX];
    size_t n = 0, staying = 0;
    for (const struct wire_member *m = c->members; m < c->members + c->n; m++) {
        const struct member *known = member_of(l, m->id);
        next[n] = known != NULL ? *known : (struct member){.id = m->id};
        next[n++].leaving = m->leaving;
        staying += !m->leaving;
    }
    memcpy(l->members, next, n * sizeof *next);
    l->n = n;
    l->staying = staying;
}

static bool is_heard(const struct member *m, pr_mono now)
{
    return m->heard.ms != 0 && pr_mono_since(now, m->heard) < LEASES_LAST_MS;
}

static bool is_led(const struct leases *l, uint32_t shard, pr_mono now)
{
    return l->led[shard].ms != 0 && pr_mono_since(now, l->led[shard]) < LEASES_LEADERLESS_MS;
}

static bool counts(const struct leases *l, const struct member *m, uint32_t shard)
{
    return !m->leaving && m->id < l->basis[shard].next_id;
}

static bool is_majority(const struct leases *l, uint32_t shard, size_t n)
{
    return l->basis[shard].n > 0 && 2 * n > l->basis[shard].n;
}

/* ---- what this node promises ---- */

/* One that stands in already stays. The others have an order for each home, which is the same on all nodes. */
static uint64_t choose(const struct leases *l, uint32_t home, pr_mono now)
{
    uint64_t best = 0, best_weight = 0;
    for (const struct member *m = l->members; m < l->members + l->n; m++) {
        uint64_t weight = pr_hash_u64(m->id * WIRE_HOMES_MAX + home) >> 1 | (m->said.lends >> home & 1) << 63;
        if (is_heard(m, now) && !m->leaving && weight >= best_weight) {
            best = m->id;
            best_weight = weight;
        }
    }
    return best;
}

static bool vouches(const struct leases *l, uint32_t home, pr_mono now)
{
    return l->memory.backed[home] == 0 && l->saved.backed[home] == 0 &&
           (is_led(l, home, now) || !l->basis[home].limits);
}

static bool backs(const struct leases *l, uint32_t home, uint64_t member)
{
    return l->memory.backed[home] == member && l->saved.backed[home] == member && l->homes[home].withdrawn.ms == 0;
}

/* It has heard of the withdrawal, and has nothing lent. A report from before this node's start must have expired. */
static bool has_released(struct leases *l, uint32_t home, pr_mono now)
{
    const struct member *m = member_of(l, l->memory.backed[home]);
    return m != NULL && m->lease.ms > l->homes[home].withdrawn.ms + LEASES_LAST_MS &&
           (m->said.lends & bit(home)) == 0 && pr_mono_since(now, l->started) > LEASES_LAST_MS;
}

static void step_home(struct leases *l, uint32_t home, pr_mono now)
{
    struct home *h = &l->homes[home];
    uint64_t *backed = &l->memory.backed[home];
    bool over = h->promised.ms == 0 || pr_mono_since(now, h->promised) >= GAP_MS;
    if (*backed != l->saved.backed[home])
        return;
    if (*backed != 0 && choose(l, home, now) == *backed)
        h->preferred = now;
    if (*backed == 0) {
        if (over && !vouches(l, home, now))
            *backed = choose(l, home, now);
        h->withdrawn = (pr_mono){0};
    } else if (!is_led(l, home, now) && pr_mono_since(now, h->preferred) < PATIENCE_MS) {
        h->withdrawn = (pr_mono){0};
    } else if (h->withdrawn.ms == 0) {
        h->withdrawn = now;
    } else if (over || has_released(l, home, now)) {
        *backed = 0;
        h->promised = (pr_mono){0};
    }
}

/* Only a move that waits for a lost shard is enforced: a shard that is merely slow to apply it keeps its keys. */
static void step_keys(struct leases *l, const struct wire_cluster *c, pr_mono now)
{
    const struct wire_key_owners *k = &c->key_owners;
    if (l->memory.backed[0] == ANYBODY)
        l->memory.keys_revision = PR_MAX(l->memory.keys_revision, k->since);
    if (k->since != l->keys_move)
        l->keys_move_seen = now;
    l->keys_move = k->since;
    if (pr_bits_equal(&k->now, &k->before) || k->until_ms != 0 ||
        pr_mono_since(now, l->keys_move_seen) < KEYS_NOTICE_MS)
        return;
    for (uint32_t s = 0; s < c->n_places; s++)
        if (l->basis[s].n > 0 && !is_led(l, s, now) && pr_wire_key_owners_need(k, c->n_homes, s))
            l->memory.keys_revision = PR_MAX(l->memory.keys_revision, k->since);
}

static struct wire_promise promise(struct leases *l, uint64_t to, pr_mono now)
{
    const struct member *m = member_of(l, to);
    struct wire_promise t = {.stamp = l->process << TIME_BITS | now.ms,
                             .echo = m == NULL || l->saved.backed[0] == ANYBODY ? 0 : m->said.stamp,
                             .keys_revision = l->saved.keys_revision,
                             .keys_settled =
                                 l->saved.keys_revision != 0 && pr_mono_since(now, l->keys_saved) >= KEYS_SETTLE_MS};
    for (uint32_t home = 0; home < l->n_homes; home++) {
        struct home *h = &l->homes[home];
        bool vouched = vouches(l, home, now), backed = to != 0 && backs(l, home, to);
        t.doubts |= vouched ? 0 : bit(home);
        t.taken |= l->saved.backed[home] != 0 ? bit(home) : 0;
        t.backs |= backed ? bit(home) : 0;
        bool was_self = l->saved.backed[home] == l->self || l->saved.backed[home] == ANYBODY;
        t.lends |= h->lends || now.ms < h->tickets.ms || (now.ms < h->inherited.ms && was_self) ? bit(home) : 0;
        if (vouched || backed)
            h->promised = now;
    }
    return t;
}

struct wire_promise sched_leases_promise(struct leases *l, uint64_t to, pr_mono now)
{
    lock(l);
    struct wire_promise t = l->stepped ? promise(l, to, now) : (struct wire_promise){0};
    unlock(l);
    return t;
}

/* ---- what others promise ---- */

static void hear(struct leases *l, uint64_t from, const struct wire_promise *t, pr_mono now)
{
    struct member *m = member_of(l, from);
    if (m == NULL || t->stamp == 0)
        return;
    bool same_process = m->said.stamp >> TIME_BITS == t->stamp >> TIME_BITS;
    if (same_process && t->stamp < m->said.stamp && is_heard(m, now))
        return;
    pr_mono echo = time_of(t->echo);
    bool ours = t->echo >> TIME_BITS == l->process && echo.ms >= l->started.ms && echo.ms <= now.ms;
    l->news = l->news || !same_process || !is_heard(m, now);
    *m = (struct member){from, *t, now, ours ? pr_mono_add(echo, LEASES_LAST_MS) : (pr_mono){0}, m->leaving};
}

void sched_leases_hear(struct leases *l, uint64_t from, const struct wire_promise *t, pr_mono now)
{
    lock(l);
    hear(l, from, t, now);
    unlock(l);
}

/* Until when half of the members have given a lease. without: a set of homes that none of them may doubt. */
static pr_mono lease_of_half(const struct leases *l, uint64_t without)
{
    uint64_t ends[WIRE_MEMBERS_MAX];
    size_t n = 0, half = (l->staying + 1) / 2;
    for (const struct member *m = l->members; m < l->members + l->n; m++) {
        if (m->leaving || (m->said.doubts & without) != 0)
            continue;
        size_t at = n++;
        for (; at > 0 && ends[at - 1] < m->lease.ms; at--)
            ends[at] = ends[at - 1];
        ends[at] = m->lease.ms;
    }
    return (pr_mono){half > 0 && n >= half ? ends[half - 1] : 0};
}

static void renew_leases(struct leases *l, pr_mono now)
{
    uint64_t doubts = 0;
    for (const struct member *m = l->members; m < l->members + l->n; m++) {
        doubts |= m->said.doubts;
        if (now.ms < m->lease.ms)
            l->keys_revision = PR_MAX(l->keys_revision, m->said.keys_revision);
    }
    pr_mono of_any = lease_of_half(l, 0);
    l->keys_lease.ms = PR_MAX(l->keys_lease.ms, of_any.ms);
    for (uint32_t h = 0; h < l->n_homes; h++) {
        pr_mono lease = (doubts & bit(h)) != 0 ? lease_of_half(l, bit(h)) : of_any;
        l->homes[h].lease.ms = PR_MAX(l->homes[h].lease.ms, lease.ms);
    }
}

bool sched_leases_step(struct leases *l, uint64_t self, const struct wire_cluster *c, const struct pr_bits *led,
                       const struct pr_bits *current, pr_mono now)
{
    lock(l);
    l->self = self;
    l->n_homes = c->n_homes;
    note_members(l, c);
    l->needs_leases = c->n_places > 0 && l->staying >= LEASES_MEMBERS_MIN && !pr_wire_is_minority(c);
    l->limits_too = l->needs_leases && c->stand_ins;
    for (uint32_t s = 0; s < pr_wire_shards_end(c); s++) {
        if (pr_bits_has(led, s))
            l->led[s] = now;
        if (pr_bits_has(current, s) || !l->stepped)
            l->basis[s] = (struct basis){l->needs_leases ? l->staying : 0, c->next_id, l->limits_too};
    }
    l->stepped = true;
    for (uint32_t h = 0; h < c->n_homes; h++)
        step_home(l, h, now);
    step_keys(l, c, now);
    const struct wire_promise own = promise(l, self, now);
    hear(l, self, &own, now);
    renew_leases(l, now);
    const uint64_t facts[] = {own.doubts, own.taken, own.lends, own.keys_revision, own.keys_settled};
    uint64_t told = pr_hash(pr_slice(facts, sizeof facts), 0);
    bool news = l->news || told != l->told;
    l->news = false;
    l->told = told;
    unlock(l);
    return news;
}

bool sched_leases_unsaved(struct leases *l, struct leases_memory *ret)
{
    lock(l);
    *ret = l->memory;
    bool differs = memcmp(&l->memory, &l->saved, sizeof l->saved) != 0;
    unlock(l);
    return differs;
}

void sched_leases_saved(struct leases *l, const struct leases_memory *m, pr_mono now)
{
    lock(l);
    if (m->keys_revision != l->saved.keys_revision)
        l->keys_saved = now;
    l->saved = *m;
    unlock(l);
}

/* ---- questions ---- */

/* A cluster that has shrunk needs no leases, but may still have a stand-in. */
static bool is_taken(const struct leases *l, uint32_t home, pr_mono now)
{
    for (const struct member *m = l->members; m < l->members + l->n; m++)
        if (is_heard(m, now) && (m->said.taken & bit(home)) != 0)
            return true;
    return false;
}

bool sched_leases_home_may_lend(struct leases *l, uint32_t home, pr_mono now)
{
    if (l == NULL)
        return true;
    lock(l);
    bool may = now.ms < l->homes[home].lease.ms || (!l->limits_too && !is_taken(l, home, now));
    unlock(l);
    return may;
}

bool sched_leases_may_take_keys(struct leases *l, uint64_t revision, pr_mono now)
{
    if (l == NULL)
        return true;
    lock(l);
    bool may = revision >= l->keys_revision && (!l->needs_leases || now.ms < l->keys_lease.ms);
    unlock(l);
    return may;
}

static bool has_backers(const struct leases *l, uint32_t home, pr_mono now)
{
    size_t n = 0;
    for (const struct member *m = l->members; m < l->members + l->n; m++)
        n += counts(l, m, home) && now.ms < m->lease.ms && (m->said.backs & bit(home)) != 0;
    return is_majority(l, home, n);
}

static bool may_stand_in(const struct leases *l, uint32_t home, pr_mono now)
{
    return l->stepped && backs(l, home, l->self) && now.ms >= l->homes[home].inherited.ms && has_backers(l, home, now);
}

bool sched_leases_may_stand_in(struct leases *l, uint32_t home, bool has_lent, pr_mono now)
{
    lock(l);
    bool may = may_stand_in(l, home, now);
    l->homes[home].lends = may || has_lent;
    unlock(l);
    return may;
}

bool sched_leases_claim_tickets(struct leases *l, uint32_t home, pr_mono now)
{
    lock(l);
    bool may = may_stand_in(l, home, now);
    if (may)
        l->homes[home].tickets = pr_mono_add(now, LEASES_LENT_MS);
    unlock(l);
    return may;
}

void sched_leases_tickets_returned(struct leases *l, uint32_t home)
{
    lock(l);
    l->homes[home].tickets = (pr_mono){0};
    unlock(l);
}

bool sched_leases_has_lapsed(struct leases *l, uint32_t home, pr_mono now)
{
    size_t n = 0;
    lock(l);
    for (const struct member *m = l->members; m < l->members + l->n; m++)
        n += !m->leaving && is_heard(m, now) && (m->said.taken & bit(home)) != 0;
    bool lapsed = 2 * n > l->staying;
    unlock(l);
    return lapsed;
}

uint64_t sched_leases_stand_in(struct leases *l, uint32_t home, pr_mono now)
{
    uint64_t id = 0;
    if (l == NULL)
        return 0;
    lock(l);
    for (const struct member *m = l->members; id == 0 && m < l->members + l->n; m++)
        id = (m->said.lends & bit(home)) != 0 && is_heard(m, now) ? m->id : 0;
    unlock(l);
    return id;
}

uint64_t sched_leases_lacking_ms(struct leases *l, pr_mono now)
{
    lock(l);
    uint64_t ms = l->needs_leases ? pr_mono_since(now, (pr_mono){PR_MAX(l->keys_lease.ms, l->started.ms)}) : 0;
    unlock(l);
    return ms;
}

uint64_t sched_leases_lost_ms(struct leases *l, uint32_t shard, pr_mono now)
{
    lock(l);
    uint64_t ms = l->basis[shard].n == 0 ? 0 : pr_mono_since(now, l->led[shard].ms != 0 ? l->led[shard] : l->started);
    unlock(l);
    return ms;
}

bool sched_leases_keys_fenced(struct leases *l, uint32_t shard, uint64_t revision)
{
    size_t n = 0;
    lock(l);
    for (const struct member *m = l->members; m < l->members + l->n; m++)
        n += counts(l, m, shard) && m->said.keys_settled && m->said.keys_revision >= revision;
    bool fenced = is_majority(l, shard, n);
    unlock(l);
    return fenced;
}

struct leases_view sched_leases_view(struct leases *l, uint32_t home, pr_mono now)
{
    size_t heard = 0;
    lock(l);
    for (const struct member *m = l->members; m < l->members + l->n; m++)
        heard += counts(l, m, home) && is_heard(m, now);
    struct leases_view v = {.leaderless_ms = pr_mono_since(now, l->led[home].ms != 0 ? l->led[home] : l->started),
                            .chosen = choose(l, home, now) == l->self,
                            .possible = l->basis[home].limits && is_majority(l, home, heard),
                            .backed = backs(l, home, l->self),
                            .stands_in = l->homes[home].lends};
    unlock(l);
    return v;
}
