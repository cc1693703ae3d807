/* stage.c - each row of a stage table is one of
 *
 *   live, dirty   put since the last spill            spill: put
 *   dead, dirty   removed, and the store has it       spill: delete
 *   live, clean   same as in the store                spill: nothing (dropped unless the family is resident)
 *
 * `base` says whether the store has (or may have) a value under the key. Removing a live row without base drops it from
 * the table, so the store never sees it: that is what the stage is for. */
#include "scheduler/storage/store/stage.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/store/left.h"
#include "scheduler/storage/store/table.h"

/* LEFT: a body that the next spills may leave to the log; it is live, dirty and without base. */
enum { LIVE = 1, DIRTY = 2, BASE = 4, LEFT = 8 };

/* With more than this left to the log, all is written, to bound the memory. */
enum { LEFT_MAX = 256 * 1024 * 1024 };

struct range {
    enum kv_cf cf;
    struct pr_buf from, to;
    struct range *next;
};

struct stage {
    struct kv *kv;
    struct kv_batch *batch;
    pthread_mutex_t lock;
    struct table tables[KV_CF_NR];
    struct range *ranges; /* removed from the store at the next spill, hidden until then */
    struct pr_buf scratch;
    struct pr_buf floors[KV_CF_NR]; /* see has_floor */
    _Atomic uint64_t rows_read; /* changed under the lock */

    const char *entry; /* pr_stage_offer */
    const struct stage_twin *twins;
    size_t n_twins;

    struct stage_log log;
    struct left_list left;          /* rows marked LEFT, and some that were removed since the last spill */
    size_t left_bytes, left_rows;   /* of the rows marked LEFT */
    struct left_list missing;       /* what an earlier process has left to the log */
    bool listed;                    /* the store has LEFT_ROW */
};

struct stage_iter {
    struct stage *stage;
    enum kv_cf cf;
    struct pr_buf upper;
    struct table_node *node; /* next staged row, or NULL */
    struct kv_iter *base;    /* NULL for resident families */
    bool on_node;            /* present row is the staged one */
    bool valid;
};

/* A spill looks at all rows of these families, so they must be few. Flows may be a million: the state machine has them itself. */
static bool is_resident(enum kv_cf cf)
{
    return cf == KV_META || cf == KV_LEASE || cf == KV_GATE;
}

static bool is_cached(enum kv_cf cf)
{
    return cf == KV_MSG || cf == KV_RCPT;
}

/* Old mail leaves from the front of these, and until a compaction the store steps over each removed row in a search
 * from the start. So the stage remembers a key below which it has found no row. */
static bool has_floor(enum kv_cf cf) { return cf == KV_MSG || cf == KV_RCPT || cf == KV_EXPQ; }

static void set_floor(struct stage *s, enum kv_cf cf, struct pr_slice key)
{
    pr_buf_clear(&s->floors[cf]);
    pr_buf_add(&s->floors[cf], key);
}

static void lower_floor(struct stage *s, enum kv_cf cf, struct pr_slice key)
{
    if (has_floor(cf) && pr_slice_cmp(key, pr_buf_slice(&s->floors[cf])) < 0)
        set_floor(s, cf, key);
}

static void count_read(struct stage *s, enum kv_cf cf)
{
    if (cf == KV_MSG || cf == KV_RCPT || cf == KV_SCHED || cf == KV_EXPQ || cf == KV_FLOW || cf == KV_BODY)
        atomic_store_explicit(&s->rows_read, pr_stage_rows_read(s) + 1, memory_order_relaxed);
}

uint64_t pr_stage_rows_read(const struct stage *s) { return atomic_load_explicit(&s->rows_read, memory_order_relaxed); }

static void set(struct table_node *n, unsigned flags)
{
    n->tag[0] = (uint8_t)flags;
}

static bool has(const struct table_node *n, unsigned flags)
{
    return (n->tag[0] & flags) == flags;
}

static void store_value(struct table_node *n, struct pr_slice value)
{
    if (value.len > 0)
        memcpy(n->value, value.ptr, value.len);
}

static int load_resident(struct stage *s, enum kv_cf cf)
{
    const struct kv_ops *ops = s->kv->ops;
    struct kv_iter *it = ops->iter_new(s->kv, cf, PR_SLICE_LIT(""), PR_SLICE_LIT(""));
    for (; ops->iter_valid(it); ops->iter_next(it)) {
        bool existed;
        struct pr_slice value = ops->iter_value(it);
        struct table_node *n = pr_store_table_put(&s->tables[cf], ops->iter_key(it), value.len, &existed);
        store_value(n, value);
        set(n, LIVE | BASE);
    }
    int err = ops->iter_error(it);
    ops->iter_free(it);
    return err;
}

static int load_missing(struct stage *s)
{
    pr_buf_clear(&s->scratch);
    int err = kv_get(s->kv, KV_FLOW, LEFT_ROW, &s->scratch);
    s->listed = err == 0;
    if (err == PR_ENOTFOUND)
        return 0;
    return err == 0 ? pr_store_left_decode(pr_buf_slice(&s->scratch), &s->missing) : err;
}

static int load_residents(struct stage *s)
{
    int err = load_missing(s);
    for (enum kv_cf cf = 0; err == 0 && cf < KV_CF_NR; cf++)
        err = is_resident(cf) ? load_resident(s, cf) : 0;
    return err;
}

int pr_stage_open(struct kv *kv, struct stage **ret_stage)
{
    struct stage *s = pr_new(struct stage);
    s->kv = kv;
    s->log.from = UINT64_MAX;
    s->batch = kv->ops->batch_new(kv);
    pthread_mutex_init(&s->lock, NULL);
    int err = load_residents(s);
    if (err != 0) {
        pr_stage_free(s);
        return err;
    }
    *ret_stage = s;
    return 0;
}

static void drop_ranges(struct stage *s)
{
    while (s->ranges != NULL) {
        struct range *r = s->ranges;
        s->ranges = r->next;
        pr_buf_fini(&r->from);
        pr_buf_fini(&r->to);
        pr_free(r);
    }
}

static void drop_rows(struct stage *s)
{
    for (size_t cf = 0; cf < KV_CF_NR; cf++) {
        pr_store_table_fini(&s->tables[cf]);
        pr_buf_fini(&s->floors[cf]);
    }
    drop_ranges(s);
    pr_store_left_fini(&s->left);
    pr_store_left_fini(&s->missing);
    s->left_bytes = s->left_rows = 0;
    s->listed = false;
}

int pr_stage_reload(struct stage *s)
{
    drop_rows(s);
    s->kv->ops->batch_clear(s->batch);
    return load_residents(s);
}

void pr_stage_free(struct stage *s)
{
    if (s == NULL)
        return;
    drop_rows(s);
    s->kv->ops->batch_free(s->batch);
    pr_buf_fini(&s->scratch);
    pthread_mutex_destroy(&s->lock);
    pr_free(s);
}

struct kv *pr_stage_kv(struct stage *s) { return s->kv; }

void pr_stage_lock(struct stage *s) { pthread_mutex_lock(&s->lock); }

void pr_stage_unlock(struct stage *s) { pthread_mutex_unlock(&s->lock); }

/* ---- bodies that the log has ---- */

static void leave_to_log(struct stage *s, struct table_node *n, uint64_t index)
{
    set(n, LIVE | DIRTY | LEFT);
    s->left_bytes += n->value_len;
    s->left_rows++;
    pr_store_left_push(&s->left, pr_store_table_key(n), index);
}

/* From now on it is a row like others. */
static void take_from_log(struct stage *s, struct table_node *n)
{
    if (!has(n, LEFT))
        return;
    set(n, LIVE | DIRTY);
    s->left_bytes -= n->value_len;
    s->left_rows--;
}

void pr_stage_set_log(struct stage *s, const struct stage_log *log) { s->log = *log; }

uint64_t pr_stage_needs(const struct stage *s)
{
    const struct left_list *l = s->missing.n > 0 ? &s->missing : &s->left;
    return s->listed ? l->items[0].index : UINT64_MAX;
}

const struct left_list *pr_stage_missing(const struct stage *s) { return &s->missing; }

void pr_stage_give_back(struct stage *s, const struct pr_slice *bodies)
{
    pr_assert(s->left.n == 0);
    for (size_t i = 0; i < s->missing.n; i++) {
        bool existed;
        struct table_node *n = pr_store_table_put(&s->tables[KV_BODY], left_key(&s->missing.items[i]), bodies[i].len, &existed);
        pr_assert(!existed);
        store_value(n, bodies[i]);
        leave_to_log(s, n, s->missing.items[i].index);
    }
    pr_store_left_fini(&s->missing);
}

/* Decides which bodies the spill leaves to the log, and notes them in its batch. */
static void choose_left(struct stage *s)
{
    const struct stage_log *log = &s->log;
    bool all = s->left_bytes > LEFT_MAX;
    size_t n = 0;
    if (s->missing.n > 0)
        return; /* the log could not be read, and its list stays as it is */
    for (size_t i = 0; i < s->left.n; i++) {
        const struct left_body *b = &s->left.items[i];
        struct table_node *row = pr_store_table_find(&s->tables[KV_BODY], left_key(b));
        if (row == NULL)
            continue;
        if (all || b->index < log->from || b->index > log->stored)
            take_from_log(s, row);
        else
            s->left.items[n++] = *b;
    }
    s->left.n = n;
    if (n > 0) {
        pr_store_left_encode(&s->left, &s->scratch);
        s->kv->ops->batch_put(s->batch, KV_FLOW, LEFT_ROW, pr_buf_slice(&s->scratch));
    } else if (s->listed) {
        s->kv->ops->batch_del(s->batch, KV_FLOW, LEFT_ROW);
    }
    s->listed = n > 0;
}

/* ---- changes ---- */

void pr_stage_offer(struct stage *s, const char *entry, const struct stage_twin *twins, size_t n)
{
    s->entry = entry;
    s->twins = twins;
    s->n_twins = n;
}

static struct pr_shared *twin_of(const struct stage *s, struct pr_slice body)
{
    for (size_t i = 0; i < s->n_twins; i++)
        if (s->entry + s->twins[i].at == body.ptr && s->twins[i].body->bytes.len == body.len)
            return s->twins[i].body;
    return NULL;
}

struct pr_shared *pr_stage_shared_body(struct stage *s, struct pr_slice key)
{
    const struct table_node *n = pr_store_table_find(&s->tables[KV_BODY], key);
    return n == NULL || !n->shared ? NULL : pr_shared_ref(pr_store_table_shared(n));
}

void pr_stage_insert(struct stage *s, enum kv_cf cf, struct pr_slice key, struct pr_slice value)
{
    bool existed = false;
    struct pr_shared *twin = cf == KV_BODY ? twin_of(s, value) : NULL;
    struct table_node *n = twin != NULL ? pr_store_table_share(&s->tables[cf], key, twin)
                                        : pr_store_table_put(&s->tables[cf], key, value.len, &existed);
    pr_assert(!existed || (!has(n, LIVE) && !kv_cf_single(cf)));
    lower_floor(s, cf, key);
    if (twin == NULL)
        store_value(n, value);
    if (cf == KV_BODY && value.len >= s->log.least && s->log.index >= s->log.from)
        leave_to_log(s, n, s->log.index);
    else
        set(n, LIVE | DIRTY | (existed ? BASE : 0));
}

void pr_stage_insert_copy(struct stage *s, struct pr_slice key, struct pr_slice body)
{
    bool existed;
    struct table_node *n = pr_store_table_put(&s->tables[KV_BODY], key, body.len, &existed);
    pr_assert(!existed);
    store_value(n, body);
    set(n, LIVE | DIRTY);
}

void pr_stage_put(struct stage *s, enum kv_cf cf, struct pr_slice key, struct pr_slice value)
{
    pr_assert(!kv_cf_single(cf));
    bool existed;
    struct table_node *n = pr_store_table_put(&s->tables[cf], key, value.len, &existed);
    store_value(n, value);
    lower_floor(s, cf, key);
    bool base = existed ? has(n, BASE) : !is_resident(cf);
    set(n, LIVE | DIRTY | (base ? BASE : 0));
}

void pr_stage_remove(struct stage *s, enum kv_cf cf, struct pr_slice key)
{
    bool existed;
    struct table_node *n = pr_store_table_find(&s->tables[cf], key);
    if (n == NULL) {
        pr_assert(!is_resident(cf));
        n = pr_store_table_put(&s->tables[cf], key, 0, &existed);
    } else {
        pr_assert(has(n, LIVE));
        take_from_log(s, n);
        if (!has(n, BASE)) {
            pr_store_table_remove(&s->tables[cf], n);
            return;
        }
        pr_store_table_drop_value(&s->tables[cf], n);
    }
    set(n, DIRTY | BASE);
}

void pr_stage_remove_range(struct stage *s, enum kv_cf cf, struct pr_slice from, struct pr_slice to)
{
    pr_assert(kv_cf_ranged(cf));
    for (struct table_node *n; (n = pr_store_table_seek(&s->tables[cf], from)) != NULL;) {
        if (pr_slice_cmp(pr_store_table_key(n), to) >= 0)
            break;
        pr_store_table_remove(&s->tables[cf], n);
    }
    struct range *r = pr_new(struct range);
    r->cf = cf;
    pr_buf_add(&r->from, from);
    pr_buf_add(&r->to, to);
    r->next = s->ranges;
    s->ranges = r;
}

static bool hidden(const struct stage *s, enum kv_cf cf, struct pr_slice key)
{
    if (cf == KV_FLOW && pr_slice_eq(key, LEFT_ROW))
        return true;
    for (const struct range *r = s->ranges; r != NULL; r = r->next)
        if (r->cf == cf && pr_slice_cmp(key, pr_buf_slice(&r->from)) >= 0 &&
            pr_slice_cmp(key, pr_buf_slice(&r->to)) < 0)
            return true;
    return false;
}

static int get(struct stage *s, enum kv_cf cf, struct pr_slice key, bool keep, struct pr_slice *ret_value)
{
    struct table_node *n = pr_store_table_find(&s->tables[cf], key);
    count_read(s, cf);
    if (n != NULL) {
        *ret_value = table_value(n);
        return has(n, LIVE) ? 0 : PR_ENOTFOUND;
    }
    if (is_resident(cf) || hidden(s, cf, key))
        return PR_ENOTFOUND;
    pr_buf_clear(&s->scratch);
    PR_TRY(kv_get(s->kv, cf, key, &s->scratch));
    *ret_value = pr_buf_slice(&s->scratch);
    if (keep && is_cached(cf)) {
        bool existed;
        n = pr_store_table_put(&s->tables[cf], key, ret_value->len, &existed);
        store_value(n, *ret_value);
        set(n, LIVE | BASE);
        *ret_value = table_value(n);
    }
    return 0;
}

int pr_stage_get(struct stage *s, enum kv_cf cf, struct pr_slice key, struct pr_slice *ret_value)
{
    return get(s, cf, key, true, ret_value);
}

int pr_stage_peek(struct stage *s, enum kv_cf cf, struct pr_slice key, struct pr_slice *ret_value)
{
    return get(s, cf, key, false, ret_value);
}

/* ------------------------------------------------------------------------------------------------ merged iteration */

static bool below_upper(const struct stage_iter *it, struct pr_slice key)
{
    return it->upper.len == 0 || pr_slice_cmp(key, pr_buf_slice(&it->upper)) < 0;
}

static bool base_valid(const struct stage_iter *it)
{
    return it->base != NULL && it->stage->kv->ops->iter_valid(it->base);
}

/* Chooses the present row; skips removed ones. The staged row wins over the store's. */
static void iter_settle(struct stage_iter *it)
{
    const struct kv_ops *ops = it->stage->kv->ops;
    count_read(it->stage, it->cf);
    for (;;) {
        if (it->node != NULL && !below_upper(it, pr_store_table_key(it->node)))
            it->node = NULL;
        bool base = base_valid(it);
        it->valid = it->node != NULL || base;
        if (!it->valid)
            return;
        int c = !base ? -1 : it->node == NULL ? 1 : pr_slice_cmp(pr_store_table_key(it->node), ops->iter_key(it->base));
        it->on_node = c <= 0;
        if (c == 0) {
            ops->iter_next(it->base);
        } else if (c > 0) {
            if (!hidden(it->stage, it->cf, ops->iter_key(it->base)))
                return;
            ops->iter_next(it->base);
            continue;
        }
        if (has(it->node, LIVE))
            return;
        it->node = pr_store_table_next(it->node);
    }
}

struct stage_iter *pr_stage_iter_new(struct stage *s, enum kv_cf cf, struct pr_slice lower, struct pr_slice upper)
{
    struct stage_iter *it = pr_new(struct stage_iter);
    it->stage = s;
    it->cf = cf;
    pr_buf_add(&it->upper, upper);
    bool from_floor = has_floor(cf) && pr_slice_cmp(lower, pr_buf_slice(&s->floors[cf])) <= 0;
    if (from_floor)
        lower = pr_buf_slice(&s->floors[cf]);
    if (!below_upper(it, lower))
        return it;
    it->node = pr_store_table_seek(&s->tables[cf], lower);
    if (!is_resident(cf))
        it->base = s->kv->ops->iter_new(s->kv, cf, lower, upper);
    iter_settle(it);
    if (from_floor && pr_stage_iter_error(it) == 0)
        set_floor(s, cf, it->valid ? pr_stage_iter_key(it) : upper.len > 0 ? upper : PR_SLICE_LIT("\xff"));
    return it;
}

void pr_stage_iter_free(struct stage_iter *it)
{
    if (it == NULL)
        return;
    if (it->base != NULL)
        it->stage->kv->ops->iter_free(it->base);
    pr_buf_fini(&it->upper);
    pr_free(it);
}

bool pr_stage_iter_valid(const struct stage_iter *it) { return it->valid; }

void pr_stage_iter_next(struct stage_iter *it)
{
    if (it->on_node)
        it->node = pr_store_table_next(it->node);
    else
        it->stage->kv->ops->iter_next(it->base);
    iter_settle(it);
}

struct pr_slice pr_stage_iter_key(const struct stage_iter *it)
{
    return it->on_node ? pr_store_table_key(it->node) : it->stage->kv->ops->iter_key(it->base);
}

struct pr_slice pr_stage_iter_value(const struct stage_iter *it)
{
    return it->on_node ? table_value(it->node) : it->stage->kv->ops->iter_value(it->base);
}

int pr_stage_iter_error(const struct stage_iter *it)
{
    return it->base == NULL ? 0 : it->stage->kv->ops->iter_error(it->base);
}

/* ----------------------------------------------------------------------------------------------------------- spill */

static void batch_row(struct stage *s, enum kv_cf cf, const struct table_node *n)
{
    const struct kv_ops *ops = s->kv->ops;
    if (has(n, LIVE))
        ops->batch_put(s->batch, cf, pr_store_table_key(n), table_value(n));
    else if (kv_cf_single(cf))
        ops->batch_single_delete(s->batch, cf, pr_store_table_key(n));
    else
        ops->batch_del(s->batch, cf, pr_store_table_key(n));
}

/* After a spill: resident families keep their rows, now clean; the others are emptied, but for what is left to the log. */
static void settle_table(struct stage *s, enum kv_cf cf)
{
    struct table *t = &s->tables[cf];
    if (!is_resident(cf) && (cf != KV_BODY || s->left_rows == 0)) {
        pr_store_table_fini(t);
        return;
    }
    struct table_node *n = pr_store_table_first(t);
    while (n != NULL) {
        struct table_node *next = pr_store_table_next(n);
        if (!has(n, LIVE) || (cf == KV_BODY && !has(n, LEFT)))
            pr_store_table_remove(t, n);
        else if (has(n, DIRTY) && !has(n, LEFT))
            set(n, LIVE | BASE);
        n = next;
    }
}

int pr_stage_spill(struct stage *s)
{
    const struct kv_ops *ops = s->kv->ops;
    choose_left(s);
    for (const struct range *r = s->ranges; r != NULL; r = r->next)
        ops->batch_delete_range(s->batch, r->cf, pr_buf_slice(&r->from), pr_buf_slice(&r->to));
    for (enum kv_cf cf = 0; cf < KV_CF_NR; cf++)
        for (const struct table_node *n = pr_store_table_first(&s->tables[cf]); n != NULL; n = pr_store_table_next(n))
            if (has(n, DIRTY) && !has(n, LEFT))
                batch_row(s, cf, n);
    int err = ops->write(s->kv, s->batch);
    ops->batch_clear(s->batch);
    if (err != 0)
        return err;
    for (enum kv_cf cf = 0; cf < KV_CF_NR; cf++)
        settle_table(s, cf);
    drop_ranges(s);
    return 0;
}

size_t pr_stage_bytes(const struct stage *s)
{
    size_t n = 0;
    for (enum kv_cf cf = 0; cf < KV_CF_NR; cf++)
        n += is_resident(cf) ? 0 : s->tables[cf].bytes;
    return s->left_bytes > LEFT_MAX ? n : n - s->left_bytes;
}

size_t pr_stage_rows(const struct stage *s)
{
    size_t n = 0;
    for (enum kv_cf cf = 0; cf < KV_CF_NR; cf++)
        n += is_resident(cf) ? 0 : s->tables[cf].count;
    return n - s->left_rows;
}

size_t pr_stage_body_bytes(const struct stage *s) { return s->tables[KV_BODY].bytes; }
