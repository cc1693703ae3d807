#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/api/limit_rows.h"
#include "scheduler/reputation/reputation.h"
#include "scheduler/shard/stale/pause.h"
#include "scheduler/state/silence_book.h"
#include "scheduler/state/stop_book.h"

static void note_stops(struct node *n, enum suspension_of of)
{
    struct suspensions stops = {.of = of, .only_of_gate = true, .now_ms = pr_clock_now().wall.ms};
    uint64_t unread;
    (void)!sched_api_known_suspensions(n, &stops, &unread);
    sched_stop_book_set(n->stops, &stops, unread);
}

/* Suspending the relay, or every source, stops as much as suspending "*". */
static void tell_of_pause(struct node *n, const struct pr_config *c)
{
    struct pr_slice anywhere = pr_config_destination(c, PR_SLICE_LIT("elsewhere.invalid")),
                    subject = PR_SLICE_LIT("all mail");
    bool all = sched_stop_book_has(n->stops, c, anywhere, PR_SLICE_LIT("")), sources = c->n_sources > 0;
    for (size_t i = 0; sources && i < c->n_sources; i++)
        sources = sched_stop_book_names(n->stops, SUSPENSION_SOURCE, pr_slice_str(c->sources[i].name));
    if (sched_stop_book_names(n->stops, SUSPENSION_DESTINATION, PR_SLICE_LIT("*")))
        anywhere = PR_SLICE_LIT("*");
    if (!(all || sources) || !sched_api_holds(n, 0))
        pr_problem_end(n->log, PR_PROBLEM_DELIVERY_PAUSED, subject);
    else if (all && sched_stale_cause(&n->replicas) != STALE_NONE)
        pr_problem(n->log, PR_PROBLEM_DELIVERY_PAUSED, subject, 0,
                   "Delivery, webhooks and event consumers are paused, because this queue may be out of date: see "
                   "`postrider suspensions`. To end that, run `postrider dest resume '*'`.");
    else if (all)
        pr_problem(n->log, PR_PROBLEM_DELIVERY_PAUSED, subject, 0,
                   "Delivery is paused, and new mail waits. To end that, run `postrider dest resume '%.*s'`.",
                   PR_SLICE_ARG(anywhere));
    else
        pr_problem(
            n->log, PR_PROBLEM_DELIVERY_PAUSED, subject, 0,
            "Every source is suspended, and their mail waits. To end that, run `postrider sources resume NAME`.");
}

/* The caller frees the silences. */
static struct silences update(struct node *n)
{
    struct silences l = {.map = {0}};
    struct pr_config *c = sched_node_config(n);
    (void)pthread_mutex_lock(&n->books_lock);
    for (unsigned of = 0; of < SUSPENSION_OF_NR; of++)
        note_stops(n, (enum suspension_of)of);
    tell_of_pause(n, c);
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
