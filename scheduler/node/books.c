#include "common/sys/clock.h"
#include "scheduler/api/limit_rows.h"
#include "scheduler/reputation/reputation.h"
#include "scheduler/state/silence_book.h"
#include "scheduler/state/stop_book.h"

static void note_stops(struct node *n, enum suspension_of of)
{
    struct suspensions stops = {.of = of, .now_ms = pr_clock_now().wall.ms};
    uint64_t unread;
    (void)!sched_api_known_suspensions(n, &stops, &unread);
    sched_stop_book_set(n->stops, &stops, unread);
}

static void note_silences(struct node *n)
{
    struct silences l = {.map = {0}};
    sched_api_known_silences(n, &l);
    sched_silence_book_set(n->silences, &l, pr_clock_now().wall.ms, n->config->delivery.blocked_after_ms);
    sched_reputation_second(n->reputation, n->config, &l);
    sched_silences_fini(&l);
}

void sched_node_books_update(struct node *n)
{
    for (unsigned of = 0; of < SUSPENSION_OF_NR; of++)
        note_stops(n, (enum suspension_of)of);
    note_silences(n);
}
