/* gate_held.c - records of what each lane may hold, so that the next gate knows it also of a lane that died with this one.
 *
 * A record is an upper bound. It is stored before the lane gets what it allows. One connection of each path, and one of each
 * destination, needs none, whoever has it; of a rate that is one message. So most destinations never have a record.
 *
 * Bounds are in a table for each lane, by the hash of the destination or path. Names that share a place share its bound, which
 * may only be too high. So the table stays small whatever mail is sent, and a domain of yesterday leaves nothing behind. A bound
 * grows in steps of a half, and falls when it was not used for ten to twenty minutes: steady mail writes nothing.
 *
 * Only one list of records is on its way at a time. While it is, nobody knows whether the store has the old bound or the new one.
 * `safe` is never above either of them, nor above what will be sent next (`want`). */
#include <string.h>

#include "common/base/array.h"
#include "scheduler/gate/gate_internal.h"

enum { STEP_MAX = 120, RETRY_MS = 1000, ROWS = GATE_RECORD_PARTS, RATES_FROM = GATE_HELD_PLACES / 2 };
static const uint64_t HOUR_MS = 3600 * 1000;
static const uint64_t PLACE_SEED = 0x68656c64;

struct held_row {
    struct pr_list news, on_way;
    struct gate_record sent; /* its holder and part are always valid */
    uint8_t safe[GATE_RECORD_STEPS], want[GATE_RECORD_STEPS];
    uint8_t used[GATE_RECORD_STEPS]; /* the most since it was tidied */
};
struct held {
    struct held_row *rows[ROWS]; /* NULL: all 0 */
};

/* 0, 1, 2, 3, 4, 6, 8, 12, 16 ... */
uint64_t sched_held_value(uint8_t step)
{
    step = PR_MIN(step, (uint8_t)STEP_MAX);
    return step < 2 ? step : (uint64_t)(2 + (step & 1)) << (step / 2 - 1);
}

uint8_t sched_held_step(uint64_t n)
{
    uint8_t step = 0;
    while (step < STEP_MAX && sched_held_value(step) < n)
        step++;
    return step;
}

uint16_t sched_held_place(struct pr_slice name)
{
    return (uint16_t)(pr_hash(name, PLACE_SEED) % RATES_FROM);
}

/* ---- rows ---- */

static struct held_row *row_get(struct gate *g, uint64_t holder, uint32_t part)
{
    struct held *h = pr_map_get(&g->held, holder);
    if (h == NULL) {
        h = pr_new(struct held);
        (void)pr_map_put(&g->held, holder, h);
    }
    if (h->rows[part] == NULL) {
        h->rows[part] = pr_new(struct held_row);
        h->rows[part]->sent = (struct gate_record){.holder = holder, .part = part};
        pr_list_init(&h->rows[part]->news);
        pr_list_init(&h->rows[part]->on_way);
    }
    return h->rows[part];
}

static struct held_row *row_find(const struct gate *g, uint64_t holder, unsigned place)
{
    const struct held *h = pr_map_get(&g->held, holder);
    return h == NULL ? NULL : h->rows[place / GATE_RECORD_STEPS];
}

static uint64_t safe_of(const struct gate *g, uint64_t holder, unsigned place)
{
    const struct held_row *r = row_find(g, holder, place);
    return r == NULL ? 0 : sched_held_value(r->safe[place % GATE_RECORD_STEPS]);
}

static void note(struct gate *g, struct held_row *r)
{
    if (!pr_list_linked(&r->news))
        pr_list_push_back(&g->held_news, &r->news);
}

static void want(struct gate *g, uint64_t holder, unsigned place, uint64_t n)
{
    struct held_row *r = row_get(g, holder, place / GATE_RECORD_STEPS);
    unsigned i = place % GATE_RECORD_STEPS;
    uint8_t step = sched_held_step(n);
    r->used[i] = PR_MAX(r->used[i], step);
    if (step <= r->want[i])
        return;
    r->want[i] = step;
    note(g, r);
}

void sched_held_found(struct gate *g, const struct gate_record *r)
{
    struct held_row *row = row_get(g, r->holder, r->part % ROWS);
    memcpy(row->safe, r->steps, sizeof row->safe);
    memcpy(row->want, r->steps, sizeof row->want);
}

void sched_held_init(struct gate *g)
{
    pr_map_init(&g->held, 0);
    pr_list_init(&g->held_news);
    pr_list_init(&g->held_on_way);
}

void sched_held_fini(struct gate *g)
{
    size_t it = 0;
    for (struct held *h; (h = pr_map_next(&g->held, &it, NULL)) != NULL; pr_free(h))
        for (size_t i = 0; i < PR_ARRAY_LEN(h->rows); i++)
            pr_free(h->rows[i]);
    pr_map_fini(&g->held);
    pr_free(g->waiting);
}

/* ---- what may be lent ---- */

/* A key is a path, or a destination with all its paths. */
struct key {
    const struct path *path;
    bool all;
    bool rate;
};

static unsigned place_of(const struct key *k)
{
    return (k->all ? k->path->site->place : k->path->place) + (k->rate ? (unsigned)RATES_FROM : 0U);
}

static uint64_t charge(const struct key *k, const struct entry *e) { return k->rate ? e->rate_charged : e->charged; }

/* A bound in the units of the charges: connections, or messages in the time of the path's rate. */
static uint64_t in_units(const struct key *k, uint64_t bound, bool up)
{
    uint64_t per_ms = k->path->limit.rate_per_ms;
    if (!k->rate || bound == 0)
        return bound;
    if (bound > UINT64_MAX / 2 / PR_MAX(per_ms, (uint64_t)1))
        return UINT64_MAX / 4;
    return (bound * per_ms + (up ? HOUR_MS - 1 : 0)) / HOUR_MS;
}

static uint64_t as_bound(const struct key *k, uint64_t n)
{
    uint64_t per_ms = PR_MAX(k->path->limit.rate_per_ms, (uint64_t)1);
    return !k->rate ? n : n > UINT64_MAX / 2 / HOUR_MS ? UINT64_MAX / 2 : (n * HOUR_MS + per_ms - 1) / per_ms;
}

/* What the lane has there, without e. */
static uint64_t others_of_lane(const struct gate *g, const struct key *k, const struct entry *e)
{
    struct pr_list *it, *tmp;
    uint64_t n = 0;
    if (!k->all || k->path->site->n_paths < 2)
        return 0;
    pr_list_foreach(it, tmp, &k->path->site->paths) {
        const struct path *p = pr_list_entry(it, struct path, of_site);
        const struct entry *x = p == e->path ? NULL : sched_entry_find(g, e->lane, p);
        n += x == NULL ? 0 : charge(k, x);
    }
    return n;
}

/* The one that needs no record is free. While a lane is missing, it may be the one that has it. */
static bool one_is_free(const struct gate *g, const struct key *k, const struct entry *e)
{
    struct pr_list *it, *tmp;
    if (g->learning || (k->all && k->path->site->n_paths > 1))
        return false;
    pr_list_foreach(it, tmp, (struct pr_list *)(uintptr_t)&k->path->entries) {
        const struct entry *x = pr_list_entry(it, struct entry, of_path);
        uint64_t has = x == e ? 0 : charge(k, x);
        if (has > 0 && has > in_units(k, safe_of(g, x->lane->holder, place_of(k)), false))
            return false;
    }
    return true;
}

static uint64_t allowed(const struct gate *g, const struct key *k, const struct entry *e, uint64_t wanted)
{
    uint64_t others = others_of_lane(g, k, e), safe = in_units(k, safe_of(g, e->lane->holder, place_of(k)), false);
    if (others + wanted > safe && one_is_free(g, k, e))
        safe++;
    return safe > others ? PR_MIN(wanted, safe - others) : 0;
}

/* A record does not fall below what was used. */
static void use(struct gate *g, const struct key *k, const struct entry *e, uint64_t n)
{
    struct held_row *r = row_find(g, e->lane->holder, place_of(k));
    uint8_t *used = r == NULL ? NULL : &r->used[place_of(k) % GATE_RECORD_STEPS];
    if (used != NULL && n > 0)
        *used = PR_MAX(*used, sched_held_step(as_bound(k, others_of_lane(g, k, e) + n)));
}

static void wait_for_record(struct gate *g, const struct path *p)
{
    if (g->n_waiting > 0 && g->waiting[g->n_waiting - 1] == p->id)
        return;
    PR_ARRAY_GROW(g->waiting, g->n_waiting, g->cap_waiting, 64);
    g->waiting[g->n_waiting++] = p->id;
}

static uint64_t may_have(struct gate *g, const struct entry *e, uint64_t wanted, bool rate, bool ask)
{
    uint64_t may = wanted;
    if (!g->keeps)
        return wanted;
    bool one_key = e->path->place == e->path->site->place;
    for (int all = one_key; all < 2; all++) {
        struct key k = {e->path, all == 1, rate};
        uint64_t n = allowed(g, &k, e, wanted);
        if (n < wanted && ask)
            want(g, e->lane->holder, place_of(&k), as_bound(&k, others_of_lane(g, &k, e) + wanted));
        use(g, &k, e, n);
        may = PR_MIN(may, n);
    }
    if (may < wanted && ask)
        wait_for_record(g, e->path);
    return PR_MAX(may, rate ? e->rate : e->slots);
}

uint32_t sched_held_slots(struct gate *g, const struct entry *e, uint32_t wanted)
{
    return (uint32_t)may_have(g, e, wanted, false, true);
}

/* A lane that sends one message does not need more of the rate than that. */
uint64_t sched_held_rate(struct gate *g, const struct entry *e, uint64_t wanted)
{
    bool busy = e->wants > 1 || e->path->pace.went > 0 || e->path->pace.went_before > 0;
    uint64_t may = may_have(g, e, wanted, true, busy);
    return may > 0 || busy ? may : may_have(g, e, 1, true, true);
}

/* ---- what missing lanes may have ---- */

uint64_t sched_held_sum(const struct gate *g, const struct path *p, bool all, bool rate)
{
    struct key k = {p, all, rate}, whole = {p, true, rate};
    uint64_t holder, sum = 1; /* the one without a record */
    size_t it = 0;
    while (pr_map_next(&g->members, &it, &holder) != NULL)
        sum += in_units(&k, PR_MIN(safe_of(g, holder, place_of(&k)), safe_of(g, holder, place_of(&whole))), true);
    return sum;
}

/* ---- writing ---- */

/* Lowers what was not used since the last time. A small difference is not worth a record. True: the row is not needed any more. */
static bool row_tidy(struct gate *g, struct held_row *r)
{
    bool empty = true;
    for (size_t i = 0; i < GATE_RECORD_STEPS; i++) {
        if (r->used[i] == 0 ? r->want[i] > 0 : r->used[i] + 2 <= r->want[i]) {
            r->want[i] = r->used[i];
            r->safe[i] = PR_MIN(r->safe[i], r->want[i]);
            note(g, r);
        }
        r->used[i] = 0;
        empty = empty && r->want[i] == 0 && r->safe[i] == 0;
    }
    return empty && !pr_list_linked(&r->news) && !pr_list_linked(&r->on_way);
}

static void use_all(struct gate *g, const struct glane *l)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, (struct pr_list *)(uintptr_t)&l->entries) {
        const struct entry *e = pr_list_entry(it, struct entry, of_lane);
        for (int i = 0; i < 4; i++) {
            struct key k = {e->path, i % 2 == 1, i / 2 == 1};
            use(g, &k, e, charge(&k, e));
        }
    }
}

static void tidy(struct gate *g)
{
    struct pr_list *it, *tmp;
    uint64_t holder;
    size_t at = 0;
    pr_list_foreach(it, tmp, &g->all_lanes)
        use_all(g, pr_list_entry(it, struct glane, link));
    for (struct held *h; (h = pr_map_next(&g->held, &at, &holder)) != NULL;) {
        bool any = false;
        if (pr_map_get(&g->members, holder) != NULL)
            continue; /* nobody knows what it uses */
        for (size_t i = 0; i < ROWS; i++) {
            if (h->rows[i] != NULL && row_tidy(g, h->rows[i])) {
                pr_free(h->rows[i]);
                h->rows[i] = NULL;
            }
            any = any || h->rows[i] != NULL;
        }
        if (!any)
            pr_free(pr_map_del(&g->held, holder));
    }
}

/* Before there were records, lanes were lent more than these allow. True: records cover all of it. */
static bool cover(struct gate *g)
{
    struct pr_list *it, *tmp;
    bool all = true;
    for (size_t i = 0; i < g->n_ids; i++) {
        if (g->by_id[i] == NULL)
            continue;
        pr_list_foreach(it, tmp, &g->by_id[i]->entries) {
            const struct entry *e = pr_list_entry(it, struct entry, of_path);
            for (int n = 0; n < 4; n++) {
                struct key k = {e->path, n % 2 == 1, n / 2 == 1};
                uint64_t has = charge(&k, e);
                if (has == 0 || allowed(g, &k, e, has) == has)
                    continue;
                want(g, e->lane->holder, place_of(&k), as_bound(&k, others_of_lane(g, &k, e) + has));
                all = false;
            }
        }
    }
    return all;
}

void sched_held_arrived(struct gate *g, bool ok)
{
    struct pr_list *n;
    while ((n = pr_list_pop_front(&g->held_on_way)) != NULL) {
        struct held_row *r = pr_list_entry(n, struct held_row, on_way);
        for (size_t i = 0; ok && i < GATE_RECORD_STEPS; i++)
            r->safe[i] = PR_MIN(r->sent.steps[i], r->want[i]);
        if (!ok)
            note(g, r);
    }
    g->complete = g->complete || (ok && g->held_marks);
    g->held_sending = g->held_marks = false;
    if (!ok)
        g->held_next = pr_mono_add(g->now.mono, RETRY_MS);
}

static void send(struct gate *g, bool covered)
{
    struct gate_record batch[GATE_RECORDS_MAX];
    struct pr_list *n;
    size_t k = 0;
    while (k < GATE_RECORDS_MAX && (n = pr_list_pop_front(&g->held_news)) != NULL) {
        struct held_row *r = pr_list_entry(n, struct held_row, news);
        memcpy(r->sent.steps, r->want, sizeof r->want);
        pr_list_push_back(&g->held_on_way, &r->on_way);
        batch[k++] = r->sent;
    }
    g->held_sending = true;
    g->held_marks = covered;
    if (!g->act->record(g->data, batch, k, covered))
        sched_held_arrived(g, false);
}

void sched_held_flush(struct gate *g)
{
    if (!g->keeps || g->held_sending || g->now.mono.ms < g->held_next.ms)
        return;
    bool covered = !g->complete && !g->learning && cover(g);
    if (covered || !pr_list_empty(&g->held_news))
        send(g, covered);
}

void sched_held_tick(struct gate *g)
{
    if (!g->keeps || g->now.mono.ms < g->held_tidy.ms)
        return;
    g->held_tidy = pr_mono_add(g->now.mono, g->cfg.tidy_ms);
    tidy(g);
}

uint64_t sched_held_next(const struct gate *g)
{
    uint64_t retry = g->held_sending || pr_list_empty(&g->held_news) ? UINT64_MAX : g->held_next.ms;
    return !g->keeps ? UINT64_MAX : PR_MIN(retry, g->held_tidy.ms);
}

void sched_held_check(const struct gate *g)
{
    size_t at = 0;
    for (const struct held *h; (h = pr_map_next(&g->held, &at, NULL)) != NULL;)
        for (size_t i = 0; i < ROWS * GATE_RECORD_STEPS; i++) {
            const struct held_row *r = h->rows[i / GATE_RECORD_STEPS];
            size_t k = i % GATE_RECORD_STEPS;
            pr_assert(r == NULL || r->safe[k] <= r->want[k]);
            pr_assert(r == NULL || !pr_list_linked(&r->on_way) || r->safe[k] <= r->sent.steps[k]);
        }
}
