/* What concerns all shards is read from the shard's own rows. The book also has the copies of other shards, and one
 * without a leader would keep everybody's mail suspended. */
#include "scheduler/shard/limits/shard_stops.h"

#include "common/conf/delivery/pool_relay.h"
#include "common/conf/delivery/site.h"
#include "scheduler/shard/limits/shard_zero.h"
#include "scheduler/shard/replicas.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/state/stop_book.h"

enum { HELD_POLL_MS = 100 };

struct shard_stops {
    struct suspensions own; /* in monotonic time */
    pr_mono valid_until;
    uint64_t book; /* as last seen */
    bool outdated; /* shard 0 has no leader, so the book may not learn of a resume */
    bool held;     /* the node has not yet compared its queue with the backups' storage */
};

bool sched_shard_is_suspended(void *data, const struct sched_dest_ref *dest)
{
    const struct shard *s = data;
    if (s->stops->held || sched_suspensions_stop(&s->stops->own, s->config, dest->destination, dest->pool))
        return true;
    return sched_stop_book_names(s->o.stops, SUSPENSION_DESTINATION, dest->destination) &&
           (!s->stops->outdated || pr_config_lacks_site(s->config, dest->destination));
}

void sched_shard_stops_changed(struct shard *s) { s->stops->valid_until = (pr_mono){0}; }

static void fini(struct shard *s) { sched_suspensions_fini(&s->stops->own); }

static void read_own(struct shard *s)
{
    struct pr_now now = sched_shard_now(s);
    fini(s);
    s->stops->own = (struct suspensions){.only_of_gate = true, .now_ms = now.mono.ms};
    if (sched_suspensions_read(&s->stops->own, s->stage, now.wall.ms) != 0)
        sched_shard_read_failed(s);
    s->stops->valid_until.ms = sched_suspensions_next(&s->stops->own);
    s->stops->held = s->config->backup.to != NULL && s->o.replicas != NULL && !s->o.replicas->cleared;
    if (s->stops->held)
        s->stops->valid_until = pr_mono_add(now.mono, HELD_POLL_MS);
}

bool sched_shard_stops_refresh(struct shard *s, bool *ret_moves)
{
    struct shard_stops *x = s->stops;
    uint64_t book = sched_stop_book_destinations(s->o.stops);
    if (book == x->book && pr_clock_now().mono.ms < x->valid_until.ms)
        return false;
    read_own(s);
    *ret_moves = book != x->book || (!x->held && pr_config_has_pool_relays(s->config));
    x->book = book;
    return true;
}

/* The book can be a second old, and a node that has just caught up may have learned of a suspension since. */
static void take_over(struct shard *s)
{
    if (s->o.read_books != NULL)
        (void)s->o.read_books(s->o.data, 0, 0);
    s->stops->book = sched_stop_book_destinations(s->o.stops);
    read_own(s);
}

static void second(struct shard *s)
{
    bool outdated = !sched_shard_zero_is_led(s);
    if (outdated != s->stops->outdated)
        sched_shard_stops_changed(s);
    s->stops->outdated = outdated;
}

static pr_mono deadline(const struct shard *s) { return s->stops->valid_until; }

const struct shard_part sched_shard_stops_part = {
    SHARD_STATE(stops), .fini = fini,         .take_over = take_over, .configure = sched_shard_stops_changed,
    .second = second,   .deadline = deadline,
};
