#include <pthread.h>

#include "common/base/alloc.h"
#include "ingress/shell/milter/milter_pool.h"

struct entry {
    char *milter, *why;
    uint64_t threads; /* bits of those that it does not answer */
};

struct milter_board {
    pthread_mutex_t lock;
    struct entry *entries;
    size_t n;
};

struct milter_board *ing_milter_board_new(void)
{
    struct milter_board *b = pr_new(struct milter_board);
    pthread_mutex_init(&b->lock, NULL);
    return b;
}

void ing_milter_board_free(struct milter_board *b)
{
    if (b == NULL)
        return;
    for (size_t i = 0; i < b->n; i++) {
        pr_free(b->entries[i].milter);
        pr_free(b->entries[i].why);
    }
    pr_free(b->entries);
    pthread_mutex_destroy(&b->lock);
    pr_free(b);
}

static struct entry *find(struct milter_board *b, const char *milter)
{
    for (size_t i = 0; i < b->n; i++)
        if (strcmp(b->entries[i].milter, milter) == 0)
            return &b->entries[i];
    b->entries = pr_realloc(b->entries, (b->n + 1) * sizeof *b->entries);
    b->entries[b->n] = (struct entry){.milter = pr_strdup(milter)};
    return &b->entries[b->n++];
}

void ing_milter_board_set(struct milter_board *b, uint32_t thread, const char *milter, const char *why)
{
    uint64_t bit = 1ULL << (thread % 64);
    pthread_mutex_lock(&b->lock);
    struct entry *e = find(b, milter);
    e->threads = why == NULL ? e->threads & ~bit : e->threads | bit;
    if (why != NULL) {
        pr_free(e->why);
        e->why = pr_strdup(why);
    }
    pthread_mutex_unlock(&b->lock);
}

void ing_milter_board_text(struct milter_board *b, struct pr_buf *out)
{
    pthread_mutex_lock(&b->lock);
    for (size_t i = 0; i < b->n; i++)
        if (b->entries[i].threads != 0)
            pr_buf_printf(out, "%s%s: %s", out->len > 0 ? ", " : "without ", b->entries[i].milter, b->entries[i].why);
    pthread_mutex_unlock(&b->lock);
}
