#include "scheduler/api/destinations/largest.h"

#include <stdlib.h>

#include "common/base/alloc.h"
#include "scheduler/api/api.h"

enum { FEW = 10000 };

bool sched_largest_pays(struct node *n, uint64_t top)
{
    size_t all = 0;
    REPLICAS_EACH(s, &n->replicas) {
        struct sched_shard_view v;
        sched_shard_view(n->replicas.of[s], &v);
        all += v.sched.destinations;
    }
    return all > FEW && top < all / 4;
}

/* Sums by destination: its mail is in several shards, and has a path there for each source. Open addressing. */
struct sums {
    struct admin_size *slots; /* rows 0: free */
    size_t mask;
};

static void sums_init(struct sums *t, size_t most)
{
    size_t cap = 16;
    while (cap < most * 2)
        cap *= 2;
    t->slots = pr_calloc(cap, sizeof *t->slots);
    t->mask = cap - 1;
}

static void sums_add(struct sums *t, const struct admin_size *a)
{
    size_t i = a->destination & t->mask;
    while (t->slots[i].rows != 0 && t->slots[i].destination != a->destination)
        i = (i + 1) & t->mask;
    t->slots[i].destination = a->destination;
    t->slots[i].rows += a->rows;
}

static int compare(const struct admin_size *a, const struct admin_size *b)
{
    return a->rows != b->rows ? (a->rows > b->rows) - (a->rows < b->rows)
                              : (a->destination > b->destination) - (a->destination < b->destination);
}

/* A heap whose first element is the least. */
static void sink(struct admin_size *heap, size_t n, size_t i)
{
    for (size_t child; (child = 2 * i + 1) < n; i = child) {
        child += child + 1 < n && compare(&heap[child + 1], &heap[child]) < 0;
        if (compare(&heap[i], &heap[child]) <= 0)
            return;
        struct admin_size x = heap[i];
        heap[i] = heap[child];
        heap[child] = x;
    }
}

static int by_hash(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static void choose(const struct sums *t, size_t top, struct largest *ret)
{
    struct admin_size *heap = pr_calloc(top + 1, sizeof *heap);
    size_t n = 0;
    for (size_t i = 0; i <= t->mask; i++) {
        if (t->slots[i].rows == 0)
            continue;
        if (n < top) {
            heap[n++] = t->slots[i];
            for (size_t k = n / 2; n == top && k > 0; k--)
                sink(heap, n, k - 1);
        } else if (top > 0 && compare(&t->slots[i], &heap[0]) > 0) {
            heap[0] = t->slots[i];
            sink(heap, n, 0);
        }
    }
    ret->hashes = pr_calloc(n + 1, sizeof *ret->hashes);
    ret->n = n;
    for (size_t i = 0; i < n; i++)
        ret->hashes[i] = heap[i].destination;
    qsort(ret->hashes, n, sizeof *ret->hashes, by_hash);
    pr_free(heap);
}

/* Asks all shards at once. The sizes of a shard that this node has just lost are missing. */
static int ask(struct node *n, enum admin_flows flows, struct admin_request **requests, size_t *ret_all)
{
    int failed = 0;
    *ret_all = 0;
    for (uint32_t s = 0; s < n->replicas.end && failed == 0; s++) {
        if (!sched_api_holds(n, s))
            continue;
        requests[s] = sched_admin_request_new(ADMIN_DESTINATIONS);
        requests[s]->listing.sizes_only = true;
        requests[s]->listing.flows = flows;
        failed = sched_admin_request_start(n->replicas.of[s], requests[s]);
    }
    for (uint32_t s = 0; s < n->replicas.end && failed == 0; s++) {
        int rc = requests[s] == NULL ? PR_ENOTLEADER : sched_admin_request_wait(requests[s], API_TIMEOUT_MS);
        if (rc == 0)
            *ret_all += requests[s]->listing.n_sizes;
        else if (requests[s] != NULL && (rc != PR_ENOTLEADER || n->join == NULL))
            failed = rc;
        if (rc != 0) { /* it may hold a part of its sizes */
            sched_admin_request_unref(requests[s]);
            requests[s] = NULL;
        }
    }
    return failed;
}

static void choose_from(struct admin_request *const *requests, size_t all, size_t top, struct largest *ret)
{
    enum { AHEAD = 16 };
    struct sums t;
    sums_init(&t, all);
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++)
        for (size_t i = 0; requests[s] != NULL && i < requests[s]->listing.n_sizes; i++) {
            if (i + AHEAD < requests[s]->listing.n_sizes)
                __builtin_prefetch(&t.slots[requests[s]->listing.sizes[i + AHEAD].destination & t.mask]);
            sums_add(&t, &requests[s]->listing.sizes[i]);
        }
    choose(&t, top, ret);
    pr_free(t.slots);
}

int sched_largest_choose(struct node *n, size_t top, struct largest *ret)
{
    struct admin_request *requests[WIRE_SHARDS_MAX] = {NULL};
    size_t all;
    int rc = ask(n, ADMIN_NO_FLOWS, requests, &all);
    *ret = (struct largest){.hashes = NULL};
    if (rc == 0)
        choose_from(requests, all, top, ret);
    for (uint32_t s = 0; s < n->replicas.end; s++)
        sched_admin_request_unref(requests[s]);
    return rc;
}

static void add_mail(struct largest_mail *l, const struct largest *chosen, uint32_t shard, const struct admin_request *r)
{
    for (size_t i = 0; i < r->listing.n_sizes; i++) {
        const struct admin_size *f = &r->listing.sizes[i];
        const uint64_t *at = bsearch(&f->destination, chosen->hashes, chosen->n, sizeof *at, by_hash);
        if (at == NULL)
            continue;
        struct largest_destination *d = &l->destinations[at - chosen->hashes];
        if ((d->n_flows & (d->n_flows - 1)) == 0)
            d->flows = pr_realloc(d->flows, PR_MAX(d->n_flows * 2, (size_t)1) * sizeof *d->flows);
        d->flows[d->n_flows++] = (struct largest_flow){shard, f->flow, f->rows};
        d->rows += f->rows;
    }
    for (size_t i = 0; i < QREAD_SHAPE_BUCKETS; i++)
        l->by_age[i] += r->listing.by_age[i];
    l->rows += r->listing.rows;
    l->counted = l->counted && r->listing.counted;
}

static int by_rows(const void *a, const void *b)
{
    const struct largest_destination *x = a, *y = b;
    return (x->rows > y->rows) - (x->rows < y->rows);
}

int sched_largest_mail(struct node *n, size_t top, enum admin_flows by, struct largest_mail *ret)
{
    struct admin_request *requests[WIRE_SHARDS_MAX] = {NULL};
    struct largest chosen = {.hashes = NULL};
    size_t all;
    int rc = ask(n, by, requests, &all);
    if (rc == 0)
        choose_from(requests, all, top, &chosen);
    *ret = (struct largest_mail){.destinations = pr_calloc(chosen.n, sizeof *ret->destinations), .n = chosen.n, .counted = true};
    for (uint32_t s = 0; s < n->replicas.end; s++) {
        if (rc == 0 && requests[s] != NULL)
            add_mail(ret, &chosen, s, requests[s]);
        sched_admin_request_unref(requests[s]);
    }
    qsort(ret->destinations, ret->n, sizeof *ret->destinations, by_rows);
    sched_largest_fini(&chosen);
    return rc;
}

void sched_largest_mail_fini(struct largest_mail *l)
{
    for (size_t i = 0; i < l->n; i++)
        pr_free(l->destinations[i].flows);
    pr_free(l->destinations);
    *l = (struct largest_mail){.n = 0};
}

void sched_largest_add(struct largest *l, struct pr_slice destination)
{
    l->hashes = pr_realloc(l->hashes, (l->n + 1) * sizeof *l->hashes);
    l->hashes[l->n++] = sched_admin_hash(destination);
    qsort(l->hashes, l->n, sizeof *l->hashes, by_hash);
}

bool sched_largest_has(const struct largest *l, struct pr_slice destination)
{
    uint64_t hash = sched_admin_hash(destination);
    return l->n > 0 && bsearch(&hash, l->hashes, l->n, sizeof hash, by_hash) != NULL;
}

void sched_largest_fini(struct largest *l)
{
    pr_free(l->hashes);
    *l = (struct largest){.hashes = NULL};
}
