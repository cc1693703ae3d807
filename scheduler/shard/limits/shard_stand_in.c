/* Such a keeper stores nothing, and begins when all that the home has lent has ended. So it can keep connections and
 * rates. Only the home knows how much of an hour's or a day's quota is used: that mail waits, and a new source sends
 * nothing. */
#include "scheduler/shard/limits/shard_stand_in.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/wire/stand_in.h"
#include "scheduler/core/quota.h"
#include "scheduler/shard/limits/quota_frames.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/state/leases.h"

struct quota_stand_ins {
    struct shard *shard; /* during a call */
    struct quota_keeper *keepers[WIRE_HOMES_MAX];
    bool draining[WIRE_HOMES_MAX];
    uint32_t n;
    uint64_t borrower_at[WIRE_SHARDS_MAX]; /* the member that asked last */
};

struct quota_stand_ins *sched_quota_stand_ins_new(void) { return pr_new(struct quota_stand_ins); }

void sched_quota_stand_ins_free(struct quota_stand_ins *x)
{
    for (uint32_t home = 0; x != NULL && home < WIRE_HOMES_MAX; home++)
        sched_quota_keeper_free(x->keepers[home]);
    pr_free(x);
}

static void grant(void *data, const struct quota_grant *g)
{
    const struct quota_stand_ins *x = data;
    sched_shard_quota_send(x->shard, x->borrower_at[g->shard], g->shard,
                           &(struct wire_peer_msg){.type = WIRE_PEER_QUOTA_GRANT, .grant = *g});
}

static bool store_nothing(void *data, uint64_t id, const struct quota_spent *spent)
{
    (void)data, (void)id, (void)spent;
    return false;
}

static bool not_begun(void *data, struct pr_slice name, struct quota_calendar *ret)
{
    (void)data, (void)name;
    *ret = (struct quota_calendar){.first_day = UINT64_MAX};
    return true;
}

static void tell_nothing(void *data, struct pr_slice name, const struct warmup_record *r, uint64_t budget)
{
    (void)data, (void)name, (void)r, (void)budget;
}

static void begin(struct quota_stand_ins *x, uint32_t home, pr_mono now)
{
    static const struct quota_keeper_actions actions = {
        .grant = grant, .store = store_nothing, .calendar = not_begun, .tell = tell_nothing};
    x->keepers[home] = sched_quota_keeper_new(home, pr_wire_stand_in_epoch(pr_random_seed()), 0, now, &actions, x);
    x->draining[home] = false;
    x->n++;
}

/* Begins or ends it, as the leases say. NULL: there is none. */
static struct quota_keeper *keeper_of(struct shard *s, uint32_t home, pr_mono now)
{
    struct quota_stand_ins *x = s->o.stand_ins;
    x->shard = s;
    if (x->keepers[home] == NULL) {
        if (sched_leases_claim_tickets(s->o.leases, home, now))
            begin(x, home, now);
        return x->keepers[home];
    }
    x->draining[home] = x->draining[home] || !sched_leases_claim_tickets(s->o.leases, home, now);
    if (x->draining[home] && sched_quota_keeper_drain(x->keepers[home])) {
        sched_quota_keeper_free(x->keepers[home]);
        x->keepers[home] = NULL;
        x->n--;
        sched_leases_tickets_returned(s->o.leases, home);
    }
    return x->keepers[home];
}

bool sched_shard_stand_in_ask(struct shard *s, uint64_t from, const struct quota_ask *ask)
{
    if (s->o.stand_ins == NULL || ask->keeper >= s->o.n_homes || ask->shard >= WIRE_SHARDS_MAX)
        return false;
    struct pr_now now = pr_clock_now();
    struct quota_keeper *k = keeper_of(s, ask->keeper, now.mono);
    if (k == NULL)
        return false;
    s->o.stand_ins->borrower_at[ask->shard] = from;
    (void)sched_quota_keeper_ask(k, now, ask);
    return true;
}

static void flush(struct shard *s)
{
    const struct quota_stand_ins *x = s->o.stand_ins;
    for (uint32_t home = 0; x != NULL && x->n > 0 && home < s->o.n_homes; home++) {
        struct pr_now now = pr_clock_now();
        if (x->keepers[home] != NULL && keeper_of(s, home, now.mono) != NULL)
            sched_quota_keeper_tick(x->keepers[home], now);
    }
}

static pr_mono flush_at(const struct shard *s)
{
    const struct quota_stand_ins *x = s->o.stand_ins;
    pr_mono first = PR_MONO_NEVER;
    for (uint32_t home = 0; x != NULL && x->n > 0 && home < s->o.n_homes; home++) {
        pr_mono due = x->keepers[home] == NULL ? PR_MONO_NEVER : sched_quota_keeper_deadline(x->keepers[home]);
        first.ms = PR_MIN(first.ms, due.ms);
    }
    return first;
}

const struct shard_part sched_shard_stand_in_part = {.flush = flush, .flush_at = flush_at};
