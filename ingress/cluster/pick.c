#include "ingress/cluster/pick.h"

#include <limits.h>

#include "common/base/alloc.h"

enum {
    MESSAGE_BYTES = 1024,            /* what a message costs besides its content */
    ARREARS_MAX = 4 * ING_RUN_BYTES, /* a shard that was away catches up by no more than this */
};
/* The lowest rank is the best. */
enum { RANK_FAR = 1, RANK_SLOW = 2, RANK_ADMISSION = 4, RANK_STUCK = RANK_ADMISSION * ING_ADMISSION_REFUSE };
#define RANK_NONE UINT_MAX

bool ing_shard_admits(const struct ing_shard_view *v)
{
    return v->leader && !v->closed && v->admission < ING_ADMISSION_REFUSE;
}

static unsigned rank_of(const struct ing_shard_view *v, uint64_t bytes)
{
    if (!ing_shard_admits(v))
        return RANK_NONE;
    bool stuck = v->silent_ms > ING_STALLED_MS || v->waiting >= v->window_left || v->window_left - v->waiting < bytes;
    return (stuck ? RANK_STUCK : 0U) + v->admission * RANK_ADMISSION + (v->silent_ms > ING_SLOW_MS ? RANK_SLOW : 0U) + (v->far ? RANK_FAR : 0U);
}

void ing_picker_init(struct ing_picker *p, uint64_t seed)
{
    *p = (struct ing_picker){.favourite = SIZE_MAX};
    pr_rng_init(&p->rng, seed);
}

static void charge(struct ing_picker *p, size_t shard, uint64_t bytes)
{
    p->given[shard] += bytes + MESSAGE_BYTES;
    p->most_given = PR_MAX(p->most_given, p->given[shard]);
}

bool ing_pick_again(struct ing_picker *p, const struct ing_shard_view *v, uint64_t bytes, pr_mono now)
{
    bool over = v->n_waiting == 0 || now.ms >= p->run_end.ms || p->run_bytes >= ING_RUN_BYTES;
    if (over || v->n_waiting >= p->most || rank_of(v, bytes) > p->rank)
        return false;
    p->run_bytes += bytes;
    charge(p, p->favourite, bytes);
    return true;
}

/* The shards of the best rank, and how the messages that wait for them are spread over their leaders. */
struct field {
    unsigned rank;
    uint32_t waiting[ING_NODES_MAX], share;
    bool in_use[ING_NODES_MAX];
    enum { ANY_SHARD, SHARD_IN_USE, NEW_LEADER } wanted;
};

static bool is_in_use(const struct ing_picker *p, size_t shard, pr_mono now)
{
    return now.ms < p->stay[shard].until.ms && p->given[shard] < p->stay[shard].given;
}

static void survey(const struct ing_picker *p, const struct ing_shard_view *v, size_t n, uint64_t bytes, pr_mono now, struct field *ret)
{
    bool leads[ING_NODES_MAX] = {false};
    uint32_t nodes = 0, in_use = 0, all = 0;
    *ret = (struct field){.rank = RANK_NONE};
    for (size_t i = 0; i < n; i++)
        ret->rank = PR_MIN(ret->rank, rank_of(&v[i], bytes));
    for (size_t i = 0; i < n; i++) {
        if (rank_of(&v[i], bytes) != ret->rank)
            continue;
        nodes += !leads[v[i].node];
        leads[v[i].node] = true;
        in_use += !ret->in_use[v[i].node] && is_in_use(p, i, now);
        ret->in_use[v[i].node] = ret->in_use[v[i].node] || is_in_use(p, i, now);
        ret->waiting[v[i].node] += v[i].n_waiting;
        all += v[i].n_waiting;
    }
    uint32_t width = PR_MIN(nodes, PR_MAX(all / ING_PER_LEADER + 1, (uint32_t)ING_FEW_LEADERS));
    ret->share = width <= 1 ? UINT32_MAX : PR_MAX(all / width + 1, (uint32_t)ING_BATCH_MIN);
    ret->wanted = width == nodes ? ANY_SHARD : in_use < width ? NEW_LEADER : SHARD_IN_USE;
}

static bool fits(const struct ing_picker *p, const struct ing_shard_view *v, size_t shard, pr_mono now, const struct field *f)
{
    uint32_t node = v[shard].node;
    return f->wanted == NEW_LEADER ? !f->in_use[node] : f->waiting[node] < f->share && (f->wanted == ANY_SHARD || is_in_use(p, shard, now));
}

/* Some leader always has less than its share. */
static size_t least_given(struct ing_picker *p, const struct ing_shard_view *v, size_t n, uint64_t bytes, pr_mono now, const struct field *f)
{
    size_t best = SIZE_MAX, start = pr_rng_below(&p->rng, n);
    for (size_t k = 0; k < n; k++) {
        size_t i = start + k < n ? start + k : start + k - n;
        if (p->given[i] + ARREARS_MAX < p->most_given && !is_in_use(p, i, now))
            p->given[i] = p->most_given - ARREARS_MAX;
        if (rank_of(&v[i], bytes) == f->rank && fits(p, v, i, now, f) && (best == SIZE_MAX || p->given[i] < p->given[best]))
            best = i;
    }
    return best;
}

static void take_into_use(struct ing_picker *p, size_t shard, pr_mono now)
{
    p->given[shard] = p->most_given; /* or it would get all mail until it has caught up */
    p->stay[shard].until = pr_mono_add(now, ING_STAY_MS / 2 + pr_rng_below(&p->rng, ING_STAY_MS));
    p->stay[shard].given = p->most_given + ING_STAY_BYTES;
}

static bool clearly_shorter(uint64_t a, uint64_t b)
{
    enum { MESSAGES = 64, PART = 8 };
    return a < b && b - a > MESSAGES + a / PART;
}

size_t ing_pick_shard(struct ing_picker *p, const struct ing_shard_view *v, size_t n, uint64_t bytes, pr_mono now)
{
    struct field f;
    survey(p, v, n, bytes, now, &f);
    p->favourite = SIZE_MAX;
    if (f.rank == RANK_NONE)
        return SIZE_MAX;
    size_t s = least_given(p, v, n, bytes, now, &f);
    size_t rival = n == 1 ? s : (s + 1 + pr_rng_below(&p->rng, n - 1)) % n;
    if (rank_of(&v[rival], bytes) <= (f.rank | RANK_FAR) && fits(p, v, rival, now, &f) && clearly_shorter(v[rival].queued, v[s].queued))
        s = rival;
    if (f.wanted == NEW_LEADER)
        take_into_use(p, s, now);
    p->favourite = s;
    p->rank = rank_of(&v[s], bytes);
    p->most = f.share - PR_MIN(f.share, f.waiting[v[s].node]) + (p->rank == f.rank ? v[s].n_waiting : 0);
    p->run_end = pr_mono_add(now, ING_RUN_MS);
    p->run_bytes = bytes;
    charge(p, s, bytes);
    return s;
}

enum ing_intake ing_intake(const struct ing_shard_view *v, size_t n)
{
    bool leader = false, refuses = false;
    for (size_t i = 0; i < n; i++) {
        if (ing_shard_admits(&v[i]))
            return ING_INTAKE_OPEN;
        leader |= v[i].leader && !v[i].closed;
        refuses |= v[i].leader && !v[i].closed && v[i].admission < ING_ADMISSION_DISK_FULL;
    }
    if (!leader)
        return ING_INTAKE_NO_LEADER;
    return refuses ? ING_INTAKE_REFUSED : ING_INTAKE_DISK_FULL;
}
