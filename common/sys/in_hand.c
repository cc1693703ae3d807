#include "common/sys/in_hand.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/broker.h"

struct kept {
    struct in_hand_work work;
    uint64_t ends;
};

/* Layout of the file. A file with another mark is cleared. */
struct page {
    uint64_t mark;
    struct in_hand_work slots[IN_HAND_SLOTS];
    struct kept kept[IN_HAND_KEPT];
};
static const uint64_t MARK = 0x31646e6168727000ULL;

struct in_hand {
    struct page *page;
    pthread_mutex_t lock; /* guards page->kept */
    atomic_uint n_kept;   /* usually 0, and then no lock is taken */
};

static bool same(const struct in_hand_work *a, const struct in_hand_work *b)
{
    return a->kind == b->kind && a->a == b->a && a->b == b->b;
}

static struct kept *in_hand_find(struct in_hand *h, const struct in_hand_work *w)
{
    for (size_t i = 0; i < IN_HAND_KEPT; i++)
        if (same(&h->page->kept[i].work, w))
            return &h->page->kept[i];
    return NULL;
}

static void drop(struct in_hand *h, struct kept *k)
{
    *k = (struct kept){.ends = 0};
    atomic_fetch_sub(&h->n_kept, 1);
}

/* Finds or makes the entry of this work; a full table gives up the entry with the fewest ends. */
static struct kept *place(struct in_hand *h, const struct in_hand_work *w)
{
    struct kept *k = in_hand_find(h, w), *least = &h->page->kept[0];
    if (k != NULL)
        return k;
    for (size_t i = 1; i < IN_HAND_KEPT; i++)
        if (h->page->kept[i].ends < least->ends)
            least = &h->page->kept[i];
    if (least->work.kind == 0)
        atomic_fetch_add(&h->n_kept, 1);
    *least = (struct kept){.work = *w};
    return least;
}

static void *map(const char *path)
{
    int fd = pr_open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    void *p = MAP_FAILED;
    /* Allocates the blocks: writing to a sparse mapping on a full disk would kill the process. */
    if (fd >= 0 && posix_fallocate(fd, 0, sizeof(struct page)) == 0)
        p = mmap(NULL, sizeof(struct page), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (fd >= 0)
        (void)close(fd);
    return p != MAP_FAILED ? p : NULL;
}

struct in_hand *pr_in_hand_open(const char *path)
{
    struct in_hand *h = pr_new(struct in_hand);
    pthread_mutex_init(&h->lock, NULL);
    h->page = map(path);
    if (h->page == NULL)
        h->page = mmap(NULL, sizeof(struct page), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (h->page == MAP_FAILED) {
        pthread_mutex_destroy(&h->lock);
        pr_free(h);
        return NULL;
    }
    if (h->page->mark != MARK) {
        memset(h->page, 0, sizeof *h->page);
        h->page->mark = MARK;
    }
    for (size_t i = 0; i < IN_HAND_KEPT; i++)
        atomic_fetch_add(&h->n_kept, h->page->kept[i].work.kind != 0);
    for (size_t i = 0; i < IN_HAND_SLOTS; i++) {
        struct in_hand_work w = h->page->slots[i];
        h->page->slots[i] = (struct in_hand_work){.kind = 0};
        if (w.kind != 0)
            place(h, &w)->ends++;
    }
    return h;
}

void pr_in_hand_close(struct in_hand *h)
{
    if (h == NULL)
        return;
    (void)munmap(h->page, sizeof *h->page);
    pthread_mutex_destroy(&h->lock);
    pr_free(h);
}

static void in_hand_put(struct in_hand *h, unsigned slot, struct in_hand_work w)
{
    h->page->slots[slot % IN_HAND_SLOTS] = w;
    atomic_signal_fence(memory_order_seq_cst); /* the note must be written before the work, which may crash */
}

struct in_hand_work pr_in_hand_take(struct in_hand *h, unsigned slot, struct in_hand_work w)
{
    if (h == NULL)
        return w;
    struct in_hand_work before = h->page->slots[slot % IN_HAND_SLOTS];
    in_hand_put(h, slot, w);
    return before;
}

void pr_in_hand_leave(struct in_hand *h, unsigned slot, struct in_hand_work before)
{
    if (h != NULL)
        in_hand_put(h, slot, before);
}

void pr_in_hand_back(struct in_hand *h, unsigned slot, struct in_hand_work before)
{
    if (h == NULL)
        return;
    struct in_hand_work done = h->page->slots[slot % IN_HAND_SLOTS];
    in_hand_put(h, slot, before);
    if (atomic_load_explicit(&h->n_kept, memory_order_relaxed) == 0)
        return;
    pthread_mutex_lock(&h->lock);
    struct kept *k = done.kind == 0 ? NULL : in_hand_find(h, &done);
    if (k != NULL && k->ends < IN_HAND_ENDS)
        drop(h, k);
    pthread_mutex_unlock(&h->lock);
}

bool pr_in_hand_harmful(struct in_hand *h, struct in_hand_work w)
{
    if (h == NULL || atomic_load_explicit(&h->n_kept, memory_order_relaxed) == 0)
        return false;
    pthread_mutex_lock(&h->lock);
    const struct kept *k = in_hand_find(h, &w);
    bool yes = k != NULL && k->ends >= IN_HAND_ENDS;
    pthread_mutex_unlock(&h->lock);
    return yes;
}

void pr_in_hand_blame(struct in_hand *h, struct in_hand_work w)
{
    if (h == NULL)
        return;
    pthread_mutex_lock(&h->lock);
    place(h, &w)->ends = IN_HAND_ENDS;
    pthread_mutex_unlock(&h->lock);
}

void pr_in_hand_forgive(struct in_hand *h, struct in_hand_work w)
{
    if (h == NULL)
        return;
    pthread_mutex_lock(&h->lock);
    struct kept *k = in_hand_find(h, &w);
    if (k != NULL)
        drop(h, k);
    pthread_mutex_unlock(&h->lock);
}

size_t pr_in_hand_list(struct in_hand *h, struct in_hand_work out[IN_HAND_KEPT])
{
    size_t n = 0;
    if (h == NULL)
        return 0;
    pthread_mutex_lock(&h->lock);
    for (size_t i = 0; i < IN_HAND_KEPT; i++)
        if (h->page->kept[i].ends >= IN_HAND_ENDS)
            out[n++] = h->page->kept[i].work;
    pthread_mutex_unlock(&h->lock);
    return n;
}
