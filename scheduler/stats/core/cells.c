#include "scheduler/stats/core/cells.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/map.h"
#include "scheduler/stats/core/figures.h"
#include "scheduler/stats/core/precedence.h"
#include "scheduler/stats/core/varint.h"

enum {
    UNSORTED_MIN = 65536,
    CELL_HEAD_MAX = 6,
    CELL_HEAD_USUAL = 3,
    COMPLAINT_WEIGHT = 1000, /* one complaint in so many messages already matters */
};

static void append(struct stats_cells *t, struct stats_cell cell)
{
    char *copy = pr_arena_alloc(&t->arena, cell.key.len + cell.figures.len);
    memcpy(copy, cell.key.ptr, cell.key.len);
    memcpy(copy + cell.key.len, cell.figures.ptr, cell.figures.len);
    PR_ARRAY_GROW(t->items, t->n, t->cap, 64);
    t->items[t->n++] = (struct stats_cell){{copy, cell.key.len}, {copy + cell.key.len, cell.figures.len}};
    t->bytes += CELL_HEAD_MAX + cell.key.len + cell.figures.len;
}

void sched_stats_cells_add(struct stats_cells *t, struct stats_cell cell)
{
    if (cell.figures.len == 0)
        return;
    append(t, cell);
    if (t->n > 2 * t->sorted + UNSORTED_MIN)
        sched_stats_cells_sort(t);
}

void sched_stats_cells_add_fact(struct stats_cells *t, const struct stats_fact *fact, struct pr_slice figures,
                                struct pr_buf *scratch)
{
    for (unsigned c = 0; c < STATS_CUBES; c++) {
        if (sched_stats_cubes[c].subject != fact->subject)
            continue;
        sched_stats_key(c, &fact->names, sched_stats_cubes[c].n, scratch);
        sched_stats_cells_add(t, (struct stats_cell){pr_buf_slice(scratch), figures});
    }
}

static int by_key(const void *a, const void *b)
{
    return pr_slice_cmp(((const struct stats_cell *)a)->key, ((const struct stats_cell *)b)->key);
}

void sched_stats_cells_sort(struct stats_cells *t)
{
    if (t->sorted == t->n)
        return;
    struct stats_cells sums = {0};
    struct pr_buf scratch[2] = {0};
    qsort(t->items + t->sorted, t->n - t->sorted, sizeof *t->items, by_key);
    for (size_t old = 0, added = t->sorted; old < t->sorted || added < t->n;) {
        bool is_old = added == t->n || (old < t->sorted && by_key(&t->items[old], &t->items[added]) <= 0);
        struct stats_cell sum = t->items[is_old ? old++ : added++];
        for (; added < t->n && pr_slice_eq(t->items[added].key, sum.key); added++) {
            struct pr_buf *to = &scratch[added % 2];
            pr_buf_clear(to);
            sched_stats_figures_merge(sum.figures, t->items[added].figures, to);
            sum.figures = pr_buf_slice(to);
        }
        if (sum.figures.len > 0)
            append(&sums, sum);
    }
    pr_buf_fini(&scratch[0]);
    pr_buf_fini(&scratch[1]);
    sched_stats_cells_fini(t);
    *t = sums;
    t->sorted = t->n;
}

void sched_stats_cells_fini(struct stats_cells *t)
{
    pr_free(t->items);
    pr_arena_fini(&t->arena);
    *t = (struct stats_cells){0};
}

/* ---- pages ---- */

static size_t shared_octets(struct pr_slice a, struct pr_slice b)
{
    size_t n = 0;
    while (n < a.len && n < b.len && a.ptr[n] == b.ptr[n])
        n++;
    return n;
}

size_t sched_stats_cells_page(const struct stats_cells *t, size_t from, size_t bytes, struct pr_buf *out)
{
    size_t i = from;
    for (pr_buf_clear(out); i < t->n && out->len < bytes; i++) {
        const struct stats_cell *c = &t->items[i];
        size_t shared = i == from ? 0 : shared_octets(c[-1].key, c->key);
        stats_varint_put(out, shared);
        stats_varint_put(out, c->key.len - shared);
        stats_varint_put(out, c->figures.len);
        pr_buf_add(out, pr_slice_from(c->key, shared));
        pr_buf_add(out, c->figures);
    }
    return i;
}

int sched_stats_pages_read(struct pr_slice pages, struct pr_slice prefix, stats_cell_fn fn, void *data)
{
    char octets[STATS_KEY_MAX];
    struct pr_slice key = {octets, 0};
    bool wanted = true;
    while (pages.len > 0) {
        uint64_t shared, rest, figures;
        if (!stats_varint_get(&pages, &shared) || !stats_varint_get(&pages, &rest) ||
            !stats_varint_get(&pages, &figures) || shared > key.len || rest > sizeof octets - shared ||
            rest > pages.len || figures > pages.len - rest)
            return PR_ECORRUPT;
        memmove(octets + shared, pages.ptr, rest); /* gcc would turn memcpy into an instruction that is slow to start */
        key.len = shared + rest;
        if (shared < prefix.len)
            wanted = pr_slice_starts(key, prefix);
        if (wanted && !fn(data, (struct stats_cell){key, {pages.ptr + rest, figures}}))
            return PR_ECORRUPT;
        pages = pr_slice_from(pages, rest + figures);
    }
    return 0;
}

/* ---- the bound ---- */

struct refusal_owner {
    uint64_t tenant;
    size_t cells;
};

/* The text of a refusal is stored once. It is charged to the tenant with the fewest refusals among those that have it.
 */
static void find_owners(const struct stats_cell *cells, size_t n, struct pr_arena *arena, struct pr_map *ret)
{
    struct stats_names names = {0};
    struct pr_slice rest;
    for (size_t i = 0, end = 0; i < n;) {
        struct pr_slice tenant = pr_slice_cut(pr_slice_from(cells[i].key, 1), '\0', &rest);
        while (end < n && pr_slice_eq(pr_slice_cut(pr_slice_from(cells[end].key, 1), '\0', &rest), tenant))
            end++;
        struct refusal_owner *owner = pr_arena_alloc(arena, sizeof *owner);
        *owner = (struct refusal_owner){pr_hash(tenant, 0), end - i};
        for (; i < end; i++) {
            (void)sched_stats_key_read(cells[i].key, &names);
            uint64_t refusal = pr_hash(names.of[STATS_REFUSAL], 0);
            const struct refusal_owner *other = pr_map_get(ret, refusal);
            if (other == NULL || owner->cells < other->cells)
                (void)pr_map_put(ret, refusal, owner);
        }
    }
}

/* Without owners the key is that of a fact. */
static uint64_t tenant_of(struct pr_slice key, const struct pr_map *owners)
{
    struct stats_fact fact = {0};
    (void)(owners == NULL ? sched_stats_fact_read(key, &fact) : sched_stats_key_read(key, &fact.names));
    struct pr_slice tenant = fact.names.of[STATS_TENANT], refusal = fact.names.of[STATS_REFUSAL];
    if (tenant.len > 0)
        return pr_hash(tenant, 0);
    const struct refusal_owner *owner =
        owners == NULL || refusal.len == 0 ? NULL : pr_map_get(owners, pr_hash(refusal, 0));
    return owner == NULL ? 0 : owner->tenant;
}

/* What the cells take whose rank is below `keep`; without ranks, all. */
static uint64_t stored_bytes(const struct stats_cell *cells, size_t n, const size_t *ranks, size_t keep)
{
    struct pr_slice before = {0};
    uint64_t sum = 0;
    for (size_t i = 0; i < n; i++) {
        if (ranks != NULL && ranks[i] >= keep)
            continue;
        sum += CELL_HEAD_USUAL + cells[i].key.len - shared_octets(before, cells[i].key) + cells[i].figures.len;
        before = cells[i].key;
    }
    return sum;
}

/* Empties the figures of those that go. A cell's size depends on its neighbour, so the number that stay is searched. */
static void trim_cube(struct stats_cell *cells, size_t n, uint64_t max_bytes, const struct pr_map *owners)
{
    struct stats_candidate *order = pr_calloc(n, sizeof *order);
    size_t *ranks = pr_calloc(n, sizeof *ranks);
    for (size_t i = 0; i < n; i++) {
        uint64_t complaints = sched_stats_figures_weight(cells[i].figures, 1U << STATS_COMPLAINED);
        size_t shared = i == 0 ? 0 : shared_octets(cells[i - 1].key, cells[i].key);
        order[i] = (struct stats_candidate){
            .tenant = tenant_of(cells[i].key, owners),
            .weight = sched_stats_figures_weight(cells[i].figures, ~0U) + complaints * COMPLAINT_WEIGHT,
            .cost = (uint32_t)(CELL_HEAD_USUAL + cells[i].key.len - shared + cells[i].figures.len),
            .index = (uint32_t)i};
    }
    sched_stats_precedence(order, n);
    for (size_t i = 0; i < n; i++)
        ranks[order[i].index] = i;
    size_t fits = 0;
    for (size_t too_many = n; too_many - fits > 1 + fits / 64;) {
        size_t middle = (fits + too_many) / 2;
        *(stored_bytes(cells, n, ranks, middle) <= max_bytes ? &fits : &too_many) = middle;
    }
    for (size_t i = fits; i < n; i++)
        cells[order[i].index].figures.len = 0;
    pr_free(order);
    pr_free(ranks);
}

/* What a cube does not need of its share goes to the others. */
static uint64_t bytes_per_share(const uint64_t bytes[STATS_CUBES], uint64_t max_bytes)
{
    uint64_t each = 0;
    for (unsigned round = 0; round < STATS_CUBES; round++) {
        uint64_t left = max_bytes, shares = 0;
        for (unsigned c = 0; c < STATS_CUBES; c++) {
            unsigned share = sched_stats_cubes[c].share;
            if (share == 0 || bytes[c] <= each * share)
                left -= PR_MIN(left, bytes[c]);
            else
                shares += share;
        }
        each = shares == 0 ? each : left / shares;
    }
    return each;
}

static void remove_empty(struct stats_cells *t)
{
    size_t kept = 0;
    for (size_t i = 0; i < t->n; i++)
        if (t->items[i].figures.len > 0)
            t->items[kept++] = t->items[i];
    t->n = t->sorted = kept;
}

void sched_stats_facts_trim(struct stats_cells *t, uint64_t max_bytes)
{
    if (stored_bytes(t->items, t->n, NULL, 0) > max_bytes)
        trim_cube(t->items, t->n, max_bytes, NULL);
    remove_empty(t);
}

unsigned sched_stats_cells_trim(struct stats_cells *t, uint64_t max_bytes)
{
    size_t start[STATS_CUBES + 1] = {0};
    uint64_t bytes[STATS_CUBES];
    unsigned trimmed = 0;
    if (t->bytes <= max_bytes)
        return 0;
    for (unsigned c = 0; c < STATS_CUBES; c++) {
        for (start[c + 1] = start[c]; start[c + 1] < t->n && (uint8_t)t->items[start[c + 1]].key.ptr[0] == c;)
            start[c + 1]++;
        bytes[c] = stored_bytes(t->items + start[c], start[c + 1] - start[c], NULL, 0);
    }
    uint64_t each = bytes_per_share(bytes, max_bytes);
    unsigned refusals = sched_stats_cube_for(STATS_OF_REFUSALS, 1U << STATS_TENANT, 1U << STATS_SOURCE);
    struct pr_map owners = {0};
    find_owners(t->items + start[refusals], start[refusals + 1] - start[refusals], &t->arena, &owners);
    for (unsigned c = 0; c < STATS_CUBES; c++) {
        unsigned share = sched_stats_cubes[c].share;
        if (share == 0 || bytes[c] <= each * share)
            continue;
        trim_cube(t->items + start[c], start[c + 1] - start[c], each * share, &owners);
        trimmed |= 1U << c;
    }
    pr_map_fini(&owners);
    remove_empty(t);
    return trimmed;
}
