#include "scheduler/objective/waits.h"

#include <stdbool.h>
#include <string.h>

#include "common/base/array.h"

enum { PAGE_S = 60 };

struct waits_page {
    uint64_t start_s, sum;
    uint32_t messages[PAGE_S];
};

/* The first page that ends after that second. */
static size_t find_page(const struct waits *w, uint64_t at_s)
{
    size_t low = 0, high = w->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (w->pages[middle]->start_s + PAGE_S <= at_s)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool covers(const struct waits *w, size_t i, uint64_t at_s) { return i < w->n && w->pages[i]->start_s <= at_s; }

void sched_waits_add(struct waits *w, uint64_t due_s)
{
    size_t i = find_page(w, due_s);
    if (!covers(w, i, due_s)) {
        PR_ARRAY_GROW(w->pages, w->n, w->cap, 16);
        memmove((void *)&w->pages[i + 1], (void *)&w->pages[i], (w->n - i) * sizeof(struct waits_page *));
        w->n++;
        w->pages[i] = pr_new(struct waits_page);
        w->pages[i]->start_s = due_s - due_s % PAGE_S;
    }
    w->pages[i]->messages[due_s % PAGE_S]++;
    w->pages[i]->sum++;
}

void sched_waits_remove(struct waits *w, uint64_t due_s)
{
    size_t i = find_page(w, due_s);
    if (!covers(w, i, due_s) || w->pages[i]->messages[due_s % PAGE_S] == 0)
        return; /* a damaged store may have hidden it, and that must not stop the process */
    w->pages[i]->messages[due_s % PAGE_S]--;
    if (--w->pages[i]->sum > 0)
        return;
    pr_free(w->pages[i]);
    w->n--;
    memmove((void *)&w->pages[i], (void *)&w->pages[i + 1], (w->n - i) * sizeof(struct waits_page *));
}

uint64_t sched_waits_count(const struct waits *w, uint64_t from_s, uint64_t until_s)
{
    uint64_t sum = 0;
    for (size_t i = find_page(w, from_s); i < w->n && w->pages[i]->start_s < until_s; i++) {
        const struct waits_page *p = w->pages[i];
        for (uint64_t at = PR_MAX(from_s, p->start_s); at < PR_MIN(until_s, p->start_s + PAGE_S); at++)
            sum += p->messages[at % PAGE_S];
    }
    return sum;
}

uint64_t sched_waits_first_s(const struct waits *w)
{
    for (unsigned i = 0; w->n > 0 && i < PAGE_S; i++)
        if (w->pages[0]->messages[i] > 0)
            return w->pages[0]->start_s + i;
    return UINT64_MAX;
}

void sched_waits_fini(struct waits *w)
{
    for (size_t i = 0; i < w->n; i++)
        pr_free(w->pages[i]);
    pr_free((void *)w->pages);
    *w = (struct waits){0};
}
