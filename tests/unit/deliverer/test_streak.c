/* Drawn histories of a smarthost that rejects stray messages, and for a time all mail or that of one sender. The oracle
 * knows the cause of each rejection, which the records must find out by counting. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/rng.h"
#include "deliverer/core/results/streak.h"

enum { SEEDS = 60, MESSAGES = 600, BEGIN = 300, END = 450, PATHS_MAX = 4, SENDERS_MAX = 3, CERTAIN_BY = 9, REPLY = 1 };

struct message {
    struct dlv_traits traits;
    pr_mono arrival;
    unsigned attempts;
    bool stray, queued;
};

struct history {
    unsigned seed, paths, senders, gap_ms;
    bool one_sender, troubled;
    struct pr_rng rng;
    struct pr_lru records;
    pr_mono now;
    unsigned rejected[PATHS_MAX]; /* new messages, by the trouble */
    struct message messages[MESSAGES];
};

static void expect(const struct history *h, const struct message *m, bool holds, const char *what)
{
    if (!holds)
        fail_msg("seed %u, message %td, attempt %u: %s", h->seed, m - h->messages, m->attempts, what);
}

static void attempt(struct history *h, struct message *m, unsigned path)
{
    h->now.ms += 1 + pr_rng_below(&h->rng, h->gap_ms);
    m->traits.of[TRAIT_DELIVERER] = 1 + path % 2;
    m->traits.of[TRAIT_SOURCE] = 1 + path / 2;
    struct dlv_record *r = dlv_records_open(&h->records, &m->traits, h->now);
    bool hit = h->troubled && (!h->one_sender || m->traits.of[TRAIT_SENDER] == 1), is_new = m->attempts++ == 0;
    if (!hit && !m->stray) {
        (void)dlv_record_add(r, ENTRY_DELIVERED, &m->traits, 0, h->now);
        dlv_record_clear(r, ENTRY_REFUSED, &m->traits);
        expect(h, m, !dlv_streak_has_ended(r, h->now) || !h->troubled, "the problem ends too soon");
        m->queued = false;
        return;
    }
    const struct dlv_streak_refusal x = {REPLY,          TRAITS_OF_ONE_MESSAGE,
                                         DLV_STREAK_MIN, TRAITS_OF_SENDER,
                                         .retries = 3,   .repeats_ms = is_new ? 0 : pr_mono_since(h->now, m->arrival)};
    enum dlv_streak streak = dlv_streak_add(r, &m->traits, &x, h->now);
    h->rejected[path] += hit && is_new;
    m->queued = streak != STREAK_NONE;
    if (streak == STREAK_CERTAIN)
        dlv_streak_reported(r, &x);
    expect(h, m, !hit || m->queued, "it bounces, though all such mail is rejected");
    expect(h, m, !hit || h->rejected[path] < CERTAIN_BY || streak == STREAK_CERTAIN, "nobody is told");
    expect(h, m, hit || streak != STREAK_CERTAIN, "a stray rejection holds back other mail");
    expect(h, m, hit || is_new || !m->queued, "a stray rejection does not bounce");
}

/* Then the queue is retried, each message on any path. */
static void submit(struct history *h, unsigned from, unsigned to)
{
    for (unsigned i = from; i < to; i++) {
        uint64_t sender = 1 + i / h->paths % h->senders;
        h->messages[i] = (struct message){
            {{[TRAIT_RECIPIENT] = i + 1, [TRAIT_MESSAGE] = i + 1, [TRAIT_SENDER] = sender, [TRAIT_AUTHOR] = sender}},
            h->now,
            .stray = i + PATHS_MAX * SENDERS_MAX < BEGIN && i % 7 == 0 && pr_rng_below(&h->rng, 3) == 0};
        attempt(h, &h->messages[i], i % h->paths);
    }
    for (struct message *m = h->messages; m < h->messages + to; m++)
        if (m->queued)
            attempt(h, m, (unsigned)pr_rng_below(&h->rng, h->paths));
}

static void test_drawn_histories(void **state)
{
    static struct history h;
    (void)state;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        h = (struct history){.seed = seed, .now = {1000}};
        pr_rng_init(&h.rng, seed);
        h.paths = 1 + (unsigned)pr_rng_below(&h.rng, PATHS_MAX);
        h.senders = 1 + (unsigned)pr_rng_below(&h.rng, SENDERS_MAX);
        h.gap_ms = 1U << pr_rng_below(&h.rng, 20);
        h.one_sender = pr_rng_below(&h.rng, 2) == 0;
        dlv_records_init(&h.records);
        submit(&h, 0, BEGIN);
        h.troubled = true;
        submit(&h, BEGIN, END);
        h.troubled = false;
        submit(&h, END, MESSAGES);
        for (const struct dlv_record *r = NULL; (r = pr_lru_newer(&h.records, r)) != NULL;)
            expect(&h, h.messages, r->reported_reply == 0, "the problem does not end");
        pr_lru_clear(&h.records);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_drawn_histories)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
