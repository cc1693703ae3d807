#include "scheduler/state/silence_book.h"

#include <pthread.h>

#include "common/base/alloc.h"

enum { REMEMBERED_MAX = 10000 };
static const uint64_t remember_ms = 24ULL * 3600 * 1000;

/* In its entries `stored` means that the silence is in force; the others are remembered for their beginning only. */
struct silence_book {
    pthread_mutex_t lock;
    struct silences list;
    uint64_t lasting_since_ms; /* what began before lasts */
    uint64_t mark;
};

struct silence_book *sched_silence_book_new(void)
{
    struct silence_book *b = pr_new(struct silence_book);
    (void)pthread_mutex_init(&b->lock, NULL);
    return b;
}

void sched_silence_book_free(struct silence_book *b)
{
    if (b == NULL)
        return;
    sched_silences_fini(&b->list);
    (void)pthread_mutex_destroy(&b->lock);
    pr_free(b);
}

static bool is_of_source(const struct silence *x) { return x->about == MAIL_SILENCE_SOURCE || x->about == MAIL_SILENCE_DOMAIN; }

bool sched_silence_book_takes(const struct silence *x) { return x->heed.how == MAIL_HEED_SLOW ? x->about == MAIL_SILENCE_TENANT : is_of_source(x); }

/* One that an operator has ended is not remembered. */
static void remember(struct silences *next, const struct silences *before, uint64_t now_ms)
{
    size_t it = 0;
    for (const struct silence *x; (x = sched_silences_next(before, &it)) != NULL;) {
        struct silence old = *x;
        if (!is_of_source(x) || x->until_ms > now_ms || now_ms - x->until_ms > remember_ms || pr_map_count(&next->map) >= REMEMBERED_MAX ||
            sched_silences_find(next, x->about, x->name, x->destination) != NULL)
            continue;
        old.stored = false;
        sched_silences_put(next, &old);
    }
}

static uint64_t mark_of(const struct silence *x, uint64_t state, unsigned part)
{
    return sched_silence_mark_part(pr_hash(x->destination, pr_hash(x->name, state)), 0) << part;
}

void sched_silence_book_set(struct silence_book *b, const struct silences *l, uint64_t now_ms, uint64_t after_ms)
{
    struct silences next = {.map = {0}};
    uint64_t mark = 0, lasting_since_ms = now_ms - PR_MIN(after_ms, now_ms);
    size_t it = 0;
    for (const struct silence *x; (x = sched_silences_next(l, &it)) != NULL;) {
        struct silence now = *x;
        if (!sched_silence_book_takes(x))
            continue;
        if (x->heed.how == MAIL_HEED_SLOW) {
            sched_silences_put(&next, x);
            mark ^= mark_of(x, x->heed.rate_count ^ x->heed.rate_per_ms << 24, SILENCE_MARK_RATES);
            continue;
        }
        const struct silence *before = sched_silences_find(&b->list, x->about, x->name, x->destination);
        now.since_ms = before == NULL ? x->since_ms : PR_MIN(x->since_ms, before->since_ms);
        now.stored = true;
        sched_silences_put(&next, &now);
        mark ^= mark_of(x, now.since_ms <= lasting_since_ms ? 1 : 2, SILENCE_MARK_SOURCES);
        if (x->heed.how == MAIL_HEED_MOVE)
            mark ^= mark_of(x, 1, SILENCE_MARK_MOVES);
    }
    remember(&next, &b->list, now_ms);
    (void)pthread_mutex_lock(&b->lock);
    struct silences before = b->list;
    b->list = next;
    b->lasting_since_ms = lasting_since_ms;
    b->mark = mark;
    (void)pthread_mutex_unlock(&b->lock);
    sched_silences_fini(&before);
}

static const struct silence *find(const struct silence_book *b, struct pr_slice destination, struct pr_slice source)
{
    const struct silence *x = sched_silences_find(&b->list, MAIL_SILENCE_SOURCE, source, destination);
    if (x == NULL)
        x = sched_silences_find(&b->list, MAIL_SILENCE_DOMAIN, source, destination);
    return x != NULL && x->stored ? x : NULL;
}

static bool is_refused(struct silence_book *b, struct pr_slice destination, struct pr_slice source, bool lasting)
{
    if (b == NULL)
        return false;
    (void)pthread_mutex_lock(&b->lock);
    const struct silence *x = find(b, destination, source);
    bool refused = x != NULL && (!lasting || x->since_ms <= b->lasting_since_ms);
    (void)pthread_mutex_unlock(&b->lock);
    return refused;
}

bool sched_silence_book_has(struct silence_book *b, struct pr_slice destination, struct pr_slice source)
{
    return is_refused(b, destination, source, false);
}

bool sched_silence_book_lasts(struct silence_book *b, struct pr_slice destination, struct pr_slice source)
{
    return is_refused(b, destination, source, true);
}

bool sched_silence_book_read(struct silence_book *b, struct pr_slice destination, struct pr_slice source, struct pr_arena *arena,
                             struct silence *ret)
{
    if (b == NULL)
        return false;
    (void)pthread_mutex_lock(&b->lock);
    const struct silence *x = find(b, destination, source);
    if (x != NULL)
        *ret = (struct silence){.about = x->about,
                                .name = pr_arena_dup(arena, x->name),
                                .destination = pr_arena_dup(arena, x->destination),
                                .rule = pr_arena_dup(arena, x->rule),
                                .reply = pr_arena_dup(arena, x->reply),
                                .since_ms = x->since_ms,
                                .until_ms = x->until_ms};
    (void)pthread_mutex_unlock(&b->lock);
    return x != NULL;
}

bool sched_silence_book_moves(struct silence_book *b, struct pr_slice destination, struct pr_slice source)
{
    if (b == NULL)
        return false;
    (void)pthread_mutex_lock(&b->lock);
    const struct silence *x = find(b, destination, source);
    bool moves = x != NULL && x->heed.how == MAIL_HEED_MOVE;
    (void)pthread_mutex_unlock(&b->lock);
    return moves;
}

bool sched_silence_book_rate(struct silence_book *b, struct pr_slice destination, struct pr_slice tenant, struct mail_heed *ret)
{
    if (b == NULL)
        return false;
    (void)pthread_mutex_lock(&b->lock);
    const struct silence *x = sched_silences_rate(&b->list, MAIL_SILENCE_TENANT, tenant, destination);
    if (x != NULL)
        *ret = x->heed;
    (void)pthread_mutex_unlock(&b->lock);
    return x != NULL;
}

uint64_t sched_silence_book_mark(struct silence_book *b)
{
    if (b == NULL)
        return 0;
    (void)pthread_mutex_lock(&b->lock);
    uint64_t mark = b->mark;
    (void)pthread_mutex_unlock(&b->lock);
    return mark;
}
