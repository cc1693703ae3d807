/* sim_rates [--seeds N] [--from N]
 *
 * Limits of what comes in: the rate books of several ingress lanes against the tallies of three shards, in virtual time.
 * Frames are late or lost, tallies die and others begin with nothing, lanes come to know of it at different times. Clients
 * ask for several times what they may have.
 *
 * Checked: of no name is ever taken more than rate_book.h says, in any stretch of time. That is so if a bucket that is given
 * everything that was taken, and drains at the limit's rate, never rises above the bound. A run without faults must also give
 * what the limit allows, and let a busy client wait for few of its messages. Last, the check is checked: with tallies that
 * forget what they granted it must fail. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/rng.h"
#include "ingress/cluster/rate_book.h"
#include "scheduler/gate/rate_count.h"

enum { SHARDS = 3, LANES = 4, NAMES = 6, ASKS = 64, FRAMES = 4096, END_MS = 20 * 1000 };

struct frame {
    uint64_t due;
    bool up; /* from lane to tally */
    unsigned lane;
    uint32_t shard;
    uint64_t term;
    pr_mono asked;
    size_t n;
    struct ing_rate_item items[ING_RATE_BATCH];
    struct ing_rate_answer answers[ING_RATE_BATCH];
};

struct name {
    struct ing_rate_rule rule;
    char text[32];
    uint32_t shard;
    uint64_t amount;       /* of one ask, at most */
    double level, allowed; /* of the bucket that checks; beyond burst and lease */
    uint64_t at;
    uint64_t taken, wanted_per_s;
};

struct world;
struct client {
    struct ing_rate_ask ask;
    struct name *name;
    bool busy;
};
struct lane {
    struct world *w;
    unsigned index;
    struct ing_rate_book *book;
    uint64_t terms[SHARDS]; /* 0: it knows of no leader */
    struct client clients[ASKS];
};
struct world {
    uint64_t seed, now;
    struct pr_rng rng;
    bool faults, forgetful;
    struct tally *tallies[SHARDS];
    uint64_t terms[SHARDS], back_at[SHARDS];
    struct lane lanes[LANES];
    struct name names[NAMES];
    struct frame *frames[FRAMES];
    size_t n_frames;
    bool failed;
    uint64_t changes;
};

static pr_mono now_of(const struct world *w)
{
    return (pr_mono){w->now};
}

/* ---- the check ---- */

static void drain(struct name *n, uint64_t now)
{
    double gone = (double)(now - n->at) * (double)n->rule.limit.count / (double)n->rule.limit.per_ms;
    n->level = PR_MAX(n->level - gone, 0.0);
    n->allowed = PR_MAX(n->allowed - gone, 0.0);
    n->at = now;
}

static void took(struct world *w, struct name *n, uint64_t amount)
{
    const struct pr_bucket_limit *l = &n->rule.limit;
    double lease = (double)ING_RATE_LEASE_MS * (double)l->count / (double)l->per_ms;
    drain(n, w->now);
    n->level += (double)amount;
    n->taken += amount;
    if (n->level <= (double)l->burst + lease + n->allowed + 1e-3 || w->failed)
        return;
    w->failed = true;
    if (w->forgetful)
        return;
    fprintf(stderr, "seed %llu, %llu ms: %s is at %.2f, %.2f allowed\nreplay: sim_rates --from %llu --seeds 1\n",
            (unsigned long long)w->seed, (unsigned long long)w->now, n->text, n->level, (double)l->burst + lease + n->allowed,
            (unsigned long long)w->seed);
}

/* ---- frames ---- */

static void put(struct world *w, struct frame *f)
{
    f->due = w->now + (w->faults ? pr_rng_below(&w->rng, pr_rng_below(&w->rng, 50) == 0 ? 3000 : 20) : 1);
    if (w->n_frames == FRAMES || (w->faults && pr_rng_below(&w->rng, 40) == 0)) {
        pr_free(f);
        return;
    }
    w->frames[w->n_frames++] = f;
}

static bool on_tally(void *data, uint32_t shard, uint64_t *ret_term)
{
    const struct lane *l = data;
    if (shard >= SHARDS || l->terms[shard] == 0)
        return false;
    *ret_term = l->terms[shard];
    return true;
}

/* Names live as long as the world, so frames may borrow them. */
static struct name *name_of(struct world *w, struct pr_slice text)
{
    for (size_t i = 0; i < NAMES; i++)
        if (pr_slice_eq_str(text, w->names[i].text))
            return &w->names[i];
    pr_unreachable();
}

static uint32_t on_shard(void *data, struct pr_slice text)
{
    return name_of(((struct lane *)data)->w, text)->shard;
}

static void on_send(void *data, uint32_t shard, uint64_t term, pr_mono now, const struct ing_rate_item *items, size_t n)
{
    struct lane *l = data;
    struct frame *f = pr_new(struct frame);
    f->up = true;
    f->lane = l->index;
    f->shard = shard;
    f->term = term;
    f->asked = now;
    f->n = n;
    memcpy(f->items, items, n * sizeof *items);
    for (size_t i = 0; i < n; i++)
        f->items[i].name = pr_slice_str(name_of(l->w, items[i].name)->text);
    put(l->w, f);
}

static void answer(struct world *w, const struct frame *q)
{
    struct tally *t = w->tallies[q->shard];
    struct frame *f = pr_memdup(q, sizeof *q);
    f->up = false;
    f->n = 0;
    for (size_t i = 0; t != NULL && q->term == w->terms[q->shard] && i < q->n; i++) {
        const struct ing_rate_item *it = &q->items[i];
        struct tally_item item = {it->name, it->limit, it->level, it->back, it->refused, it->first, it->all, it->ahead};
        struct tally_answer a;
        sched_tally_count(t, now_of(w), &item, &a);
        if (w->forgetful && pr_rng_below(&w->rng, 4) == 0)
            (void)sched_tally_reset(t, now_of(w), it->name);
        if (it->asks)
            f->answers[f->n++] = (struct ing_rate_answer){it->name, a.granted, a.wait_ms, a.level};
    }
    if (f->n > 0)
        put(w, f);
    else
        pr_free(f);
}

static void deliver(struct world *w)
{
    for (size_t i = 0; i < w->n_frames;) {
        struct frame *f = w->frames[i];
        if (f->due > w->now) {
            i++;
            continue;
        }
        w->frames[i] = w->frames[--w->n_frames];
        if (f->up)
            answer(w, f);
        else
            ing_rate_answered(w->lanes[f->lane].book, f->shard, f->term, f->asked, f->answers, f->n, now_of(w));
        pr_free(f);
    }
}

/* ---- clients ---- */

static void done(struct lane *l, struct client *c, enum ing_rate_verdict v)
{
    c->busy = false;
    if (v == ING_RATE_OK && !c->ask.needs[0].look)
        took(l->w, c->name, c->ask.needs[0].amount);
}

static void on_decided(void *data, struct ing_rate_ask *ask)
{
    struct client *c = pr_container_of(ask, struct client, ask);
    done(data, c, ask->verdict);
}

static void ask(struct lane *l, struct name *n)
{
    struct world *w = l->w;
    struct client *c = &l->clients[pr_rng_below(&w->rng, ASKS)];
    struct ing_rate_match match = {&n->rule, pr_slice_str(n->text)};
    if (c->busy) {
        if (pr_rng_below(&w->rng, 50) == 0) {
            ing_rate_cancel(l->book, &c->ask); /* it hung up */
            c->busy = false;
        }
        return;
    }
    c->name = n;
    c->busy = true;
    ing_rate_ask_init(&c->ask);
    ing_rate_need(l->book, &c->ask, &match, 1, 1 + pr_rng_below(&w->rng, n->amount), pr_rng_below(&w->rng, 10) == 0, now_of(w));
    enum ing_rate_verdict v = ing_rate_take(l->book, &c->ask, now_of(w));
    if (v != ING_RATE_WAIT)
        done(l, c, v);
}

/* ---- faults ---- */

static void change_leaders(struct world *w)
{
    for (unsigned s = 0; s < SHARDS; s++) {
        if (w->tallies[s] != NULL && w->faults && pr_rng_below(&w->rng, 4000) == 0) {
            sched_tally_free(w->tallies[s]);
            w->tallies[s] = NULL;
            w->back_at[s] = w->now + pr_rng_below(&w->rng, 4000);
        } else if (w->tallies[s] == NULL && w->now >= w->back_at[s]) {
            w->tallies[s] = sched_tally_new(1000, w->seed);
            w->changes += w->terms[s]++ > 0;
            for (size_t i = 0; i < NAMES && w->terms[s] > 1; i++)
                if (w->names[i].shard == s) {
                    drain(&w->names[i], w->now);
                    w->names[i].allowed += (double)w->names[i].rule.limit.burst;
                }
        }
        for (unsigned i = 0; i < LANES; i++)
            if (w->lanes[i].terms[s] != w->terms[s] && (!w->faults || pr_rng_below(&w->rng, 30) == 0))
                w->lanes[i].terms[s] = w->terms[s];
    }
}

/* ---- a run ---- */

static const struct {
    struct pr_bucket_limit limit;
    uint64_t amount, wanted_per_s, modest_per_s;
} kinds[NAMES] = {
    {{50, 3600 * 1000, 50}, 1, 5, 0},
    {{100, 1000, 100}, 1, 600, 50},
    {{1000, 1000, 1000}, 1, 3000, 500},
    {{3, 60 * 1000, 1}, 1, 20, 0},
    {{10000000, 60000, 5000000}, 1000000, 50, 0},
    {{5, 1000, 5}, 2, 30, 0},
};

enum kind { FAULTS, GREEDY, MODEST, FORGETFUL };

static void begin(struct world *w, uint64_t seed, enum kind kind)
{
    static const struct ing_rate_ops ops = {on_shard, on_tally, on_send, on_decided};
    *w = (struct world){.seed = seed, .now = 1000, .faults = kind == FAULTS, .forgetful = kind == FORGETFUL};
    pr_rng_init(&w->rng, seed);
    for (unsigned i = 0; i < NAMES; i++) {
        w->names[i].rule = (struct ing_rate_rule){.limit = kinds[i].limit};
        w->names[i].shard = i % SHARDS;
        w->names[i].amount = kinds[i].amount;
        w->names[i].wanted_per_s = kind == MODEST ? kinds[i].modest_per_s : kinds[i].wanted_per_s;
        w->names[i].at = w->now;
        (void)snprintf(w->names[i].text, sizeof w->names[i].text, "messages client %u", i);
    }
    for (unsigned i = 0; i < LANES; i++) {
        w->lanes[i].w = w;
        w->lanes[i].index = i;
        w->lanes[i].book = ing_rate_book_new(&ops, &w->lanes[i], 1000, seed);
        ing_rate_book_refuse(w->lanes[i].book, true);
    }
}

static void end(struct world *w)
{
    for (unsigned i = 0; i < LANES; i++) {
        for (unsigned k = 0; k < ASKS; k++)
            if (w->lanes[i].clients[k].busy)
                ing_rate_cancel(w->lanes[i].book, &w->lanes[i].clients[k].ask);
        ing_rate_book_free(w->lanes[i].book);
    }
    for (unsigned s = 0; s < SHARDS; s++)
        sched_tally_free(w->tallies[s]);
    for (size_t i = 0; i < w->n_frames; i++)
        pr_free(w->frames[i]);
}

static void run(struct world *w)
{
    for (; w->now < END_MS && !w->failed; w->now++) {
        change_leaders(w);
        deliver(w);
        for (unsigned i = 0; i < NAMES; i++)
            if (pr_rng_below(&w->rng, 1000) < w->names[i].wanted_per_s % 1000)
                ask(&w->lanes[pr_rng_below(&w->rng, LANES)], &w->names[i]);
            else
                for (uint64_t k = w->names[i].wanted_per_s / 1000; k > 0; k--)
                    ask(&w->lanes[pr_rng_below(&w->rng, LANES)], &w->names[i]);
        for (unsigned i = 0; i < LANES; i++)
            if (w->now % 100 == i)
                ing_rate_tick(w->lanes[i].book, now_of(w));
            else
                ing_rate_flush(w->lanes[i].book, now_of(w));
    }
}

static bool gives_what_it_may(const struct world *w)
{
    bool ok = true;
    for (unsigned i = 0; i < NAMES; i++) {
        const struct name *n = &w->names[i];
        double may = (double)n->rule.limit.burst + (double)(END_MS - 1000) * (double)n->rule.limit.count / (double)n->rule.limit.per_ms;
        if ((double)n->taken < 0.9 * may - 1) {
            fprintf(stderr, "seed %llu: %s was given %llu of %.0f\n", (unsigned long long)w->seed, n->text,
                    (unsigned long long)n->taken, may);
            ok = false;
        }
    }
    return ok;
}

static bool hardly_waits(const struct world *w)
{
    struct ing_rate_counts all = {0};
    for (unsigned i = 0; i < LANES; i++) {
        struct ing_rate_counts c = ing_rate_book_counts(w->lanes[i].book);
        all.taken += c.taken;
        all.waited += c.waited;
        all.alone += c.alone;
    }
    if (all.waited < all.taken / 10 && all.alone == 0)
        return true;
    fprintf(stderr, "seed %llu: %llu waited, %llu did not, %llu without an answer\n", (unsigned long long)w->seed,
            (unsigned long long)all.waited, (unsigned long long)all.taken, (unsigned long long)all.alone);
    return false;
}

int main(int argc, char **argv)
{
    uint64_t seeds = 20, from = 1, changes = 0;
    bool ok = true, noticed = false;
    for (int i = 1; i + 1 < argc; i += 2) {
        uint64_t *value = strcmp(argv[i], "--seeds") == 0 ? &seeds : &from;
        if (pr_parse_u64(pr_slice_str(argv[i + 1]), UINT64_MAX, value) != 0)
            return 2;
    }
    struct world *w = pr_new(struct world);
    for (uint64_t seed = from; seed < from + seeds && ok; seed++) {
        begin(w, seed, FAULTS);
        run(w);
        ok = !w->failed;
        changes += w->changes;
        end(w);
    }
    begin(w, from, GREEDY);
    run(w);
    ok = ok && !w->failed && gives_what_it_may(w);
    end(w);
    begin(w, from, MODEST);
    run(w);
    ok = ok && !w->failed && hardly_waits(w);
    end(w);
    for (uint64_t seed = from; seed < from + 5 && !noticed; seed++) {
        begin(w, seed, FORGETFUL);
        run(w);
        noticed = w->failed;
        end(w);
    }
    if (!noticed)
        fprintf(stderr, "tallies that forget were not noticed\n");
    pr_free(w);
    printf("%llu seeds, %llu changes of a leader: %s\n", (unsigned long long)seeds, (unsigned long long)changes,
           ok && noticed ? "ok" : "FAILED");
    return ok && noticed ? 0 : 1;
}
