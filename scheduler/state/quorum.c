#include "scheduler/state/quorum.h"

#include <pthread.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/map.h"
#include "common/wire/key_owners.h"
#include "common/wire/version.h"

enum {
    GAP_MS = QUORUM_LEASE_MS + QUORUM_LENT_MS, /* from the last lease for one gate to the first for another */
    KEYS_NOTICE_MS = 3000,                     /* for the shards that work to apply a new record */
    KEYS_SETTLE_MS = QUORUM_LEASE_MS + 200,
    TIME_BITS = 44, /* of a stamp; the others are drawn by the process */
};

struct member {
    uint64_t id;
    struct wire_promise said;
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

struct quorum {
    pthread_mutex_t lock;
    uint64_t process, self;
    pr_mono started;
    bool needs_leases, stepped, news;
    struct quorum_memory memory, saved;
    struct member members[WIRE_MEMBERS_MAX];
    size_t n;
    struct home homes[WIRE_HOMES_MAX];
    uint32_t n_homes;
    pr_mono led[WIRE_SHARDS_MAX];
    struct basis basis[WIRE_SHARDS_MAX];
    uint64_t keys_move; /* the revision that began the last one */
    pr_mono keys_move_seen, keys_saved, keys_lease;
    uint64_t keys_revision; /* that keys_lease is for */
    uint64_t told;          /* a hash of what this node promises */
};

struct quorum *sched_quorum_new(uint64_t seed)
{
    struct quorum *q = pr_new(struct quorum);
    (void)pthread_mutex_init(&q->lock, NULL);
    q->process = pr_hash_u64(seed) >> TIME_BITS | 1;
    return q;
}

void sched_quorum_free(struct quorum *q)
{
    if (q == NULL)
        return;
    (void)pthread_mutex_destroy(&q->lock);
    pr_free(q);
}

static void lock(struct quorum *q) { (void)pthread_mutex_lock(&q->lock); }
static void unlock(struct quorum *q) { (void)pthread_mutex_unlock(&q->lock); }
static uint64_t bit(uint32_t home) { return UINT64_C(1) << home; }
static pr_mono time_of(uint64_t stamp) { return (pr_mono){stamp & (bit(TIME_BITS) - 1)}; }

void sched_quorum_start(struct quorum *q, const struct quorum_memory *saved, bool alone, pr_mono now)
{
    lock(q);
    q->memory = q->saved = *saved;
    q->needs_leases = !alone;
    q->started = q->keys_saved = now;
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++)
        q->led[s] = s < WIRE_HOMES_MAX && saved->backed[s] != 0 ? (pr_mono){0} : now;
    for (uint32_t h = 0; h < WIRE_HOMES_MAX; h++) {
        q->homes[h].promised = now;
        q->homes[h].inherited = pr_mono_add(now, saved->backed[h] != 0 ? GAP_MS : 0);
    }
    unlock(q);
}

/* ---- members ---- */

static struct member *member_of(struct quorum *q, uint64_t id)
{
    for (size_t i = 0; i < q->n; i++)
        if (q->members[i].id == id)
            return &q->members[i];
    return NULL;
}

static void note_members(struct quorum *q, const struct wire_cluster *c)
{
    struct member next[WIRE_MEMBERS_MAX];
    size_t n = 0;
    for (const struct wire_member *m = c->members; m < c->members + c->n; m++) {
        const struct member *known = member_of(q, m->id);
        if (!m->leaving)
            next[n++] = known != NULL ? *known : (struct member){.id = m->id};
    }
    memcpy(q->members, next, n * sizeof *next);
    q->n = n;
}

static bool is_heard(const struct member *m, pr_mono now)
{
    return m->heard.ms != 0 && pr_mono_since(now, m->heard) < QUORUM_LEASE_MS;
}

static bool is_led(const struct quorum *q, uint32_t shard, pr_mono now)
{
    return q->led[shard].ms != 0 && pr_mono_since(now, q->led[shard]) < QUORUM_LEADERLESS_MS;
}

static bool is_majority(const struct quorum *q, uint32_t shard, size_t n)
{
    return q->basis[shard].n > 0 && 2 * n > q->basis[shard].n;
}

/* ---- what this node promises ---- */

/* One that stands in already stays. The others have an order for each home, which is the same on all nodes. */
static uint64_t choose(const struct quorum *q, uint32_t home, pr_mono now)
{
    uint64_t best = 0, best_weight = 0;
    for (const struct member *m = q->members; m < q->members + q->n; m++) {
        uint64_t weight = pr_hash_u64(m->id * WIRE_HOMES_MAX + home) >> 1 | (m->said.lends >> home & 1) << 63;
        if (is_heard(m, now) && weight >= best_weight) {
            best = m->id;
            best_weight = weight;
        }
    }
    return best;
}

static bool vouches(const struct quorum *q, uint32_t home, pr_mono now)
{
    return q->memory.backed[home] == 0 && q->saved.backed[home] == 0 && (is_led(q, home, now) || q->basis[home].n == 0);
}

static bool backs(const struct quorum *q, uint32_t home, uint64_t member)
{
    return q->memory.backed[home] == member && q->saved.backed[home] == member && q->homes[home].withdrawn.ms == 0;
}

/* It has heard of the withdrawal, and has nothing lent. A report from before this node's start must have expired. */
static bool has_released(struct quorum *q, uint32_t home, pr_mono now)
{
    const struct member *m = member_of(q, q->memory.backed[home]);
    return m != NULL && m->lease.ms > q->homes[home].withdrawn.ms + QUORUM_LEASE_MS &&
           (m->said.lends & bit(home)) == 0 && pr_mono_since(now, q->started) > QUORUM_LEASE_MS;
}

static void step_home(struct quorum *q, uint32_t home, pr_mono now)
{
    struct home *h = &q->homes[home];
    uint64_t *backed = &q->memory.backed[home];
    bool over = h->promised.ms == 0 || pr_mono_since(now, h->promised) >= GAP_MS;
    if (*backed != q->saved.backed[home])
        return;
    if (*backed == 0) {
        if (over && !vouches(q, home, now))
            *backed = choose(q, home, now);
        h->withdrawn = (pr_mono){0};
    } else if (!is_led(q, home, now) && choose(q, home, now) == *backed) {
        h->withdrawn = (pr_mono){0};
    } else if (h->withdrawn.ms == 0) {
        h->withdrawn = now;
    } else if (over || has_released(q, home, now)) {
        *backed = 0;
        h->promised = (pr_mono){0};
    }
}

/* Only a move that waits for a lost shard is enforced: a shard that is merely slow to apply it keeps its keys. */
static void step_keys(struct quorum *q, const struct wire_cluster *c, pr_mono now)
{
    const struct wire_key_owners *k = &c->key_owners;
    if (k->since != q->keys_move)
        q->keys_move_seen = now;
    q->keys_move = k->since;
    if (pr_bits_equal(&k->now, &k->before) || k->until_ms != 0 ||
        pr_mono_since(now, q->keys_move_seen) < KEYS_NOTICE_MS)
        return;
    for (uint32_t s = 0; s < c->n_places; s++)
        if (q->basis[s].n > 0 && !is_led(q, s, now) && pr_wire_key_owners_need(k, c->n_homes, s))
            q->memory.keys_revision = PR_MAX(q->memory.keys_revision, k->since);
}

static struct wire_promise promise(struct quorum *q, uint64_t to, pr_mono now)
{
    const struct member *m = member_of(q, to);
    struct wire_promise t = {.stamp = q->process << TIME_BITS | now.ms,
                             .echo = m == NULL ? 0 : m->said.stamp,
                             .keys_revision = q->saved.keys_revision,
                             .keys_settled =
                                 q->saved.keys_revision != 0 && pr_mono_since(now, q->keys_saved) >= KEYS_SETTLE_MS};
    for (uint32_t home = 0; home < q->n_homes; home++) {
        struct home *h = &q->homes[home];
        bool vouched = vouches(q, home, now), backed = to != 0 && backs(q, home, to);
        t.doubts |= vouched ? 0 : bit(home);
        t.taken |= q->saved.backed[home] != 0 ? bit(home) : 0;
        t.backs |= backed ? bit(home) : 0;
        t.lends |= h->lends || (now.ms < h->inherited.ms && q->saved.backed[home] == q->self) ? bit(home) : 0;
        if (vouched || backed)
            h->promised = now;
    }
    return t;
}

struct wire_promise sched_quorum_promise(struct quorum *q, uint64_t to, pr_mono now)
{
    lock(q);
    struct wire_promise t = q->stepped ? promise(q, to, now) : (struct wire_promise){0};
    unlock(q);
    return t;
}

/* ---- what others promise ---- */

static void hear(struct quorum *q, uint64_t from, const struct wire_promise *t, pr_mono now)
{
    struct member *m = member_of(q, from);
    if (m == NULL || t->stamp == 0)
        return;
    bool same_process = m->said.stamp >> TIME_BITS == t->stamp >> TIME_BITS;
    if (same_process && t->stamp < m->said.stamp && is_heard(m, now))
        return;
    pr_mono echo = time_of(t->echo);
    bool ours = t->echo >> TIME_BITS == q->process && echo.ms >= q->started.ms && echo.ms <= now.ms;
    q->news = q->news || !same_process || !is_heard(m, now);
    *m = (struct member){from, *t, now, ours ? pr_mono_add(echo, QUORUM_LEASE_MS) : (pr_mono){0}};
}

void sched_quorum_hear(struct quorum *q, uint64_t from, const struct wire_promise *t, pr_mono now)
{
    lock(q);
    hear(q, from, t, now);
    unlock(q);
}

/* Until when half of the members have given a lease. without: a set of homes that none of them may doubt. */
static pr_mono lease_of_half(const struct quorum *q, uint64_t without)
{
    uint64_t ends[WIRE_MEMBERS_MAX];
    size_t n = 0, half = (q->n + 1) / 2;
    for (const struct member *m = q->members; m < q->members + q->n; m++) {
        if ((m->said.doubts & without) != 0)
            continue;
        size_t at = n++;
        for (; at > 0 && ends[at - 1] < m->lease.ms; at--)
            ends[at] = ends[at - 1];
        ends[at] = m->lease.ms;
    }
    return (pr_mono){half > 0 && n >= half ? ends[half - 1] : 0};
}

static void renew_leases(struct quorum *q, pr_mono now)
{
    uint64_t doubts = 0;
    for (const struct member *m = q->members; m < q->members + q->n; m++) {
        doubts |= m->said.doubts;
        if (now.ms < m->lease.ms)
            q->keys_revision = PR_MAX(q->keys_revision, m->said.keys_revision);
    }
    pr_mono of_any = lease_of_half(q, 0);
    q->keys_lease.ms = PR_MAX(q->keys_lease.ms, of_any.ms);
    for (uint32_t h = 0; h < q->n_homes; h++) {
        pr_mono lease = (doubts & bit(h)) != 0 ? lease_of_half(q, bit(h)) : of_any;
        q->homes[h].lease.ms = PR_MAX(q->homes[h].lease.ms, lease.ms);
    }
}

bool sched_quorum_step(struct quorum *q, uint64_t self, const struct wire_cluster *c, const struct pr_bits *led,
                       const struct pr_bits *current, pr_mono now)
{
    lock(q);
    q->self = self;
    q->n_homes = c->n_homes;
    note_members(q, c);
    q->needs_leases = c->feature_level >= WIRE_LEVEL_RECOVERY && c->n_places > 0 && q->n >= QUORUM_MEMBERS_MIN;
    for (uint32_t s = 0; s < pr_wire_shards_end(c); s++) {
        if (pr_bits_has(led, s))
            q->led[s] = now;
        if (pr_bits_has(current, s) || !q->stepped)
            q->basis[s] = (struct basis){q->needs_leases ? q->n : 0, c->next_id};
    }
    q->stepped = true;
    for (uint32_t h = 0; h < c->n_homes; h++)
        step_home(q, h, now);
    step_keys(q, c, now);
    const struct wire_promise own = promise(q, self, now);
    hear(q, self, &own, now);
    renew_leases(q, now);
    const uint64_t facts[] = {own.doubts, own.taken, own.lends, own.keys_revision, own.keys_settled};
    uint64_t told = pr_hash(pr_slice(facts, sizeof facts), 0);
    bool news = q->news || told != q->told;
    q->news = false;
    q->told = told;
    unlock(q);
    return news;
}

bool sched_quorum_unsaved(struct quorum *q, struct quorum_memory *ret)
{
    lock(q);
    *ret = q->memory;
    bool differs = memcmp(&q->memory, &q->saved, sizeof q->saved) != 0;
    unlock(q);
    return differs;
}

void sched_quorum_saved(struct quorum *q, const struct quorum_memory *m, pr_mono now)
{
    lock(q);
    if (m->keys_revision != q->saved.keys_revision)
        q->keys_saved = now;
    q->saved = *m;
    unlock(q);
}

/* ---- questions ---- */

/* A cluster that has shrunk needs no leases, but may still have a stand-in. */
static bool is_taken(const struct quorum *q, uint32_t home, pr_mono now)
{
    for (const struct member *m = q->members; m < q->members + q->n; m++)
        if (is_heard(m, now) && (m->said.taken & bit(home)) != 0)
            return true;
    return false;
}

bool sched_quorum_home_may_lend(struct quorum *q, uint32_t home, pr_mono now)
{
    if (q == NULL)
        return true;
    lock(q);
    bool may = now.ms < q->homes[home].lease.ms || (!q->needs_leases && !is_taken(q, home, now));
    unlock(q);
    return may;
}

bool sched_quorum_may_take_keys(struct quorum *q, uint64_t revision, pr_mono now)
{
    if (q == NULL)
        return true;
    lock(q);
    bool may = revision >= q->keys_revision && (!q->needs_leases || now.ms < q->keys_lease.ms);
    unlock(q);
    return may;
}

static bool has_backers(const struct quorum *q, uint32_t home, pr_mono now)
{
    size_t n = 0;
    for (const struct member *m = q->members; m < q->members + q->n; m++)
        n += m->id < q->basis[home].next_id && now.ms < m->lease.ms && (m->said.backs & bit(home)) != 0;
    return is_majority(q, home, n);
}

bool sched_quorum_may_stand_in(struct quorum *q, uint32_t home, bool has_lent, pr_mono now)
{
    lock(q);
    struct home *h = &q->homes[home];
    bool may = q->stepped && backs(q, home, q->self) && now.ms >= h->inherited.ms && has_backers(q, home, now);
    h->lends = may || has_lent;
    unlock(q);
    return may;
}

uint64_t sched_quorum_lacking_ms(struct quorum *q, pr_mono now)
{
    lock(q);
    uint64_t ms = q->needs_leases ? pr_mono_since(now, (pr_mono){PR_MAX(q->keys_lease.ms, q->started.ms)}) : 0;
    unlock(q);
    return ms;
}

uint64_t sched_quorum_lost_ms(struct quorum *q, uint32_t shard, pr_mono now)
{
    lock(q);
    uint64_t ms = q->basis[shard].n == 0 ? 0 : pr_mono_since(now, q->led[shard].ms != 0 ? q->led[shard] : q->started);
    unlock(q);
    return ms;
}

bool sched_quorum_keys_fenced(struct quorum *q, uint32_t shard, uint64_t revision)
{
    size_t n = 0;
    lock(q);
    for (const struct member *m = q->members; m < q->members + q->n; m++)
        n += m->id < q->basis[shard].next_id && m->said.keys_settled && m->said.keys_revision >= revision;
    bool fenced = is_majority(q, shard, n);
    unlock(q);
    return fenced;
}

struct quorum_view sched_quorum_view(struct quorum *q, uint32_t home, pr_mono now)
{
    size_t heard = 0;
    lock(q);
    for (const struct member *m = q->members; m < q->members + q->n; m++)
        heard += m->id < q->basis[home].next_id && is_heard(m, now);
    struct quorum_view v = {.leaderless_ms = pr_mono_since(now, q->led[home].ms != 0 ? q->led[home] : q->started),
                            .chosen = choose(q, home, now) == q->self,
                            .possible = is_majority(q, home, heard),
                            .backed = backs(q, home, q->self),
                            .stands_in = q->homes[home].lends};
    unlock(q);
    return v;
}
