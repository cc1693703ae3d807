#include "scheduler/state/source_book.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/base/map.h"

enum { LANES_MAX = 16384, SWEEP_MS = 10000 };

/* A deliverer that can use a source. */
struct pair {
    struct pair *next;
    pr_mono seen;
    size_t len;
    char node[];
};

struct source {
    struct pair *first;
    size_t len;
    char name[];
};

struct lane_sources {
    pr_mono seen;
    struct pr_buf names;
};

struct source_book {
    pthread_mutex_t lock;
    pr_mono born;
    pr_mono next_sweep;
    size_t n_pairs;
    struct pr_map sources;   /* by name */
    struct pr_map withdrawn; /* sources, while the book is still learning: they get no benefit of the doubt */
    struct pr_map lanes;     /* lane_key -> struct lane_sources */
};

struct source_book *sched_source_book_new(pr_mono now)
{
    struct source_book *b = pr_new(struct source_book);
    (void)pthread_mutex_init(&b->lock, NULL);
    b->born = now;
    pr_map_init(&b->sources, 0);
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

static bool is_fresh(const struct pair *p, pr_mono now)
{
    return now.ms < p->seen.ms || pr_mono_since(now, p->seen) < SOURCE_LOST_MS;
}

static void drop_pair(struct source_book *b, struct pair **at)
{
    struct pair *p = *at;
    *at = p->next;
    pr_free(p);
    b->n_pairs--;
}

static void drop_stale(struct source_book *b, pr_mono now)
{
    size_t it = 0;
    for (struct source *s; (s = pr_map_next(&b->sources, &it, NULL)) != NULL;) {
        for (struct pair **at = &s->first; *at != NULL;)
            if (is_fresh(*at, now))
                at = &(*at)->next;
            else
                drop_pair(b, at);
        if (s->first == NULL)
            pr_free(pr_map_del_str(&b->sources, pr_slice(s->name, s->len)));
    }
}

void sched_source_book_free(struct source_book *b)
{
    if (b == NULL)
        return;
    drop_stale(b, PR_MONO_NEVER);
    drop_stale_lanes(b, PR_MONO_NEVER);
    pr_map_fini(&b->lanes);
    pr_map_fini(&b->sources);
    pr_map_fini(&b->withdrawn);
    (void)pthread_mutex_destroy(&b->lock);
    pr_free(b);
}

/* The link to the node's pair, or the end of the list. */
static struct pair **pair_of(struct source *s, struct pr_slice node)
{
    struct pair **at = &s->first;
    while (*at != NULL && !pr_slice_eq(pr_slice((*at)->node, (*at)->len), node))
        at = &(*at)->next;
    return at;
}

static void withdraw(struct source_book *b, struct pr_slice name, struct pr_slice node, pr_mono now)
{
    struct source *s = pr_map_get_str(&b->sources, name);
    struct pair **at = s == NULL ? NULL : pair_of(s, node);
    if (pr_mono_since(now, b->born) < SOURCE_LEARN_MS && pr_map_count(&b->withdrawn) < SOURCE_BOOK_MAX)
        (void)pr_map_put_str(&b->withdrawn, name, b);
    if (at != NULL && *at != NULL)
        drop_pair(b, at);
}

static void offer(struct source_book *b, struct pr_slice name, struct pr_slice node, pr_mono now)
{
    struct source *s = pr_map_get_str(&b->sources, name);
    bool full = b->n_pairs >= SOURCE_BOOK_MAX;
    if (s == NULL && full)
        return;
    if (s == NULL) {
        s = pr_calloc(1, sizeof *s + name.len);
        s->len = name.len;
        memcpy(s->name, name.ptr, name.len);
        (void)pr_map_put_str(&b->sources, name, s);
    }
    struct pair **at = pair_of(s, node);
    if (*at == NULL && full)
        return;
    if (*at == NULL) {
        *at = pr_calloc(1, sizeof **at + node.len);
        (*at)->len = node.len;
        memcpy((*at)->node, node.ptr, node.len);
        b->n_pairs++;
    }
    (*at)->seen = now;
}

static void hear_lane(struct source_book *b, const struct wire_hello *hello, pr_mono now)
{
    uint64_t key = lane_key(hello->boot_id, hello->lane);
    struct lane_sources *l = pr_map_get(&b->lanes, key);
    if (l == NULL && hello->n_sources == 0)
        return;
    if (l == NULL) {
        drop_stale_lanes(b, now);
        if (pr_map_count(&b->lanes) >= LANES_MAX)
            return;
        l = pr_new(struct lane_sources);
        (void)pr_map_put(&b->lanes, key, l);
    }
    l->seen = now;
    if (hello->n_sources == 0 && hello->sources_digest != 0)
        return;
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
    if (l == NULL) /* its link is idle */
        l = pr_map_get(&b->lanes, lane_key(boot_id, 0));
    if (l != NULL)
        pr_buf_add(out, pr_buf_slice(&l->names));
    pthread_mutex_unlock(&b->lock);
}

void sched_source_book_hear(struct source_book *b, const struct wire_hello *hello, pr_mono now)
{
    if (b == NULL || hello->role != WIRE_ROLE_DELIVERER)
        return;
    pthread_mutex_lock(&b->lock);
    hear_lane(b, hello, now);
    if (now.ms >= b->next_sweep.ms) {
        b->next_sweep = pr_mono_add(now, SWEEP_MS);
        drop_stale(b, now);
    }
    for (size_t i = 0; i < hello->n_sources; i++)
        if (pr_slice_starts(hello->sources[i], PR_SLICE_LIT("!")))
            withdraw(b, pr_slice_from(hello->sources[i], 1), hello->node_id, now);
        else
            offer(b, hello->sources[i], hello->node_id, now);
    pthread_mutex_unlock(&b->lock);
}

static const struct pair *first_pair(const struct source_book *b, struct pr_slice name)
{
    const struct source *s = pr_map_get_str(&b->sources, name);
    return s == NULL ? NULL : s->first;
}

bool sched_source_book_has(struct source_book *b, struct pr_slice source, pr_mono now)
{
    pthread_mutex_lock(&b->lock);
    bool found = pr_mono_since(now, b->born) < SOURCE_LEARN_MS && pr_map_get_str(&b->withdrawn, source) == NULL;
    for (const struct pair *p = first_pair(b, source); p != NULL && !found; p = p->next)
        found = is_fresh(p, now);
    pthread_mutex_unlock(&b->lock);
    return found;
}

void sched_source_book_collect(struct source_book *b, struct pr_slice source, pr_mono now, struct pr_map *processes)
{
    pthread_mutex_lock(&b->lock);
    for (const struct pair *p = first_pair(b, source); p != NULL && pr_map_count(processes) < 2; p = p->next)
        if (is_fresh(p, now))
            (void)pr_map_put_str(processes, pr_slice(p->node, p->len), b);
    pthread_mutex_unlock(&b->lock);
}

/* What follows the slash distinguishes deliverers with the same name. */
static struct pr_slice host_of(const struct pair *p)
{
    return pr_slice_cut(pr_slice(p->node, p->len), '/', &(struct pr_slice){0});
}

static bool is_last_of_host(const struct pair *p, pr_mono now)
{
    for (const struct pair *q = p->next; q != NULL; q = q->next)
        if (is_fresh(q, now) && pr_slice_eq(host_of(q), host_of(p)))
            return false;
    return true;
}

void sched_source_book_deliverers(struct source_book *b, struct pr_slice source, pr_mono now,
                                  void (*fn)(void *data, struct pr_slice deliverer), void *data)
{
    pthread_mutex_lock(&b->lock);
    for (const struct pair *p = first_pair(b, source); p != NULL; p = p->next)
        if (is_fresh(p, now) && is_last_of_host(p, now))
            fn(data, host_of(p));
    pthread_mutex_unlock(&b->lock);
}
