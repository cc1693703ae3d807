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

struct lane_sources {
    pr_mono seen;
    struct pr_buf names;
};

struct source_book {
    pthread_mutex_t lock;
    pr_mono born;
    struct pr_map pairs;  /* by text */
    struct pr_map latest; /* source -> its pair with the latest report */
    struct pr_map withdrawn; /* sources, while the book is still learning: they get no benefit of the doubt */
    struct pr_map lanes;     /* lane_key -> struct lane_sources */
};

struct source_book *sched_source_book_new(pr_mono now)
{
    struct source_book *b = pr_new(struct source_book);
    (void)pthread_mutex_init(&b->lock, NULL);
    b->born = now;
    pr_map_init(&b->pairs, 0);
    pr_map_init(&b->latest, 0);
    pr_map_init(&b->withdrawn, 0);
    pr_map_init(&b->lanes, 0);
    return b;
}

static uint64_t lane_key(uint64_t boot_id, uint32_t lane) { return pr_hash_u64(boot_id) + lane; }

static void drop_stale_lanes(struct source_book *b, pr_mono now)
{
    size_t it = 0;
    uint64_t key;
    for (struct lane_sources *l; (l = pr_map_next(&b->lanes, &it, &key)) != NULL;) {
        if (pr_mono_since(now, l->seen) < SOURCE_LOST_MS)
            continue;
        pr_buf_fini(&l->names);
        pr_free(pr_map_del(&b->lanes, key));
    }
}

void sched_source_book_free(struct source_book *b)
{
    size_t it = 0;
    if (b == NULL)
        return;
    for (struct pair *p; (p = pr_map_next(&b->pairs, &it, NULL)) != NULL;)
        pr_free(p);
    drop_stale_lanes(b, PR_MONO_NEVER);
    pr_map_fini(&b->lanes);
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

static void hear_lane(struct source_book *b, const struct wire_hello *hello, pr_mono now)
{
    uint64_t key = lane_key(hello->boot_id, hello->lane);
    struct lane_sources *l = pr_map_get(&b->lanes, key);
    if (l == NULL && hello->n_sources == 0)
        return;
    if (l == NULL) {
        drop_stale_lanes(b, now);
        if (pr_map_count(&b->lanes) >= SOURCE_BOOK_MAX)
            return;
        l = pr_new(struct lane_sources);
        (void)pr_map_put(&b->lanes, key, l);
    }
    l->seen = now;
    pr_buf_clear(&l->names);
    for (size_t i = 0; i < hello->n_sources; i++) {
        pr_buf_add(&l->names, hello->sources[i]); /* a withdrawn one keeps its "!", and so is no source's name */
        pr_buf_char(&l->names, '\0');
    }
}

void sched_source_book_of_lane(struct source_book *b, uint64_t boot_id, uint32_t lane, struct pr_buf *out)
{
    pthread_mutex_lock(&b->lock);
    const struct lane_sources *l = pr_map_get(&b->lanes, lane_key(boot_id, lane));
    if (l != NULL)
        pr_buf_add(out, pr_buf_slice(&l->names));
    pthread_mutex_unlock(&b->lock);
}

void sched_source_book_hear(struct source_book *b, const struct wire_hello *hello, pr_mono now)
{
    if (b == NULL || hello->role != WIRE_ROLE_DELIVERER)
        return;
    struct pr_slice id, host = pr_slice_cut(hello->node_id, '/', &id); /* id distinguishes deliverers with the same name */
    pthread_mutex_lock(&b->lock);
    hear_lane(b, hello, now);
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
