#include "scheduler/state/witness.h"

#include <pthread.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/map.h"
#include "common/wire/key_owners.h"
#include "common/wire/version.h"

enum {
    GAP_MS = WITNESS_LEASE_MS + WITNESS_LENT_MS, /* from the last lease for one gate to the first for another */
    KEYS_NOTICE_MS = 3000,                       /* for the shards that work to apply a new record */
    KEYS_SETTLE_MS = WITNESS_LEASE_MS + 200,
    TIME_BITS = 44, /* of a stamp; the others are drawn by the process */
};

struct member {
    uint64_t id;
    struct wire_testimony said;
    pr_mono heard;
    pr_mono lease; /* the end of what it has promised this node */
};

/* The cluster as a shard knew it last. Machines that are added or removed on one side of a cut make no majority. */
struct basis {
    size_t n; /* 0: the shard needs no lease, so nobody can take its place */
    uint64_t next_id;
};

struct home {
    pr_mono promised;  /* when this node last gave its gate, or its stand-in, a lease; 0: none is left */
    pr_mono withdrawn; /* since when the stand-in gets none; 0: it does */
    pr_mono lease;     /* of its gate, if that runs on this node */
    pr_mono inherited; /* until then an earlier process on this node may have something lent */
    bool lends;
};

struct witness {
    pthread_mutex_t lock;
    uint64_t process, self;
    pr_mono started;
    bool needs_leases, stepped, news;
    struct witness_memory memory, saved;
    struct member members[WIRE_MEMBERS_MAX];
    size_t n;
    struct home homes[WIRE_HOMES_MAX];
    uint32_t n_homes;
    pr_mono led[WIRE_SHARDS_MAX];
    struct basis basis[WIRE_SHARDS_MAX];
    uint64_t keys_move; /* the revision that began the last one */
    pr_mono keys_move_seen, keys_saved, keys_lease;
    uint64_t keys_revision; /* that keys_lease is for */
    uint64_t told;          /* a hash of what this node testifies */
};

struct witness *sched_witness_new(uint64_t seed)
{
    struct witness *w = pr_new(struct witness);
    (void)pthread_mutex_init(&w->lock, NULL);
    w->process = pr_hash_u64(seed) >> TIME_BITS | 1;
    return w;
}

void sched_witness_free(struct witness *w)
{
    if (w == NULL)
        return;
    (void)pthread_mutex_destroy(&w->lock);
    pr_free(w);
}

static void lock(struct witness *w) { (void)pthread_mutex_lock(&w->lock); }
static void unlock(struct witness *w) { (void)pthread_mutex_unlock(&w->lock); }
static uint64_t bit(uint32_t home) { return UINT64_C(1) << home; }
static pr_mono time_of(uint64_t stamp) { return (pr_mono){stamp & (bit(TIME_BITS) - 1)}; }

void sched_witness_start(struct witness *w, const struct witness_memory *saved, bool alone, pr_mono now)
{
    lock(w);
    w->memory = w->saved = *saved;
    w->needs_leases = !alone;
    w->started = w->keys_saved = now;
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++)
        w->led[s] = s < WIRE_HOMES_MAX && saved->backed[s] != 0 ? (pr_mono){0} : now;
    for (uint32_t h = 0; h < WIRE_HOMES_MAX; h++) {
        w->homes[h].promised = now;
        w->homes[h].inherited = pr_mono_add(now, saved->backed[h] != 0 ? GAP_MS : 0);
    }
    unlock(w);
}

/* ---- members ---- */

static struct member *member_of(struct witness *w, uint64_t id)
{
    for (size_t i = 0; i < w->n; i++)
        if (w->members[i].id == id)
            return &w->members[i];
    return NULL;
}

static void note_members(struct witness *w, const struct wire_cluster *c)
{
    struct member next[WIRE_MEMBERS_MAX];
    size_t n = 0;
    for (const struct wire_member *m = c->members; m < c->members + c->n; m++) {
        const struct member *known = member_of(w, m->id);
        if (!m->leaving)
            next[n++] = known != NULL ? *known : (struct member){.id = m->id};
    }
    memcpy(w->members, next, n * sizeof *next);
    w->n = n;
}

static bool is_heard(const struct member *m, pr_mono now)
{
    return m->heard.ms != 0 && pr_mono_since(now, m->heard) < WITNESS_LEASE_MS;
}

static bool is_led(const struct witness *w, uint32_t shard, pr_mono now)
{
    return w->led[shard].ms != 0 && pr_mono_since(now, w->led[shard]) < WITNESS_LEADERLESS_MS;
}

static bool is_majority(const struct witness *w, uint32_t shard, size_t n)
{
    return w->basis[shard].n > 0 && 2 * n > w->basis[shard].n;
}

/* ---- what this node promises ---- */

/* One that stands in already stays. The others have an order for each home, which is the same on all nodes. */
static uint64_t choose(const struct witness *w, uint32_t home, pr_mono now)
{
    uint64_t best = 0, best_weight = 0;
    for (const struct member *m = w->members; m < w->members + w->n; m++) {
        uint64_t weight = pr_hash_u64(m->id * WIRE_HOMES_MAX + home) >> 1 | (m->said.lends >> home & 1) << 63;
        if (is_heard(m, now) && weight >= best_weight) {
            best = m->id;
            best_weight = weight;
        }
    }
    return best;
}

static bool vouches(const struct witness *w, uint32_t home, pr_mono now)
{
    return w->memory.backed[home] == 0 && w->saved.backed[home] == 0 && (is_led(w, home, now) || w->basis[home].n == 0);
}

static bool backs(const struct witness *w, uint32_t home, uint64_t member)
{
    return w->memory.backed[home] == member && w->saved.backed[home] == member && w->homes[home].withdrawn.ms == 0;
}

/* It has heard of the withdrawal, and has nothing lent. A report from before this node's start must have expired. */
static bool has_released(struct witness *w, uint32_t home, pr_mono now)
{
    const struct member *m = member_of(w, w->memory.backed[home]);
    return m != NULL && m->lease.ms > w->homes[home].withdrawn.ms + WITNESS_LEASE_MS &&
           (m->said.lends & bit(home)) == 0 && pr_mono_since(now, w->started) > WITNESS_LEASE_MS;
}

static void step_home(struct witness *w, uint32_t home, pr_mono now)
{
    struct home *h = &w->homes[home];
    uint64_t *backed = &w->memory.backed[home];
    bool over = h->promised.ms == 0 || pr_mono_since(now, h->promised) >= GAP_MS;
    if (*backed != w->saved.backed[home])
        return;
    if (*backed == 0) {
        if (over && !vouches(w, home, now))
            *backed = choose(w, home, now);
        h->withdrawn = (pr_mono){0};
    } else if (!is_led(w, home, now) && choose(w, home, now) == *backed) {
        h->withdrawn = (pr_mono){0};
    } else if (h->withdrawn.ms == 0) {
        h->withdrawn = now;
    } else if (over || has_released(w, home, now)) {
        *backed = 0;
        h->promised = (pr_mono){0};
    }
}

/* Only a move that waits for a lost shard is enforced: a shard that is merely slow to apply it keeps its keys. */
static void step_keys(struct witness *w, const struct wire_cluster *c, pr_mono now)
{
    const struct wire_key_owners *k = &c->key_owners;
    if (k->since != w->keys_move)
        w->keys_move_seen = now;
    w->keys_move = k->since;
    if (pr_bits_equal(&k->now, &k->before) || k->until_ms != 0 ||
        pr_mono_since(now, w->keys_move_seen) < KEYS_NOTICE_MS)
        return;
    for (uint32_t s = 0; s < c->n_places; s++)
        if (w->basis[s].n > 0 && !is_led(w, s, now) && pr_wire_key_owners_need(k, c->n_homes, s))
            w->memory.keys_revision = PR_MAX(w->memory.keys_revision, k->since);
}

static struct wire_testimony testify(struct witness *w, uint64_t to, pr_mono now)
{
    const struct member *m = member_of(w, to);
    struct wire_testimony t = {.stamp = w->process << TIME_BITS | now.ms,
                               .echo = m == NULL ? 0 : m->said.stamp,
                               .keys_revision = w->saved.keys_revision,
                               .keys_settled =
                                   w->saved.keys_revision != 0 && pr_mono_since(now, w->keys_saved) >= KEYS_SETTLE_MS};
    for (uint32_t home = 0; home < w->n_homes; home++) {
        struct home *h = &w->homes[home];
        bool vouched = vouches(w, home, now), backed = to != 0 && backs(w, home, to);
        t.doubts |= vouched ? 0 : bit(home);
        t.taken |= w->saved.backed[home] != 0 ? bit(home) : 0;
        t.backs |= backed ? bit(home) : 0;
        t.lends |= h->lends || (now.ms < h->inherited.ms && w->saved.backed[home] == w->self) ? bit(home) : 0;
        if (vouched || backed)
            h->promised = now;
    }
    return t;
}

struct wire_testimony sched_witness_testify(struct witness *w, uint64_t to, pr_mono now)
{
    lock(w);
    struct wire_testimony t = w->stepped ? testify(w, to, now) : (struct wire_testimony){0};
    unlock(w);
    return t;
}

/* ---- what others promise ---- */

static void hear(struct witness *w, uint64_t from, const struct wire_testimony *t, pr_mono now)
{
    struct member *m = member_of(w, from);
    if (m == NULL || t->stamp == 0)
        return;
    bool same_process = m->said.stamp >> TIME_BITS == t->stamp >> TIME_BITS;
    if (same_process && t->stamp < m->said.stamp && is_heard(m, now))
        return;
    pr_mono echo = time_of(t->echo);
    bool ours = t->echo >> TIME_BITS == w->process && echo.ms >= w->started.ms && echo.ms <= now.ms;
    w->news = w->news || !same_process || !is_heard(m, now);
    *m = (struct member){from, *t, now, ours ? pr_mono_add(echo, WITNESS_LEASE_MS) : (pr_mono){0}};
}

void sched_witness_hear(struct witness *w, uint64_t from, const struct wire_testimony *t, pr_mono now)
{
    lock(w);
    hear(w, from, t, now);
    unlock(w);
}

/* Until when half of the members have given a lease. without: a set of homes that none of them may doubt. */
static pr_mono lease_of_half(const struct witness *w, uint64_t without)
{
    uint64_t ends[WIRE_MEMBERS_MAX];
    size_t n = 0, half = (w->n + 1) / 2;
    for (const struct member *m = w->members; m < w->members + w->n; m++) {
        if ((m->said.doubts & without) != 0)
            continue;
        size_t at = n++;
        for (; at > 0 && ends[at - 1] < m->lease.ms; at--)
            ends[at] = ends[at - 1];
        ends[at] = m->lease.ms;
    }
    return (pr_mono){half > 0 && n >= half ? ends[half - 1] : 0};
}

static void renew_leases(struct witness *w, pr_mono now)
{
    uint64_t doubts = 0;
    for (const struct member *m = w->members; m < w->members + w->n; m++) {
        doubts |= m->said.doubts;
        if (now.ms < m->lease.ms)
            w->keys_revision = PR_MAX(w->keys_revision, m->said.keys_revision);
    }
    pr_mono of_any = lease_of_half(w, 0);
    w->keys_lease.ms = PR_MAX(w->keys_lease.ms, of_any.ms);
    for (uint32_t h = 0; h < w->n_homes; h++) {
        pr_mono lease = (doubts & bit(h)) != 0 ? lease_of_half(w, bit(h)) : of_any;
        w->homes[h].lease.ms = PR_MAX(w->homes[h].lease.ms, lease.ms);
    }
}

bool sched_witness_step(struct witness *w, uint64_t self, const struct wire_cluster *c, const struct pr_bits *led,
                        const struct pr_bits *current, pr_mono now)
{
    lock(w);
    w->self = self;
    w->n_homes = c->n_homes;
    note_members(w, c);
    w->needs_leases = c->feature_level >= WIRE_LEVEL_RECOVERY && c->n_places > 0 && w->n >= WITNESS_MEMBERS_MIN;
    for (uint32_t s = 0; s < pr_wire_shards_end(c); s++) {
        if (pr_bits_has(led, s))
            w->led[s] = now;
        if (pr_bits_has(current, s) || !w->stepped)
            w->basis[s] = (struct basis){w->needs_leases ? w->n : 0, c->next_id};
    }
    w->stepped = true;
    for (uint32_t h = 0; h < c->n_homes; h++)
        step_home(w, h, now);
    step_keys(w, c, now);
    const struct wire_testimony own = testify(w, self, now);
    hear(w, self, &own, now);
    renew_leases(w, now);
    const uint64_t facts[] = {own.doubts, own.taken, own.lends, own.keys_revision, own.keys_settled};
    uint64_t told = pr_hash(pr_slice(facts, sizeof facts), 0);
    bool news = w->news || told != w->told;
    w->news = false;
    w->told = told;
    unlock(w);
    return news;
}

bool sched_witness_unsaved(struct witness *w, struct witness_memory *ret)
{
    lock(w);
    *ret = w->memory;
    bool differs = memcmp(&w->memory, &w->saved, sizeof w->saved) != 0;
    unlock(w);
    return differs;
}

void sched_witness_saved(struct witness *w, const struct witness_memory *m, pr_mono now)
{
    lock(w);
    if (m->keys_revision != w->saved.keys_revision)
        w->keys_saved = now;
    w->saved = *m;
    unlock(w);
}

/* ---- questions ---- */

/* A cluster that has shrunk needs no leases, but may still have a stand-in. */
static bool is_taken(const struct witness *w, uint32_t home, pr_mono now)
{
    for (const struct member *m = w->members; m < w->members + w->n; m++)
        if (is_heard(m, now) && (m->said.taken & bit(home)) != 0)
            return true;
    return false;
}

bool sched_witness_home_may_lend(struct witness *w, uint32_t home, pr_mono now)
{
    if (w == NULL)
        return true;
    lock(w);
    bool may = now.ms < w->homes[home].lease.ms || (!w->needs_leases && !is_taken(w, home, now));
    unlock(w);
    return may;
}

bool sched_witness_may_take_keys(struct witness *w, uint64_t revision, pr_mono now)
{
    if (w == NULL)
        return true;
    lock(w);
    bool may = revision >= w->keys_revision && (!w->needs_leases || now.ms < w->keys_lease.ms);
    unlock(w);
    return may;
}

static bool has_backers(const struct witness *w, uint32_t home, pr_mono now)
{
    size_t n = 0;
    for (const struct member *m = w->members; m < w->members + w->n; m++)
        n += m->id < w->basis[home].next_id && now.ms < m->lease.ms && (m->said.backs & bit(home)) != 0;
    return is_majority(w, home, n);
}

bool sched_witness_may_stand_in(struct witness *w, uint32_t home, bool has_lent, pr_mono now)
{
    lock(w);
    struct home *h = &w->homes[home];
    bool may = w->stepped && backs(w, home, w->self) && now.ms >= h->inherited.ms && has_backers(w, home, now);
    h->lends = may || has_lent;
    unlock(w);
    return may;
}

uint64_t sched_witness_lost_ms(struct witness *w, uint32_t shard, pr_mono now)
{
    lock(w);
    uint64_t ms = w->basis[shard].n == 0 ? 0 : pr_mono_since(now, w->led[shard].ms != 0 ? w->led[shard] : w->started);
    unlock(w);
    return ms;
}

bool sched_witness_keys_fenced(struct witness *w, uint32_t shard, uint64_t revision)
{
    size_t n = 0;
    lock(w);
    for (const struct member *m = w->members; m < w->members + w->n; m++)
        n += m->id < w->basis[shard].next_id && m->said.keys_settled && m->said.keys_revision >= revision;
    bool fenced = is_majority(w, shard, n);
    unlock(w);
    return fenced;
}

struct witness_view sched_witness_view(struct witness *w, uint32_t home, pr_mono now)
{
    size_t heard = 0;
    lock(w);
    for (const struct member *m = w->members; m < w->members + w->n; m++)
        heard += m->id < w->basis[home].next_id && is_heard(m, now);
    struct witness_view v = {.leaderless_ms = pr_mono_since(now, w->led[home].ms != 0 ? w->led[home] : w->started),
                             .chosen = choose(w, home, now) == w->self,
                             .possible = is_majority(w, home, heard),
                             .backed = backs(w, home, w->self),
                             .stands_in = w->homes[home].lends};
    unlock(w);
    return v;
}
