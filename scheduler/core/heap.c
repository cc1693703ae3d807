/* Pairing heap: insertion is O(1), removal O(log n) amortised, nothing is allocated. `prev` is the left sibling, or the
 * parent for a leftmost child. */
#include "scheduler/core/internal.h"

/* With an empty ring, the cursor is at or just before the next message. A flow that was never read goes last, or the
 * first job would wait until all such flows were read. */
static uint64_t next_message(const struct flow *f)
{
    if (f->ring_n > 0)
        return pr_list_entry(f->ring.next, const struct job, link)->key.msg_id;
    return f->cursor.due_ms == 0 ? UINT64_MAX : f->cursor.msg_id;
}

static bool goes_before(const struct flow *a, const struct flow *b)
{
    return a->heap_due != b->heap_due ? a->heap_due < b->heap_due : next_message(a) < next_message(b);
}

static struct flow *meld(struct flow *a, struct flow *b)
{
    if (a == NULL)
        return b;
    if (b == NULL)
        return a;
    if (goes_before(b, a)) {
        struct flow *t = a;
        a = b;
        b = t;
    }
    b->prev = a;
    b->next = a->child;
    if (a->child != NULL)
        a->child->prev = b;
    a->child = b;
    a->next = a->prev = NULL;
    return a;
}

void sched_heap_insert(struct campaign *c, struct flow *f, uint64_t due)
{
    f->heap_due = due;
    f->child = f->next = f->prev = NULL;
    c->root = meld(c->root, f);
}

/* Two passes: merges pairs from left to right, then the results from right to left (linked by `prev`). */
static struct flow *merge_siblings(struct flow *f)
{
    struct flow *done = NULL, *root = NULL;
    while (f != NULL) {
        struct flow *a = f, *b = f->next, *rest = b == NULL ? NULL : b->next;
        a->next = a->prev = NULL;
        if (b != NULL)
            b->next = b->prev = NULL;
        a = meld(a, b);
        a->prev = done;
        done = a;
        f = rest;
    }
    while (done != NULL) {
        struct flow *left = done->prev;
        done->prev = NULL;
        root = meld(root, done);
        done = left;
    }
    return root;
}

void sched_heap_remove(struct campaign *c, struct flow *f)
{
    struct flow *children = merge_siblings(f->child);
    if (f == c->root) {
        c->root = children;
    } else {
        if (f->prev->child == f)
            f->prev->child = f->next;
        else
            f->prev->next = f->next;
        if (f->next != NULL)
            f->next->prev = f->prev;
        c->root = meld(c->root, children);
    }
    f->child = f->next = f->prev = NULL;
}

void sched_heap_reorder(struct flow *f)
{
    if (!f->in_heap)
        return;
    sched_heap_remove(f->campaign, f);
    sched_heap_insert(f->campaign, f, f->heap_due);
}
