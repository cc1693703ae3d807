/* The shard's own time (queue_clock.h). Everything on the shard's thread that stores, checks or stamps mail uses it.
 * Dates in bounces, which people read, use the wall clock. */
#include "scheduler/shard/shard_clock.h"

#include "common/net/problems.h"
#include "scheduler/core/queue_clock.h"
#include "scheduler/shard/limits/shard_walls.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/storage/queue/suppress_read.h"

enum { SPARED_MS = 15 * 60 * 1000, PROBLEM_MS = 5000 };

enum { AFTER_STALL_MS = 10 * 1000 };

struct shard_clock {
    struct queue_clock queue;
    struct queue_clock_step step;
    uint64_t heard_ms;    /* time of the latest entry, as read a second ago */
    pr_mono read_at;      /* when that was, by the boot clock */
    pr_mono deaf_until;   /* by the same clock */
    pr_mono beat_next;    /* earliest time of the next one */
    pr_mono spared_until; /* until then expired mail is tried before it is returned */
    uint64_t spared_id;   /* up to this message; later ones have not seen the outage */
    uint64_t outvoted_ms; /* this node's wall clock minus that of the majority; modulo 2^64 */
    pr_mono was_set;      /* since when the wall clock differs from the queue's; 0: it does not */
    _Atomic uint64_t outages[QUEUE_OUTAGES][2]; /* for all threads */
};

static pr_wall agreed_wall(const struct shard *s) { return (pr_wall){pr_clock_now().wall.ms - s->clock->outvoted_ms}; }

struct pr_now sched_shard_now(struct shard *s)
{
    struct pr_now now = pr_clock_now();
    now.wall = sched_queue_clock_now(&s->clock->queue, pr_clock_boot(), (pr_wall){now.wall.ms - s->clock->outvoted_ms});
    return now;
}

pr_wall sched_shard_agreed_wall(const struct shard *s) { return agreed_wall(s); }

/* How far the queue's time will step forward unless the wall clock is set back first; mostly 0. */
static uint64_t pending_step_ms(struct shard *s)
{
    return sched_queue_clock_lag_ms(sched_shard_now(s).wall, agreed_wall(s));
}

/* True if two clocks agree. */
static bool vote(struct shard *s)
{
    pr_wall others[RAFT_MEMBERS_MAX], own = pr_clock_now().wall;
    pr_wall queue = s->clock->queue.running ? sched_shard_now(s).wall : (pr_wall){pr_fsm_time(s->fsm)};
    struct queue_clock_vote v = sched_queue_clock_vote(own, others, sched_shard_walls_now(s, others), queue);
    s->clock->outvoted_ms = own.ms - v.wall.ms;
    return v.confirmed;
}

/* Events, suppressions, suspensions, back-offs, quotas and the like. */
static bool has_timed_rows(struct shard *s)
{
    const struct event_head *events = pr_fsm_events(s->fsm);
    struct suppress_counts listed;
    return events->first != events->next || pr_suppress_read_counts(s->stage, &listed) != 0 || listed.rows > 0 ||
           pr_rows_any_timed(s->stage);
}

/* Starts c, or lets it go on, from what the state machine knows. */
static void start_clock(struct shard *s, struct queue_clock *c)
{
    struct cmd_epoch epoch = {0};
    if (pr_fsm_epoch(s->fsm, &epoch) != 0)
        sched_shard_fatal(s, kv_error(s->kv));
    struct queue_clock_past past = {.last = {pr_fsm_time(s->fsm)}, .ahead_ms = epoch.ahead_ms, .confirmed = vote(s)};
    past.empty = pr_fsm_counters(s->fsm)->messages == 0 && (past.confirmed || !has_timed_rows(s));
    sched_queue_clock_lead(c, pr_clock_boot(), agreed_wall(s), &past);
}

/* Publishes the stored outages, and the one that ends now. True if there is such a one. */
static bool find_outages(struct shard *s, pr_wall now)
{
    struct queue_outages o = {0};
    struct pr_row row = {.kind = ROW_OUTAGES};
    (void)!pr_row_read(s->stage, &row, &s->turn);
    for (size_t i = 0; i < row.outages.from_ms.n && i < row.outages.to_ms.n; i++)
        (void)sched_queue_outages_add(&o, (pr_wall){row.outages.from_ms.of[i]}, (pr_wall){row.outages.to_ms.of[i]});
    bool ends = sched_queue_outages_add(&o, (pr_wall){pr_fsm_time(s->fsm)}, now);
    for (size_t i = 0; i < QUEUE_OUTAGES; i++) {
        atomic_store(&s->clock->outages[i][0], o.of[i].from_ms);
        atomic_store(&s->clock->outages[i][1], o.of[i].to_ms);
    }
    return ends;
}

static struct queue_outages outages(const struct shard *s)
{
    struct queue_outages o;
    for (size_t i = 0; i < QUEUE_OUTAGES; i++)
        o.of[i] = (struct queue_outage){atomic_load(&s->clock->outages[i][0]), atomic_load(&s->clock->outages[i][1])};
    return o;
}

/* It must be in the first entry that has the new time. */
static void store_outages(struct shard *s)
{
    struct queue_outages o = outages(s);
    uint64_t from_ms[QUEUE_OUTAGES], to_ms[QUEUE_OUTAGES];
    for (size_t i = 0; i < QUEUE_OUTAGES; i++) {
        from_ms[i] = o.of[i].from_ms;
        to_ms[i] = o.of[i].to_ms;
    }
    (void)!sched_shard_put(s, &(struct pr_row){ROW_OUTAGES, .outages = {{QUEUE_OUTAGES, from_ms}, {QUEUE_OUTAGES, to_ms}}}, NULL, NULL);
}

/* Until the clock runs, other threads get the time that it would start with. */
static void publish(struct shard *s)
{
    struct queue_clock c = s->clock->queue;
    if (!c.running)
        start_clock(s, &c);
    pr_mono boot = pr_clock_boot();
    pr_wall now = sched_queue_clock_now(&c, boot, agreed_wall(s));
    if (!s->leading)
        (void)find_outages(s, now);
    atomic_store(&s->boot_to_queue_ms, now.ms - boot.ms);
}

/* Proposes an entry that says which node leads, and what time it is. */
static void beat(struct shard *s)
{
    struct cmd c = {.type = CMD_EPOCH, .epoch = {.term = s->term, .ahead_ms = agreed_wall(s).ms - sched_shard_now(s).wall.ms}};
    if (sched_shard_propose(s, &c, NULL, NULL) == 0)
        s->clock->beat_next = pr_mono_add(pr_clock_now().mono, QUEUE_CLOCK_BEAT_MS);
}

void sched_shard_clock_start(struct shard *s)
{
    s->clock->read_at = pr_clock_boot();
    publish(s);
}

/* Mail that expired during an outage is tried once more before it is returned. The outage was not its fault, and
 * the wall clock that measured it may be wrong. */
static void resume(struct shard *s, bool stood)
{
    bool spares = stood && pr_fsm_counters(s->fsm)->messages > 0;
    s->clock->spared_until = spares ? pr_mono_add(pr_clock_now().mono, SPARED_MS) : (pr_mono){0};
    s->clock->spared_id = pr_fsm_last_id(s->fsm);
    if (find_outages(s, s->clock->queue.time))
        store_outages(s);
    publish(s);
    beat(s);
}

void sched_shard_clock_lead(struct shard *s)
{
    bool stood = !s->clock->queue.running;
    start_clock(s, &s->clock->queue);
    resume(s, stood);
}

/* Followers watch too, so that a change of leader does not restart the wait. The next entry must have room for the
 * outage. */
static void follow_lasting_step(struct shard *s)
{
    pr_mono boot = pr_clock_boot();
    pr_wall real = agreed_wall(s);
    if (!sched_queue_clock_step_lasts(&s->clock->step, boot, sched_shard_now(s).wall, real) || !s->leading ||
        sched_shard_batch_bytes(s) > CMD_ENTRY_SOFT_MAX / 2)
        return;
    sched_queue_clock_heard(&s->clock->queue, boot, real);
    resume(s, true);
}

static void name_clock(struct shard *s, int64_t ahead_ms, const char *of, const char *advice)
{
    unsigned long long seconds = (unsigned long long)(ahead_ms < 0 ? -ahead_ms : ahead_ms) / 1000;
    pr_problem(s->o.log, PR_PROBLEM_CLOCK_WRONG, PR_SLICE_LIT("wall clock"), PROBLEM_MS,
               "The wall clock of this node is %llu h %llu min %s %s. %s", seconds / 3600, seconds / 60 % 60,
               ahead_ms < 0 ? "behind" : "ahead of", of, advice);
}

/* A clock that nobody confirms may well be right, for example after it was corrected. So that problem ends by itself. */
static void tell_operator(struct shard *s, bool confirmed)
{
    int64_t ahead = sched_shard_ahead_ms(s);
    pr_mono now = pr_clock_now().mono;
    if ((ahead != 0) != (s->clock->was_set.ms != 0)) {
        s->clock->was_set = ahead != 0 ? now : (pr_mono){0};
        if (s->leading)
            pr_warn(s->o.log, ahead != 0 ? "clock_was_set" : "clock_is_right", PR_U("shard", s->o.id), PR_I("ahead_ms", ahead));
    }
    if (s->o.id != 0)
        return;
    if (s->clock->outvoted_ms != 0)
        name_clock(s, (int64_t)s->clock->outvoted_ms, "the other nodes", "The queue ignores it; correct it.");
    else if (ahead != 0 && (!confirmed || (s->leading && pending_step_ms(s) > 0)) &&
             s->clock->queue.running && pr_mono_since(now, s->clock->was_set) < QUEUE_CLOCK_TRUST_MS)
        name_clock(s, ahead, "the queue's clock",
                   pending_step_ms(s) > 0 ? "If it is wrong, correct it: the queue adopts it after an hour."
                                          : "Check it; the queue follows it only slowly.");
}

static void watch(struct shard *s)
{
    uint64_t last = pr_fsm_time(s->fsm), term;
    struct cmd_epoch epoch;
    pr_mono boot = pr_clock_boot();
    /* Entries of earlier leaders may be from before an outage, so they do not set the clock. Nor does one that may have
     * been written before this node was stalled: it is applied only when the leader is heard again. */
    if (pr_mono_since(boot, s->clock->read_at) >= QUEUE_CLOCK_AGREE_MS)
        s->clock->deaf_until = pr_mono_add(boot, AFTER_STALL_MS);
    bool stalled = boot.ms < s->clock->deaf_until.ms;
    uint64_t leader = s->raft == NULL ? 0 : pr_raft_host_leader(s->raft, &term);
    if (last != s->clock->heard_ms && !stalled && leader != 0 && leader != s->o.raft_id &&
        pr_fsm_epoch(s->fsm, &epoch) == 0 && epoch.term == term)
        sched_queue_clock_heard(&s->clock->queue, boot, (pr_wall){last});
    s->clock->heard_ms = last;
    s->clock->read_at = boot;
    bool confirmed = vote(s);
    follow_lasting_step(s);
    publish(s);
    if (s->leading && pr_clock_now().mono.ms >= s->clock->beat_next.ms)
        beat(s);
    tell_operator(s, confirmed);
}

uint64_t sched_shard_spared_ms(const struct shard *s, uint64_t msg_id)
{
    return msg_id > s->clock->spared_id ? 0 : pr_mono_since(s->clock->spared_until, pr_clock_now().mono);
}

static int64_t ahead_of_queue(const struct shard *s, pr_wall wall)
{
    int64_t ahead = (int64_t)(wall.ms - (pr_clock_boot().ms + atomic_load(&s->boot_to_queue_ms)));
    return ahead >= QUEUE_CLOCK_AGREE_MS || ahead <= -QUEUE_CLOCK_AGREE_MS ? ahead : 0;
}

int64_t sched_shard_ahead_ms(const struct shard *s) { return ahead_of_queue(s, pr_clock_now().wall); }

uint64_t sched_shard_stored_now_ms(const struct shard *s)
{
    pr_wall wall = pr_clock_now().wall;
    return wall.ms - (uint64_t)ahead_of_queue(s, wall);
}

uint64_t sched_shard_expiry_ms(const struct shard *s, uint64_t received_ms, uint64_t stored_ms)
{
    struct queue_outages o = outages(s);
    return sched_queue_outages_expiry(&o, received_ms, stored_ms);
}

uint64_t sched_shard_ran_since_ms(const struct shard *s, uint64_t for_ms)
{
    uint64_t now_ms = sched_shard_stored_now_ms(s); /* first, because it is published last */
    struct queue_outages o = outages(s);
    return sched_queue_outages_ago(&o, now_ms, for_ms);
}

const struct shard_part sched_shard_clock_part = {SHARD_STATE(clock), .watch = watch};
