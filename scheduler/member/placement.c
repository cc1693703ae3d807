/* A move adds the new replica to the place and marks the old one as going, in one revision. The shard's leader does the
 * rest (cluster_map.h). When it reports a group without the old one, that leaves the record, and its node deletes it.
 * Shard 0 is on every member, so there only the votes move. */
#include "scheduler/member/placement.h"

#include "common/base/alloc.h"
#include "scheduler/member/cluster_map.h"
#include "scheduler/member/shard_count.h"

enum { NOBODY = WIRE_MEMBERS_MAX, FRESH_MS = 3000, HOME_VOTERS = 5, SMALL_BYTES = 64 * 1024 * 1024 };
/* Open shards share the new mail, closed ones only the disks. Each kind is balanced by itself. */
enum kind { KIND_OPEN, KIND_CLOSED, KIND_VOTES, KIND_NR };

/* Members are known by their index here. */
struct survey {
    struct plan *p;
    size_t zone[WIRE_MEMBERS_MAX], n_zones; /* a zone is the index of its first member; n_zones: those with holders */
    unsigned load[KIND_NR][WIRE_MEMBERS_MAX];
    unsigned incoming[WIRE_MEMBERS_MAX], outgoing[WIRE_MEMBERS_MAX];
    uint16_t shared[WIRE_MEMBERS_MAX][WIRE_MEMBERS_MAX]; /* shards that two members have in common */
    size_t holders, staying;                             /* staying: those that are not lost */
    bool heals, five_fit;
};

/* The members that a shard is meant to be on. */
struct set {
    uint32_t shard;
    enum kind kind;
    size_t at[WIRE_REPLICAS_MAX], n;
    size_t target;
    uint64_t bytes;
};

static size_t index_of(const struct plan *p, uint64_t replica)
{
    for (size_t i = 0; i < p->c.n; i++)
        if (p->c.members[i].id == pr_wire_member_of(replica))
            return i;
    return NOBODY;
}

static const struct wire_replica_report *reported(const struct wire_shard_report *r, uint64_t id)
{
    for (size_t i = 0; i < r->n; i++)
        if (r->replicas[i].id == id)
            return &r->replicas[i];
    return NULL;
}

static bool votes(const struct plan *p, uint32_t shard, uint64_t id)
{
    const struct wire_replica_report *r = p->reports[shard] == NULL ? NULL : reported(p->reports[shard], id);
    return p->founding || (r != NULL && r->votes);
}

static bool is_lost(const struct survey *v, size_t at)
{
    return !sched_plan_holds(&v->p->c.members[at]) || (v->heals && v->p->nodes[at].silent_ms >= v->p->heal_after_ms);
}

static size_t target_of(const struct survey *v, const struct set *s)
{
    const struct wire_cluster *c = &v->p->c;
    bool five = v->staying >= HOME_VOTERS && v->five_fit;
    if (s->shard == 0)
        return five ? HOME_VOTERS : PR_MIN(v->holders, (size_t)(v->n_zones >= 3 || v->staying < 4 ? 3 : 4));
    /* A home without a majority stops its destinations everywhere. More copies are cheap once its mail has left. */
    if (five && s->shard < c->n_homes && s->kind == KIND_CLOSED && (s->n >= HOME_VOTERS || s->bytes < SMALL_BYTES))
        return HOME_VOTERS;
    return PR_MIN(v->holders, (size_t)c->copies);
}

static struct set set_of(const struct survey *v, uint32_t shard)
{
    const struct plan *p = v->p;
    const struct wire_place *place = &p->c.places[shard];
    struct set s = {.shard = shard, .kind = place->life == WIRE_SHARD_OPEN ? KIND_OPEN : KIND_CLOSED};
    if (shard == 0) {
        s.kind = KIND_VOTES;
        for (size_t i = 0; i < p->c.n && s.n < WIRE_REPLICAS_MAX; i++)
            if (p->c.members[i].voter)
                s.at[s.n++] = i;
    } else if (p->reports[shard] != NULL) {
        s.bytes = p->reports[shard]->bytes;
    }
    for (size_t i = 0; i < place->n; i++) {
        size_t at = index_of(p, place->replicas[i].id);
        if (!place->replicas[i].going && at != NOBODY)
            s.at[s.n++] = at;
    }
    s.target = target_of(v, &s);
    return s;
}

/* Counts the member in or out, beside the first n of the set. */
static void tally(struct survey *v, const struct set *s, size_t n, size_t member, int sign)
{
    v->load[s->kind][member] += (unsigned)sign;
    for (size_t i = 0; i < n && s->kind != KIND_VOTES; i++) {
        v->shared[member][s->at[i]] = (uint16_t)(v->shared[member][s->at[i]] + sign);
        v->shared[s->at[i]][member] = v->shared[member][s->at[i]];
    }
}

/* Members without a zone are each one of their own, unless none has one. */
static void find_zones(struct survey *v)
{
    const struct wire_cluster *c = &v->p->c;
    size_t size[WIRE_MEMBERS_MAX] = {0}, staying[WIRE_MEMBERS_MAX] = {0}, places = 0;
    bool any = false;
    for (size_t i = 0; i < c->n; i++)
        any = any || c->members[i].zone.len > 0;
    for (size_t i = 0; i < c->n; i++) {
        v->zone[i] = any && c->members[i].zone.len == 0 ? i : 0;
        while (!pr_slice_eq(c->members[v->zone[i]].zone, c->members[i].zone))
            v->zone[i]++;
        if (sched_plan_holds(&c->members[i]))
            v->n_zones += size[v->zone[i]]++ == 0;
        if (!is_lost(v, i)) {
            v->staying++;
            places += staying[v->zone[i]]++ < HOME_VOTERS / 2;
        }
    }
    v->five_fit = v->n_zones < 3 || places >= HOME_VOTERS;
}

static struct survey *survey(struct plan *p)
{
    struct survey *v = pr_arena_zalloc(p->arena, sizeof *v);
    v->p = p;
    v->holders = sched_plan_holders(&p->c);
    v->heals = p->heal_after_ms != 0 && !sched_plan_many_silent(p);
    find_zones(v);
    for (uint32_t shard = 0; shard < p->c.n_places; shard++) {
        const struct wire_place *place = &p->c.places[shard];
        struct set s = set_of(v, shard);
        for (size_t i = 0; i < s.n; i++)
            tally(v, &s, i, s.at[i], 1);
        for (size_t i = 0; i < place->n && p->reports[shard] != NULL; i++) {
            size_t at = index_of(p, place->replicas[i].id);
            if (at == NOBODY)
                continue;
            v->outgoing[at] += place->replicas[i].going;
            v->incoming[at] += !place->replicas[i].going && !votes(p, shard, place->replicas[i].id);
        }
    }
    return v;
}

/* ---- choosing ---- */

static size_t zone_limit(const struct survey *v, const struct set *s)
{
    size_t zones = PR_MAX(v->n_zones, (size_t)1);
    return PR_MAX(s->target / 2, (s->target + zones - 1) / zones);
}

/* How many of the set, apart from `but`, share the member's zone. */
static size_t in_zone(const struct survey *v, const struct set *s, size_t member, size_t but)
{
    size_t n = 0;
    for (size_t i = 0; i < s->n; i++)
        n += s->at[i] != but && v->zone[s->at[i]] == v->zone[member];
    return n;
}

static bool can_take(const struct survey *v, const struct set *s, size_t at)
{
    const struct wire_member *m = &v->p->c.members[at];
    const struct plan_node *node = &v->p->nodes[at];
    if (!sched_plan_holds(m) || node->silent_ms > FRESH_MS)
        return false;
    if (s->shard == 0)
        return !m->voter;
    return !node->nearly_full && node->room_bytes / 2 >= s->bytes &&
           sched_place_of(&v->p->c.places[s->shard], m->id) == NULL;
}

/* Less is better. */
static uint64_t cost(const struct survey *v, const struct set *s, size_t at, size_t but)
{
    uint64_t shared = 0, crowded = in_zone(v, s, at, but) >= zone_limit(v, s);
    for (size_t i = 0; i < s->n; i++)
        shared += s->at[i] == but ? 0 : v->shared[at][s->at[i]];
    return crowded << 48 | (uint64_t)v->load[s->kind][at] << 32 | (UINT32_MAX - shared);
}

/* The best member to join the set in place of `but`, which may be NOBODY. Among equals, one that is not busy. */
static size_t choose(const struct survey *v, const struct set *s, size_t but)
{
    size_t best = NOBODY;
    uint64_t least = UINT64_MAX;
    for (size_t at = 0; at < v->p->c.n; at++) {
        uint64_t price = can_take(v, s, at) ? cost(v, s, at, but) * 2 + (v->incoming[at] >= PLAN_INCOMING_MAX) : least;
        if (price < least) {
            least = price;
            best = at;
        }
    }
    return best;
}

/* The member that the set can spare best. */
static size_t worst(const struct survey *v, const struct set *s)
{
    size_t found = NOBODY;
    uint64_t most = 0;
    for (size_t i = 0; i < s->n; i++) {
        size_t at = s->at[i];
        uint64_t price = (uint64_t)is_lost(v, at) << 52 | (uint64_t)(v->p->nodes[at].silent_ms > FRESH_MS) << 50 |
                         cost(v, s, at, at);
        if (price >= most) {
            most = price;
            found = at;
        }
    }
    return found;
}

/* ---- editing ---- */

static void touch(struct survey *v, const struct set *s)
{
    v->p->c.places[s->shard].since = v->p->c.revision;
    v->p->changed = true;
}

static void put(struct survey *v, struct set *s, size_t at)
{
    struct plan *p = v->p;
    struct wire_place *place = &p->c.places[s->shard];
    if (s->shard == 0)
        p->c.members[at].voter = true;
    else
        place->replicas[place->n++] =
            (struct wire_replica){pr_wire_replica_id(p->c.members[at].id, p->c.revision), false};
    tally(v, s, s->n, at, 1);
    s->at[s->n++] = at;
    touch(v, s);
}

static void drop(struct survey *v, struct set *s, size_t at)
{
    struct plan *p = v->p;
    struct wire_place *place = &p->c.places[s->shard];
    size_t kept = 0;
    for (size_t i = 0; i < s->n; i++)
        if (s->at[i] != at)
            s->at[kept++] = s->at[i];
    s->n = kept;
    tally(v, s, s->n, at, -1);
    if (s->shard == 0)
        p->c.members[at].voter = false;
    for (size_t i = 0; i < place->n; i++)
        if (pr_wire_member_of(place->replicas[i].id) == p->c.members[at].id)
            place->replicas[i].going = true;
    v->outgoing[at]++;
    touch(v, s);
}

/* from: NOBODY adds one. It waits for a busy member instead of taking a worse one, which would need another move. */
static void move(struct survey *v, struct set *s, size_t from, size_t to)
{
    bool copies = s->shard != 0 && !v->p->founding;
    if (to == NOBODY || v->p->c.places[s->shard].n == WIRE_REPLICAS_MAX)
        return;
    if (copies && v->incoming[to] >= PLAN_INCOMING_MAX)
        return;
    if (from != NOBODY)
        drop(v, s, from);
    put(v, s, to);
    v->incoming[to] += copies;
    if (copies && v->p->nodes[to].room_bytes != UINT64_MAX)
        v->p->nodes[to].room_bytes -= s->bytes;
}

static void name_founders(struct plan *p, struct wire_place *place)
{
    place->founders = pr_arena_alloc(p->arena, place->n * sizeof *place->founders);
    place->n_founders = place->n;
    for (size_t i = 0; i < place->n; i++)
        place->founders[i] = place->replicas[i].id;
}

static struct wire_place empty_place(struct plan *p)
{
    return (struct wire_place){.since = p->c.revision,
                               .replicas = pr_arena_alloc(p->arena, WIRE_REPLICAS_MAX * sizeof(struct wire_replica))};
}

bool sched_placement_add_shard(struct plan *p, uint32_t number)
{
    struct survey *v = survey(p);
    const struct wire_place before = p->c.places[number];
    struct wire_place *place = &p->c.places[number];
    bool changed = p->changed;
    *place = empty_place(p);
    struct set s = set_of(v, number);
    for (size_t at; s.n < s.target && (at = choose(v, &s, NOBODY)) != NOBODY;)
        put(v, &s, at);
    if (s.n < s.target || s.n == 0) {
        *place = before;
        p->changed = changed;
        return false;
    }
    name_founders(p, place);
    p->c.n_places = PR_MAX(p->c.n_places, (size_t)number + 1);
    sched_placement_choose_leaders(p);
    return true;
}

void sched_placement_begin(struct plan *p)
{
    const struct wire_cluster before = p->c;
    p->changed = true;
    p->c.places[0] = empty_place(p);
    p->c.n_places = 1;
    for (uint32_t shard = 1; shard < p->c.n_homes; shard++) {
        if (p->founding && sched_placement_add_shard(p, shard))
            continue;
        struct wire_place *place = &p->c.places[p->c.n_places++];
        *place = empty_place(p);
        for (size_t i = 0; i < p->c.n && place->n < WIRE_REPLICAS_MAX; i++)
            place->replicas[place->n++] = (struct wire_replica){
                sched_cluster_replica_of(&before, shard, p->c.members[i].id), !p->c.members[i].voter};
    }
}

/* ---- the step ---- */

/* Has its leader acted on the place as it is now? */
static bool is_known(const struct plan *p, uint32_t shard)
{
    const struct wire_shard_report *r = p->reports[shard];
    return p->founding || (r != NULL && r->revision >= p->c.places[shard].since && !r->changing);
}

/* Drops the replicas that their group has dropped, and those of members that were replaced. */
static void end_moves(struct plan *p, uint32_t shard)
{
    struct wire_place *place = &p->c.places[shard];
    size_t kept = 0;
    bool known = is_known(p, shard);
    for (size_t i = 0; i < place->n; i++) {
        const struct wire_replica r = place->replicas[i];
        bool gone = r.going && known && (p->founding || reported(p->reports[shard], r.id) == NULL);
        if (!gone && index_of(p, r.id) != NOBODY)
            place->replicas[kept++] = r;
    }
    p->changed = p->changed || kept != place->n;
    place->n = kept;
    if (p->founding)
        name_founders(p, place);
}

/* Does each member of the set vote, apart from those that are lost, and is none going? */
static bool is_at_rest(const struct survey *v, const struct set *s)
{
    const struct plan *p = v->p;
    const struct wire_place *place = &p->c.places[s->shard];
    bool stuck = false, moving = s->shard == 0 ? !p->founding && p->reports[0]->n != s->n : place->n != s->n;
    for (size_t i = 0; i < s->n; i++) {
        uint64_t id = p->c.members[s->at[i]].id;
        if (votes(p, s->shard, sched_cluster_replica_of(&p->c, s->shard, id)))
            continue;
        moving = true;
        stuck = stuck || is_lost(v, s->at[i]);
    }
    return !moving || stuck;
}

/* Aims 1 and 2. */
static void repair(struct survey *v, struct set *s)
{
    size_t from = worst(v, s);
    if (s->n > s->target) {
        drop(v, s, from);
    } else if (s->n < s->target) {
        move(v, s, NOBODY, choose(v, s, NOBODY));
    } else if (is_lost(v, from)) {
        size_t to = choose(v, s, from);
        /* A home's further copies must not hold up the removal of one lost member until the next is removed too. */
        if (to == NOBODY && v->p->c.members[from].leaving && s->n > v->p->c.copies)
            drop(v, s, from);
        else
            move(v, s, from, to);
    } else if (in_zone(v, s, from, NOBODY) > zone_limit(v, s) && v->p->nodes[from].silent_ms <= FRESH_MS) {
        size_t to = choose(v, s, from);
        if (to != NOBODY && in_zone(v, s, to, from) < zone_limit(v, s))
            move(v, s, from, to);
    }
}

/* Aims 3 and 4. They never move a replica while another of the shard is silent. */
static void improve(struct survey *v, struct set *s)
{
    size_t from = NOBODY, to = NOBODY;
    unsigned gain = 1; /* a difference of one cannot be evened out */
    for (size_t i = 0; i < s->n; i++) {
        size_t at = s->at[i], other = choose(v, s, at);
        if (v->p->nodes[at].silent_ms > FRESH_MS)
            return;
        if (other == NOBODY || in_zone(v, s, other, at) >= zone_limit(v, s))
            continue;
        unsigned mine = v->load[s->kind][at], theirs = v->load[s->kind][other];
        unsigned worth = mine > theirs ? mine - theirs : 0;
        if (v->p->nodes[at].nearly_full && v->outgoing[at] == 0 && (s->bytes > 0 || s->kind == KIND_OPEN))
            worth = UINT32_MAX;
        if (worth > gain) {
            gain = worth;
            from = at;
            to = other;
        }
    }
    move(v, s, from, to);
}

/* ---- aim 5 ---- */

enum { SWAP_TRIES = 16 /* shards in a step */ };

struct partners {
    struct set sets[WIRE_SHARDS_MAX]; /* the open shards that two failures stop */
    size_t n;
    int shared[WIRE_MEMBERS_MAX][WIRE_MEMBERS_MAX];
    struct set *joins[WIRE_MEMBERS_MAX][WIRE_MEMBERS_MAX]; /* [a][b]: it equals another if b replaces a */
};

/* Counts the member in or out beside the others of the set. Returns the change in the sum of the cubes of `shared`,
 * which is the larger the fewer pairs there are. */
static int pair_up(struct partners *x, const struct set *s, size_t member, size_t but, int sign)
{
    int change = 0;
    for (const size_t *at = s->at; at < s->at + s->n; at++) {
        if (*at == but)
            continue;
        int before = x->shared[member][*at], after = before + sign;
        change += after * after * after - before * before * before;
        x->shared[*at][member] = x->shared[member][*at] = after;
    }
    return change;
}

/* Counts as if a and b changed places (sign 1), or takes that back. */
static int count_swap(struct partners *x, const struct set *s, size_t a, const struct set *t, size_t b, int sign)
{
    return pair_up(x, s, a, a, -sign) + pair_up(x, s, b, a, sign) + pair_up(x, t, b, b, -sign) +
           pair_up(x, t, a, b, sign);
}

static bool may_replace(const struct survey *v, const struct set *s, size_t from, size_t to)
{
    return can_take(v, s, to) && v->incoming[to] == 0 && in_zone(v, s, to, from) < zone_limit(v, s);
}

static bool swap_with_best(struct survey *v, struct partners *x, struct set *s)
{
    struct {
        struct set *t;
        size_t a, b;
        int gain;
    } best = {0};
    for (struct set *t = x->sets; t < x->sets + x->n; t++)
        for (size_t i = 0; i < s->n * t->n; i++) {
            size_t a = s->at[i / t->n], b = t->at[i % t->n];
            if (!may_replace(v, s, a, b) || !may_replace(v, t, b, a))
                continue;
            int gain = count_swap(x, s, a, t, b, 1);
            (void)count_swap(x, s, a, t, b, -1);
            if (gain > best.gain) {
                best.t = t;
                best.a = a;
                best.b = b;
                best.gain = gain;
            }
        }
    if (best.t == NULL)
        return false;
    move(v, s, best.a, best.b);
    move(v, best.t, best.b, best.a);
    return true;
}

/* The only member of s that t lacks, or NOBODY. */
static size_t odd_one(const struct set *s, const struct set *t)
{
    size_t odd = NOBODY, n = 0;
    for (const size_t *at = s->at; at < s->at + s->n; at++) {
        bool shared = false;
        for (size_t i = 0; i < t->n; i++)
            shared = shared || t->at[i] == *at;
        odd = shared ? odd : *at;
        n += !shared;
    }
    return n == 1 ? odd : NOBODY;
}

static void find_joins(const struct survey *v, struct partners *x)
{
    for (struct set *s = x->sets; s < x->sets + x->n; s++)
        for (const struct set *t = x->sets; t < x->sets + x->n; t++) {
            size_t a = odd_one(s, t), b = a == NOBODY ? NOBODY : odd_one(t, s);
            if (b != NOBODY && may_replace(v, s, a, b))
                x->joins[a][b] = s;
        }
}

/* ring has three members, and then the first again. Each replaces the one before it. */
static bool rotate(struct survey *v, struct partners *x, const size_t ring[static 4])
{
    struct set *s[3];
    int gain = 0;
    for (size_t i = 0; i < 3; i++)
        s[i] = x->joins[ring[i]][ring[i + 1]];
    if (s[1] == NULL || s[2] == NULL || s[0] == s[1] || s[1] == s[2] || s[2] == s[0])
        return false;
    for (int sign = 1; sign >= -1; sign -= 2)
        for (size_t i = 0; i < 3; i++) {
            int change = pair_up(x, s[i], ring[i], ring[i], -sign) + pair_up(x, s[i], ring[i + 1], ring[i], sign);
            gain += sign == 1 ? change : 0;
        }
    for (size_t i = 0; gain > 0 && i < 3; i++)
        move(v, s[i], ring[i], ring[i + 1]);
    return gain > 0;
}

/* Three members that are each in two groups are stuck there unless all move at once. */
static void rotate_any(struct survey *v, struct partners *x)
{
    size_t n = v->p->c.n;
    find_joins(v, x);
    for (size_t a = 0; a < n; a++)
        for (size_t b = a + 1; b < n; b++)
            for (size_t c = a + 1; x->joins[a][b] != NULL && c < n; c++)
                if (rotate(v, x, (const size_t[]){a, b, c, a}))
                    return;
}

/* Two shards exchange a member, so the shares stay equal. It copies mail only to make failures rarer, so it waits until
 * the cluster has long had its size, all members answer, and nothing else moves. */
static void regroup(struct survey *v)
{
    struct plan *p = v->p;
    if (p->changed || p->steady_ms < SHARD_COUNT_STEADY_MS || p->c.copies != 3)
        return;
    for (size_t i = 0; i < p->c.n; i++)
        if (p->nodes[i].silent_ms > FRESH_MS || p->c.members[i].leaving)
            return;
    struct partners *x = pr_arena_zalloc(p->arena, sizeof *x);
    for (uint32_t shard = 1; shard < p->c.n_places; shard++) {
        struct set s = set_of(v, shard);
        if (s.kind != KIND_OPEN)
            continue;
        if (!is_known(p, shard) || !is_at_rest(v, &s))
            return;
        x->sets[x->n++] = s;
        for (size_t i = s.n; i-- > 0; s.n--)
            (void)pair_up(x, &s, s.at[i], s.at[i], 1);
    }
    for (size_t i = 0; i < PR_MIN(x->n, (size_t)SWAP_TRIES); i++)
        if (swap_with_best(v, x, &x->sets[(p->now.ms / 1000 * SWAP_TRIES + i) % x->n]))
            return;
    rotate_any(v, x);
}

static void each_at_rest(struct survey *v, void (*edit)(struct survey *v, struct set *s))
{
    for (uint32_t shard = 0; shard < v->p->c.n_places; shard++) {
        if (v->p->c.places[shard].life == WIRE_SHARD_RETIRED || !is_known(v->p, shard))
            continue;
        struct set s = set_of(v, shard);
        if (is_at_rest(v, &s))
            edit(v, &s);
    }
}

void sched_placement_step(struct plan *p)
{
    for (uint32_t shard = 1; shard < p->c.n_places; shard++)
        end_moves(p, shard);
    struct survey *v = survey(p);
    if (v->holders == 0)
        return;
    each_at_rest(v, repair);
    if (!sched_plan_many_silent(p))
        each_at_rest(v, improve);
    regroup(v);
    for (uint32_t shard = 1; p->founding && shard < p->c.n_places; shard++)
        end_moves(p, shard);
    sched_placement_choose_leaders(p);
}

static bool has_even_leaders(const struct plan *p)
{
    unsigned least = UINT32_MAX, most = 0;
    for (const struct wire_member *m = p->c.members; m < p->c.members + p->c.n; m++) {
        unsigned leads = 0;
        for (uint32_t shard = 1; shard < p->c.n_places; shard++)
            leads += p->c.places[shard].life == WIRE_SHARD_OPEN && p->c.places[shard].leader == m->id;
        if (sched_plan_holds(m) && !m->drained)
            least = PR_MIN(least, leads);
        most = PR_MAX(most, leads);
    }
    return most <= (uint64_t)least + 1;
}

bool sched_placement_is_balanced(struct plan *p)
{
    if (has_even_leaders(p))
        return true;
    bool more = false;
    for (size_t i = 0; i < p->c.n; i++) {
        if (p->nodes[i].silent_ms >= PLAN_SILENT_MS)
            return true; /* a move may wait for it without end */
        more = more || p->nodes[i].silent_ms > FRESH_MS;
    }
    const struct survey *v = survey(p);
    for (uint32_t shard = 1; !more && shard < p->c.n_places; shard++) {
        const struct set s = set_of(v, shard);
        more = s.kind == KIND_OPEN && (!is_known(p, shard) || !is_at_rest(v, &s));
    }
    return !more;
}

const char *sched_placement_lacks_room(struct plan *p, uint64_t member)
{
    struct plan *trial = sched_plan_new(&p->c, p->arena);
    size_t at = index_of(p, member);
    if (at == NOBODY || p->c.n_places == 0 || !sched_plan_holds(&p->c.members[at]))
        return NULL;
    for (size_t i = 0; i < p->c.n; i++)
        trial->nodes[i] = p->nodes[i];
    for (size_t i = 0; i < p->c.n_places; i++)
        trial->reports[i] = p->reports[i];
    trial->c.members[at].leaving = true;
    if (sched_plan_holders(&trial->c) < p->c.copies)
        return "there is no room: fewer schedulers than queue.copies would remain; add one first";
    struct survey *v = survey(trial);
    for (uint32_t shard = 1; shard < p->c.n_places; shard++) {
        const struct wire_replica *own = sched_place_of(&p->c.places[shard], member);
        struct set s = set_of(v, shard);
        size_t staying = 0;
        for (size_t i = 0; i < s.n; i++)
            staying += sched_plan_holds(&trial->c.members[s.at[i]]);
        if (own == NULL || own->going || staying >= p->c.copies || s.n < p->c.places[shard].n)
            continue;
        size_t to = choose(v, &s, at);
        if (to == NOBODY)
            return "there is no room: the other schedulers are too full for its replicas, or silent; add one first";
        v->incoming[to] = 0;
        move(v, &s, at, to);
    }
    return NULL;
}
