#include "scheduler/bus/rate_set.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "scheduler/gate/rate_count.h"
#include "scheduler/state/metrics.h"

/* Limits of names over all shards, for a node that leads all of them; about 200 octets each. */
enum { NAMES_MAX = 1 << 19, NAMES_MIN = 1 << 14 };

struct rate_set {
    struct tally *tallies[WIRE_HOMES_MAX]; /* NULL: another node leads the shard */
    uint64_t terms[WIRE_HOMES_MAX];
    struct pr_metrics *metrics;
};

struct rate_set *sched_rate_set_new(struct pr_metrics *metrics)
{
    struct rate_set *s = pr_new(struct rate_set);
    s->metrics = metrics;
    return s;
}

void sched_rate_set_free(struct rate_set *s)
{
    if (s == NULL)
        return;
    for (uint32_t i = 0; i < WIRE_HOMES_MAX; i++)
        sched_tally_free(s->tallies[i]);
    pr_free(s);
}

void sched_rate_set_lead(struct rate_set *s, uint32_t shard, uint32_t n_shards, uint64_t term)
{
    sched_rate_set_end(s, shard);
    s->tallies[shard] = sched_tally_new(PR_MAX(NAMES_MAX / PR_MAX(n_shards, 1U), (uint32_t)NAMES_MIN), pr_random_seed());
    s->terms[shard] = term;
}

void sched_rate_set_end(struct rate_set *s, uint32_t shard)
{
    sched_tally_free(s->tallies[shard]);
    s->tallies[shard] = NULL;
}

static void count_answer(struct rate_set *s, const struct wire_rate_item *it, const struct tally_answer *a)
{
    uint64_t refused = it->refused + (it->first > 0 && a->granted == 0);
    if (a->granted > 0)
        pr_metric_inc1(s->metrics, SM_RATE_ANSWERS, 0);
    if (refused > 0)
        pr_metric_add(s->metrics, SM_RATE_ANSWERS, 1, 0, 0, (int64_t)refused);
}

void sched_rate_set_request(struct rate_set *s, const struct peer *from, const struct wire_rate_req *req,
                            struct pr_now now, struct bus_post *out)
{
    struct tally *t = s->tallies[req->shard];
    if (t == NULL || s->terms[req->shard] != req->term)
        return;
    struct wire_rate_share *shares = pr_calloc(req->n, sizeof *shares);
    size_t n = 0;
    for (size_t i = 0; i < req->n; i++) {
        const struct wire_rate_item *it = &req->items[i];
        const struct tally_item item = {
            .name = it->name,
            .limit = {it->count, it->per_ms, it->burst},
            .level = it->level,
            .back = it->back,
            .refused = it->refused,
            .first = it->first,
            .all = it->all,
            .ahead = it->ahead,
        };
        struct tally_answer a;
        sched_tally_count(t, now.mono, &item, &a);
        count_answer(s, it, &a);
        if (it->asks)
            shares[n++] = (struct wire_rate_share){it->name, a.granted, a.wait_ms, a.level};
    }
    struct wire_msg m = {.type = WIRE_RATE_GRANT, .rate_grant = {req->shard, req->term, req->asked_ms, shares, n}};
    if (n > 0)
        sched_bus_post_add(out, from, &m);
    pr_free(shares);
}

void sched_rate_set_count(struct rate_set *s)
{
    size_t names = 0;
    for (uint32_t i = 0; i < WIRE_HOMES_MAX; i++)
        names += s->tallies[i] == NULL ? 0 : sched_tally_names(s->tallies[i]);
    pr_metric_set(s->metrics, SM_RATE_NAMES, 0, 0, 0, (int64_t)names);
}

size_t sched_rate_set_view(const struct rate_set *s, struct pr_slice prefix, size_t per_shard,
                           struct bus_rate_view *out, size_t max, struct pr_now now)
{
    struct pr_bucket_view *page = pr_calloc(per_shard, sizeof *page);
    size_t n = 0;
    for (uint32_t i = 0; i < WIRE_HOMES_MAX; i++) {
        size_t got = s->tallies[i] == NULL ? 0 : sched_tally_top(s->tallies[i], now.mono, prefix, page, PR_MIN(max - n, per_shard));
        for (size_t k = 0; k < got; k++) {
            struct bus_rate_view *v = &out[n++];
            struct pr_slice name = pr_slice_head(page[k].name, sizeof v->name - 1);
            *v = (struct bus_rate_view){.count = page[k].limit.count, .per_ms = page[k].limit.per_ms, .burst = page[k].limit.burst,
                                        .level = page[k].level, .taken = page[k].taken, .refused = page[k].refused,
                                        .share = page[k].share};
            memcpy(v->name, name.ptr, name.len);
        }
    }
    pr_free(page);
    return n;
}

uint64_t sched_rate_set_level(struct rate_set *s, struct pr_slice name, uint32_t shard, struct pr_now now)
{
    struct tally_answer a = {0};
    if (s->tallies[shard] != NULL)
        sched_tally_count(s->tallies[shard], now.mono, &(struct tally_item){.name = name}, &a);
    return a.level;
}

bool sched_rate_set_reset(struct rate_set *s, struct pr_slice name, struct pr_now now)
{
    bool found = false;
    for (uint32_t i = 0; i < WIRE_HOMES_MAX; i++)
        found |= s->tallies[i] != NULL && sched_tally_reset(s->tallies[i], now.mono, name);
    return found;
}
