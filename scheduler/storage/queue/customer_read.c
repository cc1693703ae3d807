#include "scheduler/storage/queue/customer_read.h"

#include "common/base/array.h"
#include "scheduler/storage/queue/customer_rows.h"
#include "scheduler/storage/queue/queue_read_internal.h"

static int copy_row(struct stage *s, struct customer_key key, struct pr_arena *arena, struct pr_slice *ret)
{
    pr_stage_lock(s);
    int err = pr_stage_peek(s, key.family, customer_key_slice(&key), ret);
    if (err == 0)
        *ret = pr_arena_dup(arena, *ret);
    pr_stage_unlock(s);
    return err;
}

static int decode(struct pr_slice row, struct pr_arena *arena, struct cust_object *ret)
{
    return pr_wire_customer_decode(row, arena, ret) == 0 ? 0 : PR_ECORRUPT;
}

int pr_customer_read(struct stage *s, enum cust_kind kind, struct pr_slice name, struct pr_arena *arena,
                     struct cust_object *ret)
{
    struct pr_slice row;
    if (name.len > CUST_NAME_MAX)
        return PR_ENOTFOUND;
    PR_TRY(copy_row(s, pr_customer_key(kind, name), arena, &row));
    return decode(row, arena, ret);
}

/* ---- lists ---- */

struct listing {
    struct stage *stage;
    const struct cust_query *query;
    struct pr_arena *arena;
    struct cust_page page; /* its items are on the heap */
    size_t cap;
};

static struct customer_key bound(const struct cust_query *q, unsigned kind, struct pr_slice name)
{
    return q->tenant.len > 0 ? pr_customer_key_owned(q->tenant, kind, name) : pr_customer_key(kind, name);
}

/* Between the index and the object's own row, the object may have been deleted or given to another tenant. */
static int add_row(struct listing *l, struct pr_slice name, struct pr_slice value)
{
    const struct cust_query *q = l->query;
    struct cust_object o;
    int err = q->tenant.len > 0 ? pr_customer_read(l->stage, q->kind, name, l->arena, &o) : decode(value, l->arena, &o);
    if (err != 0 || (q->tenant.len > 0 && !pr_slice_eq(o.tenant, q->tenant)))
        return err == PR_ENOTFOUND ? 0 : err;
    PR_ARRAY_GROW(l->page.items, l->page.n, l->cap, 16);
    l->page.items[l->page.n++] = o;
    return 0;
}

static int list_rows(struct listing *l)
{
    const struct cust_query *q = l->query;
    const struct customer_key to = bound(q, q->kind + 1, PR_SLICE_LIT(""));
    for (struct pr_slice after = q->after;;) {
        struct qread_row rows[QREAD_STEP];
        struct customer_key from = bound(q, q->kind, pr_slice_head(after, CUST_NAME_MAX));
        size_t wanted = PR_MIN(q->limit - l->page.n, (size_t)QREAD_STEP - 1) + 1;
        size_t n;
        from.bytes[from.len++] = '\0';
        PR_TRY(pr_qread_rows(l->stage, from.family, customer_key_slice(&from), customer_key_slice(&to), wanted,
                             l->arena, rows, &n));
        for (size_t i = 0; i < n; i++) {
            l->page.more = l->page.n == q->limit;
            if (l->page.more)
                return 0;
            after = pr_slice_from(rows[i].key, to.len);
            PR_TRY(add_row(l, after, rows[i].value));
        }
        if (n < wanted)
            return 0;
    }
}

int pr_customer_list(struct stage *s, const struct cust_query *q, struct pr_arena *arena, struct cust_page *ret)
{
    struct listing l = {.stage = s, .query = q, .arena = arena};
    int err = q->tenant.len > CUST_NAME_MAX ? 0 : list_rows(&l);
    *ret = l.page;
    ret->items = pr_arena_alloc(arena, l.page.n * sizeof *ret->items);
    if (l.page.n > 0)
        memcpy(ret->items, l.page.items, l.page.n * sizeof *ret->items);
    pr_free(l.page.items);
    return err;
}

/* ---- changes ---- */

int pr_customer_totals(struct stage *s, struct cust_totals *ret)
{
    struct customer_totals t = {0};
    struct pr_slice row;
    pr_stage_lock(s);
    int err = pr_stage_peek(s, KV_META, PR_SLICE_LIT(CUSTOMER_TOTALS), &row);
    if (err == 0)
        err = pr_customer_totals_decode(row, &t);
    pr_stage_unlock(s);
    *ret = t.shown;
    return err == PR_ENOTFOUND ? 0 : err;
}

int pr_customer_since(struct stage *s, uint64_t revision, size_t limit, struct pr_arena *arena, struct cust_news **ret,
                      size_t *ret_n)
{
    struct cust_totals t;
    PR_TRY(pr_customer_totals(s, &t));
    if (revision > t.revision || t.revision - revision > CUST_NEWS_KEPT)
        return PR_ENOTFOUND;
    size_t n = (size_t)PR_MIN(t.revision - revision, (uint64_t)limit);
    struct cust_news *news = pr_arena_alloc(arena, n * sizeof *news);
    for (size_t i = 0; i < n; i++) {
        struct pr_slice row;
        PR_TRY(copy_row(s, pr_customer_key_news(revision + 1 + i), arena, &row));
        PR_TRY(pr_customer_news_decode(row, &news[i]));
        if (news[i].revision != revision + 1 + i)
            return PR_ENOTFOUND;
    }
    *ret = news;
    *ret_n = n;
    return 0;
}

int pr_customer_outcome(struct stage *s, const struct cmd_token *token, struct cust_outcome *ret)
{
    struct pr_arena arena = {0};
    struct pr_slice row;
    int err = copy_row(s, pr_customer_key_outcome(token), &arena, &row);
    if (err == 0)
        err = pr_customer_outcome_decode(row, ret);
    pr_arena_fini(&arena);
    return err;
}
