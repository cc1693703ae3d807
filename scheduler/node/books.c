#include "common/sys/clock.h"
#include "scheduler/api/limit_rows.h"
#include "scheduler/reputation/reputation.h"
#include "scheduler/state/silence_book.h"
#include "scheduler/state/stop_book.h"

static void note_stops(struct node *n, enum suspension_of of)
{
    struct suspensions stops = {.of = of, .only_of_gate = true, .now_ms = pr_clock_now().wall.ms};
    uint64_t unread;
    (void)!sched_api_known_suspensions(n, &stops, &unread);
    sched_stop_book_set(n->stops, &stops, unread);
}

/* The caller frees the silences. */
static struct silences update(struct node *n)
{
    struct silences l = {.map = {0}};
    struct pr_config *c = sched_node_config(n);
    (void)pthread_mutex_lock(&n->books_lock);
    for (unsigned of = 0; of < SUSPENSION_OF_NR; of++)
        note_stops(n, (enum suspension_of)of);
    sched_api_known_silences(n, &l);
    sched_silence_book_set(n->silences, &l, pr_clock_now().wall.ms, c->delivery.blocked_after_ms);
    (void)pthread_mutex_unlock(&n->books_lock);
    pr_config_unref(c);
    return l;
}

void sched_node_books_update(struct node *n)
{
    struct silences l = update(n);
    sched_reputation_second(n->reputation, n->config, &l);
    sched_silences_fini(&l);
}

bool sched_node_books_read(void *node, uint32_t home, uint64_t index)
{
    struct node *n = node;
    unsigned ticket = sched_replicas_enter(&n->replicas);
    bool current = n->replicas.end > 0 && !sched_api_rows_lag(n, home, index);
    if (current) {
        struct silences l = update(n);
        sched_silences_fini(&l);
    }
    sched_replicas_leave(&n->replicas, ticket);
    return current;
}
