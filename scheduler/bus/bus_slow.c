/* Deliverers are compared by two delays (common/base/slow/delay.h): of their answers to this node, and of receivers'
 * TCP in acknowledging their mail. The shards and gates act on the result (sched_lane_delayed, sched_gate_lane_slow).
 * A deliverer's record outlives its lanes, because a long pause ends those. */
#include "common/base/alloc.h"
#include "common/base/slow/delay.h"
#include "common/net/problems.h"
#include "scheduler/bus/bus_server_internal.h"

enum {
    ANSWER_FLOOR_MS = 500, /* more than a round trip around the world */
    UNACKED_FLOOR_MS = 1500,
    HEARTBEAT_MS = 1000,
    IN_USE_MS = 10000,
    HUNG_KEPT_MS = 5 * 60 * 1000, /* after that it counts as removed */
    ENDED_KEPT_MS = 5000,         /* longer than a new session takes */
    PROBLEM_MS = 2000,
};

struct deliverer {
    struct lane_facts facts;        /* of one of its lanes */
    pr_mono connected, sampled;     /* the last tick with a lane; the last tick */
    uint64_t answer_ms, unacked_ms; /* the worst of its lanes */
    bool closed;                    /* its last connection did not end in silence */
    struct pr_delay answers, packets;
    struct pr_probation probation;
    const char *cause;
};

static struct pr_slice name_of(const struct lane_facts *f) { return pr_slice(f->node, f->node_len); }

bool sched_bus_slow_pings(const struct bus_server *b, struct lane *l)
{
    pr_mono now = pr_clock_now().mono;
    bool in_use = !l->idle && pr_mono_since(now, l->used) < IN_USE_MS;
    if (l->facts.role != WIRE_ROLE_DELIVERER || !in_use || l->delay.pinged.ms != 0 || pr_map_count(&b->deliverers) < 2)
        return false;
    l->delay.pinged = now;
    return true;
}

static void note_lane(struct bus_server *b, const struct lane *l, pr_mono now)
{
    struct deliverer *d = pr_map_get_str(&b->deliverers, name_of(&l->facts));
    if (d == NULL) {
        d = pr_new(struct deliverer);
        (void)pr_map_put_str(&b->deliverers, name_of(&l->facts), d);
    }
    d->closed = l->delay.closed;
    if (d->sampled.ms == 0 || (!d->closed && d->facts.boot_id != l->facts.boot_id))
        *d = (struct deliverer){.facts = l->facts, .sampled = now};
    if (l->delay.closed)
        return;
    pr_mono due = pr_mono_add(l->last_seen, HEARTBEAT_MS);
    if (l->delay.pinged.ms != 0 && l->delay.pinged.ms < due.ms)
        due = l->delay.pinged;
    d->connected = now;
    d->answer_ms = PR_MAX(d->answer_ms, pr_mono_since(now, due));
    d->unacked_ms = PR_MAX(d->unacked_ms, l->idle ? 0 : (uint64_t)l->delay.unacked_ms);
}

struct medians {
    uint32_t answer_ms, unacked_ms;
};

static struct medians sample_all(struct bus_server *b, pr_mono now)
{
    size_t it = 0, n = 0, max = pr_map_count(&b->deliverers) + 1;
    uint32_t *answers = pr_calloc(2 * max, sizeof *answers), *packets = answers + max;
    for (struct deliverer *d; (d = pr_map_next(&b->deliverers, &it, NULL)) != NULL;) {
        uint64_t passed_ms = pr_mono_since(now, d->sampled);
        d->sampled = now;
        if (d->connected.ms != now.ms)
            continue;
        pr_delay_sample(&d->answers, d->answer_ms, passed_ms);
        pr_delay_sample(&d->packets, d->unacked_ms, passed_ms);
        d->answer_ms = d->unacked_ms = 0;
        answers[n] = d->answers.peak_ms;
        packets[n++] = d->packets.peak_ms;
    }
    const struct medians m = {pr_delay_median(answers, n), pr_delay_median(packets, n)};
    pr_free(answers);
    return m;
}

static void judge(struct bus_server *b, struct deliverer *d, struct medians m, pr_mono now)
{
    const struct pr_slice name = name_of(&d->facts);
    uint64_t away_ms = pr_mono_since(now, d->connected);
    bool hangs = !d->closed && d->answers.late;
    if (away_ms >= (hangs ? HUNG_KEPT_MS : ENDED_KEPT_MS)) {
        pr_free(pr_map_del_str(&b->deliverers, name));
        return;
    }
    if (away_ms == 0 && pr_delay_judge(&d->packets, UNACKED_FLOOR_MS, m.unacked_ms, &d->probation, now))
        d->cause = "receivers do not acknowledge its packets. Check its MTU, firewall and NAT";
    /* One that has lost its lanes by silence keeps its last sample. */
    if ((away_ms == 0 || hangs) && pr_delay_judge(&d->answers, ANSWER_FLOOR_MS, m.answer_ms, &d->probation, now))
        d->cause = "it answers late or not at all. Check its machine and its network";
    if (pr_probation_lasts(&d->probation, now))
        pr_problem(b->o.log, PR_PROBLEM_DELIVERER_SLOW, name, PROBLEM_MS,
                   "The deliverer %.*s is slow: %s. Where they can, the others send new mail until it has worked well "
                   "for a while.",
                   PR_SLICE_ARG(name), d->cause);
}

static void tell_shards(struct bus_server *b, struct lane *l, pr_mono now)
{
    const struct deliverer *d = pr_map_get_str(&b->deliverers, name_of(&l->facts));
    bool late = d != NULL && d->answers.late, slow = d != NULL && pr_probation_lasts(&d->probation, now);
    if (late == l->facts.late && slow == l->facts.slow)
        return;
    pthread_mutex_lock(&b->lock);
    l->facts.late = late;
    l->facts.slow = slow;
    pthread_mutex_unlock(&b->lock);
    sched_bus_tell_shards(b, l, SHARD_POST_LANE_UP);
}

void sched_bus_slow_tick(struct bus_server *b, pr_mono now)
{
    size_t it = 0;
    for (const struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;)
        if (l->facts.role == WIRE_ROLE_DELIVERER)
            note_lane(b, l, now);
    const struct medians m = sample_all(b, now);
    it = 0;
    for (struct deliverer *d; (d = pr_map_next(&b->deliverers, &it, NULL)) != NULL;)
        judge(b, d, m, now);
    it = 0;
    for (struct lane *l; (l = pr_map_next(&b->by_routing, &it, NULL)) != NULL;)
        if (l->facts.role == WIRE_ROLE_DELIVERER)
            tell_shards(b, l, now);
}
