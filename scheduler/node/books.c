#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/state/silence_book.h"
#include "scheduler/state/stop_book.h"

/* False while the replica is rebuilt, or while a new member waits for its first copy. */
static bool has_state(struct node *n, uint32_t shard)
{
    struct sched_shard_view view;
    if (n->join == NULL)
        return true; /* no other replica can know more */
    sched_shard_view(n->replicas.of[shard], &view);
    return !sched_shard_is_lost(n->replicas.of[shard]) && (view.applied > 0 || !n->identity.added);
}

static void note_stops(struct node *n, enum suspension_of of)
{
    struct suspensions stops = {.of = of, .now_ms = pr_clock_now().wall.ms};
    uint64_t unread = 0;
    for (uint32_t s = 0; s < n->replicas.homes; s++)
        if (sched_replicas_has(&n->replicas, s) && (!has_state(n, s) || sched_api_suspensions_add(n, s, &stops) != 0))
            unread |= 1ULL << s;
    sched_stop_book_set(n->stops, &stops, unread);
}

static void note_silences(struct node *n)
{
    struct silences l = {.map = {0}};
    REPLICAS_EACH (s, &n->replicas)
        (void)!sched_silences_read(&l, sched_shard_stage(n->replicas.of[s]), sched_shard_ahead_ms(n->replicas.of[s]));
    sched_silence_book_set(n->silences, &l, pr_clock_now().wall.ms, n->config->delivery.blocked_after_ms);
    sched_silences_fini(&l);
}

void sched_node_books_update(struct node *n)
{
    for (unsigned of = 0; of < SUSPENSION_OF_NR; of++)
        note_stops(n, (enum suspension_of)of);
    note_silences(n);
}
