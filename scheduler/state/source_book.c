#include "scheduler/state/source_book.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/base/map.h"

/* A source that one deliverer can use. */
struct pair {
    pr_mono seen;
    size_t source_len, node_len;
    char text[]; /* source, NUL, node */
};

struct source_book {
    pthread_mutex_t lock;
    pr_mono born;
    struct pr_map pairs;  /* by text */
    struct pr_map latest; /* source -> its pair with the latest report */
    struct pr_map withdrawn; /* sources, while the book is still learning: they get no benefit of the doubt */
};

struct source_book *sched_source_book_new(pr_mono now)
{
    struct source_book *b = pr_new(struct source_book);
    (void)pthread_mutex_init(&b->lock, NULL);
    b->born = now;
    pr_map_init(&b->pairs, 0);
    pr_map_init(&b->latest, 0);
    pr_map_init(&b->withdrawn, 0);
    return b;
}

void sched_source_book_free(struct source_book *b)
{
    size_t it = 0;
    if (b == NULL)
        return;
    for (struct pair *p; (p = pr_map_next(&b->pairs, &it, NULL)) != NULL;)
        pr_free(p);
    pr_map_fini(&b->pairs);
    pr_map_fini(&b->latest);
    pr_map_fini(&b->withdrawn);
    (void)pthread_mutex_destroy(&b->lock);
    pr_free(b);
}

static bool is_fresh(const struct pair *p, pr_mono now)
{
    return now.ms < p->seen.ms || pr_mono_since(now, p->seen) < SOURCE_LOST_MS;
}

static void drop_stale(struct source_book *b, pr_mono now)
{
    size_t it = 0;
    for (struct pair *p; (p = pr_map_next(&b->pairs, &it, NULL)) != NULL;) {
        if (is_fresh(p, now))
            continue;
        (void)pr_map_del_str(&b->pairs, pr_slice(p->text, p->source_len + 1 + p->node_len));
        if (pr_map_get_str(&b->latest, pr_slice(p->text, p->source_len)) == p)
            (void)pr_map_del_str(&b->latest, pr_slice(p->text, p->source_len));
        pr_free(p);
    }
}

static void withdraw(struct source_book *b, struct pr_slice source, struct pr_slice key)
{
    struct pair *gone = pr_map_del_str(&b->pairs, key), *best = NULL;
    size_t it = 0;
    if (gone == NULL)
        return;
    for (struct pair *p; (p = pr_map_next(&b->pairs, &it, NULL)) != NULL;)
        if (pr_slice_eq(pr_slice(p->text, p->source_len), source) && (best == NULL || p->seen.ms > best->seen.ms))
            best = p;
    if (best != NULL)
        (void)pr_map_put_str(&b->latest, source, best);
    else
        (void)pr_map_del_str(&b->latest, source);
    pr_free(gone);
}

static void hear_one(struct source_book *b, struct pr_slice source, struct pr_slice node, pr_mono now)
{
    struct pr_buf key = {0};
    bool withdrawn = pr_slice_starts(source, PR_SLICE_LIT("!"));
    source = pr_slice_from(source, withdrawn);
    pr_buf_add(&key, source);
    pr_buf_char(&key, '\0');
    pr_buf_add(&key, node);
    if (withdrawn) {
        if (pr_mono_since(now, b->born) < SOURCE_LEARN_MS && pr_map_count(&b->withdrawn) < SOURCE_BOOK_MAX)
            (void)pr_map_put_str(&b->withdrawn, source, b);
        withdraw(b, source, pr_buf_slice(&key));
        pr_buf_fini(&key);
        return;
    }
    struct pair *p = pr_map_get_str(&b->pairs, pr_buf_slice(&key));
    if (p == NULL && pr_map_count(&b->pairs) >= SOURCE_BOOK_MAX)
        drop_stale(b, now);
    if (p == NULL && pr_map_count(&b->pairs) < SOURCE_BOOK_MAX) {
        p = pr_malloc(sizeof *p + key.len);
        p->source_len = source.len;
        p->node_len = node.len;
        memcpy(p->text, key.ptr, key.len);
        (void)pr_map_put_str(&b->pairs, pr_buf_slice(&key), p);
    }
    if (p != NULL) {
        p->seen = now;
        (void)pr_map_put_str(&b->latest, source, p);
    }
    pr_buf_fini(&key);
}

void sched_source_book_hear(struct source_book *b, const struct wire_hello *hello, pr_mono now)
{
    if (b == NULL || hello->role != WIRE_ROLE_DELIVERER || hello->n_sources == 0)
        return;
    struct pr_slice id, host = pr_slice_cut(hello->node_id, '/', &id); /* id distinguishes deliverers with the same name */
    pthread_mutex_lock(&b->lock);
    for (size_t i = 0; i < hello->n_sources; i++)
        hear_one(b, hello->sources[i], host, now);
    pthread_mutex_unlock(&b->lock);
}

bool sched_source_book_has(struct source_book *b, struct pr_slice source, pr_mono now)
{
    pthread_mutex_lock(&b->lock);
    bool presumed = pr_mono_since(now, b->born) < SOURCE_LEARN_MS && pr_map_get_str(&b->withdrawn, source) == NULL;
    const struct pair *p = pr_map_get_str(&b->latest, source);
    bool found = presumed || (p != NULL && is_fresh(p, now));
    pthread_mutex_unlock(&b->lock);
    return found;
}

void sched_source_book_deliverers(struct source_book *b, struct pr_slice source, pr_mono now,
                                  void (*fn)(void *data, struct pr_slice deliverer), void *data)
{
    size_t it = 0;
    pthread_mutex_lock(&b->lock);
    for (const struct pair *p; (p = pr_map_next(&b->pairs, &it, NULL)) != NULL;)
        if (is_fresh(p, now) && pr_slice_eq(pr_slice(p->text, p->source_len), source))
            fn(data, pr_slice(p->text + p->source_len + 1, p->node_len));
    pthread_mutex_unlock(&b->lock);
}
