/* A filter cannot forget. So when most of the indexed mail has left, or messages have been readdressed, a pass reads
 * the blocks again, and joins those that have become small. */
#include "scheduler/storage/queue_index/queue_index.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/base/array.h"
#include "scheduler/storage/queue_index/block.h"

struct place {
    uint64_t last; /* it begins after the last id of the one before */
    struct queue_block *block;
    bool outdated;
};

struct queue_index {
    struct stage *stage;
    pthread_mutex_t lock; /* for changing the places and their blocks, and for reading them on other threads */
    struct place *places;
    size_t n, cap;
    uint64_t messages; /* of all blocks, when they were read */
    size_t n_outdated, cursor;
};

struct queue_index *pr_queue_index_new(struct stage *stage)
{
    struct queue_index *x = pr_new(struct queue_index);
    x->stage = stage;
    (void)pthread_mutex_init(&x->lock, NULL);
    return x;
}

void pr_queue_index_clear(struct queue_index *x)
{
    (void)pthread_mutex_lock(&x->lock);
    for (size_t i = 0; i < x->n; i++)
        pr_free(x->places[i].block);
    pr_free(x->places);
    x->places = NULL;
    x->n = x->cap = x->n_outdated = x->cursor = 0;
    x->messages = 0;
    (void)pthread_mutex_unlock(&x->lock);
}

void pr_queue_index_free(struct queue_index *x)
{
    if (x == NULL)
        return;
    pr_queue_index_clear(x);
    (void)pthread_mutex_destroy(&x->lock);
    pr_free(x);
}

static uint64_t start_of(const struct queue_index *x, size_t i) { return i == 0 ? 0 : x->places[i - 1].last; }

/* The place that has the first id above `after`; n: none. */
static size_t find_after(const struct queue_index *x, uint64_t after)
{
    size_t low = 0, high = x->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (x->places[middle].last <= after)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct id_range pr_queue_index_next(struct queue_index *x, const struct index_keys *keys, uint64_t after)
{
    if (keys->n == 0)
        return (struct id_range){after, UINT64_MAX};
    (void)pthread_mutex_lock(&x->lock);
    size_t i = find_after(x, after);
    while (i < x->n && !pr_queue_block_has(x->places[i].block, keys))
        i++;
    const struct id_range r = {PR_MAX(after, start_of(x, i)), i < x->n ? x->places[i].last : UINT64_MAX};
    (void)pthread_mutex_unlock(&x->lock);
    return r;
}

/* ---- changing ---- */

static void outdate(struct queue_index *x, size_t i)
{
    x->n_outdated += !x->places[i].outdated;
    x->places[i].outdated = true;
}

void pr_queue_index_note(void *index, uint64_t msg_id, enum fsm_edit edit)
{
    struct queue_index *x = index;
    size_t i = find_after(x, msg_id - 1);
    if (i == x->n)
        return;
    (void)pthread_mutex_lock(&x->lock);
    pr_queue_block_edit(x->places[i].block, edit);
    (void)pthread_mutex_unlock(&x->lock);
    if (edit != FSM_EDIT_HELD)
        outdate(x, i);
}

/* Takes the block. i may be n. */
static void put(struct queue_index *x, size_t i, uint64_t last, struct queue_block *b)
{
    (void)pthread_mutex_lock(&x->lock);
    if (i == x->n) {
        PR_ARRAY_GROW(x->places, x->n, x->cap, 16);
        x->n++;
    } else {
        x->messages -= x->places[i].block->n_messages;
        x->n_outdated -= x->places[i].outdated;
        pr_free(x->places[i].block);
    }
    x->messages += b->n_messages;
    x->places[i] = (struct place){last, b, false};
    if (i > 0 && pr_queue_block_merge(x->places[i - 1].block, b)) {
        x->places[i - 1].last = last;
        pr_free(b);
        memmove(x->places + i, x->places + i + 1, (--x->n - i) * sizeof *x->places);
    }
    (void)pthread_mutex_unlock(&x->lock);
}

static void read_place(struct queue_index *x, size_t i, uint64_t last)
{
    struct queue_block *b = pr_new(struct queue_block);
    put(x, i, pr_queue_block_read(b, x->stage, (struct id_range){start_of(x, i), last}, i < x->n), b);
}

static void read_outdated(struct queue_index *x)
{
    while (x->cursor >= x->n || !x->places[x->cursor].outdated)
        x->cursor = x->cursor >= x->n ? 0 : x->cursor + 1;
    read_place(x, x->cursor, x->places[x->cursor].last);
}

bool pr_queue_index_step(struct queue_index *x, uint64_t last_id, uint64_t queued)
{
    if (queued == 0) {
        if (start_of(x, x->n) < last_id || x->messages > 0) {
            pr_queue_index_clear(x);
            put(x, 0, last_id, pr_new(struct queue_block));
        }
        return false;
    }
    if (start_of(x, x->n) < last_id) {
        read_place(x, x->n, last_id);
        return true;
    }
    if (x->n_outdated == 0 && x->messages > 2 * queued + QUEUE_INDEX_BLOCK) {
        for (size_t i = 0; i < x->n; i++)
            outdate(x, i);
        x->cursor = 0;
    }
    if (x->n_outdated == 0)
        return false;
    read_outdated(x);
    return true;
}
